import { linked } from "../../lib/abort.ts";
import { BoundedMap } from "../../lib/bounded-map.ts";
import { nameIn, pinnedId } from "../../contract/api/image.ts";
import { failedPrecondition, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { hasEnded } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeRole,
  NodeState,
  type Inventory,
  type KeptImage,
  type LayerSources,
  type LoadImageWork,
  type Node,
  type NodeImage,
  type NodeWork,
  type ObtainImageRequest,
  type PushImageWork,
  type Team,
} from "../../proto/generated.ts";
import { transferDirectly, type Transfer } from "../node-work/direct-transfer.ts";
import {
  copiesOf,
  isRunnableOn,
  keptFor,
  lastTagged,
  sourcesOf,
  withCommonId,
} from "./image-sources.ts";
import { engineNodes, listImages } from "./list-images.ts";
import { isFromRegistry, targetsFor } from "./keep-plan.ts";
import type { Client, Reporter } from "../node-work/client.ts";
import { Feed, hostnameOf, type End, type WithNodes } from "../node-work/node-calls.ts";
import { Uploads, type Archive } from "./uploads.ts";
import { hasBuilt, mayUseImage } from "../../model/team-images.ts";
import { imagesOf } from "../../model/containers.ts";

/** Maximum number of concurrent copies in the whole swarm: they may all have one sender, or pass through the leader. */
const COPIES_MAX = 4;
/** Maximum number of images whose locations are cached, and of locations for each. */
const KNOWN_IMAGES_MAX = 1_000;
const KNOWN_COPIES_MAX = 8;
/** Maximum number of nodes tried for one copy. */
const ATTEMPTS_MAX = 3;

type Delivery = Pick<Transfer, "subject" | "receiver" | "onSent">;

/**
 * Restores an image that no node has onto some node, from outside the swarm. Undefined if it cannot be had from there.
 */
type Restore = (kept: KeptImage, signal: AbortSignal) => Promise<NodeImage | undefined>;

interface Load {
  readonly nodeId: string;
  readonly reference: string;
  readonly image: NodeImage;
}

function copyWork(reference: string): Omit<LoadImageWork, "image"> {
  return { name: nameIn(reference), isPushed: false, isBuilt: false, layerSources: null };
}

export class ImageCopies {
  readonly #modules: WithNodes;
  readonly #copies = new Limit(COPIES_MAX);
  /** Where images were seen, by id. */
  readonly #known = new BoundedMap<string, readonly NodeImage[]>(KNOWN_IMAGES_MAX);
  /** Shared searches, because the tasks of a service request their image at the same time. */
  readonly #searches = new Map<string, Promise<readonly NodeImage[]>>();
  /** A node receives one image at a time, so that it never gets the same one twice. */
  readonly #receivers = new BoundedMap<string, Limit>(KNOWN_IMAGES_MAX);
  readonly #uploads = new Uploads();
  readonly #life: AbortSignal;
  readonly #restore: Restore | undefined;

  /** @param life aborts when the leadership ends */
  constructor(modules: WithNodes, life: AbortSignal, restore?: Restore) {
    this.#modules = modules;
    this.#life = life;
    this.#restore = restore;
  }

  /**
   * The images of all nodes, or with a `reference` their copies of that image. Copies that the swarm has replicated
   * lack the original's tag, but are found even if no node has the newest image under that name any more.
   */
  async list(reference: string, signal: AbortSignal): Promise<Inventory> {
    const { store } = this.#modules;
    const found = await listImages(this.#modules, reference, engineNodes(store.view), signal);
    if (reference === "") return found;
    const images = [...found.images];
    const kept = keptFor(reference, this.#recordsFor(reference));
    const isOlder = ({ id, taggedAtMs }: NodeImage): boolean =>
      id !== kept?.imageId && taggedAtMs < (kept?.taggedAtMs ?? 0);
    if (kept && images.every(isOlder)) {
      const holders = kept.nodeIds.flatMap((id) => store.view.node.get(id) ?? []);
      const copies = await listImages(this.#modules, copiesOf(kept), holders, signal);
      images.push(...copies.images.map((image) => ({ ...image, taggedAtMs: kept.taggedAtMs })));
    }
    for (const image of images) this.#note(image);
    return { ...found, images };
  }

  /** Sends a node the image of one of its tasks. Returns its id; empty if no node provided it. */
  async obtain(
    { taskId, search, image }: ObtainImageRequest,
    nodeId: string,
    signal: AbortSignal,
  ): Promise<string> {
    const { store, log } = this.#modules;
    const task = store.view.task.get(taskId);
    const node = store.view.node.get(nodeId);
    if (!task || !node || task.nodeId !== nodeId || hasEnded(task))
      throw new SwarmError("denied", `task ${taskId} is not one of node ${nodeId}`);
    const own = imagesOf(task.spec);
    if (image !== "" && !own.includes(image))
      throw new SwarmError("denied", `task ${taskId} does not use the image ${image}`);
    const reference = image || (own[0] ?? "");
    const known = this.#known.get(pinnedId(reference) ?? "") ?? [];
    const sources = search && reference !== "" ? await this.#sourcesFor(reference, node) : known;
    if (sources.length === 0) return "";
    try {
      const work = copyWork(reference);
      return (await this.#copy(sources, nodeId, work, { signal, report: () => {} })).id;
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      log.warn({ nodeId, image: reference, reason: error.message }, "an image could not be copied");
      // Without `search`, only cached locations were tried, and a request with it may find other nodes. If that fails
      // too, the task fails with this reason.
      if (!search) return "";
      const text = `image ${reference} could not be copied from another node: ${error.message}`;
      throw new SwarmError("not-found", text, { cause: error });
    }
  }

  /** Copies a task's image to the node of its successor in advance, so that the successor need not wait. */
  async sendAhead(
    reference: string,
    fromId: string,
    nodeId: string,
    waiter: Reporter,
  ): Promise<void> {
    const { node } = this.#modules.store.view;
    const from = node.get(fromId);
    const to = node.get(nodeId);
    if (!from || !to) return;
    const { images } = await listImages(this.#modules, reference, [from, to], waiter.signal);
    if (images.some((image) => image.nodeId === nodeId)) return;
    const sources = images.filter((image) => isRunnableOn(image, to));
    const work = copyWork(reference);
    if (sources.length > 0) await this.#copy(sources, nodeId, work, waiter);
  }

  /** Gives a node an image that is pinned by its id, if that is known to be on nodes and in no registry. */
  async offer(reference: string, node: Node, signal: AbortSignal): Promise<void> {
    const known = this.#known.get(pinnedId(reference) ?? "") ?? [];
    const sources = known.filter((image) => isRunnableOn(image, node));
    if (sources.length > 0 && !isFromRegistry(reference, { images: known, skippedNodes: [] }))
      await this.keepOn(node.id, reference, sources, signal);
  }

  /** Gives a node a copy that it keeps while the swarm needs it. */
  async keepOn(
    nodeId: string,
    reference: string,
    sources: readonly NodeImage[],
    signal: AbortSignal,
  ): Promise<void> {
    const work = copyWork(reference);
    await this.#copy(sources, nodeId, work, { signal, report: () => {} });
  }

  /** The nodes that can take an image which no node has yet, the best first. */
  targetNodesFor(image: NodeImage): readonly Node[] {
    return targetsFor(image, engineNodes(this.#modules.store.view), {
      images: [],
      skippedNodes: [],
    });
  }

  /** Like {@link keepOn}, from an archive. The node verifies the image's id, and no name moves to it. */
  loadArchive(
    { nodeId, reference, image }: Load,
    archive: Archive,
    waiter: Reporter,
  ): Promise<NodeImage> {
    const work = { ...copyWork(reference), image };
    return this.#inTurn(nodeId, () => this.#load(nodeId, work, archive, waiter), waiter.signal);
  }

  /**
   * Makes a node give one of its images the tag that Skep gives to replicated images (`NAME:skep-HEX`), so that it
   * keeps the image while the swarm needs it.
   */
  async tagOwn(reference: string, image: NodeImage, signal: AbortSignal): Promise<void> {
    const work = { ...copyWork(reference), image, isBuilt: true };
    const gone = (): never => {
      throw new SwarmError("not-found", `image ${reference} was removed meanwhile`);
    };
    await this.#load(image.nodeId, work, gone, { signal, report: () => {} });
  }

  /**
   * Gives an image, which the client uploads or some node has, to the nodes of the request. Returns the image as the
   * nodes have it. The upload of a `team` may not reuse layers of another team's image.
   */
  async push(request: PushImageWork, client: Client, team?: Team): Promise<NodeImage> {
    const name = nameIn(request.name);
    const copies = request.upload ? [] : (await this.list(request.name, client.signal)).images;
    let image = request.upload ?? lastTagged(copies);
    if (!image)
      throw new SwarmError(
        "not-found",
        `neither this machine nor a node has the image ${request.name}: build or pull it first`,
      );
    const targets = this.#targets(request, image);
    if (request.nodes.length === 0 && !request.toOneNode) this.#warnOfAbsent(image, client);
    if (request.upload) {
      const first = targets.splice(0, 1);
      const nodeId = first[0]?.id ?? "";
      const layerSources = team ? await this.#layerSources(team, first, client.signal) : null;
      const work = { name, isPushed: true, isBuilt: request.toOneNode, layerSources };
      image = await this.#uploads.receive(image, uploadOf(client), (asked, archive) =>
        this.#load(nodeId, { ...work, image: asked }, archive, client),
      );
    }
    const { id } = image;
    const failures: string[] = [];
    const push = (node: Node): Promise<unknown> =>
      this.#copy(
        this.#known.get(id) ?? [],
        node.id,
        { ...copyWork(request.name), isPushed: true },
        client,
      ).catch((error: unknown) => failures.push(messageOf(error)));
    await Promise.all(targets.map(push));
    client.signal.throwIfAborted();
    if (failures.length === 0) return image;
    const text = `${failures.length} of the nodes did not get the image: ${failures[0]}`;
    throw failedPrecondition(text);
  }

  async #layerSources(
    team: Team,
    nodes: readonly Node[],
    signal: AbortSignal,
  ): Promise<LayerSources> {
    const { images } = await listImages(this.#modules, "", nodes, signal);
    const teams = [...this.#modules.store.view.team.all()];
    const usable = images.filter((image) => mayUseImage(image, team, teams));
    return { imageIds: usable.map(({ id, engineId }) => engineId || id) };
  }

  #warnOfAbsent(image: NodeImage, { report }: Reporter): void {
    for (const node of engineNodes(this.#modules.store.view))
      if (node.status?.state !== NodeState.READY && isRunnableOn(image, node))
        report({
          step: "warning",
          message: `node ${hostnameOf(node)} is not ready, and does not get the image`,
        });
  }

  #targets({ nodes, toOneNode, name }: PushImageWork, image: NodeImage): Node[] {
    const { view } = this.#modules.store;
    const suits = (node: Node): boolean =>
      node.status?.state === NodeState.READY && isRunnableOn(image, node);
    const all =
      nodes.length > 0
        ? nodes.map((ref) => view.node.resolve(ref))
        : engineNodes(view).filter(suits);
    const unfit = all.find((node) => !suits(node));
    if (all.length > 0 && !unfit) return toOneNode ? all.slice(0, 1) : all;
    const which = unfit ? `node ${hostnameOf(unfit)} is not` : "no node is";
    throw failedPrecondition(
      `${name} is an image for ${image.os}/${image.architecture}, and ${which} ready to run it: build it for the nodes' CPU, with platform in a Compose file or with docker build --platform`,
    );
  }

  /**
   * The records of replicated images that `reference` may match. A team chooses the names in its references, so images
   * that a team has built match only references that pin an id.
   */
  #recordsFor(reference: string): readonly KeptImage[] {
    const { view } = this.#modules.store;
    const teams = pinnedId(reference) ? [] : [...view.team.all()];
    return [...view.keptImage.all()].filter(
      ({ imageId }) => !teams.some((team) => hasBuilt(team, imageId)),
    );
  }

  async #search(reference: string): Promise<readonly NodeImage[]> {
    const { images } = await this.list(reference, this.#life);
    if (images.length > 0 || !this.#restore) return images;
    const kept = this.#recordsFor(reference).find(({ id }) => id === reference);
    const restored = kept && (await this.#restore(kept, this.#life));
    return restored ? [restored] : [];
  }

  async #sourcesFor(reference: string, target: Node): Promise<readonly NodeImage[]> {
    const search =
      this.#searches.get(reference) ??
      this.#search(reference).finally(() => this.#searches.delete(reference));
    this.#searches.set(reference, search);
    const copies = (await search).filter((image) => isRunnableOn(image, target));
    const { view } = this.#modules.store;
    const isTrusted = (nodeId: string): boolean =>
      view.node.get(nodeId)?.role === NodeRole.MANAGER ||
      [...view.task.by("node", nodeId)].some((other) => imagesOf(other.spec).includes(reference));
    return sourcesOf(reference, copies, isTrusted);
  }

  #note(image: NodeImage): void {
    const others = (this.#known.get(image.id) ?? []).filter((one) => one.nodeId !== image.nodeId);
    this.#known.set(image.id, [image, ...others].slice(0, KNOWN_COPIES_MAX));
  }

  #inTurn(nodeId: string, load: () => Promise<NodeImage>, signal: AbortSignal): Promise<NodeImage> {
    const receiver = this.#receivers.get(nodeId) ?? new Limit(1);
    this.#receivers.set(nodeId, receiver);
    return receiver.run(() => this.#copies.run(load, signal), signal);
  }

  /** Copies from the first of `sources` that works. */
  async #copy(
    sources: readonly NodeImage[],
    nodeId: string,
    work: Omit<LoadImageWork, "image">,
    waiter: Reporter,
  ): Promise<NodeImage> {
    let failure: unknown = new SwarmError("not-found", "no node has the image any more");
    for (const image of sources.slice(0, ATTEMPTS_MAX)) {
      try {
        const load = (): Promise<NodeImage> => this.#loadCopy(nodeId, work, image, waiter);
        return await this.#inTurn(nodeId, load, waiter.signal);
      } catch (error) {
        if (waiter.signal.aborted || !isSwarmError(error)) throw error;
        failure = error;
      }
    }
    throw failure;
  }

  /** Prefers the client's upload, because an engine reads the whole image to export any of its layers. */
  async #loadCopy(
    nodeId: string,
    work: Omit<LoadImageWork, "image">,
    image: NodeImage,
    waiter: Reporter,
  ): Promise<NodeImage> {
    const uploaded = this.#uploads.archiveOf(image.id);
    try {
      if (uploaded) return await this.#load(nodeId, { ...work, image }, uploaded, waiter);
    } catch (error) {
      if (waiter.signal.aborted || !isSwarmError(error)) throw error;
      this.#modules.log.debug({ err: error, nodeId }, "an upload could not be used again");
    }
    return this.#load(nodeId, { ...work, image }, image, waiter);
  }

  /** Loads an image on a node, from another node's copy or from an archive. */
  async #load(
    nodeId: string,
    work: LoadImageWork,
    source: NodeImage | Archive,
    waiter: Reporter,
  ): Promise<NodeImage> {
    const { nodes } = this.#modules;
    const { signal, report } = waiter;
    const step = { subject: work.name || (work.image?.id ?? ""), node: nodes.nameOf(nodeId) };
    let doneBytes = 0;
    const onSent = (bytes: number): void =>
      report({ ...step, step: "image", doneBytes: (doneBytes = bytes) });
    const receiver: End = { nodeId, work: { kind: "loadImage", loadImage: work } };
    const delivery = { subject: step.subject, receiver, onSent };
    const loaded =
      typeof source === "function"
        ? await this.#feed(source, delivery, signal)
        : await this.#transfer(source, delivery, waiter);
    // A copy from another node keeps the id by which it was requested, if it has that id. An upload gets the id that is
    // the same on all nodes.
    const asked = work.image?.nodeId ? work.image.id : "";
    const own = make("NodeImage", { ...loaded, nodeId });
    const image = withCommonId(own, asked);
    this.#note(image);
    report({ ...step, step: "image-done", doneBytes });
    return image;
  }

  /** Sends a node's image directly if possible, and otherwise through the leader. */
  async #transfer(
    image: NodeImage,
    delivery: Delivery,
    waiter: Reporter,
  ): Promise<NodeImage | undefined> {
    const { nodes } = this.#modules;
    const send = (knownLayers: number): NodeWork => ({
      kind: "saveImage",
      saveImage: { image, knownLayers },
    });
    const transfer = { ...delivery, senderId: image.nodeId, send };
    const inventory = await transferDirectly(transfer, this.#modules, waiter);
    if (inventory) return inventory.images[0];
    const archive: Archive = async function* (knownLayers, signal) {
      const sender = { nodeId: image.nodeId, work: send(knownLayers) };
      for await (const output of nodes.outputs(sender, signal))
        if (output.kind === "stdout") yield output.stdout;
    };
    return this.#feed(archive, delivery, waiter.signal);
  }

  /** Sends an archive from the leader. */
  async #feed(
    archive: Archive,
    { receiver, onSent }: Delivery,
    signal: AbortSignal,
  ): Promise<NodeImage | undefined> {
    const { nodes } = this.#modules;
    using link = linked(signal);
    const feed = new Feed();
    let doneBytes = 0;
    const fill = async (knownLayers: number): Promise<void> => {
      for await (const chunk of archive(knownLayers, link.signal)) {
        onSent((doneBytes += chunk.length));
        await feed.put(chunk, link.signal);
      }
      feed.end();
    };
    let loaded: NodeImage | undefined;
    try {
      for await (const output of nodes.outputs(receiver, link.signal, feed.inputs(link.signal))) {
        if (output.kind === "knownLayers")
          fill(output.knownLayers).catch((error: unknown) => link.abort(error));
        if (output.kind === "inventory") [loaded] = output.inventory.images;
      }
    } finally {
      link.abort();
    }
    return loaded;
  }
}

function uploadOf(client: Client): Archive {
  return async function* (knownLayers) {
    await client.send({ kind: "knownLayers", knownLayers });
    for await (const input of client.inputs) {
      if (input.kind !== "data") return;
      yield input.data;
    }
    throw new SwarmError("cancelled", "the client has gone");
  };
}
