import type {
  OverlayChange,
  OverlayNode,
  OverlayService,
  OverlayTask,
} from "../../../proto/generated.ts";
import { IndexByKey } from "../index-by-key.ts";
import type { Overlay, OverlayDelta } from "../overlays.ts";
import { localOverlay, type LocalOverlay, type Switched } from "./local-overlay.ts";

/**
 * What a message changed in an overlay: the subset that may affect the configuration, before and after. Null = the
 * overlay was or is not in use on this node. Both subsets have the same services, with all their tasks and those tasks'
 * nodes, so their configurations differ exactly as those of the whole overlay do.
 */
export interface ChangedOverlay {
  readonly before: LocalOverlay | null;
  readonly after: LocalOverlay | null;
  /** Whether the change affects nodes, or the overlay as a whole. */
  readonly isOfNodes: boolean;
}

/** Ids of the items in the subset of an overlay that a change affects. */
interface Selection {
  readonly nodes: ReadonlySet<string>;
  readonly tasks: ReadonlySet<string>;
  readonly services: ReadonlySet<string>;
}

/**
 * The data plane's own copy of an overlay: the original changes before the plane follows it, and may be read in
 * between. The cost of a change depends on the services and nodes that it concerns, not on the size of the overlay.
 */
export class OverlayCopy {
  readonly #nodeId: string;
  readonly #switched: Switched | undefined;
  readonly #nodes: Map<string, OverlayNode>;
  readonly #tasks: Map<string, OverlayTask>;
  readonly #services: Map<string, OverlayService>;
  readonly #tasksByNode = new IndexByKey<OverlayTask>(({ nodeId }) => [nodeId]);
  readonly #tasksByService = new IndexByKey<OverlayTask>(({ serviceId }) =>
    serviceId === "" ? [] : [serviceId],
  );
  #local: LocalOverlay | null;

  constructor(map: Overlay, nodeId: string, switched?: Switched) {
    this.#nodeId = nodeId;
    this.#switched = switched;
    this.#nodes = new Map(map.nodes);
    this.#tasks = new Map(map.tasks);
    this.#services = new Map(map.services);
    for (const [id, task] of map.tasks) this.#index(id, undefined, task);
    this.#local = this.#view(map);
  }

  /** The whole overlay, as a new object after each change; null if it is not in use on this node. */
  get local(): LocalOverlay | null {
    return this.#local;
  }

  /** Whether these changes can be applied incrementally. Otherwise a new copy is needed. */
  canFollow({ isWhole, changes }: OverlayDelta): boolean {
    const isOwn = ({ item, ...change }: OverlayChange): boolean =>
      item === "network" || ("node" in change && change.node.nodeId === this.#nodeId);
    return !isWhole && !changes.some(isOwn);
  }

  /** Whether the overlay's MTU is unchanged. A new MTU affects all entries, so it requires a new copy. */
  keepsMtu(map: Overlay, { changes }: OverlayDelta): boolean {
    if (!changes.some(({ item }) => item === "node")) return true;
    return localOverlay(map, this.#nodeId, this.#switched)?.peersMtu === this.#local?.peersMtu;
  }

  /** Copies the items listed in `changes` from the original. */
  follow(map: Overlay, changes: readonly OverlayChange[]): ChangedOverlay {
    const selection = this.#select(map, changes);
    const before = this.#local && partOf(this.#local, selection);
    const isOfNodes = changes.some(({ item }) => item === "node");
    for (const change of changes) {
      if (change.item === "node") replace(this.#nodes, change.node.nodeId, map.nodes);
      else if (change.item === "service")
        replace(this.#services, change.service.serviceId, map.services);
      else if (change.item === "task") {
        const { taskId } = change.task;
        this.#index(taskId, this.#tasks.get(taskId), map.tasks.get(taskId));
        replace(this.#tasks, taskId, map.tasks);
      }
    }
    this.#local = isOfNodes ? this.#view(map) : this.#local && { ...this.#local };
    return { before, after: this.#local && partOf(this.#local, selection), isOfNodes };
  }

  #view({ network }: Overlay): LocalOverlay | null {
    const copy = { network, nodes: this.#nodes, tasks: this.#tasks, services: this.#services };
    return localOverlay(copy, this.#nodeId, this.#switched);
  }

  #index(id: string, before: OverlayTask | undefined, after: OverlayTask | undefined): void {
    this.#tasksByNode.replace(id, before, after);
    this.#tasksByService.replace(id, before, after);
  }

  /** Everything whose configuration may depend on the changed items, as they were and as they are in `map`. */
  #select(map: Overlay, changes: readonly OverlayChange[]): Selection {
    const nodes = new Set([this.#nodeId]);
    const tasks = new Set<string>();
    const services = new Set<string>();
    for (const change of changes) {
      if (change.item === "service") services.add(change.service.serviceId);
      if (change.item === "task") tasks.add(change.task.taskId);
      if (change.item !== "node") continue;
      const { nodeId } = change.node;
      nodes.add(nodeId);
      for (const id of this.#tasksByNode.ids(nodeId)) tasks.add(id);
    }
    const versions = (id: string): readonly OverlayTask[] =>
      [this.#tasks.get(id), map.tasks.get(id)].filter((task) => task !== undefined);
    for (const id of tasks) for (const { serviceId } of versions(id)) services.add(serviceId);
    for (const id of services) for (const other of this.#tasksByService.ids(id)) tasks.add(other);
    for (const id of tasks) for (const { nodeId } of versions(id)) nodes.add(nodeId);
    return { nodes, tasks, services };
  }
}

function replace<T>(own: Map<string, T>, id: string, original: ReadonlyMap<string, T>): void {
  const now = original.get(id);
  if (now === undefined) own.delete(id);
  else own.set(id, now);
}

function partOf(overlay: LocalOverlay, { nodes, tasks, services }: Selection): LocalOverlay {
  const { map, peers } = overlay;
  return {
    ...overlay,
    map: {
      network: map.network,
      nodes: pick(map.nodes, nodes),
      tasks: pick(map.tasks, tasks),
      services: pick(map.services, services),
    },
    peers: pick(peers, nodes),
  };
}

function pick<T>(all: ReadonlyMap<string, T>, ids: ReadonlySet<string>): ReadonlyMap<string, T> {
  const picked = new Map<string, T>();
  for (const id of ids) {
    const item = all.get(id);
    if (item !== undefined) picked.set(id, item);
  }
  return picked;
}
