import type { JSX } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { merge, type Line } from "../../client/logs/log-lines.ts";
import type { Slot } from "../../client/views/swarm.ts";
import { counted } from "../../lib/counted.ts";
import { messageOf } from "../../lib/errors.ts";
import { shortId } from "../../lib/ids.ts";
import { pageApi, save } from "../api.ts";
import { browserClock } from "../browser-clock.ts";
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

/** The output of a service's tasks in the order of time. It follows them until the user searches, or asks for older lines. */
export function ServiceLog(props: {
  readonly row: ServiceRow;
  readonly slots: readonly Slot[];
  /** The names of the nodes, by their ids. */
  readonly names: ReadonlyMap<string, string>;
}): JSX.Element {
  const { row, slots, names } = props;
  const [task, setTask] = useState("");
  const [search, setSearch] = useState("");
  const [count, setCount] = useState(LINES_STEP);
  const [attempt, setAttempt] = useState(0);
  const [download, setDownload] = useState("");
  const [leaving] = useState(() => new AbortController());
  useEffect(() => () => leaving.abort(), [leaving]);
  const source: LogSource = { kind: task ? "task" : "service", id: task || row.service.ID };
  const replicas = task ? 1 : Math.max(row.goal, slots.length);
  const follows = search === "" && count === LINES_STEP;
  const { lines = [], warnings = [], scope, end } = useLog(source, replicas, follows, attempt);
  const readAt = useMemo(() => timeOfDay(browserClock.now()), [source.id, follows, attempt]);
  const found = useMemo(
    () =>
      lines.filter((one) => plainText(textOf(one)).toLowerCase().includes(search.toLowerCase())),
    [lines, search],
  );
  const places = new Map(
    slots.flatMap(({ place, tasks }) => tasks.map(({ ID }) => [ID, names.get(place) ?? place])),
  );
  const placeOf = (taskId: string): string => places.get(taskId) ?? taskId.slice(0, 6);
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
    const listed = slots.flatMap(({ tasks }) => tasks);
    const nodes = new Map(listed.map(({ ID, NodeID = "" }) => [ID, names.get(NodeID) ?? NodeID]));
    // The same form as in `swarm logs`. Of a task that the page does not list, only the ID is known.
    const originOf = ({ taskId: id }: Line): string =>
      places.has(id) ? `${row.name}.${placeOf(id)}.${shortId(id)}@${nodes.get(id)}` : shortId(id);
    const texts = kept.lines.map((one) => `${one.time} ${originOf(one)} | ${textOf(one)}\n`);
    save(new Blob(texts), `${row.name}.log`);
    setDownload([`Saved ${kept.scope}.`, ...kept.warnings].join(" "));
  };
  const summary = search ? `${counted(found.length, "line")} found. Searched` : "Loaded";
  const age = `Read at ${readAt}; press Enter in the search field to include newer lines.`;
  const progress = scope ? `${summary} ${scope}. ${age}` : "Reading …";
  const tools = (
    <>
      <select
        aria-label="Replica"
        value={task}
        onChange={(event) => setTask(event.currentTarget.value)}
      >
        <option value="">All replicas</option>
        {task !== "" && !places.has(task) && <option value={task}>A removed task</option>}
        {slots.flatMap(({ tasks }) =>
          tasks.toReversed().map(({ ID, Status }) => (
            <option key={ID} value={ID}>
              {placeOf(ID)}: {Status.State}, task {ID.slice(0, 6)}
            </option>
          )),
        )}
      </select>
      <form onSubmit={readAgain}>
        <Filter label="Search the log" value={search} onChange={setSearch} />
      </form>
    </>
  );
  return (
    <Card title="Log" tools={tools}>
      <div class="log" role="group" tabIndex={0} aria-label="Log, the newest line last">
        <ol>
          {found.slice(-count).map((line) => (
            <li key={line.key}>
              <time title={line.time}>{line.time && timeOfDay(line.time)}</time>
              <b>{placeOf(line.taskId)}</b>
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
