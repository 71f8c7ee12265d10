import { silentLog } from "../../../lib/log.ts";
import { chooseVolume } from "../../../manager/volumes/choose.ts";
import { recordedVolumes } from "../../../manager/volumes/inventory.ts";
import { Leases } from "../../../manager/node-work/leases.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { NodeCalls } from "../../../manager/node-work/node-calls.ts";
import { VolumeRecords } from "../../../manager/volumes/records/volume-records.ts";
import { ORCHESTRATORS } from "../../../manager/orchestrator/orchestrators.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { runController } from "../../../manager/store/controller.ts";
import { nodeVolumeJson } from "../../../api/translate/data.ts";
import { highestOf } from "../../../model/data/volume-generations.ts";
import { volumesOf } from "../../../model/data/volume-mounts.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  type VolumeWait,
  MountType,
  TaskState,
  type ChooseVolumeWork,
  type Mount,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { generationsDigest, volumesDigest } from "../../../proto/volumes-digest.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness, type HarnessOptions } from "../orchestrator/harness.ts";
import { NO_OFFSITE } from "../../fakes/repository.ts";

const SETTLE_MS = 8_000;

export interface Wanted {
  readonly volumes?: readonly string[];
  readonly replicas?: number;
  readonly mode?: "global" | "job";
  readonly constraints?: readonly string[];
  readonly sticky?: boolean;
  /** In place of `volumes`. */
  readonly mounts?: readonly Mount[];
  /** Further fields of the task's spec, and of the service's. */
  readonly task?: Fields<TaskSpec>;
  readonly spec?: Fields<ServiceSpec>;
}

/** A leader with the real orchestrators, scheduler and records, and nodes whose disks are sets of names. */
export class RecordCluster {
  harness!: Harness;
  modules!: DataModules;
  /** How often nodes have been asked for their volumes. */
  lists = 0;
  /** What nodes report of their volumes beyond the name, by `NODE/NAME`. */
  readonly details = new Map<
    string,
    {
      readonly instanceId: string;
      readonly isEmpty?: boolean;
      readonly generations?: Record<string, number>;
    }
  >();
  readonly #disks = new Map<string, Set<string>>();
  #services = 0;

  static async open(
    options: Partial<HarnessOptions> & { readonly hasRecords?: () => boolean } = {},
  ): Promise<RecordCluster> {
    const cluster = new RecordCluster();
    cluster.harness = await Harness.open({
      ...options,
      hasScheduler: true,
      loops: [
        ...Object.values(ORCHESTRATORS),
        runScheduler,
        async (modules, signal) => {
          const nodes = new NodeCalls(modules.store, (nodeId) => cluster.#answer(nodeId));
          const leases = new Leases(modules.store);
          const records = new VolumeRecords({ ...modules, nodes, leases }, signal);
          cluster.modules = { ...modules, ...NO_OFFSITE, log: silentLog, nodes, leases, records };
          if (options.hasRecords?.() === false) return;
          await Promise.all([leases, records].map((one) => runController(one, modules, signal)));
        },
      ],
    });
    const { store } = cluster.harness;
    for (const { id } of store.scan("node"))
      await cluster.harness.changeNode(id, (node) => ({
        ...node,
        description: node.description && {
          ...node.description,
          runtimes: ["docker"],
        },
      }));
    store.onCommit(({ events }) => {
      for (const event of events) {
        if (event.kind !== "task" || event.object.status?.state !== TaskState.RUNNING) continue;
        if (event.old?.status?.state === TaskState.RUNNING) continue;
        const { nodeId } = event.object;
        for (const { name } of volumesOf(event.object, store.view.node.resolve(nodeId)))
          cluster.disk(nodeId).add(name);
      }
    });
    return cluster;
  }

  disk(nodeId: string): Set<string> {
    if (!this.#disks.has(nodeId)) this.#disks.set(nodeId, new Set());
    return this.#disks.get(nodeId)!;
  }

  async *#answer(nodeId: string) {
    this.lists++;
    const volumes = [...this.disk(nodeId)].map((name) =>
      make("NodeVolume", {
        volume: { runtime: "docker", name },
        isLocal: true,
        ...this.details.get(`${nodeId}/${name}`),
      }),
    );
    yield await Promise.resolve({
      kind: "inventory" as const,
      inventory: make("Inventory", { volumes, volumeRuntimes: ["docker"] }),
    });
  }

  /** Lets the controllers finish, and then each node send a heartbeat. */
  async settle(ms = SETTLE_MS): Promise<void> {
    const { clock, store } = this.harness;
    await clock.advance(ms);
    for (const { id } of store.view.node.all()) {
      const volumes = [...this.disk(id)].map((name) => ({
        runtime: "docker",
        name,
        isEmpty: false,
        isRemote: false,
        instanceId: "",
        ...this.details.get(`${id}/${name}`),
      }));
      const generations = volumes.map((one) => ({ generation: highestOf(one.generations ?? {}) }));
      this.modules.records.onHeartbeat(id, volumesDigest(volumes), generationsDigest(generations));
    }
    await clock.advance(1_000);
  }

  service(name: string): Service {
    return this.harness.store.view.service.resolve(name);
  }

  /** Creates a service, with a new id each time. */
  async add(
    name: string,
    {
      volumes = ["data"],
      replicas = 1,
      mode,
      constraints = [],
      sticky = false,
      ...more
    }: Wanted = {},
  ): Promise<void> {
    const mounts =
      more.mounts ??
      volumes.map((source, at) =>
        make("Mount", { type: MountType.VOLUME, source, target: `/${at}` }),
      );
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "busybox", mounts }),
      placement: make("Placement", { constraints, stickyVolumes: sticky }),
      ...more.task,
    });
    const modes = {
      global: { mode: "global", global: {} },
      job: { mode: "replicatedJob", replicatedJob: { maxConcurrent: 1, totalCompletions: 1 } },
    } as const;
    const service = aService(name, {
      replicas,
      spec: { task, ...(mode && modes[mode]), ...more.spec },
    });
    const jobStatus =
      mode === "job" ? { jobIteration: { index: 0 }, lastExecutionMs: 1, isSkipped: false } : null;
    await this.harness.add({ ...service, id: `${name}-${++this.#services}`, jobStatus });
  }

  async create(name: string, wanted?: Wanted): Promise<void> {
    await this.add(name, wanted);
    await this.settle();
  }

  async remove(name: string): Promise<void> {
    await this.harness.store.update((tx) => tx.remove("service", this.service(name)));
    await this.settle();
  }

  async scale(name: string, replicas: number): Promise<void> {
    await this.harness.respec(this.service(name).id, (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas },
    }));
    await this.settle();
  }

  /** Resolves with the steps that the command has reported. */
  async choose(node: string, fields: Fields<ChooseVolumeWork> = {}): Promise<string[]> {
    const steps: string[] = [];
    const request = make("ChooseVolumeWork", {
      volume: { runtime: "", name: "data" },
      node,
      ...fields,
    });
    const done = chooseVolume(request, this.modules, {
      signal: new AbortController().signal,
      inputs: (async function* () {})(),
      send: () => Promise.resolve(),
      report: ({ step, subject, node: where }) =>
        void steps.push([step, subject, where].join(" ").trim()),
    });
    await Promise.all([done, this.settle()]);
    return steps;
  }

  /** The nodes of the service's tasks that should run, by slot; the reason for one that has no node. */
  places(name: string): string[] {
    return this.harness
      .tasks(this.service(name).id)
      .filter(({ desiredState }) => desiredState <= TaskState.COMPLETE)
      .toSorted((a, b) => a.slot - b.slot || a.nodeId.localeCompare(b.nodeId))
      .map(({ nodeId, status }) => nodeId || (status?.err ?? ""));
  }

  /** Why the service's tasks that should run have no node. */
  waits(name: string): VolumeWait[] {
    return this.harness
      .tasks(this.service(name).id)
      .filter(({ desiredState, nodeId }) => desiredState <= TaskState.COMPLETE && nodeId === "")
      .map(({ volumeWait }) => volumeWait);
  }

  /** The records as `GET /skep/v1/volumes` lists them. */
  listed(troubled = false) {
    return recordedVolumes(this.modules, { name: "", node: "", troubled }).map(nodeVolumeJson);
  }

  /** One line for each copy: name, node, state, users and trouble. */
  copies(): string[] {
    return this.listed()
      .map(({ Name, NodeID, State, Users, Trouble }) => {
        const users = Users.map(
          ({ Service, Slot, HasLeft }) => `${HasLeft ? "-" : ""}${Service}.${Slot}`,
        );
        return [Name, NodeID, State, ...users.toSorted(), Trouble && `!${Trouble}`]
          .filter(Boolean)
          .join(" ");
      })
      .toSorted();
  }
}
