import { containerKey } from "../../contract/api/extra-containers.ts";
import { make } from "../../proto/codec.ts";
import type { LogMessage, LogPosition } from "../../proto/generated.ts";

/** Maximum number of task positions kept. Beyond it, the oldest are dropped, and their lines may repeat. */
export const TASKS_MAX = 10_000;

/** RFC 3339. An engine writes times in its own zone. */
const TIMESTAMP = /^(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.(\d*))?(Z|[+-]\d\d:\d\d)$/;
/** Length of a comparable time cut to whole milliseconds. */
const MS_LENGTH = "2006-01-02T15:04:05.000".length;

/** The time in UTC with nine digits of fraction, so that texts compare as times do; null if it is not a time. */
function comparable(timestamp: string): string | null {
  const [, local = "", fraction = "", zone = "Z"] = TIMESTAMP.exec(timestamp) ?? [];
  const ms = zone === "Z" ? 0 : Date.parse(local + zone);
  if (local === "" || Number.isNaN(ms)) return null;
  const seconds = zone === "Z" ? local : new Date(ms).toISOString().slice(0, 19);
  return `${seconds}.${fraction.padEnd(9, "0")}`;
}

/** How far the log of one container has been read. */
interface Position {
  readonly taskId: string;
  readonly container: string;
  /** Millisecond of the last line. */
  ms: string;
  /** Time of the earliest line read in that millisecond. */
  first: string;
  /** Lines read in that millisecond. */
  count: number;
  /** How many of these lines will still be repeated; null unless the log was resumed and has no new line yet. */
  repeats: number | null;
}

/**
 * A reader's position in the log of each task, so that an interrupted stream can resume at that line. Logs are read
 * again from the millisecond of the last line, and lines that the reader already has are skipped.
 */
export class LogPositions {
  readonly #tasks = new Map<string, Position>();
  #parsed: { readonly text: string; readonly at: string | null } = { text: "", at: null };

  /** Records a line; returns false if the reader has it already. */
  take({ context, timestamp }: LogMessage): boolean {
    // Most lines have the same timestamp as the previous line.
    if (timestamp !== this.#parsed.text)
      this.#parsed = { text: timestamp, at: comparable(timestamp) };
    const { at } = this.#parsed;
    if (at === null) return true;
    const { taskId = "", container = "" } = context ?? {};
    const key = containerKey(taskId, container);
    const ms = at.slice(0, MS_LENGTH);
    const known = this.#tasks.get(key);
    if (!known) this.#add(key, { taskId, container, ms, first: at, count: 1, repeats: null });
    else if (isRepeated(known, ms, at)) return false;
    else advance(known, ms, at);
    return true;
  }

  /** Where to resume each task's log. From now on, lines that are repeated are left out. */
  resume(): readonly LogPosition[] {
    return [...this.#tasks.values()].map((position) => {
      const { taskId, container } = position;
      position.repeats = position.count;
      // A node may have sent a date that does not exist.
      return make("LogPosition", {
        taskId,
        container,
        sinceMs: Date.parse(`${position.ms}Z`) || 0,
      });
    });
  }

  #add(key: string, position: Position): void {
    if (this.#tasks.size >= TASKS_MAX) {
      const [first = ""] = this.#tasks.keys();
      this.#tasks.delete(first);
    }
    this.#tasks.set(key, position);
  }
}

function isRepeated(position: Position, ms: string, at: string): boolean {
  if (position.repeats === null || ms > position.ms) return false;
  if (at < position.first) return true;
  if (position.repeats === 0) return false;
  position.repeats--;
  return true;
}

function advance(position: Position, ms: string, at: string): void {
  position.repeats = null;
  if (ms !== position.ms) {
    position.ms = ms;
    position.first = at;
    position.count = 0;
  } else if (at < position.first) position.first = at;
  position.count++;
}
