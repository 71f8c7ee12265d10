import type { BaseModules } from "../../lib/base-modules.ts";
import { sleep, type Clock } from "../../lib/clock.ts";
import { failedPrecondition, isSwarmError, SwarmError, onCode } from "../../lib/errors.ts";
import { backoffMs, type Backoff } from "../../lib/retry.ts";
import type { Random } from "../../lib/random.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  ControlService,
  NodeRole,
  ReadConsistency,
  type ControlApi,
  type NodeDescription,
} from "../../proto/generated.ts";
import { unsupportedRelease } from "../../contract/baseline.ts";
import { isSupported } from "../../model/capability.ts";
import { mustBeStorable, type Unstorable } from "../store/unstorable.ts";
import { DOCKER_TEXTS } from "../../model/docker-texts.ts";
import { deadline } from "../../lib/deadline.ts";

/** How long a call waits for a leader, milliseconds. An election takes about two seconds, rarely four. */
export const LEADER_WAIT_MS = 6_000;
/** How long a completed change waits until this manager has applied it, milliseconds. */
const CATCH_UP_MS = 2_000;
/** How long a read waits for the leader when this manager can answer as well, milliseconds. */
const LEADER_READ_MS = 1_500;
/** How long a `RECENT` read waits for this manager to catch up before it is answered anyway, milliseconds. */
const RECENT_WAIT_MS = 500;
const LEADER_POLL: Backoff = { firstMs: 25, maxMs: 200, factor: 2 };

/** The error when there is no leader, with the text that clients recognise. */
export function noLeader(cause?: unknown): SwarmError {
  return new SwarmError("no-leader", DOCKER_TEXTS.noLeader, { cause });
}

/** The error of a manager whose state differs from that of the majority, and so must not be used. */
export function outvoted(): SwarmError {
  const text =
    "this manager's state differs from that of the others, so it answers no reads. Next: swarm doctor";
  return failedPrecondition(text, { details: { reason: "outvoted" } });
}

export interface LeaderRoute {
  readonly api: ControlApi;
  /** Whether this manager leads; `api` is then its own. */
  readonly local: boolean;
  /** The fields of a request that a leader of an older version would drop. @default none */
  readonly unstorable?: Unstorable;
  /** The stored description of the leader's node. @default the leader's release is not checked */
  readonly description?: NodeDescription | null | undefined;
}

export interface ForwardModules extends Pick<BaseModules, "clock" | "random"> {
  /** This manager's own control API. */
  readonly local: ControlApi;
  readonly leader: () => LeaderRoute | undefined;
  /**
   * Waits until this manager has applied everything committed so far (Raft's read barrier), so that a client sees
   * its own change in the next local read.
   */
  readonly catchUp: (signal: AbortSignal) => Promise<unknown>;
  /** Whether this manager has any state of the cluster, however old. A new manager has none at first. */
  readonly holdsState: () => boolean;
  /** Whether a majority of the managers has another state. @default false */
  readonly isOutvoted?: () => boolean;
}

export type Unary = (request: unknown, call: Call) => Promise<unknown>;
type Name = keyof ControlApi;

const isRead = (name: string): boolean => /^(?:get|list|read)[A-Z]/.test(name);

/** Whether the call certainly changed nothing, because it reached no leader. */
function isUnapplied(error: unknown): boolean {
  if (isSwarmError(error, "not-leader", "no-leader")) return true;
  return isSwarmError(error, "unavailable") && error.details["sent"] === "no";
}

/** Whether a read that failed like this may succeed on a retry. */
function isTransient(error: unknown): boolean {
  return isUnapplied(error) || isSwarmError(error, "unavailable", "aborted");
}

/**
 * Retries calls until there is a leader. The timeout counts from the moment the leader was first found missing: when
 * the quorum is lost, only the first callers wait, and all others fail immediately.
 */
class LeaderWait {
  readonly #clock: Clock;
  readonly #random: Random;
  #missedSince: number | undefined;
  #missedLast = 0;

  constructor({ clock, random }: ForwardModules) {
    this.#clock = clock;
    this.#random = random;
  }

  /** @throws SwarmError `no-leader` after {@link LEADER_WAIT_MS} */
  async until<T>(
    attempt: () => Promise<T>,
    again: (error: unknown) => boolean,
    signal: AbortSignal,
  ): Promise<T> {
    for (let n = 0; ; n++) {
      try {
        const value = await attempt();
        this.#missedSince = undefined;
        return value;
      } catch (error) {
        if (!again(error)) throw error;
        const pause = backoffMs(LEADER_POLL, n, this.#random);
        if (this.#missed() + pause >= LEADER_WAIT_MS) throw noLeader(error);
        await sleep(this.#clock, pause, signal);
      }
    }
  }

  /** Records that there is no leader. Returns how long there has been none, milliseconds. */
  #missed(): number {
    const now = this.#clock.monotonic();
    // No call has failed for a whole timeout, so this is a new loss of the leader.
    if (now - this.#missedLast > LEADER_WAIT_MS) this.#missedSince = undefined;
    this.#missedLast = now;
    this.#missedSince ??= now;
    return now - this.#missedSince;
  }
}

/** Forwards a change to the leader. When the call returns, the change is visible on this manager. */
function forwardWrite(modules: ForwardModules, wait: LeaderWait, name: Name): Unary {
  return async (request, call) => {
    const attempt = async () => {
      const route = modules.leader();
      if (!route) throw noLeader();
      const { request: message } = ControlService.methods[name]!;
      if (route.description?.hostname && !isSupported(route.description))
        throw unsupportedRelease(`swarmd on the leader ${route.description.hostname}`);
      if (route.unstorable) mustBeStorable(message, request as object, route.unstorable);
      const response = await (route.api[name] as Unary)(request, call);
      return { response, local: route.local };
    };
    const { response, local } = await wait.until(attempt, isUnapplied, call.signal);
    if (!local) await tryCatchUp(modules, CATCH_UP_MS, call.signal);
    return response;
  };
}

/** Waits up to `limitMs` until this manager has caught up. The call does not fail when it cannot. */
async function tryCatchUp(
  { catchUp, clock }: ForwardModules,
  limitMs: number,
  parent: AbortSignal,
): Promise<void> {
  using link = deadline(clock, limitMs, parent);
  await catchUp(link.signal).catch(onCode(undefined));
}

function localRead(modules: ForwardModules, wait: LeaderWait, name: Name): Unary {
  return async (request, call) => {
    const { consistency } = request as { readonly consistency?: ReadConsistency };
    // An outvoted manager still lists its recorded changes, which show what a repair would discard.
    if (modules.isOutvoted?.() && name !== "listChanges") throw outvoted();
    const attempt = async () => {
      // A manager without any state must not report an empty swarm.
      if (!modules.holdsState()) throw noLeader();
      return (modules.local[name] as Unary)(request, call);
    };
    if (consistency === ReadConsistency.LINEARIZABLE || !modules.holdsState())
      return wait.until(attempt, isTransient, call.signal);
    // Such reads need no leader, so they do not affect the timer for a missing leader.
    if (consistency === ReadConsistency.RECENT && modules.leader()?.local === false)
      await tryCatchUp(modules, RECENT_WAIT_MS, call.signal);
    return attempt();
  };
}

/** Asks the leader, which knows which managers are reachable; undefined if it is this manager, or does not respond. */
async function askLeader<T>(
  modules: ForwardModules,
  call: Call,
  ask: (api: ControlApi, call: Call) => Promise<T>,
): Promise<T | undefined> {
  const route = modules.leader();
  if (!route || route.local) return undefined;
  const late = new SwarmError("deadline", "the leader did not answer in time");
  using link = deadline(modules.clock, LEADER_READ_MS, call.signal, late);
  try {
    return await ask(route.api, { ...call, signal: link.signal });
  } catch (error) {
    if (!isTransient(error) && error !== late) throw error;
    return undefined;
  }
}

/** The node reads. For a list, which may have thousands of nodes, only the managers are fetched from the leader. */
function nodeReads(
  modules: ForwardModules,
  here: ControlApi,
): Pick<ControlApi, "getNode" | "listNodes"> {
  const managers = make("ListNodesRequest", {
    filter: make("ListFilter", { roles: [NodeRole.MANAGER] }),
  });
  return {
    getNode: async (request, call) =>
      (await askLeader(modules, call, (api, inner) => api.getNode(request, inner))) ??
      here.getNode(request, call),
    listNodes: async (request, call) => {
      const [own, told] = await Promise.all([
        here.listNodes(request, call),
        askLeader(modules, call, (api, inner) => api.listNodes(managers, inner)),
      ]);
      if (!told) return own;
      const known = new Map(told.nodes.map((node) => [node.id, node]));
      return { ...own, nodes: own.nodes.map((node) => known.get(node.id) ?? node) };
    },
  };
}

function forward(modules: ForwardModules, wait: LeaderWait, name: Name): Unary {
  return isRead(name) ? localRead(modules, wait, name) : forwardWrite(modules, wait, name);
}

/**
 * A control API that works on every manager. Reads and watches are answered from the local state, and changes are
 * made by the leader. During an election, changes wait for the new leader. A change that may have taken effect is
 * never repeated: it fails with the error it met.
 */
export function forwardingControl(modules: ForwardModules): ControlApi {
  const names = Object.keys(ControlService.methods) as Name[];
  const wait = new LeaderWait(modules);
  const unary = names.map((name) => [name, forward(modules, wait, name)] as const);
  const api = Object.fromEntries(unary) as unknown as ControlApi;
  return {
    ...api,
    ...nodeReads(modules, api),
    async *watch(request, call) {
      for await (const message of modules.local.watch(request, call)) {
        if (modules.isOutvoted?.()) throw outvoted();
        yield message;
      }
    },
  };
}
