import type { Progress } from "./progress.ts";
import { sendAppend } from "./replication.ts";
import { becomeFollower } from "./roles.ts";
import type { RaftState } from "./state.ts";
import type { Id } from "./types.ts";

/** Tells `to` to campaign at once (Raft §3.10). */
export function sendTimeoutNow(s: RaftState, to: Id): void {
  // Give up the lease: once this message arrives, however late, voters ignore their promise not to elect another
  // leader.
  s.lease.void();
  s.send(s.message("MsgTimeoutNow", to));
}

/** Starts to transfer leadership to voter `to`. Proposals are refused until the transfer ends. */
export function startTransfer(s: RaftState, to: Id): void {
  const peer = s.tracker.progress(to);
  if (!peer || peer.isLearner || s.transferee === to) return;
  s.transferee = 0;
  if (to === s.id) return;
  // A transfer may take one election timeout. The leader's CheckQuorum ends it.
  s.electionElapsed = 0;
  s.transferee = to;
  if (peer.match === s.log.lastIndex()) sendTimeoutNow(s, to);
  else sendAppend(s, peer, true);
}

/**
 * Begins the resignation of a leader that has applied its own removal. Configurations take effect when they are
 * applied, and members learn one by one that a change is committed. If this leader stopped before that, the others
 * might need its vote under the old configuration and never get it (etcd 12359). So it keeps leading until a quorum
 * of the remaining members knows, for at most one election timeout.
 */
export function beginResignation(s: RaftState): void {
  if (s.resigning !== 0) return;
  s.resigning = s.log.committed;
  s.transferee = 0;
  s.electionElapsed = 0;
  resignIfKnown(s);
}

/** Ends the leadership if this leader is resigning and the remaining members no longer need it. */
export function resignIfKnown(s: RaftState): void {
  if (s.resigning === 0) return;
  const known = s.tracker.reached({ acked: (id) => s.tracker.progress(id)?.saidCommit ?? 0 });
  if (known >= s.resigning) resign(s);
}

/** Steps down and tells the best successor to campaign at once. */
export function resign(s: RaftState): void {
  const successor = bestSuccessor(s);
  if (successor) sendTimeoutNow(s, successor.id);
  becomeFollower(s, s.term, 0);
}

/** The active voter with the longest log, preferably one that knows of the change. */
function bestSuccessor(s: RaftState): Progress | undefined {
  const knows = (peer: Progress): boolean => peer.saidCommit >= s.resigning;
  let best: Progress | undefined;
  for (const peer of s.tracker.peers) {
    if (peer.id === s.id || peer.isLearner || !peer.recentActive) continue;
    const better = !best || (knows(peer) && !knows(best));
    if (better || (knows(peer) === knows(best!) && peer.match > best!.match)) best = peer;
  }
  return best;
}
