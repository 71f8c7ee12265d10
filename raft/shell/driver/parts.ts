import { assert } from "../../../lib/assert.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { configOf, type Config } from "../../core/config.ts";
import type { Message } from "../../core/message.ts";
import { RaftCore } from "../../core/raft-core.ts";
import type { Id, SnapshotMeta, Entry, LogView } from "../../core/types.ts";
import type { DataCipher } from "../keys/data-cipher.ts";
import type { LogStore } from "../log/log-store.ts";
import { NO_MEMBERSHIP, type Membership, type MemberRecord } from "../membership.ts";
import { decodeSnapshot, type SnapshotStore } from "../snapshots/snapshot-store.ts";
import type { Transport } from "../transport/transport.ts";
import { AppendWorker } from "./append-worker.ts";
import { ApplyQueue } from "./apply-queue.ts";
import { FreeSpace, type FreeSpaceModules } from "./free-space.ts";
import { Group } from "./group.ts";
import { LeaderWatch } from "./leader-watch.ts";
import { MembershipChanges } from "./membership-changes.ts";
import type { Defer, DriverPort } from "./port.ts";
import { Proposals } from "./proposals.ts";
import { Reads } from "./reads.ts";
import { Snapshotting, type SnapshotSettings } from "./snapshotting.ts";
import { StatusReport } from "./status-report.ts";
import { PeerProgressRecord, type MarkStore } from "./peer-progress-record.ts";

export interface DriverOptions {
  readonly self: MemberRecord;
  /** Members reported to a joining node. It uses them until the log contains them. */
  readonly peers: readonly MemberRecord[];
  /** See `RaftOptions.peerHosts`. */
  readonly peerHosts?: Readonly<Record<string, string>> | undefined;
  readonly tickMs: number;
  readonly electionTicks: number;
  readonly snapshots: SnapshotSettings;
  /** Settings of the core that differ from its defaults. */
  readonly core?: Partial<Config>;
}

export interface DriverModules extends BaseModules {
  readonly store: LogStore;
  readonly snapshots: SnapshotStore;
  readonly marks: MarkStore;
  readonly transport: Transport;
  readonly port: DriverPort;
  /** Cipher of the log store and the snapshots; null when they are not encrypted. */
  readonly cipher: DataCipher | null;
  /** Returns the free bytes for the log store and the snapshots; undefined = not checked. */
  readonly freeBytes?: () => Promise<number>;
  /** @default none */
  readonly reserve?: FreeSpaceModules["reserve"];
  /** Runs a task in a later turn of the event loop, after pending input has been handled. */
  readonly defer: Defer;
  /** Called with the core before it takes part. Simulations use it to check the core's state. */
  readonly onCore?: (core: RaftCore) => void;
}

export interface DriverHooks {
  /** Delivers messages that a storage worker has released, in order. */
  readonly deliver: (messages: readonly Message[]) => void;
  readonly install: (meta: SnapshotMeta) => Promise<void>;
  readonly applyConfChange: (entry: Entry) => void;
  /** Passes a message to the core that did not arrive on the message stream. */
  readonly step: (message: Message) => void;
  readonly wake: () => void;
  readonly fail: (error: unknown) => void;
  /** Runs a task that changes the core, unless the member has ended, then schedules a turn. */
  readonly later: (task: () => void) => void;
}

/** A member counts as unreachable after this many election timeouts without a message. */
const AWAY_TIMEOUTS = 2;

export interface Parts {
  readonly core: RaftCore;
  readonly group: Group;
  readonly append: AppendWorker;
  readonly apply: ApplyQueue;
  readonly proposals: Proposals;
  readonly reads: Reads;
  readonly changes: MembershipChanges;
  readonly snapshotting: Snapshotting;
  readonly leaderWatch: LeaderWatch;
  readonly space: FreeSpace;
  readonly status: StatusReport;
  readonly peerProgress: PeerProgressRecord;
}

/** Adapts the log store to the core's view of it. `snapshot` returns the newest snapshot that can be sent. */
function logViewOf(store: LogStore, snapshot: () => SnapshotMeta | null): LogView {
  return {
    firstIndex: () => store.firstIndex,
    lastIndex: () => store.lastIndex,
    term(index) {
      const term = store.term(index);
      assert(term !== undefined, `the term of entry ${index} is asked for inside the log`);
      return term;
    },
    entries: (lo, hi, maxBytes) => store.entries(lo, hi, maxBytes) ?? null,
    snapshot,
  };
}

function openCore(
  { self, tickMs, electionTicks, core: settings }: DriverOptions,
  { store, random, onCore }: DriverModules,
  sendable: () => SnapshotMeta | null,
): { readonly core: RaftCore; readonly membership: Membership; readonly config: Config } {
  const int = (bound: number): number => random.int(bound);
  const config = configOf({ ...settings, id: self.id, random: int, tickMs, electionTicks });
  const { data, index: applied } = store.snapshot;
  const membership = applied === 0 ? NO_MEMBERSHIP : decodeSnapshot(data).membership;
  const { hardState } = store;
  const { confState } = membership;
  const core = new RaftCore(config, logViewOf(store, sendable), { hardState, confState, applied });
  onCore?.(core);
  return { core, membership, config };
}

/** Creates the core from the contents of the store, and the parts around it. */
export function assembleParts(
  options: DriverOptions,
  modules: DriverModules,
  hooks: DriverHooks,
): Parts {
  const { store, transport, random, clock, log, port } = modules;
  const { tickMs, electionTicks } = options;
  const post = port.post.bind(port);
  const { core, membership, config } = openCore(options, modules, () => snapshotting.sendable());
  const group = new Group(options.self, options.peers, membership, {
    peerHosts: options.peerHosts,
    core,
    transport,
    clock,
    awayMs: AWAY_TIMEOUTS * tickMs * electionTicks,
  });
  const space = new FreeSpace({ freeBytes: modules.freeBytes, reserve: modules.reserve, log });
  const snapshotting: Snapshotting = new Snapshotting(options.snapshots, {
    core,
    store,
    transport,
    group,
    log,
    post,
    space,
    snapshots: modules.snapshots,
    step: hooks.step,
    wake: hooks.wake,
  });
  const changes = new MembershipChanges({ core, random, log, group, wake: hooks.wake });
  const controlAddr = (id: Id): string | undefined => group.membership.members.get(id)?.controlAddr;
  const proposals = new Proposals({ post, controlAddr, space }, config.maxEntryBytes);
  const { append, apply } = storageWorkers(modules, hooks, { snapshotting, proposals });
  const watch = { core, clock, random, log, group, changes, append, space, later: hooks.later };
  const leaderWatch = new LeaderWatch((tickMs * electionTicks) / 2, watch);
  const reads = new Reads(post, store.boot);
  const isReachable = transport.isReachable.bind(transport);
  const status = new StatusReport({ core, store, group, isReachable, post });
  return {
    core,
    group,
    append,
    apply,
    proposals,
    reads,
    changes,
    snapshotting,
    leaderWatch,
    space,
    status,
    peerProgress: new PeerProgressRecord(core, store, modules.marks),
  };
}

/** The two workers of the asynchronous storage mode. */
function storageWorkers(
  { store, clock, port, defer }: DriverModules,
  { deliver, install, fail, applyConfChange }: DriverHooks,
  { snapshotting, proposals }: Pick<Parts, "snapshotting" | "proposals">,
): Pick<Parts, "append" | "apply"> {
  const append = new AppendWorker(
    { store, clock, defer },
    {
      deliver,
      install,
      fail,
      describe: (meta) => snapshotting.describe(meta),
    },
  );
  const apply = new ApplyQueue({
    post: port.post.bind(port),
    deliver,
    applyConfChange,
    flush: () => append.flush(),
    confirmed: (entry) => proposals.confirmed(entry),
  });
  return { append, apply };
}
