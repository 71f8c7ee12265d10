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
