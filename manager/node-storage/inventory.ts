import { deadline } from "../../lib/deadline.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { conditionText } from "../../contract/node-conditions.ts";
import { conditionsOf } from "../../model/conditions.ts";
import { hasFeature } from "../../model/node-features.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeRole,
  NodeState,
  VolumeCopyState,
  type Inventory,
  type ListVolumesWork,
  type Node,
  type NodeVolume,
  type NodeWork,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { withCommonId } from "../images/image-sources.ts";
import type { DataModules } from "./modules.ts";
import { hostnameOf } from "../node-work/node-calls.ts";
import { described, troubledCopies, unlisted } from "./records/listing.ts";
import { visibleVolumes } from "./team-scope.ts";

const ASKED_AT_ONCE = 32;
/** How long a node may take for a list, and for one with the sizes of its volumes. */
const LIST_WAIT_MS = 10_000;
const SIZES_WAIT_MS = 120_000;
const SEARCHED_NODES_MAX = 256;

/** The nodes that run containers, managers first. */
export function engineNodes(view: StoreView): readonly Node[] {
  const all = [...view.node.all()].filter((node) => node.description?.runtimes.includes("docker"));
  const rank = ({ role }: Node): number => (role === NodeRole.MANAGER ? 0 : 1);
  return all.toSorted((a, b) => rank(a) - rank(b));
}

/** Whether some node knows images only by the ids of its own engine. */
export function hasOlderEngineNodes(view: StoreView): boolean {
  return engineNodes(view).some((node) => !hasFeature(node, "image-configs"));
}

interface Query {
  readonly work: NodeWork;
  readonly waitMs: number;
  readonly onAnswer?: (nodeId: string, answer: Inventory) => Promise<void>;
}

/** The inventories of `nodes`. Nodes that do not answer are named with the reason. */
async function askAll(
  { nodes: calls, clock }: DataModules,
  nodes: readonly Node[],
  { work, waitMs, onAnswer }: Query,
  signal: AbortSignal,
): Promise<Inventory> {
  const ask = async (node: Node): Promise<Partial<Inventory>> => {
    const nodeId = node.id;
    const unasked = (reason: string, isOlder = false): Partial<Inventory> => ({
      unasked: [{ nodeId, reason, isOlder }],
    });
    if (node.status?.state !== NodeState.READY)
      return unasked(`node ${hostnameOf(node)} is not ready`);
    if (conditionsOf(node).some(({ reason }) => reason === "engine-hung"))
      return unasked(`node ${hostnameOf(node)}: ${conditionText("engine-hung")}`);
    using limit = deadline(clock, waitMs, signal);
    try {
      const answer = await calls.call({ nodeId, work }, limit.signal);
      await onAnswer?.(nodeId, answer);
      const { images, volumes } = answer;
      return {
        images: images.map((image) => ({ ...image, nodeId })),
        volumes: volumes.map((volume) => ({ ...volume, nodeId, users: [] })),
      };
    } catch (error) {
      if (signal.aborted || !isSwarmError(error)) throw error;
      if (limit.signal.aborted) return unasked(`node ${hostnameOf(node)}: ${error.message}`);
      return unasked(error.message, error.code === "unimplemented");
    }
  };
  const limit = new Limit(ASKED_AT_ONCE);
  const all = await Promise.all(nodes.map((node) => limit.run(() => ask(node), signal)));
  return make("Inventory", {
    images: all.flatMap(({ images = [] }) => images),
    volumes: all.flatMap(({ volumes = [] }) => volumes),
    unasked: all.flatMap(({ unasked = [] }) => unasked),
  });
}

/** The images of `nodes`, or on each node the one that `reference` resolves to. */
export async function listImages(
  modules: DataModules,
  reference: string,
  nodes: readonly Node[],
  signal: AbortSignal,
): Promise<Inventory> {
  const work: NodeWork = { kind: "listImages", listImages: { reference } };
  const asked = reference === "" ? nodes : nodes.slice(0, SEARCHED_NODES_MAX);
  const found = await askAll(modules, asked, { work, waitMs: LIST_WAIT_MS }, signal);
  const hasOlder =
    found.images.some(({ configId }) => configId !== "") && hasOlderEngineNodes(modules.store.view);
  return { ...found, images: found.images.map((one) => withCommonId(one, reference, hasOlder)) };
}

/** Which volumes are listed. An empty name or node stands for all. */
export type VolumeQuery = Pick<ListVolumesWork, "name" | "node" | "withSizes">;

function nodesOf(view: StoreView, ref: string): readonly Node[] {
  return ref === "" ? [...view.node.all()] : [view.node.resolve(ref)];
}

/** The volumes of all nodes, or of one. Their records are updated and included. */
export async function listVolumes(
  modules: DataModules,
  request: VolumeQuery,
  signal: AbortSignal,
): Promise<Inventory> {
  const { store, records } = modules;
  const { name, withSizes } = request;
  const { version } = store;
  const work: NodeWork = {
    kind: "listVolumes",
    listVolumes: make("ListVolumesWork", { name, withSizes }),
  };
  const waitMs = withSizes ? SIZES_WAIT_MS : LIST_WAIT_MS;
  const onAnswer = (nodeId: string, answer: Inventory): Promise<void> =>
    records.note(nodeId, answer, { version, name }, signal).catch((error: unknown) => {
      // Listing must still work: the user may be looking for what fills the leader's disk.
      if (!isSwarmError(error, "exhausted")) throw error;
    });
  const found = await askAll(
    modules,
    nodesOf(store.view, request.node),
    { work, waitMs, onAnswer },
    signal,
  );
  return {
    ...found,
    volumes: visibleVolumes(modules, described(store.view, found.volumes, records.areKept)),
  };
}

/** The volumes as the records describe them, including those of unreachable or removed nodes. */
export function recordedVolumes(
  modules: DataModules,
  { name, node, troubled }: Pick<ListVolumesWork, "name" | "node" | "troubled">,
): readonly NodeVolume[] {
  const { view } = modules.store;
  const nodeId = node === "" ? "" : view.node.resolve(node).id;
  const copies = (troubled ? troubledCopies(view) : [...view.volumeCopy.all()]).filter(
    (copy) => (name === "" || copy.name === name) && (nodeId === "" || copy.nodeId === nodeId),
  );
  return visibleVolumes(modules, described(view, copies.map(unlisted), modules.records.areKept));
}

/** The volumes shown to users: those that nodes have, and those known only from records that hold or held data. */
export async function shownVolumes(
  modules: DataModules,
  request: VolumeQuery,
  signal: AbortSignal,
): Promise<Inventory> {
  const found = await listVolumes(modules, request, signal);
  const listed = new Set(found.volumes.map(({ record }) => record?.id));
  const others = recordedVolumes(modules, { ...request, troubled: false }).filter(
    ({ record }) =>
      record &&
      !listed.has(record.id) &&
      (record.isPresent ||
        record.lastUsedAtMs > 0 ||
        record.lostAtMs > 0 ||
        record.state !== VolumeCopyState.CURRENT),
  );
  return { ...found, volumes: [...found.volumes, ...others] };
}
