import { SHARES_DATA_LABEL } from "../../contract/api/labels.ts";
import { labelOf } from "../../model/owner.ts";
import { waitsForDependency } from "../../model/replacement-phase.ts";
import { hasOtherReports } from "../../model/data/bind-sources.ts";
import { isOutdated } from "../../model/data/copy-state.ts";
import { swarmEncryption } from "../../model/overlay.ts";
import { stateOf } from "../../model/task-state.ts";
import { ChangeKind, TaskState, type Node, type Task } from "../../proto/generated.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { awaitedOn, factsOf } from "./cluster-facts.ts";
import { DecisionBatch, writeDecisions, type Decision } from "./decision.ts";
import type { PlacementQueue } from "./external/placement-queue.ts";
import type { PlaceOptions } from "./group-pass.ts";
import { isDatabaseServer } from "./node-info.ts";
import { TimeSlicer } from "./time-slicer.ts";
import { Placer } from "./placer.ts";
import { defaultStrategyOf } from "./strategies/index.ts";

const TRANSACTIONS_IN_FLIGHT_MAX = 8;

export interface SchedulerModules extends WithStore {
  /** Placements of external schedulers, which are checked like those of this one. */
  readonly placements?: PlacementQueue;
}

/**
 * Gives PENDING tasks a node. Apart from the orchestrator's new tasks, it is the only writer of `task.node_id`, and
 * it alone takes tasks from PENDING to ASSIGNED. It works on a mirror of the nodes that it updates with each store
 * event.
 */
class Scheduler implements Controller {
  readonly kinds = ["cluster", "node", "service", "task", "volume", "volumeCopy"] as const;
  readonly #modules: SchedulerModules;
  readonly isolation: Isolation;
  #placer: Placer;
  #hasScanned = false;
  /** Whether a failed round may have left the mirror half changed. */
  #isSpoilt = false;

  constructor(modules: SchedulerModules) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "scheduler", kind: "service" }, modules);
    this.#placer = this.#newPlacer();
  }

  retry(serviceId: string): void {
    const { view } = this.#modules.store;
    for (const task of view.task.by("service", serviceId)) this.#placer.note(task);
  }

  /** The first round scans the initial state in slices. */
  init(_view: StoreView, wake: () => void): void {
    this.#modules.placements?.serve(wake);
  }

  mark({ kind, change, object, old }: StoreEvent): void {
    if (kind === "node") {
      if (change === ChangeKind.REMOVE) {
        this.#placer.nodes.removeNode(object.id);
        // Replicas that were bound to the node by their volumes may now go anywhere.
        this.#placer.nodes.openAll();
      } else this.#markNode(object, old);
    } else if (kind === "task") {
      if (change === ChangeKind.REMOVE) this.#placer.remove(object);
      else this.#markTask(object, old);
      this.#openIfAwaited(change === ChangeKind.REMOVE ? object : old);
    } else if (kind === "service" && old) {
      const now = object.spec;
      const before = old.spec;
      const isRanked =
        now?.priority !== before?.priority || now?.preemptible !== before?.preemptible;
      if (isRanked || labelOf(now, SHARES_DATA_LABEL) !== labelOf(before, SHARES_DATA_LABEL))
        this.#placer.nodes.openAll();
      // A replica that was kept stopped for work on its volumes has had a place reserved on its node. That place may be
      // free now.
      for (const { nodeId } of old.holds) this.#placer.nodes.open(nodeId);
    } else if (kind === "cluster") {
      if (swarmEncryption(object) !== swarmEncryption(old)) this.#placer.nodes.openAll();
    } else if (kind === "volume") {
      this.#placer.nodes.openAll();
    } else if (kind === "volumeCopy") {
      // A volume on the node has become locked or outdated, or has ceased to be. Waiting tasks, and a pass that is
      // under way, have to check the node again.
      const isBarred = [object, old].some((copy) => copy && (copy.isLocked || isOutdated(copy)));
      if (isBarred) this.#placer.nodes.open(object.nodeId);
    }
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { clock } = this.#modules;
    const writes = new Set<Promise<void>>();
    const failures: unknown[] = [];
    const flush = async (): Promise<void> => {
      const writing = this.#write(batch.take(), signal)
        .catch((error: unknown) => void failures.push(error))
        .finally(() => writes.delete(writing));
      writes.add(writing);
      if (writes.size >= TRANSACTIONS_IN_FLIGHT_MAX) await Promise.race(writes);
    };
    const batch = new DecisionBatch();
    const slicer = new TimeSlicer(clock);
    for (const decision of this.#round()) {
      const isFull = decision !== null && batch.add(decision);
      if (isFull) await flush();
      else if (!slicer.isOver(decision === null)) continue;
      await slicer.pause();
      if (failures.length > 0 || signal.aborted) break;
    }
    if (!batch.isEmpty) await flush();
    await Promise.all(writes);
    if (failures.length > 0) throw failures[0];
    if (this.#isSpoilt) {
      this.#placer = this.#newPlacer();
      this.#hasScanned = false;
      this.#isSpoilt = false;
      return 0;
    }
    const explainAtMs = this.#placer.explainAtMs;
    return explainAtMs === undefined ? undefined : explainAtMs - clock.monotonic();
  }

  *#round(): Iterable<Decision | null> {
    if (!this.#hasScanned) yield* this.#scan();
    this.#hasScanned = true;
    const { placements, store } = this.#modules;
    if (placements) yield* placements.decide(this.#placer, store);
    try {
      yield* this.#placer.decide(this.#options());
    } catch (error) {
      if (this.#placer.currentServiceId === "") throw error;
      // Skip the failing service and retry it later. The decisions so far are each complete, and are still written.
      this.isolation.setAside(this.#placer.currentServiceId, error);
      this.#isSpoilt = true;
    }
  }

  #newPlacer(): Placer {
    return new Placer(factsOf(this.#modules.store), (id) => this.isolation.has(id));
  }

  /** Reads the initial state. Events for objects that have not been read yet have the same effect as reading them. */
  *#scan(): Iterable<null> {
    const { store } = this.#modules;
    for (const node of store.scan("node")) {
      this.#placer.nodes.putNode(node, this.#tasksOf(node.id));
      yield null;
    }
    for (const task of store.scan("task")) {
      this.#placer.note(task);
      yield null;
    }
  }

  #options(): PlaceOptions {
    const { store, clock, random } = this.#modules;
    return {
      defaultStrategy: defaultStrategyOf(store.view),
      nowMs: clock.monotonic(),
      random,
    };
  }

  #tasksOf(nodeId: string): Iterable<Task> {
    return this.#modules.store.view.task.by("node", nodeId);
  }

  /**
   * A change of a task may free the place that its node has kept for it under the service's maximum of replicas per
   * node.
   */
  #openIfAwaited(before: Task | undefined): void {
    const nodeId = before?.spec?.placement?.maxReplicas ? awaitedOn(before) : "";
    if (nodeId !== "") this.#placer.nodes.open(nodeId);
  }

  #markNode(node: Node, old: Node | undefined): void {
    this.#placer.nodes.putNode(node, this.#tasksOf(node.id));
    // A node reports whether a database server's directory is on shared storage. That decides whether other nodes may
    // run another server.
    if (hasOtherReports(node, old) && Iterator.from(this.#tasksOf(node.id)).some(isDatabaseServer))
      this.#placer.nodes.openAll();
  }

  #markTask(task: Task, old: Task | undefined): void {
    this.#placer.change(task, old);
    const state = stateOf(task);
    // A task that no longer waits for a dependency may preempt other tasks.
    const isReleased = old !== undefined && waitsForDependency(old) && !waitsForDependency(task);
    if (isReleased && state === TaskState.PENDING) this.#placer.nodes.openAll();
    const hadEnded = (old?.status?.state ?? TaskState.NEW) > TaskState.RUNNING;
    if (!hadEnded && (state === TaskState.FAILED || state === TaskState.REJECTED))
      this.#placer.nodes.noteFailure(task, this.#modules.clock.monotonic());
  }

  async #write(decisions: readonly Decision[], signal: AbortSignal): Promise<void> {
    const { store, clock, placements } = this.#modules;
    const nowMs = clock.now();
    const placed = await store.update((tx) => writeDecisions(tx, decisions, nowMs), signal);
    const currentOf = (taskId: string): Task | undefined => store.view.task.get(taskId);
    for (const decision of decisions) {
      this.#placer.settle(decision, currentOf);
      placements?.settle(decision, placed.has(decision));
    }
  }
}

export function runScheduler(modules: SchedulerModules, signal: AbortSignal): Promise<void> {
  return runController(new Scheduler(modules), modules, signal);
}
