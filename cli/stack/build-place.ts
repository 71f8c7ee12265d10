/** Chooses where images are built, and for which platform if their services name none. */
import type { Node } from "../../contract/api/types.ts";
import { architectureOf } from "../../lib/architecture.ts";

/** The platform variants of older ARM architectures. Without a variant, `arm` means version 7. */
const VARIANTS: Readonly<Record<string, string>> = { armv5tel: "/v5", armv6l: "/v6" };

/**
 * The platform to build for: that of the user's engine if an active node has it, or else that of most active nodes.
 * Undefined if no node reports one.
 * @param own the architecture of the user's engine
 */
export function nodesPlatform(
  nodes: readonly Node[],
  own: string | undefined,
): { readonly platform: string; readonly isForeign: boolean } | undefined {
  const kinds = nodes
    .filter(({ Spec, Status }) => Spec.Availability === "active" && Status.State === "ready")
    .toSorted((a, b) => a.ID.localeCompare(b.ID))
    .flatMap(({ Description }) => Description.Platform?.Architecture || []);
  const countOf = (kind: string): number => kinds.filter((one) => one === kind).length;
  const native = kinds.find((kind) => architectureOf(kind) === own);
  const kind = native ?? kinds.toSorted((a, b) => countOf(b) - countOf(a))[0];
  if (kind === undefined) return undefined;
  const platform = `linux/${architectureOf(kind)}${VARIANTS[kind] ?? ""}`;
  return { platform, isForeign: Boolean(own) && native === undefined };
}

interface PlaceFacts {
  readonly hasEngine: boolean;
  /** Whether the user's engine would have to emulate the nodes' CPU. */
  readonly isForeign: boolean;
  /** Whether the user's engine must have the images afterwards. */
  readonly isNeededHere: boolean;
  /** Whether a build needs something that a node cannot get. */
  readonly hasLocalNeed: boolean;
}

/** Where to build. `node-if-allowed` falls back to the user's engine if the user's role may not build on a node. */
export function placeOf(facts: PlaceFacts): "here" | "node" | "node-if-allowed" | "nowhere" {
  const { hasEngine, isForeign, isNeededHere, hasLocalNeed } = facts;
  if (!hasEngine) return hasLocalNeed ? "nowhere" : "node";
  return isForeign && !isNeededHere && !hasLocalNeed ? "node-if-allowed" : "here";
}
