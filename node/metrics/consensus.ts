import type { RaftLatencies, RaftStatus } from "../../raft/index.ts";
import { gauge, histogram, samplesBy, type Family } from "./family.ts";

/**
 * The metrics of this manager's Raft member; without values on workers, and without latencies when the member does
 * not answer.
 */
export function consensusFamilies(
  status: RaftStatus | undefined,
  latencies: RaftLatencies | undefined,
): readonly Family[] {
  const isLeading = status !== undefined && status.leading !== 0;
  const reached = status?.members.filter(({ reachable }) => reachable).length ?? 0;
  const of = (value: number | undefined): number | [] => value ?? [];
  return [
    gauge("swarm_node_manager", "Whether this node is a manager", status ? 1 : 0),
    gauge("swarm_manager_leader", "Whether this manager leads the swarm", isLeading ? 1 : 0),
    gauge(
      "swarm_raft_has_leader",
      "Whether this manager knows a leader",
      of(status && (status.leaderId === 0 ? 0 : 1)),
    ),
    gauge("swarm_raft_term", "Raft term; it grows with each election", of(status?.term)),
    gauge("swarm_raft_commit_index", "Last committed entry of the log", of(status?.commit)),
    gauge(
      "swarm_raft_applied_index",
      "Last log entry that this manager has applied",
      of(status?.applied),
    ),
    gauge(
      "swarm_raft_members",
      "Managers in the Raft group, by whether this one reaches them",
      status
        ? samplesBy("reachable", [
            ["true", reached],
            ["false", status.members.length - reached],
          ])
        : [],
    ),
    histogram(
      "swarm_raft_transaction_latency_seconds",
      "Time from a proposal of this manager until it has applied it",
      latencies?.commit,
    ),
    histogram(
      "swarm_raft_log_write_seconds",
      "Time of a write to the Raft log, with its sync to the disk",
      latencies?.logWrite,
    ),
    histogram(
      "swarm_raft_snapshot_latency_seconds",
      "Time to take and store a snapshot",
      latencies?.snapshot,
    ),
  ];
}
