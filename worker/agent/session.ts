import type { BaseModules } from "../../lib/base-modules.ts";
import { resumeDigest } from "../../proto/assignment-digest.ts";
import { ClockWatch } from "../conditions/clock-watch.ts";
import type { Observation } from "../conditions/damper.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { linked, onAbort } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { readClocks, sleep } from "../../lib/clock.ts";
import { realDeadline } from "../../lib/deadline.ts";
import { isSwarmError, SwarmError, unavailable } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { afterAwake } from "../../lib/stalls.ts";
import type { Call, Caller } from "../../proto/call.ts";
import { codec } from "../../proto/codec.ts";
import {
  AssignmentsMessageType,
  DispatcherService,
  LogBrokerService,
  NetworkMapsService,
  ReachBrokerService,
  type DispatcherApi,
  type NodeDescription,
  type SessionClaim,
  type SessionMessage,
} from "../../proto/generated.ts";
import type { RpcConnection } from "../../proto/rpc-client.ts";
import { watchVolumes, type Digests } from "../data/volume-list.ts";
import { runLogPublisher } from "../logs/publisher.ts";
import { followMaps } from "../network/follow-maps.ts";
import type { NodeNetwork } from "../network/node-network.ts";
import type { BackupStore, NodeData } from "../runtime/node-data.ts";
import type { Runtime } from "../runtime/runtime.ts";
import { runAccessListener } from "../task-access/listener.ts";
import { LoadSamples } from "../task-access/load-samples.ts";
import type { NodeVolumes } from "../volumes/node-volumes.ts";
import type { Assignments } from "./assignments.ts";
import type { Reporter } from "./reporter.ts";
import type { TaskSet } from "./task-set.ts";

const CONNECT_TIMEOUT_MS = 5_000;
/** How long a registration may queue at a busy leader. Giving up would waste the TLS handshake. */
const ADMISSION_TIMEOUT_MS = 60_000;
/** The longest pause before a report is repeated for which the leader had no room. */
const REPORT_AGAIN_MS = 5_000;
/**
 * Delay of a heartbeat that is sent early because client connections are waiting for a task of their service to serve,
 * milliseconds.
 */
const AWAITED_PAUSE_MS = 100;
/** Delay before the assignments are requested again, in case they are still inconsistent. */
const REOPEN_DELAY_MS = 100;
/**
 * Interval between comparisons of the node's description with the one that was sent. A change of the trusted roots
 * is sent at once, because a root rotation waits for it.
 */
const DESCRIPTION_PERIOD_MS = 20_000;

export type AgentConnection = Pick<RpcConnection, "api" | "close"> &
  Partial<Pick<RpcConnection, "isConnected">>;

export interface SessionModules extends BaseModules {
  readonly tasks: TaskSet;
  readonly assignments: Assignments;
  readonly reporter: Reporter;
  readonly volumes: Pick<NodeVolumes, "report">;
  readonly network: NodeNetwork;
  /** @default no images and no volumes */
  readonly runtime: Pick<Runtime, "controller" | "data">;
  /** @default the node keeps no backups */
  readonly backups?: BackupStore | undefined;
  /** @default direct transfers are refused */
  readonly transfers?: NodeData["transfers"];
  readonly describe: (signal: AbortSignal) => Promise<NodeDescription>;
  /** Registers a listener for changes of the description that must be sent at once; returns the unsubscriber. */
  readonly onNews: (listener: () => void) => () => void;
  /** Whether the description that it registered with is outdated already. @default false */
  readonly hasNews?: (sent: NodeDescription) => boolean;
  /** Called for every session message; the first one means that the node is registered. */
  readonly onMessage: (message: SessionMessage) => void;
  /** The agent's identity claim at registration. */
  readonly claim: SessionClaim;
  /**
   * Called after each heartbeat with the addresses of this node's clones: other machines with a copy of its state
   * directory.
   * @default none
   */
  readonly onClones?: (addrs: readonly string[]) => void;
  /** Called after each heartbeat with the time that all nodes need to connect to one manager. */
  readonly onSpread: (ms: number) => void;
  /** Called with the node's clock problems whenever a heartbeat yields a measurement. @default nothing */
  readonly onClock?: (observations: readonly Observation[]) => void;
}

/**
 * One registration with the leader. Sends heartbeats, statuses and logs and receives assignments until it breaks.
 * Its calls have no time limits, because the node's stream detects a dead manager. A leader that is only slow must keep the
 * session: it would count the node as absent, and get all of its reports again.
 */
export class Session {
  readonly #dispatcher: DispatcherApi;
  readonly #connection: AgentConnection;
  readonly #caller: Caller;
  readonly #modules: SessionModules;
  #id = "";
  #digests: Digests = { volumesDigest: "", generationsDigest: "" };

  constructor(connection: AgentConnection, caller: Caller, modules: SessionModules) {
    this.#dispatcher = connection.api(DispatcherService);
    this.#connection = connection;
    this.#caller = caller;
    this.#modules = modules;
  }

  /** Registers the node and serves the session. Never returns: throws the error that ended the session. */
  async run(signal: AbortSignal): Promise<never> {
    const scope = new Scope(signal);
    const stores = (): NodeData["volumes"] => this.#modules.runtime?.data?.volumes ?? [];
    const onDigest = (digests: Digests): void => void (this.#digests = digests);
    scope.run((inner) => watchVolumes(stores, onDigest, this.#modules, inner));
    scope.run((inner) => this.#messages(scope, inner));
    await scope.join();
    signal.throwIfAborted();
    throw unavailable("the manager ended the session");
  }

  #call(signal: AbortSignal): Call {
    return { caller: this.#caller, signal };
  }

  async #messages(scope: Scope, signal: AbortSignal): Promise<void> {
    const { clock, describe, onMessage } = this.#modules;
    using link = linked(signal);
    const late = new SwarmError("deadline", "the manager did not register the node in time");
    const giveUp = (): void => link.abort(late);
    let cancel = afterAwake(clock, CONNECT_TIMEOUT_MS, () => {
      if (this.#connection.isConnected) cancel = afterAwake(clock, ADMISSION_TIMEOUT_MS, giveUp);
      else giveUp();
    });
    try {
      const description = await describe(link.signal);
      const request = { description, sessionId: "", claim: this.#modules.claim };
      for await (const message of this.#dispatcher.session(request, this.#call(link.signal))) {
        cancel();
        onMessage(message);
        if (this.#id === "") this.#registered(message.sessionId, description, scope);
      }
    } finally {
      cancel();
    }
    throw unavailable("the manager ended the session");
  }

  #registered(id: string, description: NodeDescription, scope: Scope): void {
    this.#id = id;
    scope.run((signal) => this.#heartbeats(scope, signal));
    scope.run((signal) => this.#assignments(signal));
    scope.run((signal) => this.#reports(signal));
    scope.run((signal) => this.#volumes(signal));
    scope.run((signal) => this.#networks(signal));
    scope.run((signal) => this.#descriptions(description, signal));
    scope.run((signal) => this.#logs(signal));
    scope.run((signal) => this.#taskAccess(signal));
  }

  async #heartbeats(scope: Scope, signal: AbortSignal): Promise<void> {
    const load = new LoadSamples(this.#modules);
    const { clock, network, onSpread } = this.#modules;
    const clocks = new ClockWatch();
    for (;;) {
      const { awaitedServiceIds } = network;
      const request = { sessionId: this.#id, awaitedServiceIds, ...this.#digests, ...load.take() };
      const sent = readClocks(clock);
      const { periodNs, standbySpreadMs, time, cloneAddrs, ...asked } =
        await this.#dispatcher.heartbeat(
          { ...request, clockOffset: clocks.offset },
          this.#call(signal),
        );
      const tookMs = clock.monotonic() - sent.monotonicMs;
      const skew = clocks.measure(time, { sentAtMs: sent.nowMs, tookMs });
      if (skew) this.#modules.onClock?.(skew);
      onSpread(standbySpreadMs);
      this.#modules.onClones?.(cloneAddrs);
      scope.run((inner) => load.measure(asked, inner));
      using pause = realDeadline(clock, periodNs / NS_PER_MS, signal);
      try {
        await network.untilAwaited(awaitedServiceIds, pause.signal);
        await sleep(clock, AWAITED_PAUSE_MS, signal);
      } catch {
        signal.throwIfAborted(); // otherwise the next heartbeat is due
      }
    }
  }

  /** Reads assignments; reopens the stream if a message was lost. */
  async #assignments(signal: AbortSignal): Promise<void> {
    const { assignments, tasks, reporter, clock, log } = this.#modules;
    for (let resumes = assignments.isResumable; ; resumes = false) {
      try {
        const held = resumes
          ? tasks.runners().map(({ task, status }) => ({ ...task, status }))
          : [];
        const request = { sessionId: this.#id, resumeDigest: resumes ? resumeDigest(held) : "" };
        for await (const message of this.#dispatcher.assignments(request, this.#call(signal))) {
          reporter.holdProgress(message.holdProgressMs);
          // The leader may lack statuses, as after a restore from a backup.
          if (message.type === AssignmentsMessageType.COMPLETE) tasks.reportAll();
          await tasks.apply(assignments.apply(message, held));
        }
        throw unavailable("the manager ended the assignments");
      } catch (error) {
        if (!isSwarmError(error, "lagged")) throw error;
        log.warn({ err: error }, "assignments did not fit; reopening the stream");
        await sleep(clock, REOPEN_DELAY_MS, signal);
      }
    }
  }

  #reports(signal: AbortSignal): Promise<void> {
    const { reporter } = this.#modules;
    return reporter.run(async (updates) => {
      const { holdProgressMs } = await this.#untilTaken(signal, (call) =>
        this.#dispatcher.updateTaskStatus({ sessionId: this.#id, updates }, call),
      );
      reporter.holdProgress(holdProgressMs);
    }, signal);
  }

  #volumes(signal: AbortSignal): Promise<void> {
    return this.#modules.volumes.report(async (ids) => {
      const updates = ids.map((id) => ({ id, unpublished: true }));
      await this.#untilTaken(signal, (call) =>
        this.#dispatcher.updateVolumeStatus({ sessionId: this.#id, updates }, call),
      );
    }, signal);
  }

  async #networks(signal: AbortSignal): Promise<void> {
    const { clock, log, network } = this.#modules;
    if (!network.isFollowing) return;
    const api = this.#connection.api(NetworkMapsService);
    const options = { sessionId: this.#id, caller: this.#caller };
    await followMaps(options, { api, network, clock, log }, signal);
  }

  async #descriptions(sent: NodeDescription, signal: AbortSignal): Promise<void> {
    const { clock, describe, onNews } = this.#modules;
    const kind = codec("NodeDescription");
    const wakeup = new AutoResetEvent();
    const wake = (): void => wakeup.set();
    const releases = [onNews(wake), onAbort(signal, wake)];
    if (this.#modules.hasNews?.(sent)) wake();
    try {
      for (let last = sent; ;) {
        const cancel = clock.after(DESCRIPTION_PERIOD_MS, wake);
        await wakeup.wait();
        cancel();
        signal.throwIfAborted();
        const description = await describe(signal);
        if (kind.encode(description).equals(kind.encode(last))) continue;
        last = description;
        await this.#sendDescription(description, signal);
      }
    } finally {
      for (const release of releases) release();
    }
  }

  #sendDescription(description: NodeDescription, signal: AbortSignal): Promise<void> {
    return this.#untilTaken(signal, async (call) => {
      // With a session id the call only updates the description, and ends without a message.
      const request = { description, sessionId: this.#id, claim: null };
      for await (const _ of this.#dispatcher.session(request, call)) return;
    });
  }

  async #logs(signal: AbortSignal): Promise<void> {
    const { clock, log, tasks } = this.#modules;
    const broker = this.#connection.api(LogBrokerService);
    const caller = this.#caller;
    await runLogPublisher({ sessionId: this.#id, caller }, { broker, tasks, clock, log }, signal);
  }

  async #taskAccess(signal: AbortSignal): Promise<void> {
    const { clock, random, log, tasks, network, runtime, backups, transfers } = this.#modules;
    const broker = this.#connection.api(ReachBrokerService);
    const options = { sessionId: this.#id, caller: this.#caller };
    const data = { volumes: [], ...runtime?.data, backups, transfers };
    const modules = { broker, tasks, network, clock, random, log, data };
    await runAccessListener(options, modules, signal);
  }

  /** Repeats a report while the leader's queue is full. */
  async #untilTaken<T>(signal: AbortSignal, report: (call: Call) => Promise<T>): Promise<T> {
    const { clock, random, log } = this.#modules;
    for (;;) {
      try {
        return await report(this.#call(signal));
      } catch (error) {
        if (!isSwarmError(error, "exhausted")) throw error;
        log.warn({ reason: error.message }, "the leader has no room for a report; trying again");
      }
      await sleep(clock, random.float() * REPORT_AGAIN_MS, signal);
    }
  }
}
