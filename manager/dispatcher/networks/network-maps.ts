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
import { MapStream } from "./map-stream.ts";
import { RevisionTracker } from "./revision-tracker.ts";
import { MapReader } from "./map-reader.ts";
import type { OverlayMapLog } from "./overlay-map-log.ts";
import { OverlayMapLogs, type News } from "./overlay-map-logs.ts";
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
 * Sends nodes the maps of the overlays they use (each lists one network's nodes, tasks and services), and tells a node
 * whether the others know about its tasks. The maps are built from the store when a node first asks for them.
 */
export class NetworkMaps implements NetworkMapsApi {
  readonly #modules: NetworkMapsModules;
  readonly #streams = new Map<string, MapStream>();
  readonly #wakeup = new AutoResetEvent();
  /** Notified when the maps have caught up with the store. */
  readonly #caughtUp = new Condition();
  #mapLogs: OverlayMapLogs | undefined;

  constructor(modules: NetworkMapsModules) {
    this.#modules = modules;
  }

  /** Keeps the maps up to date and signals the nodes until `signal` aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const mapLogs = new OverlayMapLogs(store.view);
    this.#mapLogs = mapLogs;
    const unsubscribe = store.onCommit(({ events }) => {
      for (const event of events) mapLogs.mark(event);
      if (mapLogs.isMarked) this.#wakeup.set();
    });
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      for (;;) {
        await this.#wakeup.wait();
        if (signal.aborted) return;
        await this.#publish(mapLogs, signal);
      }
    } catch (error) {
      if (signal.aborted) return;
      // This loop is restarted with new maps. End the streams, so that the nodes open new ones that read those maps.
      for (const stream of this.#streams.values()) stream.end();
      throw error;
    } finally {
      release();
      unsubscribe();
      this.#mapLogs = undefined;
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

    const mapLogs = this.#concernedBy(taskId, nodeId);
    if (this.#require().isMarked) await this.#caughtUp.wait(link.signal);
    const revisions = mapLogs.map(
      (mapLog) => [mapLog, mapLog.changeOfTask(taskId) || mapLog.revision] as const,
    );
    await Promise.all(
      revisions.map(([mapLog, revision]) => mapLog.tracker.reached(revision, link.signal)),
    );
    signal.throwIfAborted();
    const behind = revisions.flatMap(([mapLog, revision]) => mapLog.tracker.giveUp(revision));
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
  ): Promise<MapStream> {
    const { sessions, clock } = this.#modules;
    const first = await abortable(requests.next(), signal);
    const session = sessions.require(nodeId, first.value?.sessionId ?? "");
    const reader = new MapReader(nodeId, this.#require().nextNumber);
    const findMapLogs = (): readonly OverlayMapLog[] => this.#usedBy(nodeId);
    const onEnd = (): void => {
      release();
      if (this.#streams.get(nodeId) === stream) this.#streams.delete(nodeId);
    };
    const stream: MapStream = new MapStream({ reader, findMapLogs, clock, onEnd });
    this.#streams.get(nodeId)?.end();
    this.#streams.set(nodeId, stream);
    const release = onAbort(signal, () => stream.end());
    // Tied to the session, not to the stream: a node that is still connected opens another stream.
    onAbort(session.signal, () => {
      reader.leave();
      stream.fail(session.signal.reason);
    });
    void listen(requests, stream);
    return stream;
  }

  async #publish(mapLogs: OverlayMapLogs, signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    const concerned = new Set<MapStream | RevisionTracker>();
    while (mapLogs.isMarked) {
      this.#addConcerned(concerned, mapLogs.catchUp(store.view, SLICE_THINGS));
      if (mapLogs.isMarked) await clock.turn();
    }
    this.#caughtUp.notifyAll();
    let told = 0;
    for (const one of concerned)
      for (const stream of one instanceof RevisionTracker ? one.listeners : [one]) {
        stream.wake();
        if (++told % SLICE_NODES === 0) await clock.turn();
      }
    const gatherMs = Math.floor(Math.min(told, this.#streams.size) * GATHER_MS_PER_NODE);
    if (gatherMs > 0) await sleep(clock, gatherMs, signal);
  }

  /** Adds the streams to wake. A changed map adds its tracker, which lists the streams of all nodes that follow the map. */
  #addConcerned(
    concerned: Set<MapStream | RevisionTracker>,
    { changed, nodes, isForAll }: News,
  ): void {
    for (const nodeId of isForAll ? this.#streams.keys() : nodes) {
      const stream = this.#streams.get(nodeId);
      if (!stream) continue;
      stream.forgetMapLogs();
      concerned.add(stream);
    }
    for (const { tracker } of changed) concerned.add(tracker);
  }

  /** The maps that a node follows. */
  #usedBy(nodeId: string): readonly OverlayMapLog[] {
    const { view } = this.#modules.store;
    const node = view.node.get(nodeId);
    return node ? this.#find(this.#require().usedBy(node)) : [];
  }

  /** The maps that contain a task of the node. If the task is gone, all maps that the node follows. */
  #concernedBy(taskId: string, nodeId: string): readonly OverlayMapLog[] {
    const task = this.#modules.store.view.task.get(taskId);
    if (!task) return this.#usedBy(nodeId);
    if (task.nodeId !== nodeId)
      throw new SwarmError("denied", `task ${taskId} is not assigned to node ${nodeId}`);
    return this.#find(task.networks.map(({ networkId }) => networkId));
  }

  #find(networkIds: readonly string[]): readonly OverlayMapLog[] {
    const mapLogs = this.#require();
    const { view } = this.#modules.store;
    const found = networkIds.flatMap((id) => mapLogs.mapLog(id, view) ?? []);
    // A map that was just created is still empty.
    if (found.some(({ isWhole }) => !isWhole)) this.#wakeup.set();
    return found;
  }

  #require(): OverlayMapLogs {
    if (this.#mapLogs) return this.#mapLogs;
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
  stream: MapStream,
): Promise<void> {
  try {
    for (;;) {
      const { done, value } = await requests.next();
      if (done) break;
      stream.acknowledge(value.acknowledged);
    }
  } catch {
    // The signal of the call reports the error to the stream.
  }
  stream.end();
}
