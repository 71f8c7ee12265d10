import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { reservePort } from "../../test/fakes/reserve-port.ts";
import { end, start } from "../child.ts";
import { buildProgram, type Program } from "../program.ts";
import { inspectableAt } from "./inspector.ts";
import type { HollowCounts, JoinOrder } from "./protocol.ts";

/** The nodes share the event loop of their process, which must answer the leader's pings in time. */
const NODES_PER_PROCESS_MAX = 1_500;

const NODE_FLAGS = ["--max-old-space-size=6000", "--max-semi-space-size=64", "--no-warnings"];

/** Real nodes do not take CPU time from the managers, so the hollow ones run at a lower priority. */
const NICENESS = "10";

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
  readonly #directory: string;

  private constructor(program: Program, directory: string) {
    this.#program = program;
    this.#directory = directory;
  }

  static async build(): Promise<HollowNodes> {
    const program = await buildProgram("bench/cluster/hollow-main.ts");
    // In memory: each node syncs its files, and they would all wait for one disk.
    return new HollowNodes(program, await mkdtemp("/dev/shm/skep-hollow-"));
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
      process.send({ ...order, indexes: share, directory: this.#directory } satisfies JoinOrder);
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

  /** Kills a tenth of the nodes. */
  async killTenth(): Promise<void> {
    const group = this.groups.pop();
    if (group) await end(group.process, "SIGKILL");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.groups.map(({ process }) => end(process, "SIGKILL")));
    await this.#program.remove();
    await rm(this.#directory, { recursive: true });
  }

  async #addGroup(): Promise<Group> {
    const inspectPort = await reservePort();
    const node = [process.execPath, ...NODE_FLAGS, inspectableAt(inspectPort), this.#program.entry];
    const group: Group = {
      process: start({ command: "nice", args: ["-n", NICENESS, ...node], ipc: true }),
      inspectPort,
      counts: { nodes: 0, connected: 0, sessions: 0, started: 0, stopped: 0 },
    };
    group.process.on("message", (counts: HollowCounts) => (group.counts = counts));
    this.groups.push(group);
    await once(group.process, "message");
    return group;
  }
}
