/** Tells which lines are new when a log is read several times. */
import type { ServiceLine } from "./service-lines.ts";

/** The time of a stream's last line, and how many lines have that time. */
interface Position {
  readonly time: string;
  readonly count: number;
}

const START: Position = { time: "", count: 0 };

const containerOf = ({ taskId, container = "" }: ServiceLine): string => `${taskId}.${container}`;

export class ReadPosition {
  readonly #pastUntil = new Map<string, string>();
  readonly #reached = new Map<string, Position>();

  /** Makes `line` old, with all lines of its container up to its time, even those that were never read. */
  pass(line: ServiceLine): void {
    const key = containerOf(line);
    if (line.timestamp > (this.#pastUntil.get(key) ?? "")) this.#pastUntil.set(key, line.timestamp);
  }

  /** Begins a reading. Give each of its lines to the result, which tells whether it is new. */
  reading(): (line: ServiceLine) => boolean {
    const earlier = new Map(this.#reached);
    const here = new Map<string, Position>();
    return (line) => {
      const { timestamp: time } = line;
      if (time <= (this.#pastUntil.get(containerOf(line)) ?? "")) return false;
      const key = `${containerOf(line)} ${line.stream}`;
      const last = here.get(key) ?? START;
      const position = { time, count: last.time === time ? last.count + 1 : 1 };
      here.set(key, position);
      const old = earlier.get(key) ?? START;
      if (time < old.time || (time === old.time && position.count <= old.count)) return false;
      this.#reached.set(key, position);
      return true;
    };
  }
}
