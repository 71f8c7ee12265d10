import { cancelled, onAbort } from "../../lib/abort.ts";
import { invalid, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { Fanout } from "../../lib/watch.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  ChangeKind,
  type ListenSubscriptionsRequest,
  type LogMessage,
  type LogBrokerApi,
  type LogsApi,
  type LogSelector,
  type PublishLogsMessage,
  type PublishLogsResponse,
  type SubscribeLogsMessage,
  type SubscribeLogsRequest,
  type SubscriptionMessage,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";
import type { StoreEvent } from "../store/tables.ts";
import { proxyOf } from "../sites/site-lookup.ts";
import { withOwnRequests } from "./requests.ts";
import { Subscription } from "./subscription.ts";
import { selectsTask } from "../../model/log-selector.ts";
import { checkSelector, endsOfReplaced, mayAnswer, proxyNodes, targetsOf } from "./targets.ts";

/** Maximum number of concurrent readers. */
const SUBSCRIPTIONS_MAX = 256;
const LISTENER_MESSAGES_MAX = 4 * SUBSCRIPTIONS_MAX;

/** Restores the context, attributes and timestamp that the worker omitted from the lines. */
function withRepeats(lines: readonly LogMessage[]): readonly LogMessage[] {
  let context: LogMessage["context"] = null;
  let attrs: LogMessage["attrs"] = {};
  let timestamp = "";
  return lines.map((line) => {
    if (line.context !== null) ({ context, attrs } = line);
    if (line.timestamp !== "") ({ timestamp } = line);
    if (line.context !== null && line.timestamp !== "") return line;
    return { ...line, context, attrs, timestamp };
  });
}

/**
 * Relays logs from the nodes to their readers. Each leadership creates its own broker, and {@link LogBroker.run} lasts
 * as long as the leadership. Nothing is stored: lines pass through as fast as the reader takes them.
 */
export class LogBroker implements LogsApi, LogBrokerApi {
  readonly #modules: WithStore<"clock" | "random">;
  readonly #subscriptions = new Map<string, Subscription>();
  /** The streams that tell connected nodes about subscriptions, by node id. */
  readonly #listeners = new Map<string, Fanout<SubscriptionMessage>>();
  #stopped: SwarmError | undefined;

  constructor(modules: WithStore<"clock" | "random">) {
    this.#modules = modules;
  }

  /** Follows the store until `signal` aborts, then ends the streams of all readers and nodes. */
  async run(signal: AbortSignal): Promise<void> {
    const unsubscribe = this.#modules.store.onCommit(({ events }) => {
      for (const event of events) this.#onTaskEvent(event);
    });
    await new Promise<void>((resolve) => onAbort(signal, resolve));
    unsubscribe();
    this.#stopped = new SwarmError("not-leader", "this manager is no longer the leader");
    for (const subscription of this.#subscriptions.values()) subscription.close(this.#stopped);
    for (const listener of this.#listeners.values()) listener.end(this.#stopped);
  }

  /**
   * Streams the logs that the request selects until every node has sent everything, or with `follow` until the
   * caller leaves. Lines of different tasks come in no particular order.
   * @throws SwarmError `invalid`, `not-found`, `exhausted`, `not-leader`
   */
  async *subscribeLogs(
    request: SubscribeLogsRequest,
    call: Call,
  ): AsyncIterable<SubscribeLogsMessage> {
    if (this.#stopped) throw this.#stopped;
    const { store, random, clock } = this.#modules;
    const own = checkSelector(store.view, request.selector);
    const proxyId = this.#proxyFor(request, own.serviceIds);
    const selector = proxyId ? { ...own, serviceIds: [...own.serviceIds, proxyId] } : own;
    if (this.#subscriptions.size >= SUBSCRIPTIONS_MAX)
      throw new SwarmError("exhausted", `${SUBSCRIPTIONS_MAX} log streams are already open`);
    const asked = request.options ?? make("LogOptions");
    const ends = asked.tail ? endsOfReplaced(store.view, selector, clock.now()) : [];
    const options = { ...asked, positions: [...ends, ...asked.positions] };
    const hasOnlyRequests = (nodeId: string): boolean =>
      proxyId !== undefined && !targetsOf(store.view, own, asked.follow).nodeIds.has(nodeId);
    const subscription = new Subscription(
      { id: newId(random), selector, options, hasOnlyRequests },
      this.#modules,
    );
    this.#subscriptions.set(subscription.id, subscription);
    try {
      this.#open(subscription, own, proxyId);
      for await (const batch of subscription.read(call.signal))
        yield proxyId
          ? { ...batch, messages: withOwnRequests(batch.messages, proxyId, own.serviceIds) }
          : batch;
    } finally {
      this.#close(subscription);
    }
  }

  /** Tells a node which logs to send. A new stream of a node replaces its old one. */
  async *listenSubscriptions(
    _request: ListenSubscriptionsRequest,
    call: Call,
  ): AsyncIterable<SubscriptionMessage> {
    if (this.#stopped) throw this.#stopped;
    const { nodeId } = call.caller;
    this.#listeners.get(nodeId)?.end(new SwarmError("aborted", "the node has reconnected"));
    this.#disconnect(nodeId);
    const listener = new Fanout<SubscriptionMessage>();
    const messages = listener.subscribe(call.signal, LISTENER_MESSAGES_MAX);
    this.#listeners.set(nodeId, listener);
    for (const subscription of this.#subscriptions.values())
      if (subscription.isWaiting(nodeId)) listener.publish(subscription.ask(nodeId));
    try {
      yield* messages;
    } finally {
      if (this.#listeners.get(nodeId) === listener) {
        this.#listeners.delete(nodeId);
        this.#disconnect(nodeId);
      }
    }
  }

  /**
   * Receives the lines of one subscription from one node.
   * @throws SwarmError `not-found`, `invalid`; `denied` for lines that are not the node's own
   */
  async publishLogs(
    request: AsyncIterable<PublishLogsMessage>,
    call: Call,
  ): Promise<PublishLogsResponse> {
    const { nodeId } = call.caller;
    let subscription: Subscription | undefined;
    let round = 0;
    try {
      for await (const message of request) {
        if (!subscription) {
          subscription = this.#subscriptionOf(message);
          round = this.#roundOf(subscription, nodeId);
        }
        const lines = withRepeats(message.messages);
        this.#check({ ...message, messages: lines }, subscription, nodeId);
        if (lines.length > 0) {
          const read = await subscription.take(nodeId, lines, call.signal);
          if (!read) return {};
        }
        if (message.close) {
          subscription.done(nodeId, message.warning);
          return {};
        }
        if (message.warning !== "") subscription.reportMissing(message.warning);
      }
    } finally {
      // No effect if the node has already reported that it is done.
      subscription?.interrupted(nodeId, round);
    }
    return {};
  }

  /**
   * The id of the service of the swarm's HTTPS proxy, if the reader also wants the HTTP requests to these services'
   * sites (domains), which that proxy logs.
   */
  #proxyFor({ withRequests }: SubscribeLogsRequest, ids: readonly string[]): string | undefined {
    const { view } = this.#modules.store;
    const isLogged = withRequests && ids.some((id) => view.service.get(id)?.spec?.https?.logs);
    return isLogged ? proxyOf(view)?.serviceId : undefined;
  }

  #subscriptionOf({ subscriptionId }: PublishLogsMessage): Subscription {
    const subscription = this.#subscriptions.get(subscriptionId);
    if (subscription) return subscription;
    throw new SwarmError("not-found", `log subscription ${subscriptionId} not found`);
  }

  #roundOf(subscription: Subscription, nodeId: string): number {
    const round = subscription.roundOf(nodeId);
    if (round !== undefined) return round;
    throw new SwarmError("denied", `node ${nodeId} was not asked for these logs`);
  }

  /** A node may publish only lines of its own tasks. */
  #check(message: PublishLogsMessage, subscription: Subscription, nodeId: string): void {
    if (message.subscriptionId !== subscription.id)
      throw invalid("a log stream cannot change its subscription");
    let checked: LogMessage["context"] = null;
    for (const { context } of message.messages) {
      if (context !== null && context === checked) continue;
      checked = context;
      const task = this.#modules.store.view.task.get(context?.taskId ?? "");
      if (context?.nodeId !== nodeId || (task && task.nodeId !== nodeId))
        throw new SwarmError("denied", `node ${nodeId} may only publish logs of its own tasks`, {
          details: { reason: "other-owner" },
        });
    }
  }

  #open(subscription: Subscription, own: LogSelector, proxyId: string | undefined): void {
    const { view } = this.#modules.store;
    const { nodeIds, unplaced } = targetsOf(view, own, subscription.follow);
    const proxies = proxyId ? proxyNodes(view, proxyId, subscription.follow) : [];
    for (const nodeId of [...nodeIds, ...proxies]) this.#expect(subscription, nodeId);
    for (const taskId of unplaced) {
      // A reader with `follow` gets the task's lines once it is placed.
      if (!subscription.follow) subscription.reportMissing(`task ${taskId} has not been scheduled`);
    }
    subscription.seal();
  }

  #expect(subscription: Subscription, nodeId: string): void {
    if (!subscription.expect(nodeId)) return;
    const listener = this.#listeners.get(nodeId);
    if (listener) listener.publish(subscription.ask(nodeId));
    else if (!mayAnswer(this.#modules.store.view, nodeId)) {
      const reason = `node ${subscription.nameOf(nodeId)} is not available`;
      if (subscription.follow) subscription.reportMissing(reason, nodeId);
      else subscription.done(nodeId, reason);
    }
  }

  #close(subscription: Subscription): void {
    this.#subscriptions.delete(subscription.id);
    const close = make("SubscriptionMessage", { id: subscription.id, close: true });
    for (const nodeId of subscription.asked) this.#listeners.get(nodeId)?.publish(close);
    subscription.close(cancelled("the log client has disconnected"));
  }

  #disconnect(nodeId: string): void {
    for (const subscription of this.#subscriptions.values()) subscription.disconnected(nodeId);
  }

  /** Following readers also get the lines of tasks that are placed later. */
  #onTaskEvent(event: StoreEvent): void {
    if (event.kind !== "task" || event.change === ChangeKind.REMOVE) return;
    const { object: task, old } = event;
    if (task.nodeId === "" || old?.nodeId === task.nodeId) return;
    for (const subscription of this.#subscriptions.values())
      if (subscription.follow && selectsTask(subscription.selector, task))
        this.#expect(subscription, task.nodeId);
  }
}
