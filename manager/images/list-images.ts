import { NodeRole, type Inventory, type Node, type NodeWork } from "../../proto/generated.ts";
import { askAll, LIST_WAIT_MS } from "../node-work/ask-all.ts";
import type { WithNodes } from "../node-work/node-calls.ts";
import type { StoreView } from "../store/tables.ts";
import { withCommonId } from "./image-sources.ts";

const SEARCHED_NODES_MAX = 256;

/** The nodes that run containers, managers first. */
export function engineNodes(view: StoreView): readonly Node[] {
  const all = [...view.node.all()].filter((node) => node.description?.runtimes.includes("docker"));
  const rank = ({ role }: Node): number => (role === NodeRole.MANAGER ? 0 : 1);
  return all.toSorted((a, b) => rank(a) - rank(b));
}

/** The images of `nodes`, or on each node the one that `reference` resolves to. */
export async function listImages(
  modules: WithNodes,
  reference: string,
  nodes: readonly Node[],
  signal: AbortSignal,
): Promise<Inventory> {
  const work: NodeWork = { kind: "listImages", listImages: { reference } };
  const asked = reference === "" ? nodes : nodes.slice(0, SEARCHED_NODES_MAX);
  const found = await askAll(modules, asked, { work, waitMs: LIST_WAIT_MS }, signal);
  return { ...found, images: found.images.map((one) => withCommonId(one, reference)) };
}
