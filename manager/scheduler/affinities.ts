import type { Affinity, Service } from "../../proto/generated.ts";
import type { NodeInfo } from "./node-info.ts";
import type { Group, OpenPicker, Picker } from "./strategies/strategy.ts";

/** Nodes with the same affinity score. */
interface Layer {
  readonly score: number;
  readonly nodes: Set<NodeInfo>;
  /** Created when a node is first picked from the layer, and again after a node was added. */
  picker: Picker | undefined;
}

/**
 * Returns a function that scores a node: the number of affinities it satisfies, minus the number of those it
 * violates.
 */
export function scorer(affinities: readonly Affinity[]): (info: NodeInfo) => number {
  const preferences = affinities.map(({ serviceLabel, apart }) => {
    const at = serviceLabel.indexOf("=");
    const key = at < 0 ? serviceLabel : serviceLabel.slice(0, at);
    return { key, value: at < 0 ? undefined : serviceLabel.slice(at + 1), weight: apart ? -1 : 1 };
  });
  return (info) => {
    let score = 0;
    for (const { key, value, weight } of preferences) {
      for (const { labels } of info.services) {
        const label = labels[key];
        if (label === undefined || (value !== undefined && label !== value)) continue;
        score += weight;
        break;
      }
    }
    return score;
  };
}

/**
 * Soft affinities place tasks near services with a label, or apart from them. `open` picks among the nodes with the
 * highest score first, then among those with lower ones. Placing a task may change the score of its node.
 */
export function withAffinities(affinities: readonly Affinity[], open: OpenPicker): OpenPicker {
  if (affinities.length === 0) return open;
  const scoreOf = scorer(affinities);
  return (nodes, group) => layered(nodes, group, open, scoreOf);
}

/**
 * `open` picks first among the nodes that have tasks of `services`. It counts them in the scheduler's own state of the
 * nodes, which unlike the store includes the placements of this round.
 */
export function nearServices(services: readonly Service[], open: OpenPicker): OpenPicker {
  if (services.length === 0) return open;
  const scoreOf = (info: NodeInfo): number =>
    services.filter(({ id }) => info.countOf(id) > 0).length;
  return (nodes, group) => layered(nodes, group, open, scoreOf);
}

function layered(
  nodes: readonly NodeInfo[],
  group: Group,
  open: OpenPicker,
  scoreOf: (info: NodeInfo) => number,
): Picker {
  /** Highest score first. */
  const layers: Layer[] = [];
  const add = (info: NodeInfo): void => {
    const score = scoreOf(info);
    let layer = layers.find((each) => each.score === score);
    if (!layer) {
      layer = { score, nodes: new Set(), picker: undefined };
      layers.push(layer);
      layers.sort((a, b) => b.score - a.score);
    }
    layer.nodes.add(info);
    layer.picker = undefined;
  };
  for (const info of nodes) add(info);
  let last: { readonly layer: Layer; readonly info: NodeInfo } | undefined;
  return {
    next: () => {
      for (const layer of layers) {
        layer.picker ??= open([...layer.nodes], group);
        const info = layer.picker.next();
        if (!info) continue;
        last = { layer, info };
        return info;
      }
      return undefined;
    },
    placed: (fits) => {
      if (!last) return;
      const { layer, info } = last;
      const stays = fits && scoreOf(info) === layer.score;
      layer.picker?.placed(stays);
      if (stays) return;
      layer.nodes.delete(info);
      if (fits) add(info);
    },
  };
}
