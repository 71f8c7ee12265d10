import { isDeepStrictEqual } from "node:util";
import { COMPOSE_LABEL } from "../../../contract/api/labels.ts";
import { openPorts } from "../../../model/handover.ts";
import { labelOf } from "../../../model/owner.ts";
import { isLost } from "../../../model/task-state.ts";
import {
  ChangeKind,
  NodeState,
  type Node,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import type { StoreEvent, StoreView } from "../../store/tables.ts";
import { hasLostUnderlay, swarmEncryption, underlayOf } from "../../../model/overlay.ts";
import { OverlayMapLog } from "./overlay-map-log.ts";
import {
  isBesideMesh,
  isSuspect,
  isPublished,
  isServing,
  mayServeEarly,
  networkItem,
  type ItemKind,
} from "./overlay-items.ts";

type Event<K extends StoreEvent["kind"]> = Extract<StoreEvent, { readonly kind: K }>;

export interface News {
  readonly changed: readonly OverlayMapLog[];
  /** Ids of nodes that may use other overlays than before. */
  readonly nodes: ReadonlySet<string>;
  /** Whether any node may use other overlays than before. */
  readonly isForAll: boolean;
}

/** Ids of the networks that a service requests or has a virtual address on. */
function networksOf({ spec, endpoint }: Service): readonly string[] {
  const wanted = spec?.task?.networks ?? [];
  const given = endpoint?.virtualIps ?? [];
  return [...wanted.map(({ target }) => target), ...given.map(({ networkId }) => networkId)];
}

/** Whether the node is ready, and its version follows network maps. */
function canFollow({ status, description }: Node): boolean {
  return status?.state === NodeState.READY && (description?.networking ?? null) !== null;
}

/**
 * The maps of all overlays that nodes have asked for, and which node uses which. Pure: {@link OverlayMapLogs.mark}
 * records what an event may have changed, and {@link OverlayMapLogs.catchUp} updates it from the store.
 */
export class OverlayMapLogs {
  readonly #mapLogs = new Map<string, OverlayMapLog>();
  /** Services with ports in ingress mode, which every node answers. */
  readonly #published = new Set<string>();
  /**
   * The services that still get the traffic of ports which a deployment has given to another service, because that one
   * is not ready yet (a handover).
   */
  readonly #handoverSources = new Set<string>();
  readonly #networks = new Set<string>();
  readonly #nodes = new Set<string>();
  /** Nodes whose state changed, which affects all of their tasks. */
  readonly #changedNodes = new Set<string>();
  /**
   * Nodes that are disconnected, and may be lost or shutting down. Their tasks get traffic only while no others can
   * serve.
   */
  readonly #suspectNodes = new Set<string>();
  /** Services to check for whether their tasks on suspect nodes, or their starting tasks, should get traffic. */
  readonly #servicesToRecheck = new Set<string>();
  /** Numbers the messages to the nodes. Several nodes may be sent the same message. */
  readonly nextNumber: () => number = () => ++this.#messages;
  #messages = 0;
  #ingressId = "";
  #isForAll = false;

  constructor(view: StoreView) {
    for (const service of view.service.all())
      if (isPublished(service)) this.#published.add(service.id);
    for (const one of view.handover.all())
      if (openPorts(one).length > 0) this.#handoverSources.add(one.id);
    for (const node of view.node.all()) if (isSuspect(node)) this.#suspectNodes.add(node.id);
    this.#findIngress(view);
  }

  /** Whether there are changes to process or to send. */
  get isMarked(): boolean {
    if (this.#isForAll || this.#nodes.size + this.#networks.size + this.#changedNodes.size > 0)
      return true;
    for (const mapLog of this.#mapLogs.values()) if (mapLog.isMarked) return true;
    return false;
  }

  mark(event: StoreEvent): void {
    switch (event.kind) {
      case "task":
        return this.#markTask(event);
      case "node":
        return this.#markNode(event);
      case "service":
        return this.#markService(event);
      case "handover":
        return this.#markHandover(event);
      case "network":
        this.#networks.add(event.object.id);
        return;
      case "cluster":
        if (
          event.object.vxlanUdpPort !== event.old?.vxlanUdpPort ||
          swarmEncryption(event.object) !== swarmEncryption(event.old)
        )
          for (const id of this.#mapLogs.keys()) this.#networks.add(id);
        return;
      default:
        return;
    }
  }

  /** Updates at most `max` of the marked items, and returns what that changed. */
  catchUp(view: StoreView, max: number): News {
    const changed: OverlayMapLog[] = [];
    if (this.#networks.size > 0) this.#renew(view);
    this.#markChangedNodes(view);
    let left = max;
    for (const mapLog of this.#mapLogs.values()) {
      if (!mapLog.isMarked) continue;
      const { revision, isWhole } = mapLog;
      left -= mapLog.catchUp(view, left);
      if (mapLog.revision !== revision || mapLog.isWhole !== isWhole) changed.push(mapLog);
      if (left <= 0) break;
    }
    const news = { changed, nodes: new Set(this.#nodes), isForAll: this.#isForAll };
    this.#nodes.clear();
    this.#isForAll = false;
    return news;
  }

  /**
   * Ids of the overlays that a node uses: those it is attached to, and the ingress network if any ports are
   * published on it.
   */
  usedBy(node: Node): readonly string[] {
    const ids = node.attachments.map(({ networkId }) => networkId);
    const isExtra = this.#published.size + this.#handoverSources.size > 0 && this.#ingressId !== "";
    return isExtra && !ids.includes(this.#ingressId) ? [...ids, this.#ingressId] : ids;
  }

  /** The map of a network, created on first use; undefined when the network does not exist. */
  mapLog(networkId: string, view: StoreView): OverlayMapLog | undefined {
    const known = this.#mapLogs.get(networkId);
    if (known) return known;
    const network = networkItem(networkId, view);
    if (!network) return undefined;
    const mapLog = new OverlayMapLog(network, this.nextNumber);
    this.#mapLogs.set(networkId, mapLog);
    for (const node of view.node.all()) {
      const isOn = network.ingress || node.attachments.some((a) => a.networkId === networkId);
      if (!isOn) continue;
      mapLog.mark("node", node.id);
      // Includes nodes that have not connected to a new leader yet: they are about to.
      if (canFollow(node)) mapLog.tracker.expect(node.id);
    }
    for (const service of view.service.all())
      if (networksOf(service).includes(networkId) || (network.ingress && isPublished(service)))
        mapLog.mark("service", service.id);
    for (const { id } of view.handover.all()) mapLog.mark("service", id);
    for (const task of view.task.by("network", networkId)) mapLog.mark("task", task.id);
    return mapLog;
  }

  /**
   * Marks the tasks of nodes whose state has changed. Also marks the fallback tasks of their services, which get
   * traffic only while no other task serves: those on suspect nodes, and those that are starting.
   */
  #markChangedNodes(view: StoreView): void {
    for (const id of this.#changedNodes)
      for (const task of view.task.by("node", id)) {
        this.#markOn(task.networks, "task", task.id);
        if (task.networks.length > 0) this.#servicesToRecheck.add(task.serviceId);
      }
    this.#changedNodes.clear();
    for (const id of this.#servicesToRecheck) {
      const isCompose = labelOf(view.service.get(id)?.spec, COMPOSE_LABEL) === "true";
      for (const task of isCompose || this.#suspectNodes.size > 0
        ? view.task.by("service", id)
        : [])
        if (this.#suspectNodes.has(task.nodeId) || mayServeEarly(task))
          this.#markOn(task.networks, "task", task.id);
    }
    this.#servicesToRecheck.clear();
  }

  #markTask({ object, old }: Event<"task">): void {
    if (object.networks.length > 0) this.#markOn(object.networks, "task", object.id);
    if (old && old.networks !== object.networks) this.#markOn(old.networks, "task", object.id);
    if (object.networks.length > 0 && old && isServing(old) !== isServing(object))
      this.#servicesToRecheck.add(object.serviceId);
    if (isBesideMesh(object) || (old && isBesideMesh(old)))
      this.#mapLogs.get(this.#ingressId)?.mark("service", object.serviceId);
  }

  #markNode({ change, object, old }: Event<"node">): void {
    const { id, attachments } = object;
    const isSame =
      change === ChangeKind.UPDATE &&
      old !== undefined &&
      old.attachments === attachments &&
      underlayOf(old) === underlayOf(object) &&
      hasLostUnderlay(old) === hasLostUnderlay(object) &&
      (["wireguardKey", "mtu"] as const).every(
        (field) => old.description?.networking?.[field] === object.description?.networking?.[field],
      );
    if (!isSame || isLost(old) !== isLost(object)) {
      for (const each of [attachments, old?.attachments ?? []]) this.#markOn(each, "node", id);
      this.#mapLogs.get(this.#ingressId)?.mark("node", id);
    }
    // A node that is not ready is removed from the revision trackers below. If it still has a stream, marking it here
    // makes it subscribe again.
    if (!isSame || !canFollow(object)) this.#nodes.add(id);
    const kept = change !== ChangeKind.REMOVE && canFollow(object) ? this.usedBy(object) : [];
    for (const { networkId } of [...attachments, ...(old?.attachments ?? [])])
      if (!kept.includes(networkId)) this.#mapLogs.get(networkId)?.tracker.leave(id);
    if (kept.length === 0) this.#mapLogs.get(this.#ingressId)?.tracker.leave(id);
    const wasSuspect = this.#suspectNodes.delete(id);
    if (change !== ChangeKind.REMOVE && isSuspect(object)) this.#suspectNodes.add(id);
    const hasChangedState =
      change !== ChangeKind.UPDATE ||
      old?.status?.state !== object.status?.state ||
      wasSuspect !== this.#suspectNodes.has(id);
    if (hasChangedState || old?.attachments !== attachments) this.#changedNodes.add(id);
  }

  #markService({ change, object, old }: Event<"service">): void {
    const isGone = change === ChangeKind.REMOVE;
    for (const service of [object, old])
      for (const id of service ? networksOf(service) : [])
        this.#mapLogs.get(id)?.mark("service", object.id);
    const wasInUse = this.#published.size > 0;
    const wasPublished = this.#published.delete(object.id);
    const isNow = !isGone && isPublished(object);
    if (isNow) this.#published.add(object.id);
    if (isNow || wasPublished) this.#mapLogs.get(this.#ingressId)?.mark("service", object.id);
    if (wasInUse !== this.#published.size > 0) this.#isForAll = true;
  }

  /**
   * Marks the service that gives up a port together with all services that may receive it, so that the port moves in
   * one update.
   */
  #markHandover({ change, object, old }: Event<"handover">): void {
    const { id } = object;
    const ingress = this.#mapLogs.get(this.#ingressId);
    for (const one of [object, old])
      this.#mapLogs.get(one?.virtualIp?.networkId ?? "")?.mark("service", id);
    const wasSource = this.#handoverSources.delete(id);
    if (change !== ChangeKind.REMOVE && openPorts(object).length > 0) this.#handoverSources.add(id);
    if (!wasSource && !this.#handoverSources.has(id)) return;
    for (const serviceId of [id, ...this.#published]) ingress?.mark("service", serviceId);
    if (this.#published.size === 0) this.#isForAll = true;
  }

  #markOn(attachments: Task["networks"], kind: ItemKind, id: string): void {
    for (const { networkId } of attachments) this.#mapLogs.get(networkId)?.mark(kind, id);
  }

  /** Drops the maps of networks that were changed or removed. They are created again on next use. */
  #renew(view: StoreView): void {
    for (const id of this.#networks) {
      const now = networkItem(id, view);
      if (!isDeepStrictEqual(now, this.#mapLogs.get(id)?.network)) this.#mapLogs.delete(id);
    }
    this.#networks.clear();
    this.#findIngress(view);
    this.#isForAll = true;
  }

  #findIngress(view: StoreView): void {
    this.#ingressId = "";
    for (const network of view.network.all())
      if (network.spec?.ingress) this.#ingressId = network.id;
  }
}
