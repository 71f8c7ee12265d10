import type { OverlayChange, OverlayTask } from "../../proto/generated.ts";
import type { Overlay, OverlayDelta, OverlayMaps } from "./overlays.ts";

/** A node that does not answer this one on an overlay. */
export interface SilentPath {
  readonly networkId: string;
  readonly nodeId: string;
}

/** Maps for the data plane, and how they differ from the last ones. */
export interface RoutedMaps {
  readonly maps: OverlayMaps;
  readonly deltas: readonly OverlayDelta[];
}

const NONE: ReadonlyMap<string, OverlayTask> = new Map();

/**
 * Keeps new connections away from unreachable nodes: their tasks count as not serving here, unless their service has no
 * other task. Each node decides for itself, so an isolated node does not affect the others' traffic. Pure.
 */
export class UnreachableNodeFilter {
  readonly #nodeId: string;
  /** The tasks that were last avoided, by network id and task id. */
  #avoided = new Map<string, ReadonlyMap<string, OverlayTask>>();

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  route({ maps, deltas }: RoutedMaps, silent: readonly SilentPath[]): RoutedMaps {
    const before = this.#avoided;
    this.#avoided = new Map();
    const routed = new Map(maps);
    const changed = new Map(deltas.map((delta) => [delta.networkId, delta]));
    for (const [networkId, overlay] of maps) {
      const avoided = avoidedTasks(overlay, this.#unreached(overlay, silent));
      const earlier = before.get(networkId) ?? NONE;
      if (avoided.size + earlier.size === 0) continue;
      this.#avoided.set(networkId, avoided);
      const { network, nodes, services } = overlay;
      const tasks = new Map([...overlay.tasks, ...avoided]);
      routed.set(networkId, { network, nodes, services, tasks });
      const { isWhole = false, changes = [] } = changed.get(networkId) ?? {};
      const turned = [...earlier.keys(), ...avoided.keys()]
        .filter((id) => earlier.has(id) !== avoided.has(id))
        .flatMap((id) => tasks.get(id) ?? [])
        .map((task): OverlayChange => ({ item: "task", task, removed: false, version: 0 }));
      const all = [...changes, ...turned].map((change) =>
        change.item === "task"
          ? { ...change, task: avoided.get(change.task.taskId) ?? change.task }
          : change,
      );
      if (isWhole || all.length > 0) changed.set(networkId, { networkId, isWhole, changes: all });
    }
    return { maps: routed, deltas: [...changed.values()] };
  }

  #unreached({ network, nodes }: Overlay, silent: readonly SilentPath[]): ReadonlySet<string> {
    const ids = new Set(silent.filter((one) => one.networkId === network.id).map((o) => o.nodeId));
    const isCutOff = nodes.get(this.#nodeId)?.addressLost ?? false;
    for (const [id, { addressLost }] of nodes) if (addressLost || isCutOff) ids.add(id);
    ids.delete(this.#nodeId);
    return ids;
  }
}

/** The tasks on those nodes for which other tasks can substitute, marked as not serving. */
function avoidedTasks(
  { tasks }: Overlay,
  unreached: ReadonlySet<string>,
): ReadonlyMap<string, OverlayTask> {
  if (unreached.size === 0) return NONE;
  const serving = [...tasks.values()].filter(({ serves, serviceId }) => serves && serviceId !== "");
  const served = new Set(serving.filter((t) => !unreached.has(t.nodeId)).map((t) => t.serviceId));
  return new Map(
    serving
      .filter(({ nodeId, serviceId }) => unreached.has(nodeId) && served.has(serviceId))
      .map((task) => [task.taskId, { ...task, serves: false }]),
  );
}
