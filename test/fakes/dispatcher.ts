import { onAbort } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { SwarmError } from "../../lib/errors.ts";
import { AssignmentDigest } from "../../proto/assignment-digest.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  AssignmentChangeAction,
  AssignmentsMessageType,
  DispatcherService,
  LogBrokerService,
  NetworkMapsService,
  ReachBrokerService,
  TaskState,
} from "../../proto/generated.ts";
import type {
  Assignment,
  AssignmentsMessage,
  AssignmentsRequest,
  DispatcherApi,
  HeartbeatRequest,
  HeartbeatResponse,
  LogBrokerApi,
  NodeDescription,
  PublishLogsMessage,
  ReachBrokerApi,
  AccessInput,
  AccessNotice,
  Secret,
  SessionMessage,
  LoadSample,
  SessionRequest,
  SubscriptionMessage,
  Task,
  TaskStatus,
  UpdateTaskStatusRequest,
} from "../../proto/generated.ts";
import type { RpcService } from "../../proto/method.ts";
import type { AgentConnection } from "../../worker/agent/session.ts";

/** A queue that a stream reads from; `end` makes the stream fail with an error. */
export class Feed<T> {
  readonly #items: (T | { readonly failure: SwarmError })[] = [];
  readonly #wakeup = new AutoResetEvent();

  push(item: T): void {
    this.#items.push(item);
    this.#wakeup.set();
  }

  fail(failure: SwarmError): void {
    this.#items.push({ failure });
    this.#wakeup.set();
  }

  async *read(signal: AbortSignal): AsyncIterable<T> {
    const release = onAbort(signal, () => this.#wakeup.set());
    try {
      for (;;) {
        while (this.#items.length === 0) {
          await this.#wakeup.wait();
          signal.throwIfAborted();
        }
        const item = this.#items.shift() as T | { readonly failure: SwarmError };
        if (typeof item === "object" && item !== null && "failure" in item) throw item.failure;
        yield item;
      }
    } finally {
      release();
    }
  }
}

const item = (task: Task): Assignment => ({ item: "task", task });

/**
 * A leader with one agent, in memory. It sends what tests assign and stores what the agent reports. Every
 * connection leads to the same leader; `refuse` makes addresses fail.
 */
export class FakeDispatcher implements DispatcherApi, LogBrokerApi, ReachBrokerApi {
  readonly tasks = new Map<string, Task>();
  readonly secrets = new Map<string, Secret>();
  /** Latest reported status of each task. */
  readonly statuses = new Map<string, TaskStatus>();
  /** Every reported state with its message, `task message`, in order. */
  readonly reported: string[] = [];
  readonly descriptions: NodeDescription[] = [];
  /** Addresses that were connected to, in order. */
  readonly dialled: string[] = [];
  /** Number of statuses in each report. */
  readonly batches: number[] = [];
  readonly published: PublishLogsMessage[] = [];
  readonly subscriptions = new Feed<SubscriptionMessage>();
  readonly notices = new Feed<AccessNotice>();
  managers: readonly string[] = [];
  term = 0;
  heartbeatMs = 20;
  heartbeats = 0;
  /** The tasks that the next responses ask to measure, and the samples received. */
  measuredTaskIds: readonly string[] = [];
  readonly samples: LoadSample[] = [];
  /** The clones that the next responses name. */
  cloneAddrs: readonly string[] = [];
  /** What the agent said about itself in each registration. */
  readonly claims: SessionRequest["claim"][] = [];
  /** Number of sessions opened. */
  sessions = 0;
  /** The error with which the manager at an address refuses connections; null = none. */
  refuse: (addr: string) => SwarmError | null = () => null;
  #assignments: Feed<AssignmentsMessage> | null = null;
  #session: Feed<SessionMessage> | null = null;
  #sequence = 0;

  /** Returns an in-memory connection to the manager at `addr`. */
  connect(addr: string): AgentConnection {
    this.dialled.push(addr);
    const refusal = this.refuse(addr);
    const api = refusal ? refusing(refusal) : this;
    return {
      api: <Api>(service: RpcService<Api>): Api => {
        if ((service as unknown) === NetworkMapsService)
          return refusing(new SwarmError("unimplemented", "not in this fake")) as unknown as Api;
        const known: readonly unknown[] = [DispatcherService, LogBrokerService, ReachBrokerService];
        if (!known.includes(service)) throw new SwarmError("unimplemented", "not in this fake");
        return api as unknown as Api;
      },
      close: () => {},
    };
  }

  /** Assigns a task, or a new version of it. */
  assign(...tasks: readonly Task[]): void {
    for (const task of tasks) this.tasks.set(task.id, task);
    this.#send(AssignmentChangeAction.UPDATE, tasks);
  }

  /** Assigns the task again with another desired state. */
  want(taskId: string, desiredState: TaskState): void {
    const task = this.tasks.get(taskId);
    if (task) this.assign({ ...task, desiredState });
  }

  /** Removes a task from the node. */
  unassign(taskId: string): void {
    const task = this.tasks.get(taskId);
    this.tasks.delete(taskId);
    if (task) this.#send(AssignmentChangeAction.REMOVE, [task]);
  }

  /** Loses a message, so that the next one does not fit. */
  loseMessage(): void {
    this.#sequence++;
  }

  /** Tells the agent that its latest description is stored. */
  confirmDescription(): void {
    const node = make("Node", { description: this.descriptions.at(-1) });
    this.#session?.push(make("SessionMessage", { sessionId: `session${this.sessions}`, node }));
  }

  /** Breaks the agent's session. */
  breakSession(error: SwarmError): void {
    this.#session?.fail(error);
  }

  /** The state last reported of a task. */
  state(taskId: string): TaskState {
    return this.statuses.get(taskId)?.state ?? TaskState.NEW;
  }

  async *session(request: SessionRequest, call: Call): AsyncIterable<SessionMessage> {
    if (request.description) this.descriptions.push(request.description);
    if (request.sessionId !== "") return;
    this.claims.push(request.claim);
    this.sessions++;
    const feed = new Feed<SessionMessage>();
    this.#session = feed;
    const managers = this.managers.map((addr) => make("ManagerPeer", { addr, weight: 10 }));
    feed.push(
      make("SessionMessage", { sessionId: `session${this.sessions}`, managers, term: this.term }),
    );
    yield* feed.read(call.signal);
  }

  heartbeat({ sessionId, samples }: HeartbeatRequest): Promise<HeartbeatResponse> {
    this.#require(sessionId);
    this.heartbeats++;
    this.samples.push(...samples);
    const { measuredTaskIds } = this;
    const periodNs = this.heartbeatMs * 1e6;
    return Promise.resolve({
      periodNs,
      measuredTaskIds,
      countsConnections: false,
      standbySpreadMs: 0,
      time: null,
      cloneAddrs: this.cloneAddrs,
    });
  }

  updateTaskStatus({ sessionId, updates }: UpdateTaskStatusRequest) {
    this.#require(sessionId);
    this.batches.push(updates.length);
    for (const { taskId, status } of updates) {
      if (!status) continue;
      this.statuses.set(taskId, status);
      this.reported.push(`${taskId} ${status.message}`);
    }
    return Promise.resolve(make("UpdateTaskStatusResponse"));
  }

  async *assignments(
    { sessionId }: AssignmentsRequest,
    call: Call,
  ): AsyncIterable<AssignmentsMessage> {
    this.#require(sessionId);
    this.#sequence = 0;
    this.#assignments = new Feed();
    const secrets = [...this.secrets.values()].map((secret): Assignment => ({
      item: "secret",
      secret,
    }));
    const tasks = [...this.tasks.values()].map(item);
    yield this.#message(AssignmentsMessageType.COMPLETE, AssignmentChangeAction.UPDATE, [
      ...secrets,
      ...tasks,
    ]);
    yield* this.#assignments.read(call.signal);
  }

  engineStopped() {
    return Promise.resolve(make("EngineStoppedResponse"));
  }

  updateVolumeStatus() {
    return Promise.resolve(make("UpdateVolumeStatusResponse"));
  }

  listenSubscriptions(_request: unknown, call: Call): AsyncIterable<SubscriptionMessage> {
    return this.subscriptions.read(call.signal);
  }

  async publishLogs(messages: AsyncIterable<PublishLogsMessage>) {
    for await (const message of messages) this.published.push(message);
    return make("PublishLogsResponse");
  }

  listenReach(_request: unknown, call: Call): AsyncIterable<AccessNotice> {
    return this.notices.read(call.signal);
  }

  /** No requests for access to tasks are sent to this fake's agents. */
  async *serveReach(): AsyncIterable<AccessInput> {}

  async *obtainImage() {
    yield { id: "" };
  }

  async unneededImages() {
    return { ids: [] };
  }

  async releaseBackups() {
    return {};
  }

  async neededVolumes() {
    return { volumes: [] };
  }

  #require(sessionId: string): void {
    if (sessionId !== `session${this.sessions}`) throw new SwarmError("invalid", "session invalid");
  }

  #send(action: AssignmentChangeAction, tasks: readonly Task[]): void {
    const type = AssignmentsMessageType.INCREMENTAL;
    this.#assignments?.push(this.#message(type, action, tasks.map(item)));
  }

  #message(
    type: AssignmentsMessageType,
    action: AssignmentChangeAction,
    assignments: readonly Assignment[],
  ): AssignmentsMessage {
    const digest = new AssignmentDigest();
    for (const task of this.tasks.values()) digest.add(task.id, task.meta?.version?.index ?? 0);
    const appliesTo = this.#sequence++;
    return {
      type,
      appliesTo,
      resultsIn: this.#sequence,
      changes: assignments.map((assignment) => ({ action, assignment })),
      hash: digest.toString(),
      holdProgressMs: 0,
    };
  }
}

/** The API of a manager that answers everything with `error`. */
function refusing(error: SwarmError): object {
  const reject = () => Promise.reject(error);
  const stream = async function* (): AsyncIterable<never> {
    yield await Promise.reject(error);
  };
  return {
    session: stream,
    assignments: stream,
    heartbeat: reject,
    updateTaskStatus: reject,
    listenSubscriptions: stream,
    publishLogs: reject,
    listenReach: stream,
    serveReach: stream,
    obtainImage: stream,
    neededVolumes: reject,
    releaseBackups: reject,
    unneededImages: reject,
    follow: stream,
    settle: reject,
  };
}
