/** One history: runs steps in a world while its replicas write, and has the oracle judge each of them. */
import { demand } from "../../sim/violation.ts";
import type { Tally } from "../tally.ts";
import { Oracle, type Deletes, type NodeDisk, type Sight } from "./oracle.ts";
import type { ClusterNode, Outcome } from "../observed.ts";
import { volumeOf, type Request, type ServiceName, type Setup, type World } from "./world.ts";

/** A finding follows the report of a task's start, so it is asked for several times. */
const FINDING_LOOKS_MAX = 10;
const FINDING_PAUSE_MS = 2_000;

export const VOLUMES = ["data", "shard-1", "shard-2"] as const;

/** On a `silent` node, the containers run without swarmd. The disk of a `lost` or `removed` one is never used again. */
export type NodeState = "up" | "silent" | "off" | "lost" | "removed";

export interface ModelNode extends ClusterNode {
  state: NodeState;
  isDrained: boolean;
  /** Whether it was ever unreachable, drained or excluded by a constraint, so that replicas may have left it. */
  wasUnfit: boolean;
}

/** A kill during a command. */
export interface Fault {
  readonly victim: "client" | "leader" | "swarmd" | "power" | "disk";
  /** Chooses the worker. */
  readonly pick: number;
  /** How far the command has come, in per cent of a move's steps. */
  readonly progress: number;
  readonly afterMs: number;
}

/** The cluster as the user knows it. */
export interface Model {
  readonly setup: Setup;
  readonly nodes: ModelNode[];
  readonly services: Set<ServiceName>;
  readonly archives: { readonly volume: string; readonly archive: Buffer }[];
}

/** One of `items`. */
export function pickOf<T>(items: readonly T[], pick: number): T | undefined {
  return items[pick % items.length];
}

export class History {
  readonly model: Model;
  readonly world: World;
  readonly oracle = new Oracle();
  readonly tally: Tally;
  /** What has happened, for the report of a failure. */
  readonly log: string[] = [];
  /** The last view of each replica. */
  readonly sights = new Map<string, Sight>();
  /** `NODE/VOLUME` of copies that the user has given up while a container could still write to them. */
  readonly #abandoned = new Set<string>();
  /** `NODE/VOLUME` of copies that the user has stopped waiting for. */
  readonly #unawaited = new Set<string>();
  /** The volumes that the user has restored from an archive, each with its node. */
  readonly #restored: { readonly nodeId: string; readonly volume: string }[] = [];
  readonly #lostDisks = new Map<string, NodeDisk>();
  /** `REPLICA/NODE` of the previous writers. Only new writers are logged. */
  #writers: ReadonlySet<string> = new Set();
  #rows = 0;
  #versions = 0;

  constructor(setup: Setup, world: World, tally: Tally) {
    const nodes = world.nodes.map(({ id, hostname }): ModelNode => ({
      id,
      hostname,
      state: "up",
      isDrained: false,
      wasUnfit: false,
    }));
    this.model = { setup, nodes, services: new Set(), archives: [] };
    this.world = world;
    this.tally = tally;
  }

  nextVersion(): number {
    return ++this.#versions;
  }

  /** The workers in one of these states. */
  workers(...states: readonly NodeState[]): readonly ModelNode[] {
    return this.model.nodes.slice(1).filter(({ state }) => states.includes(state));
  }

  disks(): readonly NodeDisk[] {
    return this.model.nodes.map(({ id, hostname, state }) => {
      const isLost = state === "lost" || state === "removed";
      const disk = this.#lostDisks.get(id) ?? { id, hostname, isLost, ...this.world.disk(id) };
      if (isLost) this.#lostDisks.set(id, disk);
      return disk;
    });
  }

  rowsOn(nodeId: string, volume: string): readonly number[] {
    return (
      this.disks()
        .find(({ id }) => id === nodeId)
        ?.volumes.get(volume) ?? []
    );
  }

  /** The user keeps only the rows of `volume` that the node has. */
  keepOnly(nodeId: string, volume: string): void {
    this.oracle.keepOnly(volume, this.rowsOn(nodeId, volume));
    for (const { id } of this.workers("silent"))
      if (id !== nodeId) this.#abandoned.add(`${id}/${volume}`);
  }

  /** The user continues without the node's copy, including whatever its containers still write. */
  stopWaitingFor(nodeId: string, volume: string): void {
    this.oracle.stopWaitingFor(this.rowsOn(nodeId, volume));
    this.#unawaited.add(`${nodeId}/${volume}`);
  }

  noteRestore(nodeId: string, volume: string): void {
    this.#restored.push({ nodeId, volume });
    this.preferRestored();
  }

  /** A volume that the user has restored on another node takes the place of the copy on a removed one. */
  preferRestored(): void {
    const left = this.disks().filter(({ isLost }) => !isLost);
    for (const { nodeId, volume } of this.#restored) {
      if (!left.some(({ id, volumes }) => id === nodeId && volumes.has(volume))) continue;
      for (const { id } of this.workers("removed")) this.stopWaitingFor(id, volume);
    }
  }

  /** Runs a command, and kills the fault's target midway if the command lasts that long. */
  async run(request: Request, fault?: Fault): Promise<Outcome & { readonly wasHit: boolean }> {
    const client = new AbortController();
    let stepsLeft = Math.floor(((fault?.progress ?? 0) * this.world.stepsPerMove) / 100);
    let isRunning = true;
    let hit: Promise<boolean> | undefined;
    const onStep = (): void => {
      if (!fault || stepsLeft-- !== 0) return;
      hit = this.world.sleep(fault.afterMs).then(() => isRunning && this.#kill(fault, client));
    };
    this.log.push(JSON.stringify({ ...request, archive: undefined }));
    return await this.whileWriting(async () => {
      const outcome = await this.world.run(request, { signal: client.signal, onStep });
      isRunning = false;
      const wasHit = (await hit) ?? false;
      this.log.push(
        `  ${outcome.isDone ? "done" : "failed"}: ${outcome.text.replaceAll("\n", " | ")}`,
      );
      return { ...outcome, wasHit };
    });
  }

  async stop(node: ModelNode, state: "silent" | "off" | "lost"): Promise<void> {
    this.log.push(`${node.id} is ${state}`);
    await this.world.stop(node.id, state !== "silent");
    node.state = state;
    node.wasUnfit = true;
  }

  async whileWriting<T>(work: () => Promise<T>): Promise<T> {
    const end = new AbortController();
    const writer = async (): Promise<void> => {
      for (;;) {
        await this.world.untilWrite(end.signal);
        if (end.signal.aborted) return;
        await this.#write();
      }
    };
    const [result] = await Promise.all([work().finally(() => end.abort()), writer()]);
    return result;
  }

  audit(deletes?: Deletes): void {
    this.oracle.audit(this.disks(), deletes);
  }

  /** Lets the cluster settle. Then each replica must see its rows, or a finding must say where they are. */
  async check(): Promise<void> {
    const before = this.#rows;
    await this.whileWriting(() => this.world.settle());
    for (let look = 1; ; look++) {
      const running = (await this.#write()).filter(({ nodeId }) => this.#isUp(nodeId));
      // A job has ended by now.
      const job = this.model.services.has("job") ? this.sights.get("job.1") : undefined;
      const sights =
        job && job.row > before && this.#isUp(job.nodeId) ? [...running, job] : running;
      const problem = await this.#problemWith(sights.filter(({ missing }) => missing.length > 0));
      demand(problem === "" || look < FINDING_LOOKS_MAX, "rows-not-seen", () => problem);
      if (problem === "") {
        for (const sight of running) this.oracle.noteInUse(sight);
        break;
      }
      await this.world.sleep(FINDING_PAUSE_MS);
    }
    for (const copies of [this.#abandoned, this.#unawaited])
      for (const key of copies) if (this.#isUp(key.split("/")[0]!)) copies.delete(key);
    this.audit();
  }

  async #problemWith(sights: readonly Sight[]): Promise<string> {
    if (sights.length === 0) return "";
    const [findings, disks] = [await this.world.findings(), this.disks()];
    for (const sight of sights) {
      this.oracle.demandWaited(
        sight,
        disks.filter((_, at) => this.#mayBeLeft(this.model.nodes[at]!)),
      );
      const rows = this.oracle.unexplained(sight, findings, disks);
      if (rows.length === 0) continue;
      const texts = findings.map(({ Cause, Evidence }) => `${Cause}: ${Evidence}`);
      return `${this.oracle.describe(sight, rows)}, and no finding says where they are: ${JSON.stringify(texts)}`;
    }
    this.tally.add("finding names missing rows");
    return "";
  }

  /** A busy real machine may be considered lost at any time. */
  #mayBeLeft({ wasUnfit }: ModelNode): boolean {
    return this.model.setup.policy === "start-empty" && (wasUnfit || !this.world.isSimulated);
  }

  #isUp(nodeId: string): boolean {
    return this.model.nodes.some(({ id, state }) => id === nodeId && state === "up");
  }

  async #write(): Promise<readonly Sight[]> {
    const writes = await this.world.write(() => ++this.#rows);
    const before = this.#writers;
    this.#writers = new Set(writes.map((one) => `${one.service}.${one.slot}/${one.nodeId}`));
    return writes.map((write) => {
      const sight = this.oracle.noteWrite(write, writes);
      const { row, service, slot, nodeId } = write;
      const copy = `${nodeId}/${volumeOf(service, slot)}`;
      if (this.#abandoned.has(copy)) this.oracle.giveUp([row]);
      // During a drain, a replica may start empty beside its old task, and end if the drain is undone.
      const isBeside = writes.some(
        (one) => one !== write && one.service === service && one.slot === slot,
      );
      const isProvisional =
        isBeside && sight.missing.length > 0 && this.model.setup.policy === "start-empty";
      if (isProvisional || this.#unawaited.has(copy)) this.oracle.stopWaitingFor([row]);
      const name = `${service}.${slot}`;
      if (!before.has(`${name}/${nodeId}`))
        this.log.push(`    ${name} writes row ${row} on ${nodeId}, which has ${write.seen.length}`);
      if (this.#isUp(nodeId)) this.sights.set(name, sight);
      this.tally.add("row");
      return sight;
    });
  }

  async #kill({ victim, pick }: Fault, client: AbortController): Promise<boolean> {
    if (victim === "client" || victim === "leader") {
      this.log.push(`the ${victim} is killed`);
      if (victim === "client") client.abort();
      else await this.world.changeLeader(true);
    } else {
      const node = pickOf(this.workers("up"), pick);
      if (!node) return false;
      await this.stop(node, ({ swarmd: "silent", power: "off", disk: "lost" } as const)[victim]);
    }
    this.tally.add(victim === "client" || victim === "leader" ? `${victim} killed` : "node killed");
    return true;
  }
}
