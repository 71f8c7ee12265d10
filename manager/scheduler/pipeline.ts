import type { Task } from "../../proto/generated.ts";
import type { Check, Filter } from "./filters/filter.ts";
import { FILTERS } from "./filters/index.ts";
import type { NodeInfo } from "./node-info.ts";

interface Step {
  readonly filter: Filter;
  readonly check: Check;
}

/** Why no node suits the tasks of a group. */
export interface Explanation {
  /** `no suitable node (a on 2 nodes; b on 1 node)`, the most frequent first. */
  readonly text: string;
  /** Whether some node's first refusal is for lack of room, so that the group is tried again when room is freed. */
  readonly needsRoom: boolean;
  /** The name of the filter that refuses most nodes; empty if there are none. */
  readonly filter: string;
}

/** The filters that apply to one group of tasks. */
export class Pipeline {
  readonly #steps: readonly Step[];
  readonly #ofRoom: readonly Check[];

  constructor(task: Task) {
    this.#steps = FILTERS.flatMap((filter) => {
      const check = filter.prepare(task);
      return check ? [{ filter, check }] : [];
    });
    this.#ofRoom = this.#steps.flatMap(({ filter, check }) =>
      filter.about === "room" ? [check] : [],
    );
  }

  /** Whether `node` may take one more task of the group. */
  fits(node: NodeInfo): boolean {
    for (const { check } of this.#steps) if (!check(node)) return false;
    return true;
  }

  /** Like {@link fits}, without one filter. */
  fitsApartFrom(ignored: Filter, node: NodeInfo): boolean {
    return this.#steps.every(({ filter, check }) => filter === ignored || check(node));
  }

  /** Whether `node` still has room. It must have passed {@link fits} before tasks were added to it. */
  hasRoom(node: NodeInfo): boolean {
    for (const check of this.#ofRoom) if (!check(node)) return false;
    return true;
  }

  /** The first filter that refuses `node`, or undefined if all accept it. */
  refusalOf(node: NodeInfo): Filter | undefined {
    return this.#steps.find(({ check }) => !check(node))?.filter;
  }

  /** Explains which filters refuse `nodes`, in swarm mode's words. */
  explain(nodes: Iterable<NodeInfo>): Explanation {
    const refused = new Map<Filter, number>();
    for (const node of nodes) {
      const filter = this.refusalOf(node);
      if (filter) refused.set(filter, (refused.get(filter) ?? 0) + 1);
    }
    const ranked = [...refused].sort(([, a], [, b]) => b - a);
    const parts = ranked.map(([filter, count]) => filter.explain(count));
    const needsRoom = [...refused.keys()].some((filter) => filter.about === "room");
    const details = parts.length === 0 ? "" : ` (${parts.join("; ")})`;
    return { text: `no suitable node${details}`, needsRoom, filter: ranked[0]?.[0].name ?? "" };
  }
}
