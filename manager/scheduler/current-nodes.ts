import type { Clock } from "../../lib/clock.ts";
import type { Store } from "../store/store.ts";
import { factsOf, type ClusterFacts } from "./cluster-facts.ts";
import { NodeSet } from "./node-set.ts";
import { TimeSlicer } from "./time-slicer.ts";

/** Builds a state of all nodes except those in `without`. The caller may change it. */
export async function currentNodes(
  { store, clock }: { readonly store: Pick<Store, "view" | "scan">; readonly clock: Clock },
  without: ReadonlySet<string>,
  signal: AbortSignal,
  facts: ClusterFacts = factsOf(store),
): Promise<NodeSet> {
  const nodes = new NodeSet(facts);
  const slicer = new TimeSlicer(clock);
  for (const node of store.scan("node")) {
    if (!without.has(node.id)) nodes.putNode(node, store.view.task.by("node", node.id));
    if (slicer.isOver(true)) await slicer.pause();
    signal.throwIfAborted();
  }
  return nodes;
}
