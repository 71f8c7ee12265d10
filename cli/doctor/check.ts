import type { Facts } from "./facts.ts";

/** A problem that a check has found. */
export interface Finding {
  /**
   * `broken`: something does not work now. `warning`: something will stop working soon, or with the next failure.
   * `mended`: it did not work, and has just been repaired. `note`: it works, and may be meant so.
   */
  readonly level: "broken" | "warning" | "mended" | "note";
  readonly cause: string;
  /** The observation that shows the problem. */
  readonly evidence: string;
  /** The next command to run, and the node to run it on if that is another one. Empty when there is nothing to do. */
  readonly next: string;
}

/** Result of a check: a description of what is fine, and the problems found. */
export interface Checked {
  readonly well: string;
  readonly findings: readonly Finding[];
}

/** A check evaluates the facts. Undefined when the facts it needs are missing, or there is nothing to check. */
export type Check = (facts: Facts) => Checked | undefined;

/** The name of a node for messages. */
export function nameOf({ nodes }: Facts, nodeId: string): string {
  return nodes?.find(({ ID }) => ID === nodeId)?.Description.Hostname || nodeId;
}

/** A command, with the node to run it on. */
export function on(facts: Facts, nodeId: string, command: string): string {
  return nodeId === facts.swarm.NodeID ? command : `on ${nameOf(facts, nodeId)}: ${command}`;
}
