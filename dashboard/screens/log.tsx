import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { LogReader, merge, type Line } from "../../client/logs/log-lines.ts";
import { fetchCall, chunksOf } from "../api.ts";
import { Card, Filter } from "../ui/layout.tsx";
import { LogText, plainText } from "../ui/log-text.tsx";
import { callTo } from "../../client/api.ts";

/** Number of earlier log lines to read per slot. */
const TAIL = 100;

/** Lines drawn at once, the newest. */
const SHOWN_MAX = 300;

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
    const query = {
      stdout: 1,
      stderr: 1,
      follow: 1,
      timestamps: 1,
      details: 1,
      tail: TAIL,
    } as const;
    const follow = async (): Promise<void> => {
      const reader = new LogReader();
      const call = callTo("GET /services/:id/logs", {
        id: serviceId,
        query: { ...query, warnings: 1 },
      });
      for await (const chunk of chunksOf(await fetchCall(call, closing.signal))) {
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
  const found = lines.filter(({ text }) =>
    plainText(text).toLowerCase().includes(search.toLowerCase()),
  );
  return (
    <Card title="Log" tools={<Filter label="Search the log" value={search} onChange={setSearch} />}>
      <ol class="log" tabIndex={0} aria-label="Log, the newest line first">
        {found
          .slice(-SHOWN_MAX)
          .toReversed()
          .map(({ key, time, taskId, container, text }) => (
            <li key={key}>
              <time>{time && new Date(time).toTimeString().slice(0, 8)}</time>
              <b>{places.get(taskId) ?? taskId.slice(0, 6)}</b>
              <LogText text={container ? `[${container}] ${text}` : text} search={search} />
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
    </Card>
  );
}
