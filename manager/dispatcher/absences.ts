import { isDeepStrictEqual } from "node:util";
import { DEFAULTS } from "../../contract/defaults.ts";
import {
  NEW_LEADER_MESSAGE,
  NO_HEARTBEAT_MESSAGE,
  CUT_OFF_MESSAGE,
} from "../../contract/node-conditions.ts";
import type { Graces } from "../../model/graces.ts";
import { NodeState, type NodeStatus } from "../../proto/generated.ts";
import { EvictionRateLimit, type Census } from "./eviction-rate-limit.ts";
import type { DispatcherTimes } from "./options.ts";

/**
 * While nodes register at shorter intervals than this, the absent ones are assumed to be queued: the leader cannot see
 * connections that wait for their TLS handshake.
 */
const ARRIVAL_GAP_MS = 2_000;

/**
 * A crowd is at least this many absent nodes that are not DOWN, and so may all be reconnecting. Fewer cannot delay each
 * other's handshakes for long.
 */
const CROWD_NODES_MIN = 32;

/** Extra heartbeat periods for finding a new leader, before a node's grace periods run; as in Docker. */
const NEW_LEADER_HEARTBEATS = 3;

/** An absence is stored at least this often, because the next leader continues from the stored value. */
const CHECKPOINT_MS = 60_000;

/** A node that has answered another manager counts as running for this long. */
const HEARD_MS = 15_000;

/** Why the leader has no session with a node. */
export type Cause =
  | "connection"
  | "heartbeat"
  | "new-leader"
  | "admission"
  | "restart"
  | "shutdown"
  | "refused";

const DOWN_MESSAGES: Readonly<Record<Cause, string>> = {
  connection: "connection lost",
  heartbeat: NO_HEARTBEAT_MESSAGE,
  "new-leader": "not seen by the new leader",
  admission: "the node was admitted, but has never connected",
  restart: "swarmd was stopped and has not come back",
  shutdown: "the machine was shut down",
  refused: "the node was refused, and no longer tries to connect",
};

export type StatusDecision = Pick<NodeStatus, "state" | "message" | "absence">;

const SUSPECTED: StatusDecision = {
  state: NodeState.DISCONNECTED,
  message: "connection lost, waiting for the node to reconnect",
  absence: null,
};
const UNKNOWN: StatusDecision = {
  state: NodeState.UNKNOWN,
  message: NEW_LEADER_MESSAGE,
  absence: null,
};
const HELD: StatusDecision = {
  state: NodeState.DISCONNECTED,
  message: "many nodes are silent at once, so its tasks are not replaced yet",
  absence: { countedMs: 0, held: true, mayBeBooting: false },
};
const CUT_OFF: StatusDecision = { ...SUSPECTED, message: CUT_OFF_MESSAGE };

export interface Beginning {
  readonly cause: Cause;
  readonly status: NodeStatus | null;
  /** Whether the node counts for the eviction rate limit: it has been up, and has announced no departure. */
  readonly isSilent: boolean;
  /** More time for a new connection, while many other nodes may need one too. */
  readonly connectMs: number;
  /**
   * Whether the node may be booting after a power cut of the whole swarm, so that tasks with data wait longer. It is
   * stored at once, so that the next leader knows it too.
   */
  readonly mayBeBooting: boolean;
  /**
   * Whether the leader's event loop was just stalled for long, so that the node may be looking for another leader.
   * @default false
   */
  readonly followsStall?: boolean;
}

/** What the decisions depend on, besides time. */
export interface Circumstances {
  readonly graces: Graces;
  /** The lengths of absence at which some task of the node may be replaced (its grace periods), milliseconds. */
  readonly deadlines: (nodeId: string) => readonly number[];
  /** How many nodes have been up and are not down. */
  readonly nodes: number;
  /** Whether the node is a manager that Raft does not reach either. */
  readonly isUnreachable: (nodeId: string) => boolean;
}

/** Readings of the three clocks by which nodes are judged, milliseconds. */
interface Readings {
  /** Time in which the leader was not stalled. */
  readonly awakeMs: number;
  /** Awake time during which no registration was queued and no crowd was reconnecting. */
  readonly openMs: number;
  /** Open time during which no nodes were arriving, not even a few at a new leader. */
  readonly calmMs: number;
}

interface Entry {
  readonly cause: Cause;
  readonly began: Readings;
  readonly mayBeBooting: boolean;
  /** The status that is stored, or about to be written. */
  decision: StatusDecision | null;
  isSilent: boolean;
  /** When it last answered another manager, on the awake clock. */
  heardAtMs?: number;
  /** For a DOWN node: its counted absence stays at `baseMs` until it has been away for `fromMs`, and then grows. */
  count: { readonly baseMs: number; readonly fromMs: number } | undefined;
}

/**
 * Tracks the nodes without a session and decides their status (see README.md). Pure: only {@link pass} advances its clocks,
 * so time in which the leader could not hear from a node does not count against it.
 */
export class Absences {
  readonly #times: DispatcherTimes;
  readonly #entries = new Map<string, Entry>();
  readonly #rateLimit = new EvictionRateLimit();
  #now: Readings = { awakeMs: 0, openMs: 0, calmMs: 0 };
  #arrivedAtMs = -Infinity;
  /**
   * Whether a crowd was still absent when the last node registered. Needed because the clocks stand still while no node
   * is absent, so `#arrivedAtMs` may look recent long afterwards.
   */
  #hasCrowdBehind = false;
  /** Nodes that have reconnected in the current crowd. Each counts once, so a flapping node cannot pause the clocks forever. */
  readonly #reconnected = new Set<string>();

  constructor(times: DispatcherTimes) {
    this.#times = times;
  }

  get size(): number {
    return this.#entries.size;
  }

  has(nodeId: string): boolean {
    return this.#entries.has(nodeId);
  }

  /** Advances the clocks by time in which the leader was not stalled. */
  pass(ms: number, isQueued: boolean): void {
    const { awakeMs, openMs, calmMs } = this.#now;
    const isArriving = this.#isArriving;
    const isCrowded = this.#isCrowded;
    if (!isCrowded) this.#reconnected.clear();
    // Invariant: calm time is part of open time, which is part of awake time. A node is not blamed for time in which the
    // leader may have been too busy to hear it.
    this.#now = {
      awakeMs: awakeMs + ms,
      openMs: openMs + (isQueued || (isArriving && isCrowded) ? 0 : ms),
      calmMs: calmMs + (isQueued || isArriving ? 0 : ms),
    };
  }

  begin(nodeId: string, beginning: Beginning): void {
    const { cause, status, isSilent, connectMs, mayBeBooting, followsStall } = beginning;
    const { awakeMs, openMs, calmMs } = this.#now;
    // While a crowd is reconnecting, the node's next attempts may time out, so it gets more time.
    const mayWait = cause === "connection" && this.#isArriving && this.#hasCrowdBehind;
    // After a stall, the node is looking for a leader together with all others, so it gets as much time as after a
    // failover.
    const searchMs =
      cause === "connection" && followsStall ? this.#times.newLeaderGraceMs + connectMs : 0;
    const began = {
      awakeMs: awakeMs + searchMs,
      openMs: openMs + Math.max(searchMs, mayWait ? connectMs : 0),
      calmMs: calmMs + connectMs,
    };
    const entry = { cause, began, mayBeBooting, decision: status, isSilent, count: undefined };
    this.#entries.set(nodeId, entry);
  }

  /** The node has registered. */
  returned(nodeId: string): void {
    const cause = this.#entries.get(nodeId)?.cause;
    const isInCrowd = cause === "connection" && !this.#reconnected.has(nodeId) && this.#isCrowded;
    if (isInCrowd) this.#reconnected.add(nodeId);
    if (cause === "new-leader" || isInCrowd) this.#arrivedAtMs = this.#now.awakeMs;
    this.forget(nodeId);
    this.#hasCrowdBehind = this.#isCrowded;
  }

  forget(nodeId: string): void {
    this.#entries.delete(nodeId);
  }

  /** The node has just answered another manager. */
  heard(nodeId: string): void {
    const entry = this.#entries.get(nodeId);
    // Ignore this for an agent that missed its heartbeats: it hangs, although its connections may answer.
    if (entry && entry.cause !== "heartbeat") entry.heardAtMs = this.#now.awakeMs;
  }

  /**
   * The nodes to ask the other managers about: those that will soon be DOWN, or have answered before. Nodes that are
   * DOWN or delayed by the eviction rate limit, and have not answered, are included only with `isFull`.
   */
  suspects(isFull: boolean, { graces, isUnreachable }: Circumstances): readonly string[] {
    const suspects = [...this.#entries].filter(([nodeId, entry]) => {
      const { cause, decision } = entry;
      if (this.#isHeard(entry)) return true;
      if (decision?.state === NodeState.DOWN || decision?.absence?.held) return isFull;
      const leftMs = this.#downAfterMs(cause, graces) - this.#awayMs(entry);
      return leftMs <= this.#times.brokenStreamGraceMs || isUnreachable(nodeId);
    });
    return suspects.map(([nodeId]) => nodeId);
  }

  /** Lifts the eviction rate limit for the nodes that are silent now. Returns the ids of those that it was delaying. */
  liftRateLimit(): readonly string[] {
    const held = [...this.#entries].filter(([, { decision }]) => decision?.absence?.held);
    if (held.length === 0) return [];
    for (const entry of this.#entries.values()) entry.isSilent = false;
    this.#rateLimit.release();
    return held.map(([nodeId]) => nodeId);
  }

  /** Returns the status changes that are due, and whether more can become due as time passes. */
  judge(facts: Circumstances): {
    readonly decisions: ReadonlyMap<string, StatusDecision>;
    readonly isPending: boolean;
  } {
    let counted: Census | undefined;
    const census = (): Census => (counted ??= { nodes: facts.nodes, silent: this.#silent });
    if (this.#rateLimit.isEngaged) this.#rateLimit.observe(census(), this.#now.openMs);
    const decisions = new Map<string, StatusDecision>();
    let isPending = false;
    for (const [nodeId, entry] of this.#entries) {
      const isDown = entry.decision?.state === NodeState.DOWN;
      const found = isDown
        ? this.#counted(nodeId, entry, facts)
        : this.#early(nodeId, entry, facts, census);
      const decision = entry.mayBeBooting ? asBooting(found, entry.decision) : found;
      if (decision && decision !== entry.decision)
        decisions.set(nodeId, (entry.decision = decision));
      isPending ||= this.#isHeard(entry) || this.#nextMs(nodeId, entry, facts) < Infinity;
    }
    return { decisions, isPending };
  }

  get #isArriving(): boolean {
    return this.#now.awakeMs - this.#arrivedAtMs < ARRIVAL_GAP_MS;
  }

  get #isCrowded(): boolean {
    let count = 0;
    for (const { decision } of this.#entries.values())
      if (decision?.state !== NodeState.DOWN && ++count === CROWD_NODES_MIN) return true;
    return false;
  }

  get #silent(): number {
    let count = 0;
    for (const { isSilent, decision } of this.#entries.values())
      if (isSilent && decision?.state !== NodeState.DOWN) count++;
    return count;
  }

  #isHeard({ heardAtMs = -Infinity }: Entry): boolean {
    return this.#now.awakeMs - heardAtMs < HEARD_MS;
  }

  #awayMs({ cause, began }: Entry): number {
    const clock = cause === "new-leader" ? "calmMs" : "openMs";
    return this.#now[clock] - began[clock];
  }

  #downAfterMs(cause: Cause, { restartMs }: Graces): number {
    const { brokenStreamGraceMs, newLeaderGraceMs, unknownGraceMs, firstRegistrationMs } =
      this.#times;
    return {
      connection: brokenStreamGraceMs,
      heartbeat: 0,
      "new-leader": newLeaderGraceMs + unknownGraceMs,
      admission: firstRegistrationMs,
      restart: restartMs,
      shutdown: brokenStreamGraceMs,
      // A refused node retries every few seconds, until its swarmd is restarted for the upgrade.
      refused: HEARD_MS + restartMs,
    }[cause];
  }

  /** The new status of a node that is not DOWN yet; undefined if its status stays. */
  #early(
    nodeId: string,
    entry: Entry,
    facts: Circumstances,
    census: () => Census,
  ): StatusDecision | undefined {
    const { suspectMs, brokenStreamGraceMs, newLeaderGraceMs } = this.#times;
    const { cause, decision } = entry;
    const awakeMs = this.#now.awakeMs - entry.began.awakeMs;
    const isHeard = this.#isHeard(entry);
    // A manager that Raft cannot reach, often the previous leader, is marked down sooner. Raft has its own thread, so
    // load on this one cannot cause a false alarm.
    const isGone = cause === "new-leader" && !isHeard && facts.isUnreachable(nodeId);
    if (isGone && awakeMs >= brokenStreamGraceMs)
      return this.#down(entry, DOWN_MESSAGES.connection, 0, facts);
    const awayMs = this.#awayMs(entry);
    const downAfterMs = this.#downAfterMs(cause, facts.graces);
    if (awayMs >= downAfterMs) {
      // A node that answers another manager is running, and so are its tasks. It gets the longer grace period of a
      // restart.
      const dueMs = isHeard ? Math.max(downAfterMs, facts.graces.restartMs) : downAfterMs;
      if (awayMs < dueMs) return CUT_OFF;
      // The eviction rate limit is asked last, because each node that it allows uses up a part of its allowance.
      if (entry.isSilent && !this.#rateLimit.allows(census(), this.#now.openMs)) return HELD;
      return this.#down(entry, isHeard ? CUT_OFF_MESSAGE : DOWN_MESSAGES[cause], dueMs, facts);
    }
    // Before the time is up, only a READY node changes its status, so a decision never becomes milder here.
    if (decision?.state !== NodeState.READY) return undefined;
    if (cause === "connection" && awakeMs >= suspectMs) return SUSPECTED;
    return cause === "new-leader" && awayMs >= newLeaderGraceMs ? UNKNOWN : undefined;
  }

  #down(entry: Entry, message: string, dueMs: number, { graces }: Circumstances): StatusDecision {
    const fromMs = Math.max(dueMs, extraMs(entry, graces));
    entry.count = { baseMs: DEFAULTS.statelessGraceMs, fromMs };
    const absence = { countedMs: this.#countOf(entry, graces), held: false, mayBeBooting: false };
    return { state: NodeState.DOWN, message, absence };
  }

  /**
   * The new status of a node that is DOWN, if it has passed its next deadline, or has begun or ceased to answer other
   * managers.
   */
  #counted(nodeId: string, entry: Entry, facts: Circumstances): StatusDecision | undefined {
    const countedMs = this.#countOf(entry, facts.graces);
    if (!entry.decision) return undefined;
    const { state, message, absence } = entry.decision;
    const isHeard = this.#isHeard(entry);
    // Skip nodes without an absence record, which have left or were evicted.
    if (absence && isHeard !== (message === CUT_OFF_MESSAGE))
      return { state, absence, message: isHeard ? CUT_OFF_MESSAGE : DOWN_MESSAGES.connection };
    if (countedMs < this.#nextMs(nodeId, entry, facts)) return undefined;
    return { state, message, absence: { countedMs, held: false, mayBeBooting: false } };
  }

  #countOf(entry: Entry, graces: Graces): number {
    // Without a count, the previous leader declared the node down. Continue from the stored value.
    entry.count ??= {
      baseMs: entry.decision?.absence?.countedMs ?? 0,
      fromMs: extraMs(entry, graces),
    };
    const { baseMs, fromMs } = entry.count;
    return baseMs + Math.floor(Math.max(0, this.#awayMs(entry) - fromMs));
  }

  /** The absence at which the node's status changes next; Infinity if time changes nothing. */
  #nextMs(nodeId: string, { cause, decision }: Entry, facts: Circumstances): number {
    if (decision?.state !== NodeState.DOWN) return this.#downAfterMs(cause, facts.graces);
    if (!decision.absence) return Infinity;
    const { countedMs } = decision.absence;
    const nextMs = Math.min(...facts.deadlines(nodeId).filter((ms) => ms > countedMs));
    return nextMs === Infinity ? nextMs : Math.min(nextMs, countedMs + CHECKPOINT_MS);
  }
}

/** Sets `mayBeBooting` on `found`, or else on `last`. Undefined if that changes nothing. */
function asBooting(
  found: StatusDecision | undefined,
  last: StatusDecision | null,
): StatusDecision | undefined {
  const unmarked = found ?? last;
  if (!unmarked || unmarked.absence?.mayBeBooting) return undefined;
  const { state, message, absence } = unmarked;
  const { countedMs = 0, held = false } = absence ?? {};
  const decision = { state, message, absence: { countedMs, held, mayBeBooting: true } };
  return isDeepStrictEqual(decision, last) ? undefined : decision;
}

/** Extra time for a node that a new leader has not seen yet. It is added to all grace periods but the shortest. */
function extraMs({ cause }: Entry, { heartbeatMs }: Graces): number {
  return cause === "new-leader" ? NEW_LEADER_HEARTBEATS * heartbeatMs : 0;
}
