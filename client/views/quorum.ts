import type { Finding } from "../../contract/api/skep-types.ts";
import type { Node } from "../../contract/api/types.ts";
import { quorumOf } from "../../lib/quorum.ts";

/** Numbers of managers: total, reachable, and how many more may fail. */
export interface Quorum {
  readonly total: number;
  readonly up: number;
  /** Negative when the quorum is lost. */
  readonly spare: number;
  readonly isLed: boolean;
}

export function quorumNow(nodes: readonly Node[]): Quorum {
  const managers = nodes.flatMap(({ ManagerStatus }) => ManagerStatus ?? []);
  const up = managers.filter(({ Reachability }) => Reachability === "reachable").length;
  const isLed = managers.some(({ Leader }) => Leader);
  return { total: managers.length, up, spare: up - quorumOf(managers.length), isLed };
}

/** A text that changes when the managers do, their reachability, or the leader. */
export function managersKey(nodes: readonly Node[]): string {
  const keys = nodes.flatMap(({ ID, ManagerStatus: status }) =>
    status ? `${ID} ${status.Reachability} ${status.Leader ?? false}` : [],
  );
  return keys.toSorted().join();
}

/** Says so if the lists or the findings come from a manager without a leader, whose state stands still. */
export function leaderlessText(
  nodes: readonly Node[] | undefined,
  findings: readonly Finding[] = [],
): string | undefined {
  const isFound = findings.some(({ Code }) => Code === "quorum-lost" || Code === "no-leader");
  if (!isFound && (!nodes || quorumNow(nodes).isLed)) return undefined;
  return "This manager has no leader, so what it shows may be outdated, and nothing can be changed. Next: swarm doctor";
}
