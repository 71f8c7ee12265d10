import type { ConditionReason } from "../../../contract/node-conditions.ts";
import { make } from "../../../proto/codec.ts";
import { FindingLevel, type NetworkFinding } from "../../../proto/generated.ts";
import type { HostNetworkFacts } from "./host-facts.ts";

/** Share of a conntrack table above which it is nearly full. */
const NEARLY_FULL = 0.9;
/** Share at which it counts as full: entries expire constantly, so the count stays just below the limit. */
const FULL = 0.99;

/** Evaluates the facts of a network namespace. `place` names it in messages, as in "the host". */
export function hostFindings(facts: HostNetworkFacts, place: string): readonly NetworkFinding[] {
  return [...engineChains(facts), ...conntrackTable(facts, place)];
}

function engineChains({ lostEngineTables: lost }: HostNetworkFacts): readonly NetworkFinding[] {
  if (lost.length === 0) return [];
  const effect = lost.includes("nat")
    ? "containers have no external connectivity"
    : "containers may have no external connectivity, and it cannot create networks";
  const tables = `table${lost.length > 1 ? "s" : ""} ${lost.join(" and ")}`;
  return [
    make("NetworkFinding", {
      level: FindingLevel.BROKEN,
      cause: `the Docker Engine's firewall rules are gone: ${effect}`,
      evidence: `there is no chain DOCKER in the ${tables}, as after a restart of the firewall`,
      next: "systemctl restart docker",
      reason: "firewall-rules-lost" satisfies ConditionReason,
    }),
  ];
}

function conntrackTable({ conntrack }: HostNetworkFacts, place: string): readonly NetworkFinding[] {
  if (!conntrack || conntrack.max === 0) return [];
  const { count, max } = conntrack;
  if (count <= max * NEARLY_FULL) return [];
  const isFull = count >= max * FULL;
  const state = isFull ? "full: new connections are dropped" : "nearly full";
  return [
    make("NetworkFinding", {
      level: isFull ? FindingLevel.BROKEN : FindingLevel.WARNING,
      cause: `the conntrack table of ${place} is ${state}`,
      evidence: `${count} of ${max} entries are in use`,
      next: `sysctl -w net.netfilter.nf_conntrack_max=${2 * max}`,
      reason: (isFull ? "conntrack-full" : "conntrack-pressure") satisfies ConditionReason,
    }),
  ];
}
