/** A leader and nodes that do their work on real directories, without a network. */
import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { linked } from "../../../lib/abort.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { Scope } from "../../../lib/scope.ts";
import { readCatalog } from "../../../manager/backups/catalog.ts";
import { Operations } from "../../../manager/backups/operations.ts";
import { handlerOf, performWork, type OperationWork } from "../../../manager/backups/requests.ts";
import { runSchedule } from "../../../manager/backups/schedule-loop.ts";
import { dueBackups } from "../../../manager/backups/schedule.ts";
import { ScheduledSet } from "../../../manager/backups/store-set.ts";
import { runGlobal, runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { runController } from "../../../manager/store/controller.ts";
import { Leases } from "../../../manager/node-work/leases.ts";
import type { Client } from "../../../manager/node-work/client.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls, type OpenSession } from "../../../manager/node-work/node-calls.ts";
import { VolumeRecords } from "../../../manager/volumes/records/volume-records.ts";
import { Store } from "../../../manager/store/store.ts";
import { withClaims } from "../../../model/data/copy-state.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BackupFileWorkStep,
  MountType,
  NodeRole,
  NodeState,
  TaskState,
  VolumeWorkStep,
  type AccessInput,
  type AccessOutput,
  type FreezeWork,
  type NodeWork,
  type RecoverWork,
  type VolumeBackup,
  type VolumeCopy,
  type WorkProgress,
} from "../../../proto/generated.ts";
import { BackupFiles } from "../../../worker/data/backup-files.ts";
import { dataAnswer } from "../../../worker/data/data-answer.ts";
import { directOutputs } from "../../../worker/data/direct/direct-work.ts";
import { TransferPort } from "../../../worker/data/direct/transfer-port.ts";
import { Freezes, type Pause } from "../../../worker/runtime/freezes.ts";
import type { ImageStore } from "../../../worker/runtime/node-data.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import { createTestCa } from "../../fakes/certificates.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { MemoryRepository } from "../../fakes/repository.ts";
import { ScriptedAgents, type Fate } from "../../fakes/scripted-agents.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const volumeOf = (name: string) => ({ runtime: "process", name });

function needsRsync(work: NodeWork): boolean {
  if (work.kind === "volume") return work.volume.step === VolumeWorkStep.MARK;
  const { BEGIN_TREE, DISCARD_TREE } = BackupFileWorkStep;
  const step = work.kind === "backupFile" ? work.backupFile.step : undefined;
  return step === BEGIN_TREE || step === DISCARD_TREE;
}

export class BackupWorld {
  /** What becomes of tasks from now on. */
  fate: Fate = {};
  readonly clock = new SimClock();
  readonly #random = new SeededRandom("backups");
  /** A node keeps its own for as long as it runs. */
  readonly #backupFiles = new Map<string, BackupFiles>();
  readonly store = new Store({ clock: this.clock, random: this.#random });
  readonly raft = new LocalRaft(this.store);
  readonly repository = new MemoryRepository();
  modules: DataModules;
  readonly told: Fields<WorkProgress>[] = [];
  /** The leader's passphrase for backups. */
  passphrase: string | undefined;
  /** The runtime that the nodes report for their volumes. */
  runtime = "process";
  /** Runs before a node does a piece of work. */
  beforeWork: (nodeId: string, work: NodeWork) => unknown = () => {};
  /** Runs a schedule's command in a task, and resolves to its exit code. */
  exec: (command: string, signal: AbortSignal) => Promise<number> = () => Promise.resolve(0);
  /** The transfer ports of the nodes that {@link connect} was called for. */
  readonly ports = new Map<string, TransferPort>();
  /** The nodes that have rsync, and so can make and keep incremental sets. The others have archives. */
  readonly withRsync = new Set<string>();
  /** The nodes that have a `--backup-dir`. It counts from their first work on. */
  readonly withBackupDir = new Set<string>();
  /** The engines of the nodes that have one. */
  readonly engines = new Map<string, ImageStore>();
  /** Nodes work in real time. While they do, a minute of virtual time makes a backup seem to hang. */
  openSessions = 0;
  /** Every pause so far. Its signal aborts when the tasks run again. */
  readonly pauses: { readonly work: FreezeWork; readonly signal: AbortSignal }[] = [];
  readonly #freezes = new Map<string, Freezes>();
  #ca: ReturnType<typeof createTestCa> | undefined;
  #leadership: { operations: Operations; end: () => Promise<unknown> } | undefined;
  readonly #root = fs.mkdtempSync(path.join(os.tmpdir(), "backup-world-"));
  readonly #signal = new AbortController().signal;

  constructor() {
    this.store.attach(this.raft);
    this.modules = this.#newModules();
  }

  #newModules(): DataModules {
    const { store, clock } = this;
    const nodes = new NodeCalls(store, (...args) => this.#counted(this.#open(...args)));
    const parts = {
      store,
      clock,
      random: this.#random,
      log: silentLog,
      nodes,
      leases: new Leases(store),
      openRepository: () => this.repository,
    };
    const backupPassphrase = () => Promise.resolve(this.passphrase);
    return { ...parts, backupPassphrase, records: new VolumeRecords(parts, this.#signal) };
  }

  /** Ends the present leadership, if any, and begins another. With `runsTasks`, services get tasks and schedules are kept. */
  async lead(runsTasks = false): Promise<Operations> {
    await this.#leadership?.end();
    const modules = (this.modules = this.#newModules());
    const exec = (command: string, signal: AbortSignal) => this.exec(command, signal);
    async function* open(
      inputs: AsyncIterable<AccessInput>,
      { signal }: { signal: AbortSignal },
    ): AsyncIterable<AccessOutput> {
      for await (const input of inputs)
        if (input.kind === "ask" && input.ask.kind === "exec")
          yield {
            kind: "exit",
            exit: await exec(input.ask.exec.command.at(-1) ?? "", signal),
          };
    }
    const state = { backUp: async () => Readable.from([Buffer.from("state")]), prove: buffer };
    const operations = new Operations(
      modules,
      handlerOf({ nodeId: "m1", taskAccess: { open }, state }),
    );
    const life = new AbortController();
    const { signal } = life;
    const agents = new ScriptedAgents(this, () => this.fate);
    agents.assigns = false;
    const loops = Promise.allSettled([
      operations.run(signal),
      ...(runsTasks
        ? [
            runSchedule(dueBackups, operations, modules, signal),
            runReplicated(modules, signal),
            runGlobal(modules, signal),
            runScheduler(modules, signal),
            ...[modules.leases, modules.records, agents].map((one) =>
              runController(one, modules, signal),
            ),
          ]
        : []),
    ]);
    const end = () => (life.abort(new SwarmError("not-leader", "the leader has changed")), loops);
    this.#leadership = { operations, end };
    return operations;
  }

  /** Makes a user's request, and resolves when its operation has ended. */
  async ask(
    work: OperationWork,
    more: Partial<DataModules> = {},
    client = this.client(),
  ): Promise<void> {
    const operations = this.#leadership?.operations ?? (await this.lead());
    await performWork(work, operations, { ...this.modules, ...more }, client);
  }

  recover(fields: Fields<RecoverWork> = {}): Promise<void> {
    return this.ask({ kind: "recover", recover: make("RecoverWork", { node: "w1", ...fields }) });
  }

  /** A client that sends `archive`. */
  client(archive: Uint8Array = Buffer.alloc(0)): Client {
    async function* inputs(): AsyncIterable<AccessInput> {
      yield { kind: "data", data: archive };
      yield { kind: "end", end: true };
    }
    const report = (progress: Fields<WorkProgress>): void => void this.told.push(progress);
    return { signal: this.#signal, inputs: inputs(), send: () => Promise.resolve(), report };
  }

  /** Those whose names begin with `m` are managers. */
  async addNodes(...ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const node = aNode(id, { role: id.startsWith("m") ? NodeRole.MANAGER : NodeRole.WORKER });
      fs.mkdirSync(this.path(id));
      await this.store.update((tx) => tx.create("node", node));
    }
  }

  /** Lets these nodes send archives to each other, over TLS on this machine. Without this, the leader relays them. */
  async connect(...ids: readonly string[]): Promise<void> {
    for (const id of ids) {
      const ca = await (this.#ca ??= createTestCa());
      const tls = { material: await ca.issue({ nodeId: id, role: "worker" }) };
      this.ports.set(
        id,
        new TransferPort({ host: "127.0.0.1", port: 0 }, { clock: this.clock, tls }),
      );
    }
  }

  /** Makes the node describe itself as one of 0.6.0. */
  async downgrade(id: string): Promise<void> {
    await this.store.update((tx) => {
      const node = tx.view.node.resolve(id);
      const description = make("NodeDescription", { ...node.description, capabilityVersion: 0 });
      tx.update("node", { ...node, description });
    });
  }

  async lose(id: string): Promise<void> {
    const status = make("NodeStatus", { state: NodeState.DOWN });
    await this.store.update((tx) => tx.update("node", { ...tx.view.node.resolve(id), status }));
  }

  async addService(
    name: string,
    volumes: readonly string[],
    constraints: readonly string[] = [],
  ): Promise<void> {
    const mounts = volumes.map((source) =>
      make("Mount", { type: MountType.VOLUME, source, target: `/${source}` }),
    );
    const process = make("ProcessSpec", { command: ["sleep"], mounts });
    const task = make("TaskSpec", {
      runtime: "process",
      process,
      placement: make("Placement", { constraints }),
    });
    await this.store.update((tx) => tx.create("service", aService(name, { spec: { task } })));
  }

  /** Adds a running task of the service's first replica. */
  async start(service: string, nodeId: string): Promise<void> {
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await this.store.update((tx) =>
      tx.create(
        "task",
        aTask(`${service}-1`, tx.view.service.resolve(service), { nodeId, status }),
      ),
    );
  }

  /** Gives a volume `driver_opts`. */
  setOptions(nodeId: string, name: string, options: Readonly<Record<string, string>>): void {
    fs.writeFileSync(
      this.path(nodeId, "volumes", name, "volume.json"),
      JSON.stringify({ labels: {}, options }),
    );
  }

  /** Writes the file `rows` of a volume, which the first replicas of `services` use. */
  async fill(
    nodeId: string,
    name: string,
    rows: string,
    ...services: readonly string[]
  ): Promise<void> {
    await new Volumes(this.path(nodeId, "volumes")).create(name, {});
    fs.writeFileSync(this.path(nodeId, "volumes", name, "_data/rows"), rows);
    await this.modules.records.refresh(nodeId, this.#signal);
    if (services.length > 0) await this.claim(nodeId, name, services, false);
  }

  async claim(
    nodeId: string,
    name: string,
    services: readonly string[],
    hasLeft: boolean,
  ): Promise<void> {
    const claims = services.map((service) => ({ service, slot: 1, hasLeft }));
    await this.store.update((tx) =>
      tx.update("volumeCopy", withClaims(this.copy(nodeId, name), claims)),
    );
  }

  /** Makes a scheduled backup, an hour after the last. Returns why no other node has it. */
  async backUp(
    service: string,
    nodeId: string,
    name: string | readonly string[],
    rule: Fields<VolumeBackup> = { keep: 2 },
    requestedBy = "",
  ): Promise<string> {
    this.clock.set(3_600_000);
    const scheduled = {
      replica: { serviceId: service, slot: 1 },
      exec: () => assert.fail("no command is set"),
    };
    const due = {
      service,
      scheduled,
      own: { slot: 1, place: "1", nodeId, volumes: [name].flat().map(volumeOf) },
      rule: make("VolumeBackup", rule),
      catalog: await readCatalog(this.modules, "", this.#signal),
      leaderId: "m1",
      requestedBy,
    };
    const set = new ScheduledSet(due, this.modules, this.client());
    const notCopied = await set.make();
    await set.noteDamage();
    await set.expireOlder();
    return notCopied;
  }

  /** The files of the backups on a node, the oldest first. */
  backupsOn(nodeId: string): readonly string[] {
    const dir = this.path(nodeId, "backups/volumes");
    const names = fs.existsSync(dir)
      ? fs.readdirSync(dir, { recursive: true, encoding: "utf8" })
      : [];
    return names
      .filter((name) => name.endsWith(".tar"))
      .map((name) => path.join(dir, name))
      .toSorted();
  }

  /** The file `rows` of each volume on a node. The time in the name of replaced data is left out. */
  rowsOn(nodeId: string): Readonly<Record<string, string>> {
    const names = new Volumes(this.path(nodeId, "volumes")).names();
    const read = (name: string): string =>
      fs.readFileSync(this.path(nodeId, "volumes", name, "_data/rows"), "utf8");
    return Object.fromEntries(names.map((name) => [name.replace(/-\d{8}T\w+$/, ""), read(name)]));
  }

  copy(nodeId: string, name: string): VolumeCopy {
    return (
      this.store.view.volumeCopy.get(copyId(nodeId, { runtime: this.runtime, name })) ??
      assert.fail(`${nodeId} has no ${name}`)
    );
  }

  path(...parts: readonly string[]): string {
    return path.join(this.#root, ...parts);
  }

  async close(): Promise<void> {
    await this.#leadership?.end();
    fs.rmSync(this.#root, { recursive: true });
  }

  /** The tasks have no processes, so a pause is only recorded. */
  #freezesOf(nodeId: string): Freezes {
    const pause = async (work: FreezeWork, until: AbortSignal): Promise<Pause> => {
      const link = linked(until);
      this.pauses.push({ work, signal: link.signal });
      const verify = async (): Promise<void> => link.signal.throwIfAborted();
      return { signal: link.signal, verify, end: async () => link.abort() };
    };
    const refuse = () => Promise.reject(new Error("no reflinks"));
    const parts = {
      clock: this.clock,
      log: silentLog,
      pause,
      reflinks: { prepare: refuse, clone: refuse },
    };
    const freezes =
      this.#freezes.get(nodeId) ??
      new Freezes(this.path(nodeId, "clones"), parts, new Scope(this.#signal));
    this.#freezes.set(nodeId, freezes);
    return freezes;
  }

  async *#counted(outputs: AsyncIterable<AccessOutput>): AsyncIterable<AccessOutput> {
    this.openSessions++;
    try {
      yield* outputs;
    } finally {
      this.openSessions--;
    }
  }

  async *#open(...[nodeId, ask, inputs, signal]: Parameters<OpenSession>): ReturnType<OpenSession> {
    assert.ok(ask.kind === "nodeWork" || ask.kind === "direct");
    if (ask.kind === "direct" && ![nodeId, ask.direct.peerId].every((id) => this.ports.has(id)))
      return yield { kind: "notConnected", notConnected: "no network" };
    const work = ask.kind === "direct" ? ask.direct.work! : ask.nodeWork;
    if (needsRsync(work) && !this.withRsync.has(nodeId))
      throw new SwarmError("unimplemented", "rsync is not installed");
    await this.beforeWork(nodeId, work);
    signal.throwIfAborted();
    const { clock } = this;
    const backups =
      this.#backupFiles.get(nodeId) ??
      new BackupFiles(
        {
          stateDir: this.path(nodeId),
          chosenDir: this.withBackupDir.has(nodeId) ? this.path(nodeId, "backups") : undefined,
        },
        { clock, random: this.#random },
      );
    this.#backupFiles.set(nodeId, backups);
    const store = Object.assign(
      new Volumes(this.path(nodeId, "volumes"), this.#freezesOf(nodeId)),
      {
        runtime: this.runtime,
      },
    );
    const data = { volumes: [store], backups, images: this.engines.get(nodeId) };
    if (ask.kind === "direct") {
      using session = linked(signal);
      const own = { ...data, transfers: this.ports.get(nodeId)! };
      try {
        return yield* directOutputs(
          ask.direct,
          { data: own, clock, random: this.#random },
          session.signal,
        );
      } finally {
        // As in a swarm, the leader learns the result before the connection closes.
        setImmediate(() => session.abort());
      }
    }
    const answer = dataAnswer(ask.nodeWork, { data, clock, random: this.#random }, signal);
    const feed = async (): Promise<void> => {
      for await (const input of inputs) await answer.take?.(input);
    };
    feed().catch(() => {});
    try {
      yield* answer.outputs();
    } finally {
      await answer.close?.();
    }
  }
}
