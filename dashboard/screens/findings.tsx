import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { Finding, Problem } from "../../contract/api/skep-types.ts";
import { errorExcerpt, SEARCHED_LINES } from "../../client/logs/error-excerpt.ts";
import { merge, type Line } from "../../client/logs/log-lines.ts";
import { capitalize } from "../../lib/ago.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { pageApi } from "../api.ts";
import { readLog } from "../read-log.ts";
import { LogText } from "../ui/log-text.tsx";
import { usePage } from "../page-context.ts";
import { logLink, nodeLink, serviceLink } from "../route.ts";
import { Command } from "../ui/command.tsx";
import type { Action } from "../actions/action.ts";
import { findingActions, isExplainedByLog } from "../actions/finding.ts";
import { adviceParts } from "../core/advice.ts";
import { headingOf } from "../core/text.ts";
import { Actions } from "../ui/layout.tsx";
import type { View } from "./view.ts";
import { useAnswer } from "../use-answer.ts";

/** Number of findings (problems that the health checks report) shown until the user asks for more. */
const SHOWN = 3;

/** The scheduler's suggestion for making a task schedulable. Fetched once per task and reason. */
function SmallestChange({ task, why }: Record<"task" | "why", string>): JSX.Element {
  // An error is not shown: the reason still is, and the command gives details.
  const verdicts = useAnswer("GET /skep/v1/tasks/:id/why", { id: task }, why).value;
  // For a replica that waits for its data, the finding's own text already says what to do.
  const text = verdicts?.Wait ? "" : verdicts?.SmallestChange;
  return <>{text && <p class="help">Smallest change that helps: {text}</p>}</>;
}

const OUTPUT_LINES = 3;

/** The error of a task that failed. In a crash loop, it stays until that of the next task has been read. */
function LastOutput({ task }: { readonly task: string }): JSX.Element {
  const [lines, setLines] = useState<readonly Line[]>([]);
  const [failure, setFailure] = useState("");
  useEffect(() => {
    const closing = new AbortController();
    const api = pageApi(closing.signal);
    const readAll = async (): Promise<void> => {
      let read: readonly Line[] = [];
      for await (const more of readLog(api, { kind: "task", id: task }, { tail: SEARCHED_LINES })) {
        read = merge(read, more.lines);
        setLines(read);
      }
      setLines(read);
      setFailure("");
    };
    readAll().catch((error: unknown) => {
      // Not everybody may read logs, and a task's may be gone.
      const isExpected = isSwarmError(error, "denied") || isSwarmError(error, "not-found");
      if (closing.signal.aborted) return;
      setLines([]);
      setFailure(isExpected ? "" : messageOf(error));
    });
    return () => closing.abort();
  }, [task]);
  const text = errorExcerpt(
    lines.map((line) => line.text),
    OUTPUT_LINES,
  ).join("\n");
  return (
    <>
      {text !== "" && (
        <pre tabIndex={0}>
          <LogText text={text} />
        </pre>
      )}
      {failure !== "" && <p class="quiet">The task's output cannot be read: {failure}</p>}
    </>
  );
}

export function FindingCard({
  finding,
  actions = [],
  log,
}: {
  /** The address of the log that may show its cause. */
  readonly log?: string | undefined;
  readonly actions?: readonly Action[];
  readonly finding: Problem & Partial<Finding>;
}): JSX.Element {
  const { Code, Level, Subject, Cause, Evidence, Next, TaskID } = finding;
  const title = headingOf(Cause);
  const link =
    Subject?.Kind === "service"
      ? serviceLink(Subject.Name)
      : Subject?.Kind === "node" && Subject.ID && nodeLink(Subject.ID);
  const isWaiting = Code === "tasks-unscheduled";
  return (
    <li class={`finding ${Level}`}>
      <h2>{link ? <a href={link}>{title}</a> : title}</h2>
      <p>{Evidence}</p>
      {TaskID !== undefined &&
        (isWaiting ? (
          <SmallestChange task={TaskID} why={Evidence} />
        ) : (
          <LastOutput task={TaskID} />
        ))}
      {adviceParts(Next).map(({ text, isCommand }) =>
        isCommand ? <Command key={text} text={text} /> : <p key={text}>{capitalize(text)}</p>,
      )}
      {(log !== undefined || actions.length > 0) && (
        <Actions of={actions}>
          {log !== undefined && (
            <a class="button" href={log}>
              Open the log
            </a>
          )}
        </Actions>
      )}
    </li>
  );
}

const HAS_RUN = ["running", "complete", "failed", "shutdown"];

/** The log of the task that a finding is about, if it has run, and otherwise that of its service. */
function logOf(
  finding: Finding,
  { tasks }: View["swarm"],
  hasServiceLog = false,
): string | undefined {
  const { Subject, TaskID } = finding;
  if (!isExplainedByLog(finding)) return undefined;
  const state = tasks.find(({ ID }) => ID === TaskID)?.Status.State ?? "";
  if (HAS_RUN.includes(state)) return logLink(Subject.Name, TaskID);
  return hasServiceLog ? undefined : logLink(Subject.Name);
}

/** With `hasLog`, the screen shows the log of the findings' service. */
export function Findings(
  props: Pick<View, "findings" | "swarm"> & { readonly hasLog?: boolean },
): JSX.Element {
  const { findings, swarm, hasLog } = props;
  const offersLog = usePage().may("GET /services/:id/logs");
  const [isAll, setAll] = useState(false);
  const shown = isAll ? findings : findings.slice(0, SHOWN);
  if (findings.length === 0) return <></>;
  return (
    <div class="card findings">
      <ul>
        {shown.map((finding) => (
          <FindingCard
            key={`${finding.Code} ${finding.Subject.ID || finding.Cause}`}
            finding={finding}
            actions={findingActions(finding, swarm)}
            log={offersLog ? logOf(finding, swarm, hasLog) : undefined}
          />
        ))}
      </ul>
      {shown.length < findings.length && (
        <button type="button" class="more" onClick={() => setAll(true)}>
          Show {findings.length - shown.length} more
        </button>
      )}
    </div>
  );
}
