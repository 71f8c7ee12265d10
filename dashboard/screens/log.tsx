import type { JSX } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { merge, type Line } from "../../client/logs/log-lines.ts";
import { shortName } from "../../contract/views/stacks.ts";
import type { Slot, Swarm } from "../../contract/views/swarm.ts";
import { slotOf } from "../../contract/views/task-place.ts";
import { byName } from "../../lib/by-name.ts";
import { counted } from "../../lib/counted.ts";
import { messageOf } from "../../lib/errors.ts";
import { shortId } from "../../lib/ids.ts";
import { pageApi, save } from "../api.ts";
import { browserClock } from "../browser-clock.ts";
import { JOINED_LOGS_MAX } from "../core/joined-logs.ts";
import type { ServiceRow } from "../core/service-rows.ts";
import { readKeptLog, readLog, type KeptLog, type LogSource } from "../read-log.ts";
import { Card, Filter } from "../ui/layout.tsx";
import { LogText, plainText } from "../ui/log-text.tsx";

/** Earlier lines of each replica that a followed log begins with. */
const TAIL = 100;

/** Lines drawn at first, and with each request for older ones. */
const LINES_STEP = 300;
const DOWNLOADING = "Downloading …";

const textOf = ({ container, text }: Line): string => (container ? `[${container}] ${text}` : text);

const timeOfDay = (time: string | number): string => new Date(time).toTimeString().slice(0, 8);

interface Log extends Partial<KeptLog> {
  /** Why no more lines come. */
  readonly end?: string;
}

/** Follows the end of a log, or else reads once what the nodes keep. It starts again when `attempt` changes. */
function useLog(source: LogSource, replicas: number, follows: boolean, attempt: number): Log {
  const [log, setLog] = useState<Log>({});
  useEffect(() => {
    const closing = new AbortController();
    const api = pageApi(closing.signal);
    const read = async (): Promise<void> => {
      if (!follows) return setLog(await readKeptLog(api, source, replicas));
      for await (const { lines } of readLog(api, source, { tail: TAIL, follow: true }))
        setLog((known) => ({ lines: merge(known.lines ?? [], lines) }));
      setLog((known) => ({ ...known, end: "The log has ended." }));
    };
    setLog({});
    read().catch((error: unknown) => {
      if (!closing.signal.aborted) setLog((known) => ({ ...known, end: messageOf(error) }));
    });
    return () => closing.abort();
  }, [source.id, follows, attempt]);
  return log;
}

/** A part of a log that can be shown alone. */
interface Part {
  readonly source: LogSource;
  readonly text: string;
  readonly replicas: number;
}

interface Props {
  /** For the file of a download. */
  readonly name: string;
  readonly whole: Part;
  /** What a part is, and the text for a chosen one that has gone. */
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
  const { source, replicas } = chosen ?? whole;
  const follows = search === "" && count === LINES_STEP;
  const { lines = [], warnings = [], scope, end } = useLog(source, replicas, follows, attempt);
  const readAt = useMemo(() => timeOfDay(browserClock.now()), [source.id, follows, attempt]);
  const found = useMemo(
    () =>
      lines.filter((one) => plainText(textOf(one)).toLowerCase().includes(search.toLowerCase())),
    [lines, search],
  );
  const readAgain = (event: Event): void => {
    event.preventDefault();
    setAttempt(attempt + 1);
  };
  const follow = (): void => {
    setSearch("");
    setCount(LINES_STEP);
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
        {chosen && !parts.some((one) => one.source.id === source.id) && (
          <option value={source.id}>{props.goneText}</option>
        )}
        {parts.map(({ source: { id }, text }) => (
          <option key={id} value={id}>
            {text}
          </option>
        ))}
      </select>
      <form onSubmit={readAgain}>
        <Filter label="Search the log" value={search} onChange={setSearch} />
      </form>
    </>
  );
  return (
    <Card title="Log" tools={tools}>
      <div ref={box} class="log" role="group" tabIndex={0} aria-label="Log, the newest line last">
        <ol>
          {found.slice(-count).map((line) => (
            <li key={line.key}>
              <time title={line.time}>{line.time && timeOfDay(line.time)}</time>
              <b>{writerOf({ service: source.id, ...line })}</b>
              <LogText text={textOf(line)} search={search} />
            </li>
          ))}
        </ol>
      </div>
      {warnings.length > 0 && <p class="banner warn">{warnings.join("\n")}</p>}
      <p class="quiet" role="status">
        {end ?? (follows ? "New lines appear as they are written." : progress)} {download}
      </p>
      <footer>
        {(follows || found.length > count) && (
          <button type="button" onClick={() => setCount(count + LINES_STEP)}>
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
          disabled={download === DOWNLOADING}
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
      parts={tasks.map(({ ID, Status, place }) => ({
        source: { kind: "task", id: ID },
        text: `${place}: ${Status.State}, task ${ID.slice(0, 6)}`,
        replicas: 1,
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
