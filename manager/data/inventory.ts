import { deadline } from "../../lib/deadline.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { hasEnded } from "../../model/task-state.ts";
import {
  NodeRole,
  NodeState,
  type Inventory,
  type ListVolumesWork,
  type Node,
  type NodeVolume,
  type NodeWork,
  type VolumeName,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "./modules.ts";
import { hostnameOf } from "./node-calls.ts";
import { volumesOf } from "./replicas.ts";

const ASKED_AT_ONCE = 32;
/** How long a node may take for a list, and for one with the sizes of its volumes. */
const LIST_WAIT_MS = 10_000;
const SIZES_WAIT_MS = 120_000;
/** Most nodes that are searched for one image. */
const SEARCHED_NODES_MAX = 256;

/** The nodes that run containers, managers first. */
export function engineNodes(view: StoreView): readonly Node[] {
  const all = [...view.node.all()].filter((node) => node.description?.runtimes.includes("docker"));
  const rank = ({ role }: Node): number => (role === NodeRole.MANAGER ? 0 : 1);
  return all.toSorted((a, b) => rank(a) - rank(b));
}

/** What `nodes` list. Those that do not answer are named with the reason. */
async function askAll(
  { nodes: calls, clock }: DataModules,
  nodes: readonly Node[],
  { work, waitMs }: { readonly work: NodeWork; readonly waitMs: number },
  signal: AbortSignal,
): Promise<Inventory> {
  const ask = async (node: Node): Promise<Partial<Inventory>> => {
    const nodeId = node.id;
    const unasked = (reason: string, isOlder = false): Partial<Inventory> => ({
      unasked: [{ nodeId, reason, isOlder }],
    });
    if (node.status?.state !== NodeState.READY)
      return unasked(`node ${hostnameOf(node)} is not ready`);
    using limit = deadline(clock, waitMs, signal);
    try {
      const { images, volumes } = await calls.call({ nodeId, work }, limit.signal);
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
  return {
    images: all.flatMap(({ images = [] }) => images),
    volumes: all.flatMap(({ volumes = [] }) => volumes),
    unasked: all.flatMap(({ unasked = [] }) => unasked),
    backups: [],
    hasBackupDir: false,
  };
}

/** The images of `nodes`, or on each the one that `reference` means there. */
export function listImages(
  modules: DataModules,
  reference: string,
  nodes: readonly Node[],
  signal: AbortSignal,
): Promise<Inventory> {
  const work: NodeWork = { kind: "listImages", listImages: { reference } };
  const asked = reference === "" ? nodes : nodes.slice(0, SEARCHED_NODES_MAX);
  return askAll(modules, asked, { work, waitMs: LIST_WAIT_MS }, signal);
}

const keyOf = (volume: VolumeName | null): string => `${volume?.runtime}/${volume?.name}`;

/** Adds the replicas that use each volume: by their tasks that have not ended, or by the last run of a job. */
function withUsers(view: StoreView, volumes: readonly NodeVolume[]): readonly NodeVolume[] {
  const users = new Map<string, Map<string, NodeVolume["users"][number]>>();
  for (const nodeId of new Set(volumes.map((volume) => volume.nodeId))) {
    const node = view.node.get(nodeId);
    for (const task of node ? view.task.by("node", nodeId) : []) {
      if (!node || (hasEnded(task) && !task.jobIteration)) continue;
      const serviceName = task.serviceAnnotations?.name ?? "";
      for (const key of volumesOf(task, node).map((volume) => `${nodeId}/${keyOf(volume)}`)) {
        const known = users.get(key) ?? new Map();
        const user = { serviceName, slot: task.slot, taskId: task.id };
        users.set(key, known.set(`${serviceName}.${task.slot}`, user));
      }
    }
  }
  return volumes.map((one) => ({
    ...one,
    users: [...(users.get(`${one.nodeId}/${keyOf(one.volume)}`)?.values() ?? [])],
  }));
}

/** The volumes of all nodes, or of one. */
export async function listVolumes(
  modules: DataModules,
  request: ListVolumesWork,
  signal: AbortSignal,
): Promise<Inventory> {
  const { store } = modules;
  const { node } = store.view;
  const nodes = request.node === "" ? [...node.all()] : [node.resolve(request.node)];
  const work: NodeWork = { kind: "listVolumes", listVolumes: request };
  const waitMs = request.withSizes ? SIZES_WAIT_MS : LIST_WAIT_MS;
  const found = await askAll(modules, nodes, { work, waitMs }, signal);
  return { ...found, volumes: withUsers(store.view, found.volumes) };
}
