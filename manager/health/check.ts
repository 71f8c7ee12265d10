import { serviceName } from "../../contract/views/swarm.ts";
import type { Service } from "../../contract/api/service-types.ts";
import type { KnownFinding, Subject } from "../../contract/api/skep-types.ts";
import type { Facts } from "./facts.ts";

/** Result of a check: a description of what is fine, and the problems found. */
export interface Checked {
  /** Description of what is healthy; empty if not worth reporting. */
  readonly passed: string;
  readonly findings: readonly KnownFinding[];
}

/** A check evaluates the facts. Undefined when the facts it needs are missing, or there is nothing to check. */
export type Check = (facts: Facts) => Checked | undefined;

export const CLUSTER: Subject = { Kind: "cluster", ID: "", Name: "" };

export const SHOW_LOG = "journalctl --unit swarmd --lines 50";

export const SET_CLOCK = "timedatectl set-ntp true";

/** A node as the subject of a finding. Its id is used if its name is unknown. */
export function aboutNode({ nodes }: Facts, nodeId: string): Subject {
  const name = nodes?.find(({ ID }) => ID === nodeId)?.Description.Hostname;
  return { Kind: "node", ID: nodeId, Name: name || nodeId };
}

export function aboutService(service: Service): Subject {
  return { Kind: "service", ID: service.ID, Name: serviceName(service) };
}

/** A command, with the node to run it on. */
export function on(facts: Facts, { ID, Name }: Subject, command: string): string {
  return ID === facts.swarm.NodeID && !facts.isReadElsewhere ? command : `on ${Name}: ${command}`;
}

/**
 * The next step to advise if two copies of a volume each have data that the other lacks. Choosing either discards data,
 * so the commands for that appear only in the finding's evidence.
 */
export const COMPARE_COPIES = "swarm volume ls -o wide";
