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
import { OverlayBook } from "./overlay-book.ts";
import {
  isBesideMesh,
  isDoubtful,
  isPublished,
  isServing,
  mayServeEarly,
  networkItem,
  type ItemKind,
} from "./overlay-items.ts";

type Event<K extends StoreEvent["kind"]> = Extract<StoreEvent, { readonly kind: K }>;

export interface News {
  readonly changed: readonly OverlayBook[];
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
 * The maps of all overlays that nodes have asked for, and which node uses which. Pure: {@link OverlayBooks.mark}
 * records what an event may have changed, and {@link OverlayBooks.catchUp} updates it from the store.
 */
export class OverlayBooks {
  readonly #books = new Map<string, OverlayBook>();
  /** Services with ports in ingress mode, which every node answers. */
  readonly #published = new Set<string>();
  /** The source services of handovers, with ports that still lead to them. */
  readonly #giving = new Set<string>();
  readonly #networks = new Set<string>();
  readonly #nodes = new Set<string>();
  /** Nodes whose state changed, which affects all of their tasks. */
  readonly #turned = new Set<string>();
  /** Nodes whose tasks get traffic only while no others can serve. */
  readonly #doubtful = new Set<string>();
  /** Services whose need for those tasks may have changed. */
  readonly #doubted = new Set<string>();
  /** Numbers the messages to the nodes. Several nodes may be sent the same message. */
  readonly nextNumber: () => number = () => ++this.#messages;
  #messages = 0;
  #ingressId = "";
  #isForAll = false;

  constructor(view: StoreView) {
    for (const service of view.service.all())
      if (isPublished(service)) this.#published.add(service.id);
    for (const one of view.handover.all()) if (openPorts(one).length > 0) this.#giving.add(one.id);
    for (const node of view.node.all()) if (isDoubtful(node)) this.#doubtful.add(node.id);
    this.#findIngress(view);
  }

  /** Whether there are changes to process or to send. */
  get isMarked(): boolean {
    if (this.#isForAll || this.#nodes.size + this.#networks.size + this.#turned.size > 0)
      return true;
    for (const book of this.#books.values()) if (book.isMarked) return true;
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
          for (const id of this.#books.keys()) this.#networks.add(id);
        return;
      default:
        return;
    }
  }

  /** Updates at most `max` of the marked items, and returns what that changed. */
  catchUp(view: StoreView, max: number): News {
    const changed: OverlayBook[] = [];
    if (this.#networks.size > 0) this.#renew(view);
    this.#markTurned(view);
    let left = max;
    for (const book of this.#books.values()) {
      if (!book.isMarked) continue;
      const { revision, isWhole } = book;
      left -= book.catchUp(view, left);
      if (book.revision !== revision || book.isWhole !== isWhole) changed.push(book);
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
    const isExtra = this.#published.size + this.#giving.size > 0 && this.#ingressId !== "";
    return isExtra && !ids.includes(this.#ingressId) ? [...ids, this.#ingressId] : ids;
  }

  /** The map of a network, created on first use; undefined when the network does not exist. */
  book(networkId: string, view: StoreView): OverlayBook | undefined {
    const known = this.#books.get(networkId);
    if (known) return known;
    const network = networkItem(networkId, view);
    if (!network) return undefined;
    const book = new OverlayBook(network, this.nextNumber);
    this.#books.set(networkId, book);
    for (const node of view.node.all()) {
      const isOn = network.ingress || node.attachments.some((a) => a.networkId === networkId);
      if (!isOn) continue;
      book.mark("node", node.id);
      // Includes nodes that have not connected to a new leader yet: they are about to.
      if (canFollow(node)) book.frontier.expect(node.id);
    }
    for (const service of view.service.all())
      if (networksOf(service).includes(networkId) || (network.ingress && isPublished(service)))
        book.mark("service", service.id);
    for (const { id } of view.handover.all()) book.mark("service", id);
    for (const task of view.task.by("network", networkId)) book.mark("task", task.id);
    return book;
  }

  /** Marks the tasks of nodes whose state has changed, and those that may stand in for them: on doubtful nodes, or starting. */
  #markTurned(view: StoreView): void {
    for (const id of this.#turned)
      for (const task of view.task.by("node", id)) {
        this.#markOn(task.networks, "task", task.id);
        if (task.networks.length > 0) this.#doubted.add(task.serviceId);
      }
    this.#turned.clear();
    for (const id of this.#doubted) {
      const isCompose = labelOf(view.service.get(id)?.spec, COMPOSE_LABEL) === "true";
      for (const task of isCompose || this.#doubtful.size > 0 ? view.task.by("service", id) : [])
        if (this.#doubtful.has(task.nodeId) || mayServeEarly(task))
          this.#markOn(task.networks, "task", task.id);
    }
    this.#doubted.clear();
  }

  #markTask({ object, old }: Event<"task">): void {
    if (object.networks.length > 0) this.#markOn(object.networks, "task", object.id);
    if (old && old.networks !== object.networks) this.#markOn(old.networks, "task", object.id);
    if (object.networks.length > 0 && old && isServing(old) !== isServing(object))
      this.#doubted.add(object.serviceId);
    if (isBesideMesh(object) || (old && isBesideMesh(old)))
      this.#books.get(this.#ingressId)?.mark("service", object.serviceId);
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
      this.#books.get(this.#ingressId)?.mark("node", id);
    }
    // A node that is not ready leaves the frontiers below. If it has a stream all the same, it subscribes again.
    if (!isSame || !canFollow(object)) this.#nodes.add(id);
    const kept = change !== ChangeKind.REMOVE && canFollow(object) ? this.usedBy(object) : [];
    for (const { networkId } of [...attachments, ...(old?.attachments ?? [])])
      if (!kept.includes(networkId)) this.#books.get(networkId)?.frontier.leave(id);
    if (kept.length === 0) this.#books.get(this.#ingressId)?.frontier.leave(id);
    const wasDoubtful = this.#doubtful.delete(id);
    if (change !== ChangeKind.REMOVE && isDoubtful(object)) this.#doubtful.add(id);
    const isTurned =
      change !== ChangeKind.UPDATE ||
      old?.status?.state !== object.status?.state ||
      wasDoubtful !== this.#doubtful.has(id);
    if (isTurned || old?.attachments !== attachments) this.#turned.add(id);
  }

  #markService({ change, object, old }: Event<"service">): void {
    const isGone = change === ChangeKind.REMOVE;
    for (const service of [object, old])
      for (const id of service ? networksOf(service) : [])
        this.#books.get(id)?.mark("service", object.id);
    const wasInUse = this.#published.size > 0;
    const wasPublished = this.#published.delete(object.id);
    const isNow = !isGone && isPublished(object);
    if (isNow) this.#published.add(object.id);
    if (isNow || wasPublished) this.#books.get(this.#ingressId)?.mark("service", object.id);
    if (wasInUse !== this.#published.size > 0) this.#isForAll = true;
  }

  /** A handover's source and target services are marked together, so that a port moves in one update. */
  #markHandover({ change, object, old }: Event<"handover">): void {
    const { id } = object;
    const ingress = this.#books.get(this.#ingressId);
    for (const one of [object, old])
      this.#books.get(one?.virtualIp?.networkId ?? "")?.mark("service", id);
    const wasGiving = this.#giving.delete(id);
    if (change !== ChangeKind.REMOVE && openPorts(object).length > 0) this.#giving.add(id);
    if (!wasGiving && !this.#giving.has(id)) return;
    for (const serviceId of [id, ...this.#published]) ingress?.mark("service", serviceId);
    if (this.#published.size === 0) this.#isForAll = true;
  }

  #markOn(attachments: Task["networks"], kind: ItemKind, id: string): void {
    for (const { networkId } of attachments) this.#books.get(networkId)?.mark(kind, id);
  }

  /** Drops the maps of networks that were changed or removed. They are created again on next use. */
  #renew(view: StoreView): void {
    for (const id of this.#networks) {
      const now = networkItem(id, view);
      if (!isDeepStrictEqual(now, this.#books.get(id)?.network)) this.#books.delete(id);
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
