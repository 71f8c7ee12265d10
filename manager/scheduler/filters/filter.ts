import { counted } from "../../../lib/counted.ts";
import type { Task } from "../../../proto/generated.ts";
import type { NodeInfo } from "../node-info.ts";

/** Whether a node may take one more task of a group. */
export type Check = (node: NodeInfo) => boolean;

/** A human-readable description of one requirement of a task that a node does not meet. */
export interface Shortage {
  readonly what: string;
  readonly needed: string;
  readonly available: string;
  /** The change that would help, in the imperative: `free 1GiB of memory on node n1`. */
  readonly change: string;
  /** Size of that change: for an amount, its fraction of the requirement, 0 to 1; otherwise 1 or 2. */
  readonly cost: number;
}

/** One reason why a node may not take a task. */
export interface Filter {
  readonly name: string;
  /** What the filter checks: the node itself, which does not change while tasks are placed, or the room left on it. */
  readonly about: "node" | "room";
  /**
   * Returns the check for tasks like `task`, or undefined if the filter does not apply to them. Anything that can
   * be parsed or looked up once for the group is done here.
   */
  prepare(task: Task): Check | undefined;
  /** Everything that `node` lacks for `task` by this filter; empty exactly if the check passes. */
  shortages(task: Task, node: NodeInfo): readonly Shortage[];
  /** SwarmKit's text for `count` nodes refused by this filter. */
  explain(count: number): string;
}

export const nameOf = ({ id, node }: NodeInfo): string => node.description?.hostname || id;

export const nodes = (count: number): string => counted(count, "node");
