/** The only manager of a simulated history. Its log stands in for Raft, which test/sim/raft covers. */
import type { ManagerAnswer } from "../../../api/swarm-node.ts";
import { onAbort } from "../../../lib/abort.ts";
import { AutoResetEvent } from "../../../lib/auto-reset-event.ts";
import type { Clock } from "../../../lib/clock.ts";
import { SwarmError } from "../../../lib/errors.ts";
import type { SeededRandom } from "../../../lib/random.ts";
import type { Backup } from "../../../manager/state-backup/backup-file.ts";
import { restoreTables } from "../../../manager/state-backup/restored-state.ts";
import { leaderOnly } from "../../../manager/leader-link.ts";
import type { Leader } from "../../../manager/leader.ts";
import { decodeSnapshot, encodeSnapshot } from "../../../manager/store/snapshot.ts";
import { Store } from "../../../manager/store/store.ts";
import type { StoreEvent } from "../../../manager/store/tables.ts";
import type { Call, Caller } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  ChangeKind,
  DispatcherService,
  NetworkMapsService,
  ReachBrokerService,
  type ControlApi,
  type DispatcherApi,
} from "../../../proto/generated.ts";
import type { RpcService } from "../../../proto/method.ts";
import type { CommittedEntry, Proposed, RaftStatus } from "../../../raft/index.ts";
import {
  notLeaderError,
  openManagerParts,
  refuseIfRemoved,
} from "../../sim/cluster/manager-parts.ts";
import type { Server } from "../../sim/cluster/wire.ts";
import type { ClusterWorld } from "../../sim/cluster/world.ts";
import { checkCopy } from "../../sim/copy-changes.ts";
import { failureLog } from "../../sim/failure-log.ts";
import { Lane, SimClock, type Process } from "../../sim/raft/lane.ts";
import type { Scheduler } from "../../sim/scheduler.ts";
import { checkTransitions } from "../../sim/transitions.ts";
import { noteDecision } from "./decisions.ts";
import { MANAGER, type SimNode } from "./node.ts";

/** The longest time until a proposal is committed, µs. */
const COMMIT_MAX_US = 8_000;

/** What is on the manager's disk. */
export interface SavedState {
  /** The state of the backup that it was restored from. */
  base?: { readonly index: number; readonly chunks: readonly Uint8Array[] } | undefined;
  log: CommittedEntry[];
}

function lastIndexOf({ base, log }: SavedState): number {
  return (base?.index ?? 0) + log.length;
}

/** The state that outlives the manager's process. */
export interface ManagerWorld extends ClusterWorld {
  /**
   * `fillers` is the number of faults that keep the manager's disk full. `followers` are the nodes that count as further
   * managers. They keep no log and never lead, and they answer while their agents run.
   */
  readonly raft: SavedState & { term: number; fillers: number; followers: Map<number, string> };
  /** Called when the leader begins to write. */
  readonly onPropose?: () => void;
  readonly node: (id: string) => SimNode;
}

async function* streamOf(chunks: readonly Uint8Array[]): AsyncIterable<Uint8Array> {
  yield* chunks;
}

function notLeader(): never {
  throw notLeaderError();
}

/** One run of the manager: the real store, control API and leader. */
export class SimManager implements Process, Server {
  readonly name = MANAGER;
  readonly scheduler: Scheduler;
  readonly lane: Lane;
  readonly machineClock: SimClock;
  readonly clock: Clock;
  /** For its API. */
  readonly random: SeededRandom;
  readonly store: Store;
  readonly control: ControlApi;
  readonly leader: Leader;
  readonly raft: { readonly status: () => RaftStatus };
  alive = true;
  readonly #world: ManagerWorld;
  readonly #random: SeededRandom;
  readonly #proposals: { readonly data: Uint8Array; readonly done: (at: Proposed) => void }[] = [];
  readonly #watchers = new Set<AutoResetEvent>();
  #leading = 0;

  constructor(random: SeededRandom, world: ManagerWorld) {
    this.scheduler = world.scheduler;
    this.lane = new Lane(this, "");
    this.#world = world;
    this.#random = random.split("raft");
    this.random = random.split("api");
    this.machineClock = new SimClock(world.scheduler, 0, world.epochMs);
    const clock = this.machineClock.on(this.lane);
    const store = new Store({ clock, random });
    this.clock = clock;
    this.store = store;
    const raft = {
      status: () => this.#status(),
      watchStatus: (signal: AbortSignal) => this.#watch(signal),
      propose: (data: Uint8Array, _?: AbortSignal, isUrgent = false) =>
        this.#propose(data, isUrgent),
      readBarrier: () => Promise.resolve(lastIndexOf(world.raft)),
      removeMember: async (id: number) => void world.raft.followers.delete(id),
    };
    this.raft = raft;
    store.attach(raft);
    // The leader restarts a loop that fails. That would hide a planted bug whose code uses a name that is gone.
    const log = failureLog((error) => {
      if (error instanceof ReferenceError) this.fail(error);
    });
    const { control, leader } = openManagerParts(
      { nodeId: MANAGER, bootstrap: world.bootstrap },
      { clock, random, log, store, raft, readMetric: notLeader },
    );
    this.control = control;
    this.leader = leader;
    this.lane.guard(this.leader.run(new AbortController().signal));
  }

  fail(error: unknown): void {
    if (this.alive) this.#world.onViolation(error);
  }

  /** Reads its disk. */
  async load(): Promise<void> {
    const { base, log } = this.#world.raft;
    if (base) await this.store.restore(base.index, streamOf(base.chunks));
    this.store.onCommit(({ events }) => this.#check(events));
    this.store.apply(log);
  }

  #check(events: readonly StoreEvent[]): void {
    try {
      for (const event of events)
        if (event.kind === "task" && event.change !== ChangeKind.REMOVE)
          checkTransitions(event.old, event.object);
        else if (event.kind === "volumeCopy" && event.change !== ChangeKind.REMOVE)
          checkCopy(event.object);
    } catch (error) {
      this.fail(error);
    }
  }

  /** What `swarm backup state restore` writes for a backup of its present state. */
  async restored(): Promise<SavedState> {
    const { clock, store } = this;
    const tables = await decodeSnapshot(store.snapshot(), clock);
    const origin = { nodeId: MANAGER, index: store.version, takenAtMs: this.#world.epochMs };
    const certificate = make("Certificate", { ...store.view.node.get(MANAGER)?.certificate });
    const index = restoreTables({ origin, tables } as Backup, { certificate, timeMs: clock.now() });
    const chunks: Uint8Array[] = [];
    for await (const chunk of encodeSnapshot(tables.view, { index, changeHash: "" }, clock))
      chunks.push(chunk);
    return { base: { index, chunks }, log: [] };
  }

  lead(): void {
    this.#setLeading(++this.#world.raft.term);
  }

  stepDown(): void {
    while (this.#proposals.length > 0) this.#commit();
    this.#setLeading(0);
  }

  /** Some of its pending proposals are still committed. */
  kill(): void {
    const { log, term } = this.#world.raft;
    this.alive = false;
    this.#leading = 0;
    for (const { data } of this.#proposals.splice(0, this.#random.int(this.#proposals.length + 1)))
      log.push({ index: lastIndexOf(this.#world.raft) + 1, term, data });
  }

  api(service: RpcService<unknown>, caller: Caller): object | undefined {
    refuseIfRemoved(this.store, caller);
    const { dispatcher, taskAccess } = this.leader.serving ?? {};
    const node = this.#world.node(caller.nodeId);
    if (!dispatcher || !taskAccess) notLeader();
    if (service === NetworkMapsService) return dispatcher.networkMaps;
    if (service === DispatcherService)
      return {
        ...leaderOnly(DispatcherService, () => dispatcher, notLeader),
        heartbeat: (request, call) => dispatcher.heartbeat({ ...request, ...node.digests() }, call),
      } satisfies DispatcherApi;
    if (service !== ReachBrokerService) return undefined;
    const { lane } = this;
    return {
      // oxlint-disable-next-line require-yield -- the notices go to the simulated disk, not to the agent
      async *listenReach(request: { readonly sessionId: string }, call: Call) {
        const life = node.worker.lane;
        for await (const notice of taskAccess.listenReach(request, call))
          if (life?.alive && lane.alive) lane.guard(node.serve(notice, taskAccess, call));
      },
    };
  }

  /** What the managers answer when the doctor asks them. */
  answers(): readonly ManagerAnswer[] {
    const { members, leaderId, term, commit } = this.#status();
    const report = make("ReportResponse", {
      version: "1",
      term,
      commit,
      lastIndex: commit,
      leaderId: leaderId === 0 ? "" : MANAGER,
      unreachableNodeIds: members.flatMap(({ nodeId, reachable }) => (reachable ? [] : nodeId)),
      disk: make("DiskReport", { freeBytes: 5e9, neededBytes: 64e6 }),
    });
    return members.map(({ nodeId, reachable }) => ({
      nodeId,
      addr: `${nodeId}:2377`,
      raftAddr: `${nodeId}:2378`,
      isLearner: false,
      isRaftOpen: reachable,
      failure: reachable ? "" : "no answer",
      told: reachable ? { report, clockAheadMs: 0, clockErrorMs: 0 } : null,
    }));
  }

  #setLeading(term: number): void {
    this.#leading = term;
    for (const watcher of this.#watchers) watcher.set();
  }

  #status(): RaftStatus {
    const { term } = this.#world.raft;
    const last = lastIndexOf(this.#world.raft);
    const leading = this.#leading;
    const members = [[1, MANAGER] as const, ...this.#world.raft.followers].map(([id, nodeId]) => {
      const reachable = id === 1 || this.#world.node(nodeId).worker.running;
      return { id, nodeId, addr: "", controlAddr: "", learner: false, reachable };
    });
    const role = leading > 0 ? "leader" : "follower";
    const progress = { commit: last, applied: last };
    return {
      id: 1,
      term,
      role,
      leaderId: leading > 0 ? 1 : 0,
      ...progress,
      leading,
      members,
      removed: false,
    };
  }

  async *#watch(signal: AbortSignal): AsyncIterable<RaftStatus> {
    const changed = new AutoResetEvent();
    const release = onAbort(signal, () => changed.set());
    this.#watchers.add(changed);
    try {
      while (!signal.aborted) {
        yield this.#status();
        await changed.wait();
      }
    } finally {
      release();
      this.#watchers.delete(changed);
    }
  }

  async #propose(data: Uint8Array, isUrgent: boolean): Promise<Proposed> {
    if (this.#leading === 0) notLeader();
    if (this.#world.raft.fillers > 0 && !isUrgent)
      throw new SwarmError("exhausted", "the disk of this manager is nearly full");
    noteDecision(this.clock.now(), data);
    this.#world.onPropose?.();
    this.lane.after(this.#random.int(COMMIT_MAX_US), ["commit"], () => this.#commit());
    return await new Promise((done) => void this.#proposals.push({ data, done }));
  }

  #commit(): void {
    const { log, term } = this.#world.raft;
    const proposal = this.#proposals.shift();
    if (!proposal) return;
    const entry = { index: lastIndexOf(this.#world.raft) + 1, term, data: proposal.data };
    log.push(entry);
    this.store.apply([entry]);
    proposal.done(entry);
  }
}
