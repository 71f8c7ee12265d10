import { isRemovedNodeError } from "../../ca/removed-node.ts";
import { cancelled, linked } from "../../lib/abort.ts";
import { sleep, type Clock } from "../../lib/clock.ts";
import { isSwarmError } from "../../lib/errors.ts";
import type { Logger } from "../../lib/log.ts";
import { CLONE_RETRY_MS, cloneRefusalOf } from "../../model/clones.ts";
import type { Caller } from "../../proto/call.ts";
import type { SessionMessage } from "../../proto/generated.ts";
import { agentPingTimes, Pings } from "../../proto/pings.ts";
import type { CloneMark } from "./clone-mark.ts";
import type { ManagerList } from "./managers.ts";
import { leaderOf, Reconnection } from "./reconnection.ts";
import { Session, type AgentConnection, type SessionModules } from "./session.ts";
import { SpareConnections } from "./spare-connections.ts";

export interface AgentOptions {
  /** Identity of this node, from its certificate. */
  readonly caller: Caller;
}

export interface AgentModules extends Omit<SessionModules, "onMessage" | "onSpread" | "claim"> {
  readonly clock: Clock;
  readonly log: Logger;
  readonly managers: ManagerList;
  /** Opens a connection to the manager at `addr` with the node's current credentials. `pings` watches it. */
  readonly connect: (addr: string, pings: Pings) => AgentConnection;
  /** Called for every session message: managers, the node's object, keys, trusted roots. */
  readonly onSession: (message: SessionMessage) => void;
  /** Called when a session has ended. @default none */
  readonly onSessionEnd?: () => void;
  /** Registers a listener for a new certificate of the node; returns the unsubscriber. */
  readonly onTlsUpdate: (listener: () => void) => () => void;
  /** @default a refusal as a clone is not remembered */
  readonly cloneMark?: Pick<CloneMark, "isSet" | "set">;
  /** Called when the list of managers changed. */
  readonly onManagers: (addrs: readonly string[]) => void;
}

/** Permanently drops the node's identity and tasks if `error` rejects it as a clone. Returns whether it did. */
async function yieldIfClone(error: unknown, { cloneMark, tasks }: AgentModules): Promise<boolean> {
  const refusal = cloneRefusalOf(error);
  if (!refusal) return false;
  cloneMark?.set();
  // A clone on the same machine has adopted the original's processes and containers, so it must not remove them.
  if (refusal.addr !== refusal.holderAddr && tasks.runners().length > 0)
    await tasks.apply({ complete: true, updated: [], removed: [], volumes: [] });
  return true;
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
  const { clock, random, log, managers } = modules;
  const reconnection = new Reconnection();
  const onSpread = (ms: number): void => void (reconnection.spreadMs = ms);
  const pings = new Pings(() => agentPingTimes(reconnection.spreadMs), clock);
  using spare = new SpareConnections();
  let addr = managers.pick(random);
  /** The leader address reported by the last manager. */
  let leader = "";
  let lastSessionId = "";
  for (;;) {
    signal.throwIfAborted();
    // If the user names another manager, the agent connects to it at once.
    const turn = linked(signal);
    const release = managers.onAdded(() => turn.abort(cancelled("another manager was named")));
    let registeredAt: number | null = null;
    const nowMs = clock.monotonic();
    const opened = spare.take(addr, addr === leader, nowMs) ?? {
      connection: modules.connect(addr, pings),
      atMs: nowMs,
    };
    const { connection } = opened;
    let isKept = false;
    const onMessage = (message: SessionMessage): void => {
      if (registeredAt === null) {
        log.info({ addr }, "registered with the leader");
        managers.observe(addr, true);
        registeredAt = clock.monotonic();
        spare.close();
      }
      lastSessionId = message.sessionId;
      if (managers.replace(message.managers)) modules.onManagers(managers.addrs);
      modules.onSession(message);
    };
    const claim = { lastSessionId, isClone: modules.cloneMark?.isSet ?? false };
    try {
      const parts = { ...modules, claim, onMessage, onSpread };
      await new Session(connection, caller, parts).run(turn.signal);
    } catch (error) {
      modules.onSessionEnd?.();
      signal.throwIfAborted();
      if (!isSwarmError(error) || isRemovedNodeError(error)) throw error;
      if (await yieldIfClone(error, modules)) {
        // Retry at once to register as a clone, which makes the leader report it.
        if (claim.isClone || !modules.cloneMark) await sleep(clock, CLONE_RETRY_MS, signal);
        continue;
      }
      leader = leaderOf(error);
      if (leader === "") managers.observe(addr, false);
      log.info({ addr, leader, err: error }, "session ended");
      const isOpening = error.code === "deadline" && connection.isConnected === false;
      isKept = connection.isConnected ? error.code === "not-leader" : isOpening;
      if (isKept) spare.keep(addr, opened);
      const servedMs = registeredAt === null ? 0 : clock.monotonic() - registeredAt;
      const { waitMs, isSameManager } = reconnection.next(servedMs, error, random);
      if (!isSameManager || turn.signal.aborted) addr = leader || managers.pick(random, addr);
      if (turn.signal.aborted) continue;
      // The managers may accept the node with its new certificate.
      const stopWaiting = modules.onTlsUpdate(() =>
        turn.abort(cancelled("the node has a new certificate")),
      );
      try {
        await sleep(clock, waitMs, turn.signal);
      } catch {
        signal.throwIfAborted();
        // The spare connections use the old certificate.
        spare.close();
        addr = managers.pick(random, addr);
      } finally {
        stopWaiting();
      }
    } finally {
      release();
      turn[Symbol.dispose]();
      if (!isKept) connection.close();
    }
  }
}
