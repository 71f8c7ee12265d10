import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useState } from "preact/hooks";
import { send } from "../../client/api.ts";
import { isSwarmError, messageOf, unavailable } from "../../lib/errors.ts";
import type { Action, ActionWork } from "../actions/action.ts";
import { anySignal } from "../any-signal.ts";
import { changeApi, pageApi } from "../api.ts";
import { browserClock } from "../browser-clock.ts";
import { refusalText, withoutBidi } from "../core/text.ts";
import { followOperation } from "../operation.ts";
import { usePage } from "../page-context.ts";
import { Command } from "./command.tsx";
import { Dialog } from "./dialog.tsx";
import { FormField } from "./field.tsx";

/** How long the server may take to answer before an action is sent. */
const ANSWER_MS = 5_000;

interface Run {
  readonly phase: "asking" | "running" | "done";
  /** The managers have stored the request, and finish it even if the page is closed. */
  readonly isStored?: boolean;
  /** An operation has begun, which the page's server follows to its end. */
  readonly hasBegun?: boolean;
  /** The managers keep the result of that operation. */
  readonly isResultKept?: boolean | undefined;
  readonly step?: string;
  readonly notes?: readonly string[];
  readonly next?: string;
  readonly error?: string;
}

/** Throws unless the server answers now. A change that waited for a connection or a manager would run when nobody expects it. */
async function mustAnswer(signal: AbortSignal): Promise<void> {
  const late = new AbortController();
  browserClock.after(ANSWER_MS, () => late.abort());
  const limited = anySignal(signal, late.signal);
  try {
    await send(changeApi(limited), "GET /skep/v1/whoami");
  } catch (error) {
    const cause = limited.aborted ? "The server does not answer." : messageOf(error);
    throw unavailable(`Nothing was sent. ${cause}`);
  }
}

/** Without an answer, the page cannot know whether the managers have the request. */
function failureText(error: unknown, isStored: boolean): string {
  if (!isSwarmError(error, "unavailable")) return refusalText(messageOf(error));
  const outcome = isStored
    ? "The managers have the request, and finish it."
    : "It is not known whether this was done.";
  return `${outcome} ${messageOf(error)}`;
}

/** Whether the page may be closed. Only an answer of the server proves that it has the request. */
function leavingText({ isStored, hasBegun, step }: Run): string {
  if (isStored) return "The managers finish this, even if you close this page.";
  if (hasBegun) return "It goes on if you close this page, as long as your session lasts.";
  return `${step ? "" : "Sending the request. "}Keep this page open.`;
}

/** What the action affects, with the manager's forecast once that has come. */
function useAffects(
  { affects = [], forecast }: Action,
  values: Readonly<Record<string, string>>,
): { readonly affects: readonly string[]; readonly isComplete: boolean } {
  const [told, setTold] = useState<readonly string[]>();
  useEffect(() => {
    // A forecast for earlier values must not replace a later one.
    const asking = new AbortController();
    const tell = (lines: readonly string[]): void => {
      if (!asking.signal.aborted) setTold(lines);
    };
    forecast?.(pageApi(asking.signal), (name) => values[name] ?? "").then(tell, (error: unknown) =>
      tell([`There is no forecast: ${refusalText(messageOf(error))}`]),
    );
    return () => asking.abort();
  }, [forecast, values]);
  return { affects: [...(told ?? []), ...affects], isComplete: !forecast || told !== undefined };
}

function commandOf(action: Action, values: Readonly<Record<string, string>>, ownLabel: string) {
  try {
    return { command: action.command((name) => values[name] ?? "", ownLabel), wrong: "" };
  } catch (error) {
    return { command: "", wrong: messageOf(error) };
  }
}

/** Asks for an action's values, says what it affects and which command does the same, and runs it. */
export function ActionDialog(props: {
  readonly action: Action;
  /** Called when the action has run, and when the dialog should close. */
  readonly onDone: () => void;
  readonly onClose: () => void;
}): JSX.Element {
  const { action, onDone, onClose } = props;
  const { title, label, fields = [], isDestructive = false } = action;
  const verb = fields.length > 0 && !isDestructive ? "Apply" : label;
  const [values, setValues] = useState(() =>
    Object.fromEntries(fields.map(({ name, value = "" }) => [name, value])),
  );
  const [run, setRun] = useState<Run>({ phase: "asking" });
  const [closing] = useState(() => new AbortController());
  useEffect(() => () => closing.abort(), [closing]);
  const { affects, isComplete } = useAffects(action, values);
  const isRunning = run.phase === "running";
  const goesOn = run.isStored || run.isResultKept;
  const needsPage = isRunning && !run.isStored && !run.hasBegun;
  useLayoutEffect(() => {
    const ask = (event: Event): void => event.preventDefault();
    if (needsPage) addEventListener("beforeunload", ask);
    return () => removeEventListener("beforeunload", ask);
  }, [needsPage]);
  const canClose = !isRunning || goesOn || action.isCancellable;
  // If the user navigates away before confirming, close the dialog: it belongs to the screen on which it was opened.
  const [screen] = useState(location.hash);
  useEffect(() => {
    if (run.phase === "asking" && location.hash !== screen) onClose();
  }, [location.hash]);
  const ownLabel = usePage().caller?.Label ?? "";
  const { command, wrong } = commandOf(action, values, ownLabel);
  const { isLive } = usePage();
  const start = async (): Promise<void> => {
    const { signal } = closing;
    const notes: string[] = [];
    let isStored = false;
    const note = (more: Partial<Run>): void => setRun((before) => ({ ...before, ...more }));
    const work: ActionWork = {
      api: changeApi(signal),
      operate: (call, options) =>
        followOperation(call, work, () =>
          note({ hasBegun: true, isResultKept: options?.isStored }),
        ),
      ownLabel,
      clock: browserClock,
      // A single user's retries need no jitter.
      random: () => Promise.resolve({ float: () => 0 }),
      signal,
      onWarning: (text) => notes.push(withoutBidi(text)),
      onStep: (step) => note({ step }),
      onStored() {
        isStored = true;
        note({ isStored });
      },
      onNext: (next) => note({ next }),
    };
    setRun({ phase: "running" });
    try {
      await mustAnswer(signal);
    } catch (error) {
      return setRun({ phase: "asking", error: messageOf(error) });
    }
    try {
      await action.run((name) => values[name] ?? "", work);
    } catch (error) {
      return setRun({ phase: "asking", error: failureText(error, isStored), notes, isStored });
    }
    onDone();
    if (notes.length === 0) onClose();
    else note({ phase: "done", step: "", notes });
  };
  // An action is offered unless it is done, or its forecast found nothing to do. A destructive one cannot be submitted
  // until the forecast has said what it affects.
  const isOffered = run.phase !== "done" && (!isComplete || action.hasPlan?.() !== false);
  const canSubmit =
    isLive &&
    isOffered &&
    run.phase === "asking" &&
    wrong === "" &&
    (isComplete || (fields.length > 0 && !isDestructive));
  const submit = (event: Event): void => {
    event.preventDefault();
    if (canSubmit) void start();
  };
  return (
    <Dialog label={title} onClose={canClose ? onClose : undefined}>
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {run.phase !== "done" && (
          <fieldset disabled={isRunning}>
            {fields.map((field) => (
              <FormField
                key={field.name}
                field={field}
                value={values[field.name] ?? ""}
                onChange={(value) => setValues((before) => ({ ...before, [field.name]: value }))}
              />
            ))}
            {affects.length > 0 && (
              <ul class={isDestructive ? "affects danger" : "affects"}>
                {affects.map((text) => (
                  <li key={text}>{text}</li>
                ))}
              </ul>
            )}
            {command !== "" && <Command text={command} />}
          </fieldset>
        )}
        <div role="status">
          {[run.step, ...(run.notes ?? [])].filter(Boolean).map((text) => (
            <p key={text}>{text}</p>
          ))}
          {isRunning && <p>{leavingText(run)}</p>}
        </div>
        {run.next !== undefined && <Command text={run.next} />}
        {(wrong || run.error) && (
          <p class="banner" role="alert">
            {wrong || run.error}
          </p>
        )}
        <footer>
          {canClose && (
            <button type="button" autofocus={isDestructive} onClick={onClose}>
              {!isOffered || goesOn ? "Close" : "Cancel"}
            </button>
          )}
          {isOffered && (
            <button
              type="submit"
              class={isDestructive ? "primary danger" : "primary"}
              autofocus={!isDestructive && fields.length === 0}
              aria-disabled={!canSubmit}
            >
              {isRunning ? "Working …" : verb}
            </button>
          )}
        </footer>
      </form>
    </Dialog>
  );
}
