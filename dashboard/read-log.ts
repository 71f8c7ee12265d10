/** Reads the log of a stack, a service or a task. The API cannot search, so the page reads what the nodes keep, within a limit. */
import { callTo } from "../client/api.ts";
import type { FollowModules } from "../client/follow/follow.ts";
import { LogReader, merge, type Line } from "../client/logs/log-lines.ts";
import { counted } from "../lib/counted.ts";
import { unavailable } from "../lib/errors.ts";
import { JOINED } from "./core/joined-logs.ts";

/** About 100,000 lines of ordinary length, with their details. */
const KEPT_BYTES_MAX = 32 << 20;

type Streams = Pick<FollowModules["api"], "stream">;

export interface LogSource {
  readonly kind: "services" | "service" | "task";
  /** For `services`, their IDs separated by commas. */
  readonly id: string;
}

export interface KeptLog {
  /** The oldest first. */
  readonly lines: readonly Line[];
  /** Why lines are missing, such as a node that is down. */
  readonly warnings: readonly string[];
  /** Which lines these are, to follow a verb such as "Searched". */
  readonly scope: string;
}

/** Reads what `server/joined-logs.ts` writes. */
class JoinedReader {
  readonly #decoder = new TextDecoder();
  #rest = "";
  #count = 0;

  /** The lines that `chunk` completes. */
  push(chunk: Uint8Array): readonly Line[] {
    const texts = (this.#rest + this.#decoder.decode(chunk, { stream: true })).split("\n");
    this.#rest = texts.pop() ?? "";
    return texts.map((text) => ({ ...(JSON.parse(text) as Line), key: this.#count++ }));
  }
}

/** Yields the lines that each chunk of the response completes, and the size of that chunk. */
export async function* readLog(
  api: Streams,
  { kind, id }: LogSource,
  options: { readonly tail?: number; readonly follow?: boolean },
  onOpen?: () => void,
): AsyncGenerator<{ readonly lines: readonly Line[]; readonly bytes: number }> {
  const format = { stdout: 1, stderr: 1, timestamps: 1, details: 1, warnings: 1 } as const;
  const route = kind === "task" ? "GET /tasks/:id/logs" : "GET /services/:id/logs";
  const call = callTo(route, { id, query: { ...format, ...options } });
  const isJoined = kind === "services";
  const reader = isJoined ? new JoinedReader() : new LogReader();
  const query = { ...call.query, ...(isJoined && { [JOINED]: 1 }) };
  const chunks = await api.stream({ ...call, query });
  onOpen?.();
  for await (const chunk of chunks) yield { lines: reader.push(chunk), bytes: chunk.length };
}

/** What tells a line from others, also in another answer. */
export const identityOf = ({ time, taskId, container, text }: Line): string =>
  [time, taskId, container, text].join(" ");

/** Returns a function that adds the lines of a new answer to `known`, without those that it has, and returns them all. */
export function continuing(known: readonly Line[]): (more: readonly Line[]) => readonly Line[] {
  const repeats = new Map<string, number>();
  for (const id of known.map(identityOf)) repeats.set(id, (repeats.get(id) ?? 0) + 1);
  const isNew = (line: Line): boolean => {
    const left = repeats.get(identityOf(line)) ?? 0;
    if (left > 0) repeats.set(identityOf(line), left - 1);
    return left === 0;
  };
  let key = Math.max(0, ...known.map((line) => line.key));
  let lines = known;
  return (more) => {
    lines = merge(
      lines,
      more.filter(isNew).map((line) => ({ ...line, key: ++key })),
    );
    return lines;
  };
}

/** Reads the whole log, with that of replaced tasks. If it is too large, reads the end of each of the `replicas` instead. */
export async function readKeptLog(
  api: Streams,
  source: LogSource,
  replicas: number,
  bytesMax = KEPT_BYTES_MAX,
): Promise<KeptLog> {
  const readUpToLimit = async (tail?: number): Promise<{ all: Line[]; isCut: boolean }> => {
    const all: Line[] = [];
    let total = 0;
    for await (const { lines, bytes } of readLog(api, source, { tail })) {
      all.push(...lines);
      total += bytes;
      if (total > bytesMax) return { all, isCut: true };
    }
    return { all, isCut: false };
  };
  const whole = await readUpToLimit();
  // If the log was cut, it lacks its newest lines, because nodes send the oldest first. So read the tail of each
  // replica instead, with half as many lines in all, which leaves room for longer ones.
  const tail = Math.ceil(whole.all.length / 2 / Math.max(1, replicas));
  const { all, isCut } = whole.isCut ? await readUpToLimit(tail) : whole;
  const warnings = all.filter(({ taskId }) => taskId === "").map(({ text }) => text);
  const lines = all
    .filter(({ taskId }) => taskId !== "")
    .toSorted((a, b) => Number(a.time > b.time) - Number(a.time < b.time));
  if (lines.length === 0 && warnings.length > 0)
    throw unavailable(`The log could not be read: ${[...new Set(warnings)].join("; ")}`);
  const count = counted(lines.length, "line");
  const tasks = source.kind === "task" ? "the task" : "each replica";
  let scope = `${warnings.length > 0 ? "only a part of the log" : "all that the nodes keep"} (${count})`;
  if (whole.isCut) scope = `only the last ${tail} lines of ${tasks}, as the log is too large`;
  if (isCut) scope = `only ${count}, and not the newest, as the log is too large`;
  return { lines, warnings, scope };
}
