import { namesText } from "../../lib/counted.ts";
import type { Node } from "../api/types.ts";
import { VERSION_LABEL } from "../api/extensions.ts";
import { groupBy } from "../../lib/group-by.ts";

const NAMED_MAX = 3;

/** The version of Skep on a node; empty if the answering swarmd does not know it. */
export function nodeVersion({ Description }: Node): string {
  return Description.Engine?.Labels?.[VERSION_LABEL] ?? "";
}

/** The ready nodes by their version of Skep, where it is known. */
export function nodesByVersion(nodes: readonly Node[]): ReadonlyMap<string, readonly Node[]> {
  const known = nodes.filter((node) => node.Status.State === "ready" && nodeVersion(node) !== "");
  return groupBy(known, nodeVersion);
}

/** The first few host names of `nodes`, as `a, b, c and 4 more`. */
export function someNames(nodes: readonly Node[]): string {
  const names = nodes.map(({ ID, Description }) => Description.Hostname || ID).toSorted();
  return namesText(names, NAMED_MAX);
}
