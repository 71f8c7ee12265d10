import { isRemovedNodeError } from "../../ca/removed-node.ts";
import { cancelled, linked, type Linked } from "../../lib/abort.ts";
import { sleep } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Scope } from "../../lib/scope.ts";
import { CLONE_RETRY_MS, cloneRefusalOf } from "../../model/clones.ts";
import type { Caller } from "../../proto/call.ts";
import type { SessionMessage, SessionClaim } from "../../proto/generated.ts";
import type { CloneMark } from "./clone-mark.ts";
import type { ManagerList } from "./managers.ts";
import { leaderOf, Reconnection } from "./reconnection.ts";
import { Session, type AgentConnection, type SessionModules } from "./session.ts";
import { SpareConnections } from "./spare-connections.ts";
import { Standbys } from "./standbys.ts";

export interface AgentOptions {
  /** Identity of this node, from its certificate. */
  readonly caller: Caller;
}

export interface AgentModules extends Omit<SessionModules, "onMessage" | "onSpread" | "claim"> {
  readonly managers: ManagerList;
  /** Opens a connection to the manager at `addr` with the node's current credentials. */
  readonly connect: (addr: string) => AgentConnection;
  /** Called for every session message: managers, the node's object, trusted roots. */
  readonly onSession: (message: SessionMessage) => void;
  /** Called when a session has ended. @default none */
  readonly onSessionEnd?: (error: unknown) => void;
  /** Registers a listener for a new certificate of the node; returns the unsubscriber. */
  readonly onTlsUpdate: (listener: () => void) => () => void;
  /** @default a refusal as a clone is not remembered */
  readonly cloneMark?: Pick<CloneMark, "isSet" | "set">;
  readonly onManagers: (addrs: readonly string[]) => void;
}

/**
 * Permanently drops the node's identity and tasks if `error` rejects it as a clone: a second machine with a copy of
 * another node's state directory. Returns whether it did.
 */
async function yieldIfClone(error: unknown, { cloneMark, tasks }: AgentModules): Promise<boolean> {
  const refusal = cloneRefusalOf(error);
  if (!refusal) return false;
  cloneMark?.set();
  // A clone on the same machine has adopted the original's processes and containers, so it must not remove them.
  if (refusal.addr !== refusal.holderAddr && tasks.runners().length > 0)
    await tasks.apply({ complete: true, updated: [], removed: [], volumes: [] });
  return true;
}

class Agent {
  readonly #caller: Caller;
  readonly #modules: AgentModules;
  readonly #standbys: Standbys;
  readonly #spare = new SpareConnections();
  readonly #reconnection = new Reconnection();
  /** The manager of the current or next attempt. */
  #addr: string;
  /** The leader address reported by the last manager. */
  #named = "";
  /** A manager that has announced itself as the new leader, and has not been tried since. */
  #announced = "";
  /** The term of the last leader that has registered this node or announced itself. */
  #term = 0;
  #lastSessionId = "";
  /** Why the last attempt at each manager has ended, since the node was last registered. */
  readonly #lastCauses = new Map<string, string>();
  /** The time that all nodes together need to connect to one manager, as the last leader has stated it. */
  #connectAllMs = 0;
  /** Monotonic time of the current session's registration. */
  #registeredAt: number | null = null;
  /** One attempt and the wait after it. */
  #turn: Linked | undefined;
  #isWaiting = false;

  constructor(caller: Caller, modules: AgentModules, scope: Scope) {
    this.#caller = caller;
    this.#modules = modules;
    const onLeader = (addr: string, term: number): void => this.#onLeader(addr, term);
    this.#standbys = new Standbys({ ...modules, caller, onLeader }, scope);
    this.#addr = modules.managers.pick(modules.random);
  }

  async run(signal: AbortSignal): Promise<void> {
    const { managers, onTlsUpdate } = this.#modules;
    const releases = [
      // If the user names another manager, the agent connects to it at once.
      managers.onAdded(() => this.#turn?.abort(cancelled("another manager was named"))),
      onTlsUpdate(() => this.#onCertificate()),
    ];
    try {
      for (;;) await this.#attempt(signal);
    } finally {
      for (const release of releases) release();
      this.#spare.close();
    }
  }

  #onLeader(addr: string, term: number): void {
    // A leader that was cut off may not know yet that it has been replaced.
    if (term <= this.#term) return;
    this.#term = term;
    this.#announced = addr;
    if (addr !== this.#addr || this.#isWaiting)
      this.#turn?.abort(cancelled("another manager leads"));
  }

  /**
   * Handles a new certificate. Closes the idle connections, which have the old one, and ends the wait for the next
   * attempt, since the managers may accept the node with the new one.
   */
  #onCertificate(): void {
    this.#spare.close();
    this.#standbys.keep([], this.#isWaiting ? "" : this.#addr, 0);
    if (this.#isWaiting) this.#turn?.abort(cancelled("the node has a new certificate"));
  }

  /** Runs one session, chooses the manager for the next, and waits until that is due. */
  async #attempt(signal: AbortSignal): Promise<void> {
    const { clock, random, log, managers, cloneMark } = this.#modules;
    signal.throwIfAborted();
    using turn = linked(signal);
    this.#turn = turn;
    const addr = (this.#addr = this.#announced || this.#addr);
    this.#announced = "";
    const claim = { lastSessionId: this.#lastSessionId, isClone: cloneMark?.isSet ?? false };
    const error = await this.#serve(addr, claim, turn.signal);
    const servedMs = this.#registeredAt === null ? 0 : clock.monotonic() - this.#registeredAt;
    this.#registeredAt = null;
    this.#modules.onSessionEnd?.(error);
    signal.throwIfAborted();
    if (!isSwarmError(error) || isRemovedNodeError(error)) throw error;
    if (await yieldIfClone(error, this.#modules)) {
      // Retry at once to register as a clone, which makes the leader report it.
      if (claim.isClone || !cloneMark) await sleep(clock, CLONE_RETRY_MS, signal);
      return;
    }
    const leader = (this.#named = leaderOf(error));
    if (leader === "") managers.observe(addr, false);
    // While no manager answers, each attempt ends alike, apart from numbers such as times and local ports.
    const cause = `${error.code} ${error.message}`.replaceAll(/\d+/g, "");
    const isRepeated = cause === this.#lastCauses.get(addr);
    log[isRepeated ? "debug" : "info"]({ addr, leader, err: error }, "session ended");
    this.#lastCauses.set(addr, cause);
    const waitMs = this.#reconnection.next(servedMs, error, random, this.#connectAllMs);
    if (this.#announced !== "") return;
    this.#addr = leader || managers.pick(random, addr);
    if (turn.signal.aborted) return;
    this.#isWaiting = true;
    await sleep(clock, waitMs, turn.signal).catch(() => {
      this.#addr = managers.pick(random, this.#addr);
    });
    this.#isWaiting = false;
  }

  /** Runs a session with the manager at `addr`. Returns the error that has ended it. */
  async #serve(addr: string, claim: SessionClaim, signal: AbortSignal): Promise<unknown> {
    const { clock, connect, managers } = this.#modules;
    const nowMs = clock.monotonic();
    const standby = this.#standbys.get(addr);
    const isNamed = addr === this.#named;
    const spare = standby ? undefined : this.#spare.take(addr, isNamed, nowMs, this.#connectAllMs);
    const connection = standby ?? spare?.connection ?? connect(addr);
    const onMessage = (message: SessionMessage): void => this.#onMessage(addr, message);
    const onSpread = (ms: number): void => {
      this.#connectAllMs = ms;
      this.#standbys.keep(managers.addrs, addr, ms);
    };
    try {
      const parts = { ...this.#modules, claim, onMessage, onSpread };
      return await new Session(connection, this.#caller, parts).run(signal);
    } catch (error) {
      const isRefused = isSwarmError(error, "not-leader");
      if (standby && (isRefused || signal.aborted)) return error;
      const isOpening = isSwarmError(error, "deadline") && connection.isConnected === false;
      if (!standby && (connection.isConnected ? isRefused : isOpening))
        this.#spare.keep(addr, spare ?? { connection, atMs: nowMs });
      else connection.close();
      return error;
    }
  }

  #onMessage(addr: string, message: SessionMessage): void {
    const { clock, log, managers } = this.#modules;
    if (this.#registeredAt === null) {
      log.info({ addr }, "registered with the leader");
      managers.observe(addr, true);
      this.#registeredAt = clock.monotonic();
      this.#lastCauses.clear();
      this.#term = message.term;
      if (this.#announced === addr) this.#announced = "";
      this.#spare.close();
    }
    this.#lastSessionId = message.sessionId;
    if (managers.replace(message.managers)) this.#modules.onManagers(managers.addrs);
    this.#modules.onSession(message);
  }
}

/**
 * Keeps this node registered with the leader until `signal` aborts. Opens one session after another, follows
 * redirections to the leader, and backs off if no manager answers. Throws if the node was removed from the swarm
 * (`isRemovedNodeError`), because no later session can succeed.
 */
export async function runAgent(
  { caller }: AgentOptions,
  modules: AgentModules,
  signal: AbortSignal,
): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => new Agent(caller, modules, scope).run(inner));
  await scope.join();
  signal.throwIfAborted();
}
