/** The lists of damaged backups: one in each service, and one in the cluster for the backups of removed services. */
import type { DamagedCopy } from "../proto/generated.ts";

/** Limits the lists. Further damaged incremental backups stay marked on their nodes, so a later listing records them. */
export const DAMAGED_COPIES_MAX = { service: 64, cluster: 1_024 } as const;

/** Describes the first of `copies` and its repair; empty if there are none. */
export function damageText(copies: readonly DamagedCopy[]): string {
  const [first] = copies;
  if (!first) return "";
  const more = copies.length > 1 ? ` (and ${copies.length - 1} more)` : "";
  const obstacle = first.obstacle
    ? `It could not be repaired: ${first.obstacle}`
    : "Its repair is pending";
  return `${first.text}${more}. ${obstacle}`;
}
