/** Which new machine takes the place of which lost one. Changes nothing. */
import { byName } from "../../lib/by-name.ts";
import type { Node } from "../../contract/api/types.ts";

export interface Succession {
  readonly lost: Node;
  /** Undefined if there are fewer new machines than lost ones. */
  readonly replacement: Node | undefined;
}

/** The host name of a node, or its ID if it has never reported one. */
export function hostnameOf({ ID, Description }: Node): string {
  return Description?.Hostname || ID;
}

function isManager({ Spec }: Node): boolean {
  return Spec.Role === "manager";
}

/** A machine succeeds the node with its host name. The others are paired in the order of their names, the managers first. */
export function successions(lost: readonly Node[], fresh: readonly Node[]): readonly Succession[] {
  const inOrder = (nodes: readonly Node[]): readonly Node[] =>
    nodes.toSorted(
      (a, b) => Number(isManager(b)) - Number(isManager(a)) || byName(hostnameOf(a), hostnameOf(b)),
    );
  const free = new Set(inOrder(fresh));
  const take = (fits: (node: Node) => boolean): Node | undefined => {
    const found = [...free].find(fits);
    if (found) free.delete(found);
    return found;
  };
  return inOrder(lost)
    .map((node) => ({
      lost: node,
      replacement: take((one) => hostnameOf(one) === hostnameOf(node)),
    }))
    .map((pair) => ({ ...pair, replacement: pair.replacement ?? take(() => true) }));
}

/** The replacement nodes that are promoted. There are no more managers than before, and an odd number, since one more would tolerate no further failure. */
export function toPromote(pairs: readonly Succession[], fresh: readonly Node[]): readonly Node[] {
  const ofManagers = pairs.filter(({ lost }) => isManager(lost));
  const candidates = ofManagers.flatMap(({ replacement }) =>
    replacement && !isManager(replacement) ? [replacement] : [],
  );
  const present = fresh.filter(isManager).length;
  const possible = Math.min(ofManagers.length, present + candidates.length);
  const wanted = possible % 2 === 0 ? possible - 1 : possible;
  return candidates.slice(0, Math.max(0, wanted - present));
}
