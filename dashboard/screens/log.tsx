import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { LogReader, merge, type Line } from "../../client/logs/log-lines.ts";
import { chunks } from "../api.ts";

/** Lines read from before the page was opened, for each slot. */
const TAIL = 100;

/** Lines drawn at once, the newest. */
const SHOWN_MAX = 300;

/** A line's text, with what was searched for marked. */
function Marked({ text, search }: { readonly text: string; readonly search: string }): JSX.Element {
  const at = search === "" ? -1 : text.toLowerCase().indexOf(search.toLowerCase());
  if (at < 0) return <span>{text}</span>;
  const end = at + search.length;
  return (
    <span>
      {text.slice(0, at)}
      <mark>{text.slice(at, end)}</mark>
      {text.slice(end)}
    </span>
  );
}

/** The output of all tasks of a service in the order of time, new tasks included, with a search. */
export function ServiceLog(props: {
  readonly serviceId: string;
  /** Slots of the tasks, by their ids. */
  readonly places: ReadonlyMap<string, string>;
}): JSX.Element {
  const { serviceId, places } = props;
  const [lines, setLines] = useState<readonly Line[]>([]);
  const [search, setSearch] = useState("");
  const [end, setEnd] = useState("");
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    const closing = new AbortController();
    const query = { stdout: 1, stderr: 1, follow: 1, timestamps: 1, details: 1, tail: TAIL };
    const follow = async (): Promise<void> => {
      const reader = new LogReader();
      const path = `/services/${serviceId}/logs`;
      for await (const chunk of chunks(path, { ...query, warnings: 1 }, closing.signal)) {
        const more = reader.push(chunk);
        if (more.length > 0) setLines((known) => merge(known, more));
      }
    };
    setLines([]);
    setEnd("");
    follow().then(
      () => setEnd("The log has ended."),
      (error: unknown) => {
        if (!closing.signal.aborted) setEnd(error instanceof Error ? error.message : "It ended.");
      },
    );
    return () => closing.abort();
  }, [serviceId, attempt]);
  const found = lines.filter(({ text }) => text.toLowerCase().includes(search.toLowerCase()));
  return (
    <>
      <div class="heading">
        <h2>Log</h2>
        <input
          type="search"
          placeholder="Search the log"
          aria-label="Search the log"
          value={search}
          onInput={(event) => setSearch(event.currentTarget.value)}
        />
      </div>
      <ol class="log" tabIndex={0} aria-label="Log, the newest line first">
        {found
          .slice(-SHOWN_MAX)
          .toReversed()
          .map(({ key, time, taskId, text }) => (
            <li key={key}>
              <time>{time.slice(11, 19)}</time>
              <b>{places.get(taskId) ?? taskId.slice(0, 6)}</b>
              <Marked text={text} search={search} />
            </li>
          ))}
        {found.length === 0 && <li class="quiet">No lines{search && ` with “${search}”`}</li>}
      </ol>
      {end !== "" && (
        <p class="quiet">
          {end}{" "}
          <button type="button" onClick={() => setAttempt(attempt + 1)}>
            Read it again
          </button>
        </p>
      )}
    </>
  );
}
