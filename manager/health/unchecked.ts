/** What the checks could not verify. */
import type { ConditionType } from "../../contract/node-conditions.ts";
import type { Check } from "./check.ts";
import type { Facts } from "./facts.ts";

/** Whether this manager knows that it has no leader, so that its copy of the state may be outdated. */
function isUnled({ managers = [], swarm }: Facts): boolean {
  const own = managers.find(({ NodeID }) => NodeID === swarm.NodeID)?.Report;
  return own !== undefined && !own.LeaderID;
}

function unless(isInDoubt: (facts: Facts) => boolean, check: Check): Check {
  const doubted: Check = (facts) => {
    const result = check(facts);
    return result && isInDoubt(facts) ? { ...result, well: "" } : result;
  };
  // A finding names the check if it throws.
  return Object.defineProperty(doubted, "name", { value: check.name });
}

/** A check of the swarm's state. It passes only while there is a leader; its findings are always reported. */
export function whileLed(check: Check): Check {
  return unless(isUnled, check);
}

/** A check that does not pass while a node has a condition about the same subject. */
export function withoutCondition(type: ConditionType, check: Check): Check {
  return unless(({ nodes = [], host }) => {
    const all = [...nodes.map(({ Status }) => Status.Conditions), host?.Conditions];
    return all.some((conditions) => conditions?.some(({ Type }) => Type === type));
  }, check);
}

/** What was not checked, and why. Facts that could not be read because of an error are findings instead. */
export function unchecked(facts: Facts): readonly string[] {
  const { swarm, failures } = facts;
  if (swarm.LocalNodeState === "inactive") return [];
  if (!swarm.ControlAvailable)
    return ["quorum, other nodes and services (run swarm doctor on a manager)"];
  if (isUnled(facts)) return ["the present state of nodes and services (no leader)"];
  if (swarm.CatchingUp) return ["the present state of nodes and services (catching up)"];
  if (facts.managers?.find(({ NodeID }) => NodeID === swarm.NodeID)?.Report?.State === "outvoted")
    return ["nodes and services (run swarm doctor on another manager)"];
  const parts = {
    "the host": facts.host,
    managers: facts.managers,
    nodes: facts.nodes,
    "the nodes' certificates": facts.times,
    services: facts.services,
    tasks: facts.tasks,
    "the networks' addresses": facts.addressUsage,
    "the records of images": facts.keptImages,
    receivers: facts.receivers,
  };
  const denied = Object.entries(parts).flatMap(([what, value]) =>
    value === undefined && !(what in failures) ? [what] : [],
  );
  return denied.length === 0 ? [] : [`${denied.join(", ")} (not allowed for your role)`];
}
