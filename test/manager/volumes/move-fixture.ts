/** A leader with its real orchestrator, scheduler and records, whose nodes keep their volumes in memory. */
import { every } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { incomingName, replacedName } from "../../../contract/local-volume.ts";
import { silentLog } from "../../../lib/log.ts";
import type { ImageCopies } from "../../../manager/images/images.ts";
import { Leases } from "../../../manager/node-work/leases.ts";
import type { Client } from "../../../manager/node-work/client.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { moveReplica, type RecordMove } from "../../../manager/volumes/moves/move.ts";
import { NodeCalls } from "../../../manager/node-work/node-calls.ts";
import { VolumeRecords } from "../../../manager/volumes/records/volume-records.ts";
import { runDirectoryRecords } from "../../../manager/orchestrator/directory-records.ts";
import { runReplicatedJobs, runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { runController } from "../../../manager/store/controller.ts";
import { allVolumesOf } from "../../../model/data/image-volumes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  TaskState,
  VolumeWorkStep as Step,
  type AccessOutput,
  type AccessRequest,
  type MoveWork,
  type NodeVolume,
  type Task,
  type VolumeWork,
} from "../../../proto/generated.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "../orchestrator/harness.ts";
import { NO_OFFSITE } from "../../fakes/repository.ts";

/** How long a job runs. */
export const JOB_MS = 5_000;

/** A volume: each task that starts on it adds a row with the name of its service. */
interface Disk extends Fields<NodeVolume> {
  readonly rows: readonly string[];
}

function fateOf(task: Task): Fate {
  // The real scheduler assigns it.
  if (task.status?.state === TaskState.PENDING) return { stuckAt: TaskState.PENDING };
  return task.jobIteration ? { ends: { state: TaskState.COMPLETE, afterMs: JOB_MS } } : {};
}

export class MoveCluster {
  /** By `NODE/NAME`. */
  readonly disks = new Map<string, Disk>();
  /** Direct transfers that were tried. These nodes cannot connect to each other. */
  grants = 0;
  /** `step subject` of each report, or the text of a warning. */
  readonly told: string[] = [];
  /** Runs after a node has done a step, and before the leader learns of it. */
  afterStep: (step: Step) => unknown = () => {};
  /** Whether a task adds a row to its volumes when it starts. */
  writesRows = true;
  /** How long a task takes to stop. */
  stopMs = 0;
  sendAhead: ImageCopies["sendAhead"] = () => Promise.resolve();
  readonly harness: Harness;
  readonly modules: DataModules;
  readonly #life = new AbortController();
  readonly #started = new Set<string>();
  readonly #running: Promise<unknown>;
  #sent: readonly string[] = [];

  private constructor(harness: Harness) {
    const { store, clock, random } = harness;
    const { signal } = this.#life;
    const nodes = new NodeCalls(store, (nodeId, ask) => this.#answer(nodeId, ask));
    const base = { store, clock, random, log: silentLog, nodes, leases: new Leases(store) };
    this.harness = harness;
    this.modules = { ...base, ...NO_OFFSITE, records: new VolumeRecords(base, signal) };
    this.#running = Promise.all([
      runController(base.leases, base, signal),
      runController(this.modules.records, base, signal),
      runScheduler(base, signal),
    ]);
    store.onCommit(() => this.#writeRows());
  }

  static async open(): Promise<MoveCluster> {
    let cluster: MoveCluster | undefined;
    const harness = await Harness.open({
      loops: [runReplicated, runReplicatedJobs, runDirectoryRecords],
      nodes: 2,
      fate: (task) => ({ stopMs: cluster?.stopMs ?? 0, ...fateOf(task) }),
    });
    for (const id of ["node1", "node2"])
      await harness.changeNode(id, (node) => ({
        ...node,
        status: make("NodeStatus", { ...node.status, addr: "10.0.0.1" }),
      }));
    return (cluster = new MoveCluster(harness));
  }

  async stop(): Promise<void> {
    this.#life.abort();
    await Promise.all([this.#running, this.harness.stop()]);
  }

  /** Moves a replica while virtual time passes. */
  move(fields: Fields<MoveWork>, isForced = false): Promise<void> {
    const images = { sendAhead: this.sendAhead } as ImageCopies;
    const record: RecordMove = (_, move) => move();
    const modules = { ...this.modules, images, record, isForced };
    return this.run((client) => moveReplica(make("MoveWork", fields), modules, client));
  }

  /** Runs an operation while virtual time passes. */
  async run(operation: (client: Client) => Promise<void>): Promise<void> {
    const running = operation({
      signal: this.#life.signal,
      inputs: (async function* () {})(),
      send: () => Promise.resolve(),
      report: ({ step, subject, message }) => void this.told.push(message ?? `${step} ${subject}`),
    });
    let hasEnded = false;
    void Promise.allSettled([running]).then(() => (hasEnded = true));
    // Without a nearer timer, the clock would jump to the operation's deadlines.
    const cancel = every(this.harness.clock, 100, () => {});
    await this.harness.clock.until(() => hasEnded, 600_000).finally(cancel);
    await running;
  }

  /** The rows of each volume. */
  rows(): Record<string, string> {
    return Object.fromEntries([...this.disks].map(([key, { rows }]) => [key, rows.join()]));
  }

  #writeRows(): void {
    const { view } = this.harness.store;
    for (const task of this.writesRows ? view.task.all() : []) {
      if (task.status?.state !== TaskState.RUNNING || this.#started.has(task.id)) continue;
      this.#started.add(task.id);
      for (const { name } of allVolumesOf(task, view.node.resolve(task.nodeId))) {
        const disk = this.disks.get(`${task.nodeId}/${name}`);
        const rows = [...(disk?.rows ?? []), task.serviceId];
        this.disks.set(`${task.nodeId}/${name}`, { ...disk, rows });
      }
    }
  }

  async *#answer(nodeId: string, ask: AccessRequest): AsyncIterable<AccessOutput> {
    if (ask.kind === "direct") {
      this.grants++;
      return yield { kind: "notConnected", notConnected: "no network" };
    }
    const work = ask.kind === "nodeWork" ? ask.nodeWork : undefined;
    const names = work?.kind === "volume" ? this.#step(nodeId, work.volume) : this.#names(nodeId);
    if (work?.kind === "volume") await this.afterStep(work.volume.step);
    const volumes = names.map((name) => {
      const { rows = [], ...facts } = this.disks.get(`${nodeId}/${name}`) ?? {};
      const volume = { runtime: "docker", name };
      return make("NodeVolume", { volume, isLocal: true, isEmpty: rows.length === 0, ...facts });
    });
    const inventory = make("Inventory", { volumes, volumeRuntimes: ["docker"] });
    yield { kind: "inventory", inventory };
  }

  #names(nodeId: string): readonly string[] {
    const keys = [...this.disks.keys()].filter((key) => key.startsWith(`${nodeId}/`));
    return keys.map((key) => key.slice(nodeId.length + 1));
  }

  #step(nodeId: string, { step, volume, overwrite, dropReplaced }: VolumeWork): readonly string[] {
    const name = volume?.name ?? "";
    const [key, incoming] = [`${nodeId}/${name}`, `${nodeId}/${incomingName(name)}`];
    const rows = this.disks.get(key)?.rows ?? [];
    if ((step === Step.PREPARE || step === Step.COMMIT) && rows.length > 0 && !overwrite)
      throw new SwarmError("exists", "it contains data already");
    if (step === Step.SEND) this.#sent = rows;
    if (step === Step.RECEIVE) this.disks.set(incoming, { rows: this.#sent });
    if (step === Step.DISCARD) this.disks.delete(incoming);
    if (step !== Step.COMMIT) return [];
    this.disks.set(key, { rows: this.disks.get(incoming)?.rows ?? [] });
    if (rows.length === 0 || dropReplaced) return [];
    this.disks.set(`${nodeId}/${replacedName(name, 0)}`, { rows });
    return [replacedName(name, 0)];
  }
}
