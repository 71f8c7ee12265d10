import { SwarmError } from "../../lib/errors.ts";
import { setOrDelete } from "../../lib/set-or-delete.ts";
import { AssignmentDigest } from "../../proto/assignment-digest.ts";
import type {
  NetworkMapMessage,
  OverlayChange,
  OverlayNetwork,
  OverlayNode,
  OverlayService,
  OverlayTask,
  OverlayUpdate,
} from "../../proto/generated.ts";
import { overlayKey } from "../../model/overlay-key.ts";

/** The map of one overlay: its nodes, tasks and services, with their addresses. */
export interface Overlay {
  readonly network: OverlayNetwork;
  /** By node id. */
  readonly nodes: ReadonlyMap<string, OverlayNode>;
  /** By task id. */
  readonly tasks: ReadonlyMap<string, OverlayTask>;
  /** By service id. */
  readonly services: ReadonlyMap<string, OverlayService>;
}

export interface OverlayDelta {
  readonly networkId: string;
  /** The overlay is new here, was sent as a whole again, or is gone: compare all of it. */
  readonly isWhole: boolean;
  /** Otherwise the items that were added, changed or removed. */
  readonly changes: readonly OverlayChange[];
}

/** The maps of the overlays in use on this node, by network id. */
export type OverlayMaps = ReadonlyMap<string, Overlay>;

/** One overlay as received, with the versions and digest that reveal a lost change. */
class ReceivedOverlay implements Overlay {
  readonly network: OverlayNetwork;
  readonly nodes = new Map<string, OverlayNode>();
  readonly tasks = new Map<string, OverlayTask>();
  readonly services = new Map<string, OverlayService>();
  readonly #versions = new Map<string, number>();
  readonly #digest = new AssignmentDigest();
  at: number;

  constructor(network: OverlayNetwork, at: number) {
    this.network = network;
    this.at = at;
  }

  take(change: OverlayChange): void {
    const { item, removed, version } = change;
    if (item === undefined) return;
    const key = overlayKey(change);
    const before = this.#versions.get(key);
    if (before !== undefined) this.#digest.remove(key, before);
    if (removed) this.#versions.delete(key);
    else {
      this.#versions.set(key, version);
      this.#digest.add(key, version);
    }
    if (item === "node") setOrDelete(this.nodes, change.node.nodeId, change.node, removed);
    else if (item === "task") setOrDelete(this.tasks, change.task.taskId, change.task, removed);
    else if (item === "service")
      setOrDelete(this.services, change.service.serviceId, change.service, removed);
  }

  get hash(): string {
    return this.#digest.toString();
  }

  /** The whole overlay, as the managers would send it. */
  toUpdate(): OverlayUpdate {
    const changes: OverlayChange[] = [];
    for (const [key, version] of this.#versions) {
      const end = key.indexOf("/");
      const item = this.#item(key.slice(0, end), key.slice(end + 1));
      if (item) changes.push({ removed: false, version, ...item });
    }
    const { network, at, hash } = this;
    const place = { appliesTo: 0, resultsIn: at };
    return { networkId: network.id, complete: true, ...place, changes, hash };
  }

  #item(kind: string, id: string) {
    if (kind === "network") return { item: "network", network: this.network } as const;
    const node = kind === "node" && this.nodes.get(id);
    if (node) return { item: "node", node } as const;
    const task = kind === "task" && this.tasks.get(id);
    if (task) return { item: "task", task } as const;
    const service = kind === "service" && this.services.get(id);
    return service ? ({ item: "service", service } as const) : undefined;
  }
}

/**
 * The overlays as the managers described them to this node. A gap in the numbers or a different hash means that a
 * message was lost: the stream is then reopened and starts with complete maps.
 */
export class Overlays {
  readonly #maps = new Map<string, ReceivedOverlay>();
  /** Overlays removed by a message that then failed: the removal has not been reported to the caller yet. */
  readonly #gone = new Set<string>();

  get maps(): OverlayMaps {
    return this.#maps;
  }

  /** All maps, as the first message of a stream. */
  toMessage(): NetworkMapMessage {
    const updates = [...this.#maps.values()].map((map) => map.toUpdate());
    return { number: 1, complete: true, updates, removed: [], more: false };
  }

  /** Applies a message and returns what it changed. Throws `lagged` if it does not build on the current maps. */
  apply({ complete, updates, removed }: NetworkMapMessage): readonly OverlayDelta[] {
    const gone = new Set(removed);
    if (complete) {
      const named = new Set(updates.map(({ networkId }) => networkId));
      for (const id of this.#maps.keys()) if (!named.has(id)) gone.add(id);
    }
    for (const id of gone) if (this.#maps.delete(id)) this.#gone.add(id);
    const deltas = updates.map((update) => this.#update(update));
    for (const { networkId } of deltas) this.#gone.delete(networkId);
    const left = [...this.#gone].map((id) => ({ networkId: id, isWhole: true, changes: [] }));
    this.#gone.clear();
    return [...left, ...deltas];
  }

  #update(update: OverlayUpdate): OverlayDelta {
    const { networkId, complete, appliesTo, resultsIn, changes, hash } = update;
    const map = complete ? begin(update) : this.#maps.get(networkId);
    if (!map || (!complete && map.at !== appliesTo))
      throw new SwarmError(
        "lagged",
        `the map of network ${networkId} builds on ${appliesTo}, this node is at ${map?.at ?? "none"}`,
      );
    // A network that has changed comes with a complete map.
    for (const change of changes) map.take(change);
    map.at = resultsIn;
    if (hash !== map.hash)
      throw new SwarmError("lagged", `the map of network ${networkId} hashes to ${map.hash}`);
    this.#maps.set(networkId, map);
    return { networkId, isWhole: complete, changes };
  }
}

function begin({ networkId, resultsIn, changes }: OverlayUpdate): ReceivedOverlay {
  for (const change of changes)
    if (change.item === "network") return new ReceivedOverlay(change.network, resultsIn);
  throw new SwarmError("lagged", `the map of network ${networkId} came without the network itself`);
}
