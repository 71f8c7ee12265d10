import type { RaftCore } from "../../core/raft-core.ts";
import type { Id } from "../../core/types.ts";
import type { LogEnd, RaftStatus } from "../../index.ts";
import type { LogStore } from "../log/log-store.ts";
import { memberList } from "../membership.ts";
import type { Group } from "./group.ts";
import type { FromDriver } from "./port.ts";

export interface StatusModules {
  readonly core: RaftCore;
  readonly store: LogStore;
  readonly group: Group;
  readonly isReachable: (id: Id) => boolean;
  readonly post: (message: FromDriver) => void;
}

export class StatusReport {
  readonly #modules: StatusModules;
  #last: RaftStatus | undefined;
  /** Set when a peer reports that this node was removed; its own log may never contain that. */
  #removed = false;
  /** The member that has shown that this one has lost entries; 0 = none. */
  #reporter: Id = 0;
  /** The leader that lacks an entry which this member has committed; 0 = none. */
  #rival: Id = 0;
  readonly #commitAtStart: number;

  constructor(modules: StatusModules) {
    this.#modules = modules;
    this.#commitAtStart = modules.store.hardState.commit;
  }

  /** The `leading` term of the last report. It is 0 until a new leader has applied an entry of its term. */
  get leading(): number {
    return this.#last?.leading ?? 0;
  }

  removed(): void {
    this.#removed = true;
    this.publish();
  }

  /** Whether this node must neither vote nor answer. */
  get isWithdrawn(): boolean {
    return this.#counts(this.#reporter) || this.#counts(this.#rival);
  }

  /** Records that member `reporter` knows of entries that this node no longer has. */
  lostEntries(reporter: Id): void {
    this.#reporter = reporter;
    this.publish();
  }

  /** See {@link RaftStatus.hasOtherEntries}. */
  otherEntries(rival: Id): void {
    this.#rival = rival;
    this.publish();
  }

  /**
   * Whether the evidence of `member` counts. That of a removed member does not: after a forced new cluster, an old
   * member can connect before its removal is applied.
   */
  #counts(member: Id): boolean {
    return member !== 0 && !this.#modules.group.isRemoved(member);
  }

  logEnd(): LogEnd {
    const { core, store } = this.#modules;
    const index = store.lastIndex;
    return {
      term: store.term(index) ?? 0,
      index,
      firstIndex: store.firstIndex,
      commit: core.status().commit,
    };
  }

  /** Posts the status unless only commit and applied index have changed. */
  publish(): void {
    const status = this.#take();
    if (this.#last && sameStanding(this.#last, status)) return;
    this.#last = status;
    this.#modules.post({ kind: "status", status });
  }

  #take(): RaftStatus {
    const { core, store, group, isReachable } = this.#modules;
    const { id, term, role, lead, commit, applied } = core.status();
    const leading = role === "leader" && store.term(applied) === term ? term : 0;
    const members = memberList(group.membership).map((member) => ({
      ...member,
      reachable: member.id === id || isReachable(member.id),
    }));
    const removed = this.#removed || group.isRemoved(id);
    const status = { id, term, role, leaderId: lead, commit, applied, leading, members, removed };
    // Report lost or contradicting entries only once the log is replayed up to its commit index at the start. The host
    // acts on these flags, and needs the replayed membership for that.
    if (!this.isWithdrawn || applied < this.#commitAtStart) return status;
    const reason = this.#counts(this.#rival) ? { hasOtherEntries: true } : { hasLostEntries: true };
    return { ...status, leaderId: 0, ...reason };
  }
}

function sameStanding(a: RaftStatus, b: RaftStatus): boolean {
  return (
    a.term === b.term &&
    a.role === b.role &&
    a.leaderId === b.leaderId &&
    a.leading === b.leading &&
    a.removed === b.removed &&
    a.hasLostEntries === b.hasLostEntries &&
    a.hasOtherEntries === b.hasOtherEntries &&
    JSON.stringify(a.members) === JSON.stringify(b.members)
  );
}
