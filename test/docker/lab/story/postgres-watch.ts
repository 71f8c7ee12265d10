import assert from "node:assert/strict";
import fs from "node:fs";
import { systemClock } from "../../../../lib/clock.ts";
import { tryOr } from "../../../../lib/errno.ts";
import type { Machine } from "../../../lab/machine.ts";

const LOOK_EVERY_MS = 200;

/** Counts PostgreSQL servers in the machines' process lists all the time. It asks neither Skep nor the engines. */
export class PostgresWatch {
  /** The machines of the most servers that ever ran at once. */
  most: readonly string[] = [];
  readonly #machines: readonly Machine[];
  #cancel: () => void = () => {};

  constructor(machines: readonly Machine[]) {
    this.#machines = machines;
    this.#keepLooking();
  }

  /** The machine of each server that runs now. All processes of one server are in one PID namespace. */
  homes(): readonly string[] {
    const homes = this.#machines.flatMap((machine) => {
      const pids = tryOr(() => fs.readdirSync(machine.live("/proc")), []).filter(Number);
      const namespaceOf = (pid: string): readonly string[] =>
        fs.readFileSync(machine.live(`/proc/${pid}/comm`), "utf8") === "postgres\n"
          ? [fs.readlinkSync(machine.live(`/proc/${pid}/ns/pid`))]
          : [];
      const namespaces = new Set(pids.flatMap((pid) => tryOr(() => namespaceOf(pid), [])));
      return [...namespaces].map(() => machine.name);
    });
    if (homes.length > this.most.length) this.most = homes;
    return homes;
  }

  /** Allows one more server, with data of its own, while `work` runs. */
  async withSecondServer<T>(work: () => Promise<T>): Promise<T> {
    const before = this.most;
    const result = await work();
    assert.deepEqual([before.length, this.most.length, this.homes().length], [1, 2, 1]);
    this.most = before;
    return result;
  }

  stop(): void {
    this.#cancel();
  }

  #keepLooking(): void {
    this.homes();
    this.#cancel = systemClock.after(LOOK_EVERY_MS, () => this.#keepLooking());
  }
}
