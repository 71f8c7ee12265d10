import type { JSX } from "preact";
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import { RETRY_MS } from "../../client/follow/follow.ts";
import type { Line } from "../../client/logs/log-lines.ts";
import { hasEnded } from "../../contract/views/lifecycle.ts";
import { shortName } from "../../contract/views/stacks.ts";
import type { Slot, Swarm } from "../../contract/views/swarm.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import { byName } from "../../lib/by-name.ts";
import { counted } from "../../lib/counted.ts";
import { isSwarmError, messageOf } from "../../lib/errors.ts";
import { shortId } from "../../lib/ids.ts";
import { pageApi, save } from "../api.ts";
import { browserClock } from "../browser-clock.ts";
import { JOINED_LOGS_MAX } from "../core/joined-logs.ts";
import type { ServiceRow } from "../core/service-rows.ts";
import { usePage } from "../page-context.ts";
import {
  continuing,
  identityOf,
  readKeptLog,
  readLog,
  type KeptLog,
  type LogSource,
} from "../read-log.ts";
import { Card, Filter } from "../ui/layout.tsx";
import { LogText, plainText } from "../ui/log-text.tsx";

/** Earlier lines of each replica that a followed log begins with. */
const TAIL = 100;

/** Lines drawn at first, and with each request for older ones. */
const LINES_STEP = 300;
const WARNINGS_MAX = 10;
const DOWNLOADING = "Downloading …";

const textOf = ({ container, text }: Line): string => (container ? `[${container}] ${text}` : text);

const timeOfDay = (time: string | number): string => new Date(time).toTimeString().slice(0, 8);

/** The local date and time. Swedish has the format of ISO 8601. */
const DATE_TIME = new Intl.DateTimeFormat("sv", { dateStyle: "short", timeStyle: "medium" });

interface Log extends Partial<KeptLog> {
  /** Why no lines come now. */
  readonly end?: string;
  /** Whether it has ended without a line. */
  readonly isEmpty?: boolean;
}

/**
 * Follows a log until `signal` aborts, and asks again when it breaks off. Each later answer begins with as many lines
 * of each replica as the screen shows, so the lines on the screen have no gap. The managers never end a followed log,
 * so the log of an ended task (`isComplete`) is first read without following. It is followed only if that read brings
 * warnings, to wait for the lines that are missing.
 */
async function followLog(
  { source, isComplete = false }: Part,
  show: (log: Log) => void,
  signal: AbortSignal,
): Promise<void> {
  let lines: readonly Line[] = [];
  let follow = !isComplete;
  for (let tail = TAIL; !signal.aborted; tail = LINES_STEP) {
    const add = continuing(lines);
    const warnings = new Set<string>();
    let reason = "";
    try {
      const isOpen = (): void => show({ lines });
      for await (const more of readLog(pageApi(signal), source, { tail, follow }, isOpen)) {
        for (const { text } of more.lines.filter(({ taskId }) => taskId === "")) warnings.add(text);
        lines = add(more.lines.filter(({ taskId }) => taskId !== ""));
        show({ lines, warnings: [...warnings].slice(-WARNINGS_MAX) });
      }
      if (!follow) {
        if (warnings.size === 0)
          return show({ lines, end: "The log has ended.", isEmpty: lines.length === 0 });
        follow = true;
        continue;
      }
    } catch (error) {
      reason = messageOf(error);
      if (isSwarmError(error, "not-found"))
        return show({ lines, end: reason, isEmpty: lines.length === 0 });
    }
    const end = `The log is interrupted, and continues when it can be read again. ${reason}`;
    show({ lines, warnings: [...warnings].slice(-WARNINGS_MAX), end });
    await new Promise<void>((resolve) => browserClock.after(RETRY_MS, resolve));
  }
}

/** Follows the end of a log, or else reads once what the nodes keep. It starts again when `attempt` changes. */
function useLog(part: Part, follows: boolean, attempt: number): Log {
  const { source, replicas } = part;
  const [log, setLog] = useState<Log>({});
  useEffect(() => setLog({}), [source.id]);
  useEffect(() => {
    const closing = new AbortController();
    const { signal } = closing;
    const show = (next: Log): void => {
      if (!signal.aborted) setLog(next);
    };
    // The lines stay while older ones are read, so that the user keeps their place.
    setLog(({ lines }) => (follows ? {} : { lines }));
    if (follows) void followLog(part, show, signal);
    else
      readKeptLog(pageApi(signal), source, replicas).then(show, (error: unknown) =>
        show({ end: messageOf(error) }),
      );
    return () => closing.abort();
  }, [source.id, follows, attempt]);
  return log;
}

/** A part of a log that can be shown alone. */
interface Part {
  readonly source: LogSource;
  readonly text: string;
  readonly replicas: number;
  /** Whether no more lines will come, because its task has ended. */
  readonly isComplete?: boolean;
}

interface Props {
  /** For the file of a download. */
  readonly name: string;
  readonly whole: Part;
  /** `partName` labels the list of parts, such as "Replica". `goneText` stands for a chosen part that has gone. */
  readonly partName: string;
  readonly goneText: string;
  readonly parts: readonly Part[];
  /** The part that is shown at first. */
  readonly first?: Part | undefined;
  /** Who wrote a line: on the screen, and in a download. */
  readonly writerOf: (line: Line) => string;
  readonly originOf: (line: Line) => string;
  /** Whether the page was opened for this log. */
  readonly isWanted?: boolean;
}

/** Lines in the order of time. It follows them until the user searches, or asks for older ones. */
function LogCard(props: Props): JSX.Element {
  const { name, whole, parts, writerOf, originOf, isWanted } = props;
  const [chosen, choose] = useState(props.first);
  const box = useRef<HTMLDivElement>(null);
  useEffect(() => {
    if (isWanted) box.current?.focus();
  }, [isWanted]);
  const [search, setSearch] = useState("");
  const [count, setCount] = useState(LINES_STEP);
  const [attempt, setAttempt] = useState(0);
  const [download, setDownload] = useState("");
  const [leaving] = useState(() => new AbortController());
  useEffect(() => () => leaving.abort(), [leaving]);
  const listed = parts.find((one) => one.source.id === chosen?.source.id);
  const part = listed ?? chosen ?? whole;
  const { source, replicas } = part;
  const { isLive } = usePage();
  // The line that stays in view: the search hit, or the oldest one before more were loaded.
  const [anchor, setAnchor] = useState<string>();
  const [hit, setHit] = useState<string>();
  const follows = search === "" && count === LINES_STEP && hit === undefined;
  const { lines = [], warnings = [], scope, end, isEmpty } = useLog(part, follows, attempt);
  // A link can name a task that never started, or one that a crash loop has removed. The whole log then says more.
  useEffect(() => {
    if (isEmpty && source.id === props.first?.source.id) choose(undefined);
  }, [isEmpty]);
  const readAt = useMemo(() => timeOfDay(browserClock.now()), [source.id, follows, attempt]);
  const found = useMemo(
    () =>
      lines.filter((one) => plainText(textOf(one)).toLowerCase().includes(search.toLowerCase())),
    [lines, search],
  );
  const hitAt = useMemo(
    () => (hit === undefined ? -1 : found.findIndex((one) => identityOf(one) === hit)),
    [found, hit],
  );
  const upToHit = hitAt < 0 ? found : found.slice(0, hitAt + LINES_STEP / 2);
  const shown = upToHit.slice(-count);
  useLayoutEffect(() => {
    const at = shown.findIndex((one) => identityOf(one) === anchor);
    const [frame, line] = [box.current, box.current?.querySelectorAll("li")[at]];
    if (!frame || !line) return;
    const below = line.getBoundingClientRect().top - frame.getBoundingClientRect().top;
    frame.scrollTop += below - frame.clientHeight / 2;
  }, [anchor, found, count]);
  const showAround = (line: Line | undefined, text = ""): void => {
    setSearch(text);
    setCount(LINES_STEP);
    setHit(line && identityOf(line));
    setAnchor(line && identityOf(line));
  };
  const loadOlder = (): void => {
    setAnchor(shown[0] && identityOf(shown[0]));
    setCount(count + LINES_STEP);
  };
  const readAgain = (event: Event): void => {
    event.preventDefault();
    setAttempt(attempt + 1);
  };
  const follow = (): void => {
    showAround(undefined);
    setAttempt(attempt + 1);
  };
  const saveLog = async (): Promise<void> => {
    setDownload(DOWNLOADING);
    const kept = await readKeptLog(pageApi(leaving.signal), source, replicas);
    const texts = kept.lines.map(
      (one) => `${one.time} ${originOf({ service: source.id, ...one })} | ${textOf(one)}\n`,
    );
    save(new Blob(texts), `${name}.log`);
    setDownload([`Saved ${kept.scope}.`, ...kept.warnings].join(" "));
  };
  const summary = search ? `${counted(found.length, "line")} found. Searched` : "Loaded";
  const age = `Read at ${readAt}; press Enter in the search field to include newer lines.`;
  const progress = scope ? `${summary} ${scope}. ${age}` : "Reading …";
  const tools = (
    <>
      <select
        aria-label={props.partName}
        value={chosen?.source.id ?? ""}
        onChange={({ currentTarget }) =>
          choose(parts.find((one) => one.source.id === currentTarget.value))
        }
      >
        <option value="">{whole.text}</option>
        {chosen && !listed && <option value={source.id}>{props.goneText}</option>}
        {parts.map(({ source: { id }, text }) => (
          <option key={id} value={id}>
            {text}
          </option>
        ))}
      </select>
      <form onSubmit={readAgain}>
        <Filter
          label="Search the log"
          value={search}
          onChange={(text) => showAround(undefined, text)}
        />
      </form>
    </>
  );
  return (
    <Card title="Log" tools={tools}>
      <div ref={box} class="log" role="group" tabIndex={0} aria-label="Log, the newest line last">
        <ol>
          {shown.map((line) => (
            <li key={line.key} aria-current={line === found[hitAt] || undefined}>
              <time title={line.time}>{DATE_TIME.format(new Date(line.time))}</time>
              <b>{writerOf({ service: source.id, ...line })}</b>
              <LogText text={textOf(line)} search={search} />
              {search !== "" && (
                <button type="button" onClick={() => showAround(line)}>
                  Context
                </button>
              )}
            </li>
          ))}
        </ol>
      </div>
      {warnings.length > 0 && <p class="banner warn">{warnings.join("\n")}</p>}
      <p class="quiet" role="status">
        {end ?? (follows ? "New lines appear as they are written." : progress)} {download}
      </p>
      <footer>
        {(follows || upToHit.length > count) && (
          <button type="button" onClick={loadOlder}>
            Load older lines
          </button>
        )}
        {(!follows || end !== undefined) && (
          <button type="button" onClick={follow}>
            Follow the log
          </button>
        )}
        <button
          type="button"
          disabled={download === DOWNLOADING || !isLive}
          onClick={() => void saveLog().catch((error: unknown) => setDownload(messageOf(error)))}
        >
          {search ? "Download unfiltered" : "Download"}
        </button>
      </footer>
    </Card>
  );
}

/** The output of a service's tasks. */
export function ServiceLog(props: {
  readonly row: ServiceRow;
  readonly slots: readonly Slot[];
  /** The names of the nodes, by their ids. */
  readonly names: ReadonlyMap<string, string>;
  readonly isWanted: boolean;
  /** The ID of the task whose log is shown at first. */
  readonly task: string | undefined;
}): JSX.Element {
  const { row, slots, names, isWanted } = props;
  const tasks = slots.flatMap(({ place, tasks: own }) =>
    own.toReversed().map((task) => ({ ...task, place: names.get(place) ?? place })),
  );
  const byId = new Map(tasks.map((task) => [task.ID, task]));
  // The same form as in `swarm logs`. Of a task that the page does not list, only the ID is known.
  const originOf = ({ taskId: id }: Line): string => {
    const { place, NodeID = "" } = byId.get(id) ?? {};
    return place
      ? `${row.name}.${place}.${shortId(id)}@${names.get(NodeID) ?? NodeID}`
      : shortId(id);
  };
  return (
    <LogCard
      name={row.name}
      whole={{
        source: { kind: "service", id: row.service.ID },
        text: "All replicas",
        replicas: Math.max(row.goal, slots.length),
      }}
      first={
        props.task ? { source: { kind: "task", id: props.task }, text: "", replicas: 1 } : undefined
      }
      partName="Replica"
      goneText="A removed task"
      parts={tasks.map((task) => ({
        source: { kind: "task", id: task.ID },
        text: `${task.place}: ${task.Status.State}, task ${task.ID.slice(0, 6)}`,
        replicas: 1,
        isComplete: hasEnded(task),
      }))}
      writerOf={({ taskId }) => byId.get(taskId)?.place ?? taskId.slice(0, 6)}
      originOf={originOf}
      isWanted={isWanted}
    />
  );
}

/** The output of all services of a stack. */
export function StackLog(props: {
  readonly name: string;
  readonly rows: readonly ServiceRow[];
  readonly swarm: Swarm;
}): JSX.Element {
  const { name, rows, swarm } = props;
  const parts = rows
    .map(({ service, name: own, goal }): Part => ({
      source: { kind: "service", id: service.ID },
      text: shortName(own, name),
      replicas: Math.max(1, goal),
    }))
    .toSorted((a, b) => byName(a.text, b.text));
  const joined = parts.slice(0, JOINED_LOGS_MAX);
  const whole: Part = {
    source: { kind: "services", id: joined.map(({ source }) => source.id).join() },
    text: joined.length < parts.length ? `The first ${joined.length} services` : "All services",
    replicas: joined.reduce((sum, { replicas }) => sum + replicas, 0),
  };
  const names = new Map(parts.map(({ source, text }) => [source.id, text]));
  const slots = useMemo(() => new Map(swarm.tasks.map((task) => [task.ID, slotOf(task)])), [swarm]);
  const writerOf = ({ service = "", taskId }: Line): string =>
    [names.get(service), slots.get(taskId)].filter(Boolean).join(".");
  return (
    <LogCard
      name={name}
      whole={whole}
      partName="Service"
      goneText="A removed service"
      parts={parts}
      writerOf={writerOf}
      originOf={writerOf}
    />
  );
}
