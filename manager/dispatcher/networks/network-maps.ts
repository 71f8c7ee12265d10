import { abortable, onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import { sleep } from "../../../lib/clock.ts";
import { SwarmError, unavailable } from "../../../lib/errors.ts";
import { Condition } from "../../../lib/condition.ts";
import type { Call } from "../../../proto/call.ts";
import type {
  AttachRequest,
  AttachResponse,
  DetachRequest,
  DetachResponse,
  FollowNetworksRequest,
  NetworkMapMessage,
  NetworkMapsApi,
  SettleRequest,
  SettleResponse,
} from "../../../proto/generated.ts";
import type { WithStore } from "../../store/controller.ts";
import { attach, detach } from "../attachments.ts";
import type { Sessions } from "../sessions.ts";
import { Follower } from "./follower.ts";
import { Frontier } from "./frontier.ts";
import { MapReader } from "./map-reader.ts";
import type { OverlayBook } from "./overlay-book.ts";
import { OverlayBooks, type News } from "./overlay-books.ts";
import { deadline } from "../../../lib/deadline.ts";

/** How long the start of a task waits until the other nodes know about it, milliseconds. */
export const SETTLE_MAX_MS = 2_000;

/** Objects examined between two turns of the event loop. */
const SLICE_THINGS = 500;
/** Nodes signalled between two turns of the event loop. */
const SLICE_NODES = 100;
/**
 * After changes were sent, further ones are collected for this long per notified node. In a large cluster that
 * limits the work for a series of changes; in a small one it causes no delay.
 */
const GATHER_MS_PER_NODE = 0.05;

export interface NetworkMapsModules extends WithStore<"clock" | "random"> {
  readonly sessions: Pick<Sessions, "require">;
}

/**
 * Sends nodes the maps of the overlays they use, and tells a node whether the others know about its tasks. The maps
 * are built from the store when a node first asks for them.
 */
export class NetworkMaps implements NetworkMapsApi {
  readonly #modules: NetworkMapsModules;
  readonly #followers = new Map<string, Follower>();
  readonly #wakeup = new AutoResetEvent();
  /** Notified when the maps have caught up with the store. */
  readonly #caughtUp = new Condition();
  #books: OverlayBooks | undefined;

  constructor(modules: NetworkMapsModules) {
    this.#modules = modules;
  }

  /** Keeps the maps up to date and signals the nodes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const books = new OverlayBooks(store.view);
    this.#books = books;
    const unsubscribe = store.onCommit(({ events }) => {
      for (const event of events) books.mark(event);
      if (books.isMarked) this.#wakeup.set();
    });
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      for (;;) {
        await this.#wakeup.wait();
        if (signal.aborted) return;
        await this.#publish(books, signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      // This loop is restarted with new books. The nodes open new streams, which read those.
      for (const follower of this.#followers.values()) follower.end();
      throw error;
    } finally {
      release();
      unsubscribe();
      this.#books = undefined;
      this.#caughtUp.notifyAll();
    }
  }

  follow(
    request: AsyncIterable<FollowNetworksRequest>,
    call: Call,
  ): AsyncIterable<NetworkMapMessage> {
    return new Opened(() => this.#open(request[Symbol.asyncIterator](), call));
  }

  async settle(
    { sessionId, taskId, version }: SettleRequest,
    { caller: { nodeId }, signal }: Call,
  ): Promise<SettleResponse> {
    const { store, clock, sessions } = this.#modules;
    sessions.require(nodeId, sessionId);
    if (version > store.version) throw unavailable("this manager has not applied that version yet");
    const late = new SwarmError("deadline", "the network maps are not up to date yet");
    using link = deadline(clock, SETTLE_MAX_MS, signal, late);

    const books = this.#concernedBy(taskId, nodeId);
    if (this.#require().isMarked) await this.#caughtUp.wait(link.signal);
    const revisions = books.map(
      (book) => [book, book.changeOfTask(taskId) || book.revision] as const,
    );
    await Promise.all(
      revisions.map(([book, revision]) => book.frontier.reached(revision, link.signal)),
    );
    signal.throwIfAborted();
    const behind = revisions.flatMap(([book, revision]) => book.frontier.giveUp(revision));
    return { behind: [...new Set(behind)] };
  }

  attach(request: AttachRequest, call: Call): Promise<AttachResponse> {
    return attach(request, call, this.#modules);
  }

  detach(request: DetachRequest, call: Call): Promise<DetachResponse> {
    return detach(request, call, this.#modules);
  }

  /** Starts a node's stream when its first request has named the session. */
  async #open(
    requests: AsyncIterator<FollowNetworksRequest>,
    { caller: { nodeId }, signal }: Call,
  ): Promise<Follower> {
    const { sessions, clock } = this.#modules;
    const first = await abortable(requests.next(), signal);
    const session = sessions.require(nodeId, first.value?.sessionId ?? "");
    const reader = new MapReader(nodeId, this.#require().nextNumber);
    const findBooks = (): readonly OverlayBook[] => this.#usedBy(nodeId);
    const onEnd = (): void => {
      release();
      if (this.#followers.get(nodeId) === follower) this.#followers.delete(nodeId);
    };
    const follower: Follower = new Follower({ reader, findBooks, clock, onEnd });
    this.#followers.get(nodeId)?.end();
    this.#followers.set(nodeId, follower);
    const release = onAbort(signal, () => follower.end());
    // Tied to the session, not to the stream: a node that is still connected opens another stream.
    onAbort(session.signal, () => {
      reader.leave();
      follower.fail(session.signal.reason);
    });
    void listen(requests, follower);
    return follower;
  }

  async #publish(books: OverlayBooks, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const concerned = new Set<Follower | Frontier>();
    while (books.isMarked) {
      this.#addConcerned(concerned, books.catchUp(store.view, SLICE_THINGS));
      if (books.isMarked) await clock.turn();
    }
    this.#caughtUp.notifyAll();
    let told = 0;
    for (const one of concerned)
      for (const follower of one instanceof Frontier ? one.listeners : [one]) {
        follower.wake();
        if (++told % SLICE_NODES === 0) await clock.turn();
      }
    const gatherMs = Math.floor(Math.min(told, this.#followers.size) * GATHER_MS_PER_NODE);
    if (gatherMs > 0) await sleep(clock, gatherMs, signal);
  }

  /** A frontier stands for all nodes that follow its map. */
  #addConcerned(concerned: Set<Follower | Frontier>, { changed, nodes, isForAll }: News): void {
    for (const nodeId of isForAll ? this.#followers.keys() : nodes) {
      const follower = this.#followers.get(nodeId);
      if (!follower) continue;
      follower.forgetBooks();
      concerned.add(follower);
    }
    for (const { frontier } of changed) concerned.add(frontier);
  }

  /** The maps that a node follows. */
  #usedBy(nodeId: string): readonly OverlayBook[] {
    const { view } = this.#modules.store;
    const node = view.node.get(nodeId);
    return node ? this.#find(this.#require().usedBy(node)) : [];
  }

  /** The maps that contain a task of the node. If the task is gone, all maps that the node follows. */
  #concernedBy(taskId: string, nodeId: string): readonly OverlayBook[] {
    const task = this.#modules.store.view.task.get(taskId);
    if (!task) return this.#usedBy(nodeId);
    if (task.nodeId !== nodeId)
      throw new SwarmError("denied", `task ${taskId} is not assigned to node ${nodeId}`);
    return this.#find(task.networks.map(({ networkId }) => networkId));
  }

  #find(networkIds: readonly string[]): readonly OverlayBook[] {
    const books = this.#require();
    const { view } = this.#modules.store;
    const found = networkIds.flatMap((id) => books.book(id, view) ?? []);
    // A map that was just created is still empty.
    if (found.some(({ isWhole }) => !isWhole)) this.#wakeup.set();
    return found;
  }

  #require(): OverlayBooks {
    if (this.#books) return this.#books;
    throw new SwarmError("not-leader", "this manager is not the leader");
  }
}

/** Iterates over what `open` returns, which is called for the first item. */
class Opened<T> implements AsyncIterableIterator<T> {
  readonly #open: () => Promise<AsyncIterator<T>>;
  #items: AsyncIterator<T> | undefined;

  constructor(open: () => Promise<AsyncIterator<T>>) {
    this.#open = open;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  next(): Promise<IteratorResult<T>> {
    return this.#items?.next() ?? this.#first();
  }

  async return(): Promise<IteratorResult<T>> {
    return (await this.#items?.return?.()) ?? { done: true, value: undefined };
  }

  async #first(): Promise<IteratorResult<T>> {
    this.#items = await this.#open();
    return this.#items.next();
  }
}

/** Reads the node's acknowledgements until its stream ends. */
async function listen(
  requests: AsyncIterator<FollowNetworksRequest>,
  follower: Follower,
): Promise<void> {
  try {
    for (;;) {
      const { done, value } = await requests.next();
      if (done) break;
      follower.acknowledge(value.acknowledged);
    }
  } catch {
    // The signal of the call reports the error to the follower.
  }
  follower.end();
}
