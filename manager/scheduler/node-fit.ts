import type { Task } from "../../proto/generated.ts";
import type { Shortage } from "./filters/filter.ts";
import { FILTERS } from "./filters/index.ts";
import type { NodeInfo } from "./node-info.ts";

export interface Lack extends Shortage {
  readonly filter: string;
}

export interface NodeFit {
  readonly info: NodeInfo;
  /** Empty exactly if the task fits. */
  readonly lacks: readonly Lack[];
}

/**
 * Asks all filters whether `task` fits on a node, not only until the first one refuses it. Removes the task itself
 * from `info`, so that it does not count.
 */
export function judge(task: Task, info: NodeInfo): NodeFit {
  info.remove(task);
  const lacks = FILTERS.flatMap((filter) =>
    filter.shortages(task, info).map((shortage) => ({ ...shortage, filter: filter.name })),
  );
  return { info, lacks };
}

/**
 * The smallest change that would let the task fit on one of the nodes; undefined if it already fits on one, or
 * there are no nodes.
 */
export function smallestChange(fits: readonly NodeFit[]): string | undefined {
  let least = Infinity;
  let change: string | undefined;
  for (const { lacks } of fits) {
    const cost = lacks.reduce((sum, lack) => sum + lack.cost, 0);
    if (cost >= least) continue;
    least = cost;
    change = lacks.map((lack) => lack.change).join(", and ");
  }
  return change || undefined;
}
