import { quorumOf } from "../../lib/quorum.ts";
import { codec, make } from "../../proto/codec.ts";
import type { RaftMemberRecord } from "../../proto/generated.ts";
import type { ConfChange, ConfState } from "../core/types.ts";
import type { RaftMember } from "../index.ts";

/** A member's identity and addresses. Whether it votes is part of the configuration. */
export type MemberRecord = Omit<RaftMember, "learner">;

/** Encodes the context of a configuration change: the member that it concerns, or nothing. */
export function encodeMember(member: MemberRecord | null): Uint8Array {
  return member ? codec("RaftMemberRecord").encode(make("RaftMemberRecord", member)) : EMPTY;
}

export function decodeMember(context: Uint8Array): MemberRecord | null {
  return context.length === 0 ? null : recordOf(codec("RaftMemberRecord").decode(context));
}

export function recordOf({ id, nodeId, addr, controlAddr }: MemberRecord): MemberRecord {
  return { id, nodeId, addr, controlAddr };
}

const EMPTY = new Uint8Array();

/** The members of a group at one index, with their addresses. Immutable. */
export interface Membership {
  readonly confState: ConfState;
  /** The members of the configuration by id, in ascending order. */
  readonly members: ReadonlyMap<number, MemberRecord>;
  /** Ids of removed members, ascending. They are never reused. */
  readonly removed: readonly number[];
}

/** The membership before the first configuration change. */
export const NO_MEMBERSHIP: Membership = Object.freeze({
  confState: Object.freeze({
    voters: [],
    votersOutgoing: [],
    learners: [],
    learnersNext: [],
    autoLeave: false,
  }),
  members: new Map(),
  removed: [],
});

function ascending(members: Iterable<MemberRecord>): ReadonlyMap<number, MemberRecord> {
  const sorted = [...members].toSorted((a, b) => a.id - b.id);
  return new Map(sorted.map((member) => [member.id, member]));
}

export function applyChange(
  membership: Membership,
  change: ConfChange,
  confState: ConfState,
): Membership {
  const members = new Map(membership.members);
  const removed = new Set(membership.removed);
  const record = decodeMember(change.context);
  if (record) members.set(record.id, record);
  for (const step of change.steps) {
    if (step.type !== "remove") continue;
    members.delete(step.id);
    removed.add(step.id);
  }
  const ids = [...removed].toSorted((a, b) => a - b);
  return { confState, members: ascending(members.values()), removed: ids };
}

/** Whether `id` is a learner: it receives the log but does not count in quorums. */
export function isLearner({ confState }: Membership, id: number): boolean {
  return confState.learners.includes(id) || confState.learnersNext.includes(id);
}

export function memberList(membership: Membership): readonly RaftMember[] {
  return [...membership.members.values()].map((member) => ({
    ...member,
    learner: isLearner(membership, member.id),
  }));
}

/** Voters of both halves of the configuration, ascending. */
export function voterIds({ confState }: Membership): readonly number[] {
  const ids = new Set([...confState.voters, ...confState.votersOutgoing]);
  return [...ids].toSorted((a, b) => a - b);
}

/**
 * Why removing `id` would leave the group without a working quorum, as a sentence with the numbers; null when it
 * would not. `reachable` tells which members have answered recently.
 */
export function removalProblem(
  membership: Membership,
  id: number,
  reachable: (id: number) => boolean,
): string | null {
  const voters = voterIds(membership);
  if (!voters.includes(id)) return null;
  const rest = voters.filter((voter) => voter !== id);
  if (rest.length === 0)
    return "it is the only voting manager: a swarm needs at least one, so add another first";
  const up = rest.filter(reachable).length;
  const needed = quorumOf(rest.length);
  if (up >= needed) return null;
  const down = rest.filter((voter) => !reachable(voter));
  const names = down.map((voter) => membership.members.get(voter)?.nodeId ?? String(voter));
  return (
    `of the ${rest.length} voting managers that would remain only ${up} can be reached and ` +
    `${needed} are needed: bring back ${names.join(", ")} first, or remove the unreachable first`
  );
}

export function membershipFields(membership: Membership): {
  readonly members: readonly RaftMemberRecord[];
  readonly removed: readonly number[];
} {
  const members = [...membership.members.values()].map((m) => make("RaftMemberRecord", m));
  return { members, removed: membership.removed };
}

/** The reverse of {@link membershipFields}; the configuration comes from the same description. */
export function membershipFrom(
  fields: ReturnType<typeof membershipFields>,
  confState: ConfState,
): Membership {
  return {
    confState,
    members: ascending(fields.members.map(recordOf)),
    removed: [...fields.removed],
  };
}
