import type { BaseModules } from "../../../lib/base-modules.ts";
import { awakeTime } from "../../../lib/stalls.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { Id, Status } from "../../core/types.ts";
import type { AppendWorker } from "./append-worker.ts";
import { voterIds } from "../membership.ts";
import type { MembershipChanges } from "./membership-changes.ts";
import type { FreeSpace } from "./free-space.ts";
import type { Group } from "./group.ts";

/**
 * After this long without a message, the host (the thread that runs the state machine) is considered hung: this member
 * must not lead.
 */
const HOST_SILENCE_MS = 10_000;

/** Interval between attempts of a failing leader to transfer leadership. */
const HAND_OVER_AGAIN_MS = 2000;

/**
 * A leader whose write hangs for this many halves of an election timeout, and which could not transfer leadership,
 * steps down, so that the others can elect a new leader.
 */
const STALLS_TO_STEP_DOWN = 4;

/** The retry interval for a leader with a nearly full disk. It is longer because the next leader's disk may be full too. */
const FULL_HAND_OVER_AGAIN_MS = 30_000;

/** That interval doubles up to this maximum, because each election uses some of the remaining space. */
const FULL_HAND_OVER_AGAIN_MAX_MS = 3_600_000;

/**
 * After the connection to the leader broke, each voter waits this much longer than the previous one, so that they
 * do not split the votes. An election takes a few milliseconds.
 */
const CAMPAIGN_STEP_MS = 50;

/** Random addition to each wait, because not all voters see the same configuration. */
const CAMPAIGN_JITTER_MS = 25;

/** A campaign that produced no leader is repeated after about this time. */
const CAMPAIGN_AGAIN_MS = 200;

/** Maximum number of such campaigns. After that, the election timeout applies. */
const CAMPAIGNS_MAX = 4;

export interface LeaderWatchModules extends BaseModules {
  readonly core: RaftCore;
  readonly group: Group;
  readonly changes: MembershipChanges;
  readonly append: AppendWorker;
  readonly space: Pick<FreeSpace, "low">;
  /** Runs a task that changes the core, unless the member has ended, then schedules a turn. */
  readonly later: (task: () => void) => void;
}

/**
 * Shortens the time without a working leader: followers campaign as soon as the leader's process dies, and a leader
 * that cannot work transfers leadership.
 */
export class LeaderWatch {
  readonly #modules: LeaderWatchModules;
  /** Half an election timeout: a write that takes longer puts the leadership at risk. */
  readonly #stallMs: number;
  #hostSeen: number;
  #handOverNext = 0;
  #fullHandOverNext = 0;
  #fullAgainMs = FULL_HAND_OVER_AGAIN_MS;

  constructor(stallMs: number, modules: LeaderWatchModules) {
    this.#modules = modules;
    this.#stallMs = stallMs;
    this.#hostSeen = awakeTime(modules.clock);
  }

  hostSeen(): void {
    this.#hostSeen = awakeTime(this.#modules.clock);
  }

  /**
   * A connection of `id` was reset. If that is the leader, its process has most likely died, and this node
   * campaigns at once. PreVote protects a leader that is still alive: it is deposed only if a quorum has lost it
   * too.
   */
  onReset(id: Id): void {
    if (!this.#follows(id)) return;
    this.#modules.log.info({ leader: id }, "the leader's connection was reset");
    this.#replace(id);
  }

  /**
   * Member `id` was removed. If it is the leader, it will soon stop leading, because no member accepts its
   * messages.
   */
  onRemoved(id: Id): void {
    if (this.#follows(id)) this.#replace(id);
  }

  #follows(id: Id): boolean {
    const { role, lead } = this.#modules.core;
    return role === "follower" && lead === id;
  }

  #replace(id: Id): void {
    const { core, group } = this.#modules;
    core.forgetLeader();
    const rank = voterIds(group.membership)
      .filter((voter) => voter !== id)
      .indexOf(core.status().id);
    this.#campaignIn(Math.max(0, rank) * CAMPAIGN_STEP_MS, CAMPAIGNS_MAX);
  }

  #campaignIn(ms: number, left: number): void {
    const { core, clock, random, later } = this.#modules;
    if (left === 0) return;
    clock.after(ms + random.int(CAMPAIGN_JITTER_MS), () =>
      later(() => {
        if (core.lead !== 0) return;
        core.campaign();
        this.#campaignIn(CAMPAIGN_AGAIN_MS + random.int(CAMPAIGN_AGAIN_MS), left - 1);
      }),
    );
  }

  /**
   * Transfers leadership when the host or the disk does not respond, or the disk is nearly full. Called on every
   * tick.
   */
  check(status: Status): void {
    if (!this.#modules.space.low) {
      this.#fullHandOverNext = 0;
      this.#fullAgainMs = FULL_HAND_OVER_AGAIN_MS;
    }
    if (status.role !== "leader") return;
    const { core, clock, log, append, space, changes, group } = this.#modules;
    const now = awakeTime(clock);
    const silent = now - this.#hostSeen > HOST_SILENCE_MS;
    const stalled = append.stalledSince(now - this.#stallMs);
    if (!silent && !stalled && !space.low) return;
    if (group.isAlone()) return;
    if (append.stalledSince(now - this.#stallMs * STALLS_TO_STEP_DOWN)) {
      log.warn("stepping down: the disk does not respond, and no other manager could take over");
      core.stepDown();
      return;
    }
    if (status.transferee !== 0 || now < this.#handOverNext) return;
    const pressing = silent || stalled;
    if (!pressing) {
      if (now < this.#fullHandOverNext) return;
      this.#fullHandOverNext = now + this.#fullAgainMs;
      this.#fullAgainMs = Math.min(2 * this.#fullAgainMs, FULL_HAND_OVER_AGAIN_MAX_MS);
    }
    this.#handOverNext = now + HAND_OVER_AGAIN_MS;
    log.warn({ silent, stalled, full: space.low }, "handing leadership over");
    changes.transfer(0).catch((error: unknown) => {
      log.warn({ err: error }, "leadership could not be handed over");
    });
  }
}
