import { entriesApplied, snapshotInstalled } from "./apply.ts";
import { answerVoteRequest, takeVote, startElection, takeOver } from "./election.ts";
import { handleAppend, handleHeartbeat, handleSnapshot, hearLeader } from "./follower.ts";
import { handleAppendResponse, handleHeartbeatResponse, tickLeader } from "./leader.ts";
import type { Message } from "./message.ts";
import { propose } from "./propose.ts";
import { expireForwardedReads, finishForwardedRead, serveRead } from "./reads.ts";
import { becomeFollower } from "./roles.ts";
import type { RaftState } from "./state.ts";
import { startTransfer } from "./transfer.ts";
import type { StepResult } from "./types.ts";

/** Advances the clock for elections, heartbeats and timeouts by one tick. */
export function tick(s: RaftState): void {
  s.ticks++;
  expireForwardedReads(s);
  if (s.role === "leader") {
    tickLeader(s);
    return;
  }
  s.contactElapsed++;
  s.electionElapsed++;
  if (s.promotable && s.electionElapsed >= s.electionTimeout) {
    s.electionElapsed = 0;
    startElection(s);
  }
}

/** Handles a message whose form has been checked. The rules on terms come first (Raft §5.1). */
export function stepMessage(s: RaftState, m: Message): StepResult {
  // Term 0: a message of this node to itself, or a request that any leader may take.
  if (m.term > s.term) {
    if (!admitHigherTerm(s, m)) return "ok";
  } else if (m.term < s.term && m.term !== 0) {
    answerLowerTerm(s, m);
    return "ok";
  }
  return dispatch(s, m);
}

/** Whether to handle a message of a higher term. Adopts the term if required. */
function admitHigherTerm(s: RaftState, m: Message): boolean {
  const asksForVote = m.type === "MsgVote" || m.type === "MsgPreVote";
  if (asksForVote && !m.forced && s.promisedToLeader) return false;
  // A pre-vote request and its grant carry a term that no member has reached yet.
  if (m.type === "MsgPreVote" || (m.type === "MsgPreVoteResp" && !m.reject)) return true;
  const fromLeader = m.type === "MsgApp" || m.type === "MsgHeartbeat" || m.type === "MsgSnap";
  becomeFollower(s, m.term, fromLeader ? m.from : 0);
  return true;
}

/** Answers a message of a lower term where that is useful. */
function answerLowerTerm(s: RaftState, m: Message): void {
  const { checkQuorum, preVote } = s.config;
  if ((checkQuorum || preVote) && (m.type === "MsgHeartbeat" || m.type === "MsgApp")) {
    // This node cannot resolve its higher term by campaigning: leases and PreVote prevent it. So it tells the
    // leader, which steps down and is elected again in a term above this one.
    s.sendAfterAppend(s.message("MsgAppResp", m.from));
  } else if (m.type === "MsgPreVote") {
    // Without an answer, two nodes of different terms could refuse each other's pre-votes for ever.
    const answer = s.message("MsgPreVoteResp", m.from);
    answer.reject = true;
    s.sendAfterAppend(answer);
  } else if (m.type === "MsgStorageAppendResp" && m.snapshot !== null) {
    // Entries may have been overwritten in the meantime, but never a snapshot.
    snapshotInstalled(s, m.snapshot.index);
  }
}

function dispatch(s: RaftState, m: Message): StepResult {
  switch (m.type) {
    case "MsgStorageAppendResp":
      if (m.index !== 0) s.log.unstable.stableTo(m.index, m.logTerm);
      if (m.snapshot !== null) snapshotInstalled(s, m.snapshot.index);
      return "ok";
    case "MsgStorageApplyResp":
      entriesApplied(s, m.entries);
      return "ok";
    case "MsgVote":
    case "MsgPreVote":
      answerVoteRequest(s, m);
      return "ok";
    case "MsgApp":
      hearLeader(s, m);
      handleAppend(s, m);
      return "ok";
    case "MsgHeartbeat":
      hearLeader(s, m);
      handleHeartbeat(s, m);
      return "ok";
    case "MsgSnap":
      hearLeader(s, m);
      handleSnapshot(s, m);
      return "ok";
    default:
      return dispatchByRole(s, m);
  }
}

function dispatchByRole(s: RaftState, m: Message): StepResult {
  if (m.type === "MsgProp") return stepProposal(s, m);
  switch (s.role) {
    case "leader":
      stepLeader(s, m);
      break;
    case "candidate":
      if (m.type === "MsgVoteResp") takeVote(s, m);
      break;
    case "pre-candidate":
      if (m.type === "MsgPreVoteResp") takeVote(s, m);
      break;
    case "follower":
      if (m.type === "MsgTimeoutNow") takeOver(s);
      else if (m.type === "MsgReadIndexResp") finishForwardedRead(s, m.context, m.index);
      break;
  }
  return "ok";
}

function stepLeader(s: RaftState, m: Message): void {
  if (m.type === "MsgAppResp") handleAppendResponse(s, m);
  else if (m.type === "MsgHeartbeatResp") handleHeartbeatResponse(s, m);
  else if (m.type === "MsgReadIndex") serveRead(s, m.context, m.from);
  else if (m.type === "MsgTransferLeader") startTransfer(s, m.context);
}

/** Handles a proposal that a follower forwarded. It is never forwarded a second time. */
function stepProposal(s: RaftState, m: Message): StepResult {
  if (s.role !== "leader") return s.lead === 0 ? "no-leader" : "not-leader";
  const result = propose(s, m.entries);
  return result.ok ? "ok" : result.reason;
}
