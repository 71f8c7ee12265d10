import assert from "node:assert/strict";
import { openControl } from "../../../manager/control/control.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import {
  isProven,
  rolledBackService,
  updatedService,
} from "../../../manager/control/service-update.ts";
import { ORCHESTRATORS } from "../../../manager/orchestrator/orchestrators.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { isOnNode, isWanted, stateOf } from "../../../model/task-state.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BindSourceState,
  MountType,
  NodeAvailability,
  NodeState,
  TaskState,
  VolumePolicy,
  type BindSource,
  type ControlApi,
  type Mount,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "../orchestrator/harness.ts";

export const S = 1e9;

export const bind = (source: string, more: Fields<Mount> = {}): Mount =>
  make("Mount", { type: MountType.BIND, source, target: "/data", ...more });

export const volume = (source: string, options: Record<string, string> = {}): Mount =>
  make("Mount", {
    type: MountType.VOLUME,
    source,
    target: `/${source}`,
    volume: make("MountVolumeOptions", { driver: make("Driver", { options }) }),
  });

export const NFS = volume("share", { type: "nfs" });

export const taskWith = (mounts: readonly Mount[], more: object = {}): TaskSpec =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image: "v1", mounts }),
    ...more,
  });

export const imageOf = ({ spec }: Task): string =>
  spec?.runtime === "container" ? spec.container.image : "";

/** The real orchestrators, scheduler and control API, with agents that take a second to prepare and to stop a task. */
export class RuleCluster {
  readonly harness: Harness;
  readonly api: ControlApi;
  readonly call = {
    signal: new AbortController().signal,
    caller: { nodeId: "node1", role: "manager", clusterId: "c1", addr: "" } as const,
  };
  /** By image, or by `service:image`. */
  readonly fates: Record<string, Fate>;

  private constructor(harness: Harness, fates: Record<string, Fate>) {
    const { store, clock, random } = harness;
    const raft = {
      status: () => ({ ...harness.raft.status(), members: [] }),
      readBarrier: () => Promise.resolve(0),
    };
    this.harness = harness;
    this.fates = fates;
    this.api = openControl({
      store,
      clock,
      random,
      raft,
      recordsOn: (id) => recordsOn(store.view, id),
    });
  }

  static async open(nodes: number, policy: "wait" | "start-empty" = "start-empty") {
    const fates: Record<string, Fate> = {};
    const harness = await Harness.open({
      loops: [...Object.values(ORCHESTRATORS), runScheduler],
      nodes,
      hasScheduler: true,
      fate: (task) => ({
        prepareMs: 1_000,
        stopMs: 1_000,
        ...(fates[`${task.serviceId}:${imageOf(task)}`] ?? fates[imageOf(task)]),
      }),
    });
    const spec = make("ClusterSpec", {
      annotations: make("Annotations", { name: "default" }),
      ...(policy === "wait" ? { volumePolicy: VolumePolicy.WAIT } : { startsEmpty: true }),
    });
    await harness.store.update((tx) => tx.create("cluster", make("Cluster", { id: "c1", spec })));
    return new RuleCluster(harness, fates);
  }

  /** Time passes in small steps, so that the controllers finish their work at each. */
  async pass(seconds: number): Promise<void> {
    const stepMs = Math.max(100, seconds * 5);
    for (let ms = 0; ms < seconds * 1_000; ms += stepMs) await this.harness.clock.advance(stepMs);
  }

  async add(id: string, replicas: number, spec: Fields<ServiceSpec> = {}): Promise<void> {
    await this.harness.add(aService(id, { replicas, spec: { task: taskWith([]), ...spec } }));
    await this.pass(3);
  }

  /** The images of the tasks that run, by slot. */
  images(id: string): readonly string[] {
    return this.running(id).map(imageOf);
  }

  nodes(id: string): readonly string[] {
    return this.running(id).map(({ nodeId }) => nodeId);
  }

  running(id: string): readonly Task[] {
    return this.harness.running(id).toSorted((a, b) => a.slot - b.slot);
  }

  /** The task that should run and does not yet. */
  waiting(id: string): Task | undefined {
    return this.harness
      .tasks(id)
      .find((task) => isWanted(task) && stateOf(task) < TaskState.RUNNING);
  }

  status(id: string) {
    return this.harness.service(id).updateStatus;
  }

  /** From now on, notes the most programs that ran in one slot, and the fewest slots that had one on a node that is up. */
  watch(id: string) {
    const seen = { doubled: 0, fewest: Infinity };
    const { store } = this.harness;
    store.onCommit(() => {
      const runs = this.harness
        .tasks(id)
        .filter((task) => isOnNode(task) && stateOf(task) === TaskState.RUNNING);
      const slotOf = ({ slot, nodeId }: Task) => slot || nodeId;
      for (const task of runs)
        seen.doubled = Math.max(
          seen.doubled,
          runs.filter((one) => slotOf(one) === slotOf(task)).length,
        );
      const up = runs.filter(
        ({ nodeId }) => store.view.node.get(nodeId)?.status?.state === NodeState.READY,
      );
      seen.fewest = Math.min(seen.fewest, new Set(up.map(slotOf)).size);
    });
    return seen;
  }

  async drain(id: string, force = false): Promise<void> {
    const node = this.harness.store.view.node.resolve(id);
    const spec = node.spec && { ...node.spec, availability: NodeAvailability.DRAIN };
    await this.api.updateNode({ id, version: node.meta?.version ?? null, spec, force }, this.call);
  }

  /** The node has been silent for an hour, or was evicted. */
  async down(id: string, how: "silent" | "evicted" = "silent"): Promise<void> {
    const absence = how === "silent" ? make("Absence", { countedMs: 3_600_000 }) : null;
    const status = make("NodeStatus", { state: NodeState.DOWN, absence });
    await this.harness.changeNode(id, (node) => ({ ...node, status }));
  }

  /** @param sinceMs when it has returned. By default, that was long ago. */
  async up(id: string, sinceMs = 0): Promise<void> {
    const status = make("NodeStatus", { state: NodeState.READY, sinceMs });
    await this.harness.changeNode(id, (node) => ({ ...node, status }));
  }

  async label(id: string, labels: Record<string, string>): Promise<void> {
    await this.harness.changeNode(id, (node) => ({
      ...node,
      spec: node.spec && { ...node.spec, annotations: make("Annotations", { labels }) },
    }));
  }

  async crash({ id }: Task): Promise<void> {
    const appliedAtMs = this.harness.clock.now();
    const status = make("TaskStatus", { state: TaskState.FAILED, appliedAtMs });
    await this.harness.store.update((tx) =>
      tx.update("task", { ...tx.view.task.resolve(id), status }),
    );
  }

  /** Has each node report on `path`, in the order of the nodes. */
  async report(
    path: string,
    ...states: readonly ("missing" | "empty" | "filled" | "network" | "socket")[]
  ) {
    const { MISSING, EMPTY, FILLED, SPECIAL } = BindSourceState;
    const numbers = {
      missing: MISSING,
      empty: EMPTY,
      filled: FILLED,
      network: FILLED,
      socket: SPECIAL,
    };
    for (const [at, state] of states.entries()) {
      const source: BindSource = { path, state: numbers[state], isNetwork: state === "network" };
      await this.harness.changeNode(`node${at + 1}`, (node) => {
        const others = (node.description?.binds?.sources ?? []).filter((one) => one.path !== path);
        const binds = { sources: [...others, source] };
        return { ...node, description: node.description && { ...node.description, binds } };
      });
    }
  }

  /** Updates the service's image as the control API does, which decides what a rollback returns to. */
  deploy(id: string, image: string): Promise<void> {
    const { store, clock } = this.harness;
    return this.harness.change(id, (service) => {
      const { spec } = service;
      assert(spec?.task?.runtime === "container");
      const task = { ...spec.task, container: { ...spec.task.container, image } };
      const options = { nowMs: clock.now(), registryAuthFromPrevious: false };
      return updatedService(
        service,
        { ...spec, task },
        { ...options, isProven: isProven(service, store.view) },
      );
    });
  }

  remove(id: string): Promise<unknown> {
    return this.harness.store.update((tx) => tx.remove("service", this.harness.service(id)));
  }

  rollBack(id: string): Promise<void> {
    return this.harness.change(id, (one) => rolledBackService(one, this.harness.clock.now()));
  }

  async why({ id }: Task): Promise<string> {
    return (await this.api.explainTask({ ref: id, node: "" }, this.call)).waitsFor;
  }
}
