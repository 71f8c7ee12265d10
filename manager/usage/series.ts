import type { UsagePoint } from "../../proto/generated.ts";

/** Number of points kept: a little more than an hour at the shortest period. */
export const POINTS_MAX = 128;

/** The resource usage of some tasks at one time, and their failures since the previous point. */
export type Use = Omit<UsagePoint, "atMs">;

export const NO_USE: Use = { cpus: 0, memoryBytes: 0, failures: 0, unmeasured: 0 };

export function sumOf(a: Use, b: Use): Use {
  return {
    cpus: a.cpus + b.cpus,
    memoryBytes: a.memoryBytes + b.memoryBytes,
    failures: a.failures + b.failures,
    unmeasured: a.unmeasured + b.unmeasured,
  };
}

const FIELDS = 4;

/** The latest points of one service or node, in a fixed-size ring buffer. Points before the first are zero. */
export class Series {
  readonly #values = new Float32Array(POINTS_MAX * FIELDS);
  #last = 0;

  push({ cpus, memoryBytes, failures, unmeasured }: Use = NO_USE): void {
    this.#last = (this.#last + 1) % POINTS_MAX;
    this.#values.set([cpus, memoryBytes, failures, unmeasured], this.#last * FIELDS);
  }

  /** The point that is `age` periods old. */
  at(age: number): Use {
    const from = ((this.#last - age + POINTS_MAX) % POINTS_MAX) * FIELDS;
    const [cpus = 0, memoryBytes = 0, failures = 0, unmeasured = 0] = this.#values.subarray(
      from,
      from + FIELDS,
    );
    return { cpus, memoryBytes: Math.round(memoryBytes), failures, unmeasured };
  }
}
