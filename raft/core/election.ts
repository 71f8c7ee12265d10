import type { Message } from "./message.ts";
import { becomeCandidate, becomeFollower, becomeLeader, becomePreCandidate } from "./roles.ts";
import { broadcastAppend } from "./replication.ts";
import type { RaftState } from "./state.ts";
import type { Id } from "./types.ts";

/** Bytes of committed entries read at once when searching for configuration changes. */
const SEARCH_PAGE_BYTES = 1024 * 1024;

/** How a member campaigns: with a PreVote round first, with real votes, or on request of the leader. */
type Campaign = "pre-vote" | "vote" | "transfer";

/**
 * Whether a committed configuration change is not applied yet. Without it, this member could win with a quorum that
 * is no longer valid.
 */
export function hasUnappliedConfChange(s: RaftState): boolean {
  const { log } = s;
  let at = log.applied + 1;
  while (at <= log.committed) {
    const page = log.entries(at, log.committed + 1, SEARCH_PAGE_BYTES);
    // Not in memory: assume that there is one until the entries are applied.
    if (page === null) return true;
    for (const entry of page) if (entry.type === "conf-change") return true;
    at += page.length;
  }
  return false;
}

/** Campaigns if this member may: on an election timeout, or when the driver asks for it. */
export function startElection(s: RaftState): void {
  if (s.role === "leader" || !s.promotable || hasUnappliedConfChange(s)) return;
  // Do not campaign within an election timeout of the leader's last message. This member has promised not to vote for
  // another candidate for that long, and the leader's lease relies on that.
  if (s.config.readMode === "lease" && s.contactElapsed < s.config.electionTicks) return;
  campaign(s, s.config.preVote ? "pre-vote" : "vote");
}

/** Campaigns on request of the leader: without PreVote, and leases do not block the votes. */
export function takeOver(s: RaftState): void {
  if (s.role === "leader" || !s.promotable) return;
  if (hasUnappliedConfChange(s)) {
    s.campaignOnceApplied = s.term;
    return;
  }
  campaign(s, "transfer");
}

function campaign(s: RaftState, kind: Campaign): void {
  const preVote = kind === "pre-vote";
  if (preVote) becomePreCandidate(s);
  else becomeCandidate(s);
  const term = preVote ? s.term + 1 : s.term;
  for (const id of s.tracker.voters) {
    if (id === s.id) {
      // A member's own vote, too, counts only once it is durable.
      const vote = s.message(preVote ? "MsgPreVoteResp" : "MsgVoteResp", id);
      vote.term = term;
      s.sendAfterAppend(vote);
      continue;
    }
    const request = s.message(preVote ? "MsgPreVote" : "MsgVote", id);
    request.term = term;
    request.index = s.log.lastIndex();
    request.logTerm = s.log.lastTerm();
    request.forced = kind === "transfer";
    if (!preVote && s.config.durableVoteRequests) s.sendAfterAppend(request);
    else s.send(request);
  }
}

/** Answers a vote or pre-vote request of the same or a higher term (Raft §5.4.1). */
export function answerVoteRequest(s: RaftState, m: Message): void {
  const preVote = m.type === "MsgPreVote";
  const free = s.vote === m.from || (s.vote === 0 && s.lead === 0) || (preVote && m.term > s.term);
  // A learner answers too: it may have been promoted and not know it yet.
  const granted = free && s.log.isUpToDate(m.index, m.logTerm);
  const answer = s.message(preVote ? "MsgPreVoteResp" : "MsgVoteResp", m.from);
  // A grant carries the requested term, which a pre-candidate has not reached itself.
  if (granted) answer.term = m.term;
  else answer.reject = true;
  if (answer.reject && s.config.tellCommit) {
    answer.commit = s.log.committed;
    answer.logTerm = s.log.term(s.log.committed);
  }
  if (granted && !preVote) {
    s.electionElapsed = 0;
    s.vote = m.from;
  }
  s.sendAfterAppend(answer);
}

/** Handles an answer to this member's own campaign. */
export function takeVote(s: RaftState, m: Message): void {
  if (m.commit > s.log.committed && s.log.term(m.commit) === m.logTerm) {
    // Two logs that agree on an entry agree on all entries before it (§5.3). So entries that the voter reports as
    // committed are committed here too. They may remove this member, or the voter, whose vote would then not be
    // needed; otherwise that voter, with the longer log, would refuse its vote for ever (etcd 12359).
    s.log.commitTo(m.commit);
    if (hasUnappliedConfChange(s)) {
      becomeFollower(s, s.term, 0);
      return;
    }
  }
  countVote(s, m.from, !m.reject);
}

function countVote(s: RaftState, from: Id, granted: boolean): void {
  const result = s.tracker.recordVote(from, granted);
  if (result === "pending") return;
  if (result === "lost") {
    becomeFollower(s, s.term, 0);
  } else if (s.role === "pre-candidate") {
    campaign(s, "vote");
  } else {
    becomeLeader(s);
    broadcastAppend(s);
  }
}
