import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { reservePort } from "../../test/fakes/reserve-port.ts";
import { end, start } from "../child.ts";
import { buildProgram, type Program } from "../program.ts";
import { inspectableAt } from "./inspector.ts";
import { NO_COUNTS, type HollowCounts, type HollowReport, type JoinOrder } from "./protocol.ts";

/** Each has three connections, and a process may usually not open more than some thousand files. */
const NODES_PER_PROCESS_MAX = 2_500;

const NODE_FLAGS = ["--max-old-space-size=6000", "--max-semi-space-size=64", "--no-warnings"];

/** One process of hollow nodes. */
export interface Group {
  readonly process: ChildProcess;
  readonly inspectPort: number;
  counts: HollowCounts;
}

/** Workers that run no programs, in a few processes. The last process has a tenth of them. */
export class HollowNodes implements AsyncDisposable {
  readonly groups: Group[] = [];
  readonly #program: Program;
  #lateMs = 0;

  private constructor(program: Program) {
    this.#program = program;
  }

  static async build(): Promise<HollowNodes> {
    return new HollowNodes(await buildProgram("bench/cluster/hollow-main.ts"));
  }

  /** Starts that many nodes, and returns before they have joined. */
  async start(count: number, order: Pick<JoinOrder, "token" | "managers">): Promise<void> {
    const tenth = Math.ceil(count / 10);
    const parts = Math.ceil((count - tenth) / NODES_PER_PROCESS_MAX);
    const indexes = Array.from({ length: count }, (_, i) => i + 1);
    const last = indexes.splice(-tenth);
    const shares = Array.from({ length: parts }, (_, part) =>
      indexes.filter((index) => index % parts === part),
    );
    for (const share of [...shares, last]) {
      const { process } = await this.#addGroup();
      process.send({ ...order, indexes: share } satisfies JoinOrder);
    }
  }

  /** The sum over all running processes. */
  count(key: keyof HollowCounts): number {
    const failed = this.groups.find(({ process }) => process.exitCode !== null);
    if (failed) throw new Error("a process of hollow nodes has failed");
    return this.groups.reduce((sum, { counts }) => sum + counts[key], 0);
  }

  get running(): number {
    return this.count("started") - this.count("stopped");
  }

  get pids(): readonly number[] {
    return this.groups.map(({ process }) => process.pid ?? 0);
  }

  /** The longest time since the last call for which a process has kept its nodes waiting, in ms. */
  takeDelay(): number {
    const ms = this.#lateMs;
    this.#lateMs = 0;
    return ms;
  }

  /** Kills a tenth of the nodes. */
  async killTenth(): Promise<void> {
    const group = this.groups.pop();
    if (group) await end(group.process, "SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.groups.map(({ process }) => end(process, "SIGKILL")));
    await this.#program.remove();
  }

  async #addGroup(): Promise<Group> {
    const inspectPort = await reservePort();
    const args = [...NODE_FLAGS, inspectableAt(inspectPort), this.#program.entry];
    const group: Group = {
      process: start({ command: process.execPath, args, ipc: true }),
      inspectPort,
      counts: NO_COUNTS,
    };
    group.process.on("message", ({ counts, lateMs }: HollowReport) => {
      group.counts = counts;
      this.#lateMs = Math.max(this.#lateMs, lateMs);
    });
    this.groups.push(group);
    await once(group.process, "message");
    return group;
  }
}
