import type { BaseModules } from "../../../lib/base-modules.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { Condition } from "../../../lib/condition.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import type { RaftCore } from "../../core/raft-core.ts";
import type { ConfChangeStep, DropReason, Entry, Id, Status } from "../../core/types.ts";
import {
  encodeMember,
  memberList,
  removalProblem,
  voterIds,
  type MemberRecord,
} from "../membership.ts";
import type { Group } from "./group.ts";
import { fromPortError, type GroupCall, type MemberAdded } from "./port.ts";
import { refusal } from "./proposals.ts";

/** A learner is promoted when it lacks at most this many entries, which it can catch up on within a moment. */
const PROMOTE_LAG_ENTRIES = 512;
/** Maximum number of waiting and running changes. */
const WAITING_CHANGES_MAX = 64;

export interface MembershipChangeModules extends Pick<BaseModules, "random" | "log"> {
  readonly core: RaftCore;
  readonly group: Group;
  /** Schedules a turn of the driver, which carries out changes to the core. */
  readonly wake: () => void;
}

/** Runs a leader's configuration changes and leadership transfers one after the other. */
export class MembershipChanges {
  readonly #modules: MembershipChangeModules;
  /** Signalled after every turn of the driver. */
  readonly #turn = new Condition();
  readonly #queue = new SerialQueue({ what: "changes of the managers", max: WAITING_CHANGES_MAX });
  /** Changes in the log by index. `done` is called when they are applied or lost. */
  readonly #appended = new Map<
    number,
    { readonly term: number; readonly done: (applied: boolean) => void }
  >();

  constructor(modules: MembershipChangeModules) {
    this.#modules = modules;
  }

  /** Runs a call after all earlier ones. */
  call(call: GroupCall): Promise<MemberAdded | null> {
    switch (call.method) {
      case "add-member":
        return this.#queue.run(() => this.#add(call.member));
      case "remove-member":
        return this.#queue.run(() => this.#remove(call.id));
      case "transfer":
        return this.#queue.run(() => this.transfer(call.to));
    }
  }

  /** Called after every turn of the driver, which may have completed a transfer or allow the next change. */
  turned(): void {
    this.#turn.notifyAll();
  }

  /** Called when a configuration change has been applied. */
  applied(entry: Entry): void {
    const change = this.#appended.get(entry.index);
    this.#appended.delete(entry.index);
    change?.done(change.term === entry.term);
  }

  /** Called when leadership is lost. Changes in the log may or may not be committed. */
  abort(): void {
    for (const change of this.#appended.values()) change.done(false);
    this.#appended.clear();
  }

  /**
   * Performs a leader's regular duties: corrects the addresses of a member that has moved, and promotes a learner
   * that has caught up. Called on every tick.
   */
  tend(status: Status): void {
    if (status.role !== "leader" || this.#queue.size > 0) return;
    const moved = this.#modules.group.moved();
    if (moved) {
      this.#attempt({ type: "update", id: moved.id }, moved);
      return;
    }
    for (const { id, view } of status.progress) {
      const caughtUp = view.match + PROMOTE_LAG_ENTRIES >= status.lastIndex;
      if (!view.isLearner || !view.recentActive || view.state !== "replicate" || !caughtUp)
        continue;
      this.#attempt({ type: "add-voter", id }, null);
      return;
    }
  }

  /** Starts a change without a caller. If it is refused, a later tick tries again. */
  #attempt(step: ConfChangeStep, member: MemberRecord | null): void {
    this.#queue
      .run(() => this.#change(step, member))
      .catch((error: unknown) => {
        this.#modules.log.debug({ err: error, step }, "a change of the managers was refused");
      });
  }

  /** Transfers leadership to `to`, or with 0 to the most up-to-date voter. */
  async transfer(to: Id): Promise<null> {
    const { core, wake } = this.#modules;
    const status = core.status();
    this.#mustLead(status);
    const target = to === 0 ? this.#successor(status) : to;
    if (target === undefined || !voterIds(this.#modules.group.membership).includes(target))
      throw failedPrecondition(
        "there is no other voting manager that can be reached to take over leadership",
      );
    core.transferLeader(target);
    wake();
    for (;;) {
      await this.#turn.wait();
      const { role, transferee } = core.status();
      // Another node leads or will lead soon.
      if (role !== "leader") return null;
      if (transferee === 0)
        throw new SwarmError("aborted", "leadership could not be handed over in time: try again");
    }
  }

  async #add(member: Omit<MemberRecord, "id">): Promise<MemberAdded> {
    this.#mustLead(this.#modules.core.status());
    const { members, removed } = this.#modules.group.membership;
    const known = [...members.values()].find(({ nodeId }) => nodeId === member.nodeId);
    const taken = new Set([...members.keys(), ...removed]);
    const record = { ...member, id: known?.id ?? this.#freshId(taken) };
    if (!known) await this.#change({ type: "add-learner", id: record.id }, record);
    else if (known.addr !== record.addr || known.controlAddr !== record.controlAddr)
      await this.#change({ type: "update", id: record.id }, record);
    return { id: record.id, members: memberList(this.#modules.group.membership) };
  }

  async #remove(id: Id): Promise<null> {
    const status = this.#modules.core.status();
    this.#mustLead(status);
    this.#mustBePossible({ type: "remove", id });
    // Followers may be the last to learn that the change is committed. If this node were leader and had stopped by
    // then, they could lack a quorum of the old configuration.
    if (id === status.id) {
      await this.transfer(0);
      this.#mustLead(this.#modules.core.status());
    }
    await this.#change({ type: "remove", id }, null);
    return null;
  }

  /** Throws if the current membership does not allow the change. */
  #mustBePossible({ type, id }: ConfChangeStep): void {
    const { membership } = this.#modules.group;
    const member = membership.members.get(id);
    if (type === "add-learner") return;
    if (!member) throw new SwarmError("not-found", `manager ${id} is not a member`);
    if (type !== "remove") return;
    const problem = removalProblem(membership, id, (voter) => this.#modules.group.isAlive(voter));
    if (problem)
      throw failedPrecondition(`manager ${member.nodeId} cannot be taken out: ${problem}`, {
        details: { reason: "quorum-needed", name: member.nodeId },
      });
  }

  /**
   * Proposes a change and waits until it is applied. It may have to wait for another change, which can invalidate
   * it: a removed member must not come back through a promotion. So it is checked before every attempt.
   */
  async #change(step: ConfChangeStep, member: MemberRecord | null): Promise<null> {
    const { core, wake } = this.#modules;
    const change = { transition: "auto", steps: [step], context: encodeMember(member) } as const;
    for (;;) {
      this.#mustBePossible(step);
      const result = core.proposeConfChange(change);
      if (result.ok) {
        wake();
        await this.#outcome(result.index, result.term);
        return null;
      }
      if (result.reason !== "conf-pending" && result.reason !== "transferring")
        throw this.#refused(result.reason, result.lead);
      await this.#turn.wait();
    }
  }

  #outcome(index: number, term: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const done = (applied: boolean): void => {
        if (applied) resolve();
        else
          reject(
            new SwarmError(
              "aborted",
              "leadership was lost before the change of the managers was confirmed: look at " +
                "the list of managers, then try again",
            ),
          );
      };
      this.#appended.set(index, { term, done });
    });
  }

  #successor(status: Status): Id | undefined {
    const candidates = status.progress.filter(
      ({ id, view }) => id !== status.id && !view.isLearner && this.#modules.group.isAlive(id),
    );
    return candidates.toSorted((a, b) => b.view.match - a.view.match)[0]?.id;
  }

  #freshId(taken: ReadonlySet<number>): Id {
    for (;;) {
      const id = this.#modules.random.int(Number.MAX_SAFE_INTEGER);
      if (id > 0 && !taken.has(id)) return id;
    }
  }

  #mustLead(status: Status): void {
    if (status.role !== "leader") throw this.#refused("not-leader", status.lead);
  }

  #refused(reason: DropReason, lead: Id): SwarmError {
    if (reason === "conf-invalid" || reason === "joint-mismatch")
      return failedPrecondition(`the managers cannot be changed: ${reason}`);
    const leader = this.#modules.group.membership.members.get(lead)?.controlAddr;
    return fromPortError(refusal(reason, leader));
  }
}
