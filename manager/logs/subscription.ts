import { BoundedQueue } from "../../lib/bounded-queue.ts";
import type { Cancel } from "../../lib/clock.ts";
import { afterAwake } from "../../lib/stalls.ts";
import { hostnameOf } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import type {
  LogMessage,
  LogOptions,
  LogSelector,
  SubscribeLogsMessage,
  SubscriptionMessage,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import { LogPositions } from "./positions.ts";

/**
 * How long a node may be silent before a reader without `follow` (as in `docker logs --follow`) continues without it.
 */
export const NODE_SILENCE_MS = 10_000;

/** Bytes of log lines buffered for the reader before backpressure is applied to the nodes. */
export const BUFFER_BYTES_MAX = 1 << 20;
/** Cost counted for a message and for each line besides its bytes, so that empty lines are not free. */
const OVERHEAD_BYTES = 64;

const INCOMPLETE =
  "warning: incomplete log stream. some logs could not be retrieved for the following reasons: ";

const REQUESTS_MISSING =
  "warning: the service's own lines are not affected, but some requests to its sites are missing: ";

function sizeOf({ messages, warning }: SubscribeLogsMessage): number {
  let bytes = OVERHEAD_BYTES + warning.length;
  for (const { data } of messages) bytes += data.length + OVERHEAD_BYTES;
  return bytes;
}

interface Source {
  /** `waiting`: not asked yet, or lost since; `done`: no longer listened to. */
  state: "waiting" | "asked" | "done";
  /** How often the node was asked; distinguishes a new stream from the late end of an old one. */
  round: number;
  cancelTimer: Cancel;
}

export interface SubscriptionOptions {
  readonly id: string;
  readonly selector: LogSelector;
  readonly options: LogOptions;
  /**
   * Whether the node is asked only for the HTTP requests that the swarm's proxy has logged there, and for no lines of
   * the selected tasks.
   */
  readonly hasOnlyRequests: (nodeId: string) => boolean;
}

export class Subscription {
  readonly id: string;
  readonly selector: LogSelector;
  readonly #options: LogOptions;
  readonly #hasOnlyRequests: SubscriptionOptions["hasOnlyRequests"];
  readonly #modules: WithStore<"clock">;
  readonly #sources = new Map<string, Source>();
  /** Reasons why lines are missing, each with the id of the affected node, or an empty string. */
  readonly #reasons = new Map<string, string>();
  /** How far the tasks of each node have been read. */
  readonly #positions = new Map<string, LogPositions>();
  readonly #queue = new BoundedQueue<SubscribeLogsMessage>(BUFFER_BYTES_MAX, sizeOf);
  #sealed = false;

  constructor(
    { id, selector, options, hasOnlyRequests }: SubscriptionOptions,
    modules: WithStore<"clock">,
  ) {
    this.id = id;
    this.selector = selector;
    this.#options = options;
    this.#hasOnlyRequests = hasOnlyRequests;
    this.#modules = modules;
  }

  get follow(): boolean {
    return this.#options.follow;
  }

  nameOf(nodeId: string): string {
    return hostnameOf(nodeId, (id) => this.#modules.store.view.node.get(id));
  }

  async *read(signal: AbortSignal): AsyncIterable<SubscribeLogsMessage> {
    for (;;) {
      const messages = await this.#queue.take(signal);
      if (!messages) return;
      yield* messages;
    }
  }

  /** Nodes that were asked and are not done. */
  get asked(): readonly string[] {
    return [...this.#sources].filter(([, { state }]) => state === "asked").map(([id]) => id);
  }

  /** Expects lines from `nodeId`. Returns false if it was expected already. */
  expect(nodeId: string): boolean {
    if (this.#sources.has(nodeId)) return false;
    const source: Source = { state: "waiting", round: 0, cancelTimer: () => {} };
    this.#sources.set(nodeId, source);
    this.#resetTimer(nodeId, source, "is not available");
    return true;
  }

  /** Whether the node is still to be asked. */
  isWaiting(nodeId: string): boolean {
    return this.#sources.get(nodeId)?.state === "waiting";
  }

  /** The round in which the node was asked and may send; undefined if it may not. */
  roundOf(nodeId: string): number | undefined {
    const source = this.#sources.get(nodeId);
    return source?.state === "asked" ? source.round : undefined;
  }

  /** Marks the node as asked and returns the request for it. A node that reconnected resumes where it was lost. */
  ask(nodeId: string): SubscriptionMessage {
    const source = this.#sources.get(nodeId);
    if (source) {
      source.state = "asked";
      this.#clearReasons(nodeId);
      source.round++;
      this.#resetTimer(nodeId, source, "did not answer in time");
    }
    const options = source && source.round > 1 ? this.#resumed(nodeId) : this.#options;
    return make("SubscriptionMessage", { id: this.id, selector: this.selector, options });
  }

  /**
   * Accepts lines from a node, waiting for the reader. Returns false if they are no longer wanted: the reader has
   * left, or continued without the node.
   */
  async take(
    nodeId: string,
    messages: readonly LogMessage[],
    signal: AbortSignal,
  ): Promise<boolean> {
    const source = this.#sources.get(nodeId);
    if (source?.state !== "asked") return false;
    const { round } = source;
    source.cancelTimer(); // the node is not silent: it waits for the reader
    await this.#queue.room(signal);
    // If the node was lost meanwhile, its next stream repeats these lines.
    if (this.roundOf(nodeId) !== round || this.#queue.hasEnded) return false;
    const fresh = messages.filter((line) => this.#positionsOf(nodeId).take(line));
    if (fresh.length > 0) this.#queue.add(make("SubscribeLogsMessage", { messages: fresh }));
    this.#resetTimer(nodeId, source, "did not answer in time");
    return true;
  }

  /** Expects nothing more from the node; `reason` says what is missing, if anything. */
  done(nodeId: string, reason = ""): void {
    const source = this.#sources.get(nodeId);
    if (!source || source.state === "done") return;
    source.cancelTimer();
    source.state = "done";
    if (reason !== "") this.reportMissing(reason, nodeId);
    this.#endIfComplete();
  }

  /** The connection to the node broke. A following reader waits for it to come back. */
  disconnected(nodeId: string): void {
    this.#interrupt(nodeId, `node ${this.nameOf(nodeId)} disconnected unexpectedly`);
  }

  /** The stream of this `round` ended before the node said that it was done. */
  interrupted(nodeId: string, round: number): void {
    if (this.roundOf(nodeId) === round)
      this.#interrupt(nodeId, `node ${this.nameOf(nodeId)} stopped sending before the end`);
  }

  /**
   * Records why lines are missing. A following reader is warned at once, other readers at the end. If a following reader does not
   * keep up, the reason is dropped, and reported when it occurs again.
   */
  reportMissing(reason: string, nodeId = ""): void {
    if (this.#reasons.has(reason) || (this.follow && this.#queue.isFull)) return;
    this.#reasons.set(reason, nodeId);
    if (this.follow) this.#warn([reason]);
  }

  /** Once a node is asked again, a further loss of it is reported again. */
  #clearReasons(nodeId: string): void {
    if (!this.follow) return;
    for (const [reason, about] of this.#reasons) if (about === nodeId) this.#reasons.delete(reason);
  }

  /** Declares that all currently known nodes are expected; from now on the stream may end. */
  seal(): void {
    this.#sealed = true;
    this.#endIfComplete();
  }

  close(error?: unknown): void {
    for (const source of this.#sources.values()) source.cancelTimer();
    this.#queue.end(error);
  }

  /** The options for a node that is asked again: each of its tasks resumes where it was lost. */
  #resumed(nodeId: string): LogOptions {
    const own = this.#positionsOf(nodeId).resume();
    const known = new Set(own.map(({ taskId }) => taskId));
    const others = this.#options.positions.filter(({ taskId }) => !known.has(taskId));
    return { ...this.#options, positions: [...others, ...own] };
  }

  #positionsOf(nodeId: string): LogPositions {
    const known = this.#positions.get(nodeId);
    if (known) return known;
    const made = new LogPositions();
    this.#positions.set(nodeId, made);
    return made;
  }

  #interrupt(nodeId: string, reason: string): void {
    const source = this.#sources.get(nodeId);
    if (source?.state !== "asked") return;
    if (!this.follow) this.done(nodeId, reason);
    else {
      source.state = "waiting";
      this.reportMissing(reason, nodeId);
    }
  }

  /** A following reader waits without a limit. */
  #resetTimer(nodeId: string, source: Source, failure: string): void {
    source.cancelTimer();
    if (this.follow) return;
    source.cancelTimer = afterAwake(this.#modules.clock, NODE_SILENCE_MS, () =>
      this.done(nodeId, `node ${this.nameOf(nodeId)} ${failure}`),
    );
  }

  #endIfComplete(): void {
    if (!this.#sealed || this.follow) return;
    for (const { state } of this.#sources.values()) if (state !== "done") return;
    if (this.#reasons.size > 0) this.#warn([...this.#reasons.keys()]);
    this.#queue.end();
  }

  #warn(reasons: readonly string[]): void {
    const nodeIds = reasons.map((reason) => this.#reasons.get(reason) ?? "");
    const lacksOnlyRequests = nodeIds.every((id) => id !== "" && this.#hasOnlyRequests(id));
    const warning = (lacksOnlyRequests ? REQUESTS_MISSING : INCOMPLETE) + reasons.join(", ");
    this.#queue.add(make("SubscribeLogsMessage", { warning }));
  }
}
