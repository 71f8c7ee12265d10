/** What the checks could not verify. */
import { NODES_AND_SERVICES } from "../../contract/api/finding-codes.ts";
import type { ConditionType } from "../../contract/node-conditions.ts";
import { someNames } from "../../contract/views/node-versions.ts";
import { namesText } from "../../lib/counted.ts";
import { aboutNode, type Check } from "./check.ts";
import type { Facts } from "./facts.ts";

/** Whether this manager's state differs from that of the majority. It then refuses every read. */
export function isOutvoted({ managers, swarm }: Facts): boolean {
  return managers?.find(({ NodeID }) => NodeID === swarm.NodeID)?.Report?.State === "outvoted";
}

/** Whether this manager knows that it has no leader, so that its copy of the state may be outdated. */
export function isUnled({ managers = [], swarm, isLeaderless = false }: Facts): boolean {
  const own = managers.find(({ NodeID }) => NodeID === swarm.NodeID)?.Report;
  return isLeaderless || (own !== undefined && !own.LeaderID);
}

/** Wraps `check` so that it is not listed as passed while any node has a condition of `type`. */
export function withoutCondition(type: ConditionType, check: Check): Check {
  const wrapped: Check = (facts) => {
    const { nodes = [], host } = facts;
    const all = [...nodes.map(({ Status }) => Status.Conditions), host?.Conditions];
    const result = check(facts);
    const hasOne = all.some((conditions) => conditions?.some(({ Type }) => Type === type));
    return result && hasOne ? { ...result, passed: "" } : result;
  };
  // Keep the name of the check, which a finding shows if it throws.
  return Object.defineProperty(wrapped, "name", { value: check.name });
}

/** The part of {@link unchecked} that concerns only nodes that are silent. */
export function uncheckedOnSilent(facts: Facts): readonly string[] {
  const nodes = (facts.nodes ?? []).filter(({ Status }) => Status.State !== "ready");
  const managers = (facts.managers ?? [])
    // A worker gets no reports. It only tests whether the managers accept connections.
    .filter(({ Report, Error: error }) => !Report && (facts.swarm.ControlAvailable || error))
    .map(({ NodeID, Addr }) => aboutNode(facts, NodeID).Name || Addr);
  return [
    nodes.length > 0 && `conditions and certificate of ${someNames(nodes)} (not ready)`,
    managers.length > 0 &&
      `log, state, clock and disk of manager ${namesText(managers)} (no answer)`,
  ].flatMap((text) => text || []);
}

/** What was not checked, and why. */
export function unchecked(facts: Facts): readonly string[] {
  const { swarm, failures, denied = [] } = facts;
  if (isOutvoted(facts)) return [`${NODES_AND_SERVICES} (run swarm doctor on another manager)`];
  const isManager = swarm.ControlAvailable;
  const unread = Object.keys(failures);
  return [
    !isManager &&
      swarm.LocalNodeState !== "inactive" &&
      `quorum, other ${NODES_AND_SERVICES} (run swarm doctor on a manager)`,
    isManager && isUnled(facts) && `the present state of ${NODES_AND_SERVICES} (no leader)`,
    swarm.CatchingUp &&
      !isUnled(facts) &&
      `the present state of ${NODES_AND_SERVICES} (catching up)`,
    unread.length > 0 && `${unread.join(", ")} (could not be read)`,
    denied.length > 0 && `${denied.join(", ")} (not allowed for your role)`,
    ...(swarm.CatchingUp ? [] : uncheckedOnSilent(facts)),
  ].flatMap((text) => text || []);
}
