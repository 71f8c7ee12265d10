import { onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { sleep } from "../../../lib/clock.ts";
import { codec, make } from "../../../proto/codec.ts";
import {
  ChangeKind,
  OffersMessageType,
  type NodeOffer,
  type OffersMessage,
  type PendingTask,
} from "../../../proto/generated.ts";
import type { WithStore } from "../../store/controller.ts";
import type { StoreEvent } from "../../store/tables.ts";
import { isPending, schedulerOf } from "../decision.ts";
import { NodeInfo } from "../node-info.ts";
import { TimeSlicer } from "../time-slicer.ts";
import { nodeOffer, pendingTask } from "./offer.ts";

/** Maximum number of tasks and nodes in one message, well below the message limit of a connection. */
const ITEMS_PER_MESSAGE_MAX = 1_000;

/** Changes within this time are sent together. */
const OFFER_PAUSE_MS = 100;

/** Objects as last sent, by id. */
type Known = Map<string, Buffer>;

/**
 * The stream to one external scheduler: all nodes and the tasks that wait for it, then the changes. Nothing is
 * queued for a slow reader: its next message has the state at that time.
 */
export class Offers {
  readonly #scheduler: string;
  readonly #modules: WithStore<"clock">;
  readonly #dirtyTasks = new Set<string>();
  readonly #dirtyNodes = new Set<string>();
  readonly #knownTasks: Known = new Map();
  readonly #knownNodes: Known = new Map();
  readonly #wakeup = new AutoResetEvent();
  #isFirst = true;

  constructor(scheduler: string, modules: WithStore<"clock">) {
    this.#scheduler = scheduler;
    this.#modules = modules;
  }

  async *stream(signal: AbortSignal): AsyncIterable<OffersMessage> {
    const { store, clock } = this.#modules;
    const unsubscribe = store.onCommit(({ events }) => {
      for (const event of events) this.#mark(event);
      if (this.#dirtyTasks.size + this.#dirtyNodes.size > 0) this.#wakeup.set();
    });
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      await this.#markAll(signal);
      for (;;) {
        yield* this.#messages(signal);
        await this.#wakeup.wait();
        if (signal.aborted) return;
        await sleep(clock, OFFER_PAUSE_MS, signal);
      }
    } finally {
      release();
      unsubscribe();
    }
  }

  async #markAll(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const slicer = new TimeSlicer(clock);
    for (const { id } of store.view.node.all()) this.#dirtyNodes.add(id);
    for (const task of store.scan("task")) {
      if (schedulerOf(task) === this.#scheduler) this.#dirtyTasks.add(task.id);
      if (slicer.isOver(false)) await slicer.pause();
      signal.throwIfAborted();
    }
  }

  #mark(event: StoreEvent): void {
    if (event.kind === "node") this.#dirtyNodes.add(event.object.id);
    if (event.kind !== "task") return;
    const { object, old } = event;
    if (schedulerOf(object) === this.#scheduler) this.#dirtyTasks.add(object.id);
    if (object.nodeId !== "") this.#dirtyNodes.add(object.nodeId);
    if (old && old.nodeId !== "") this.#dirtyNodes.add(old.nodeId);
    // The removal of a task matters only if the task was sent.
    if (event.change === ChangeKind.REMOVE && this.#knownTasks.has(object.id))
      this.#dirtyTasks.add(object.id);
  }

  /** Everything marked as dirty, in messages of limited size. */
  async *#messages(signal: AbortSignal): AsyncIterable<OffersMessage> {
    const slicer = new TimeSlicer(this.#modules.clock);
    for (;;) {
      const message = new Draft();
      for (const id of take(this.#dirtyNodes, message)) {
        message.note("node", this.#node(id), id, this.#knownNodes);
        if (slicer.isOver(true)) await slicer.pause();
        signal.throwIfAborted();
      }
      for (const id of take(this.#dirtyTasks, message)) {
        message.note("task", this.#task(id), id, this.#knownTasks);
        if (slicer.isOver(false)) await slicer.pause();
      }
      const more = this.#dirtyNodes.size + this.#dirtyTasks.size > 0;
      if (this.#isFirst || message.size > 0) yield message.finish(this.#isFirst, more);
      this.#isFirst = false;
      if (!more) return;
    }
  }

  #node(id: string): NodeOffer | undefined {
    const { view } = this.#modules.store;
    const node = view.node.get(id);
    if (!node) return undefined;
    const info = new NodeInfo(node);
    for (const task of view.task.by("node", id)) info.add(task);
    return nodeOffer(info);
  }

  #task(id: string): PendingTask | undefined {
    const task = this.#modules.store.view.task.get(id);
    return task && isPending(task) && schedulerOf(task) === this.#scheduler
      ? pendingTask(task)
      : undefined;
  }
}

/** Removes ids from `dirty` while `message` has room, and yields them. */
function* take(dirty: Set<string>, message: Draft): Iterable<string> {
  for (const id of dirty) {
    if (message.size >= ITEMS_PER_MESSAGE_MAX) return;
    dirty.delete(id);
    yield id;
  }
}

class Draft {
  readonly #tasks: PendingTask[] = [];
  readonly #nodes: NodeOffer[] = [];
  readonly #goneTasks: string[] = [];
  readonly #goneNodes: string[] = [];

  get size(): number {
    const { length } = this.#tasks;
    return length + this.#nodes.length + this.#goneTasks.length + this.#goneNodes.length;
  }

  /** Adds the current state of an object, or its removal, unless `known` already has it. */
  note(
    kind: "task" | "node",
    object: PendingTask | NodeOffer | undefined,
    id: string,
    known: Known,
  ): void {
    if (!object) {
      if (known.delete(id)) (kind === "task" ? this.#goneTasks : this.#goneNodes).push(id);
      return;
    }
    const bytes =
      kind === "task"
        ? codec("PendingTask").encode(object as PendingTask)
        : codec("NodeOffer").encode(object as NodeOffer);
    if (known.get(id)?.equals(bytes)) return;
    known.set(id, bytes);
    if (kind === "task") this.#tasks.push(object as PendingTask);
    else this.#nodes.push(object as NodeOffer);
  }

  finish(isFirst: boolean, more: boolean): OffersMessage {
    return make("OffersMessage", {
      type: isFirst ? OffersMessageType.COMPLETE : OffersMessageType.INCREMENTAL,
      tasks: this.#tasks,
      goneTaskIds: this.#goneTasks,
      nodes: this.#nodes,
      goneNodeIds: this.#goneNodes,
      more,
    });
  }
}
