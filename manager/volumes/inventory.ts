import { isIncomingName, originalName } from "../../contract/local-volume.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import type { Inventory, ListVolumesWork, Node, NodeVolume } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "./modules.ts";
import { askAll, LIST_WAIT_MS } from "../node-work/ask-all.ts";
import { listVolumesWork } from "../node-work/node-calls.ts";
import { described, hasExisted, troubledCopies, unlisted } from "./records/listing.ts";
import { isRetired } from "./records/needs.ts";
import { visibleVolumes } from "./team-scope.ts";

/** How long a node may take for a list with the sizes of its volumes. */
const SIZES_WAIT_MS = 120_000;

/** Which volumes are listed. An empty name or node stands for all. */
export interface VolumeQuery extends Pick<ListVolumesWork, "name" | "node" | "withSizes"> {
  /** @default SIZES_WAIT_MS */
  readonly sizesWaitMs?: number;
}

function nodesOf(view: StoreView, ref: string): readonly Node[] {
  return ref === "" ? [...view.node.all()] : [view.node.resolve(ref)];
}

/**
 * The volumes that the caller may see, with their `VolumeCopy` records. `isBusy` comes from the leader's in-memory
 * lease on the volume, because nothing else shows a move that has not stopped its replicas yet.
 */
function forCaller(modules: DataModules, volumes: readonly NodeVolume[]): readonly NodeVolume[] {
  const isBusy = ({ nodeId, volume }: NodeVolume): boolean => {
    if (!volume) return false;
    const name = isIncomingName(volume.name) ? originalName(volume.name) : volume.name;
    return modules.leases.has(copyId(nodeId, { ...volume, name }));
  };
  const visible = visibleVolumes(modules, described(modules.store.view, volumes));
  return visible.map((one) => ({ ...one, isBusy: isBusy(one) }));
}

/** The volumes as the nodes list them, without their records. */
export function askForVolumes(
  modules: DataModules,
  { name, node, withSizes, sizesWaitMs = SIZES_WAIT_MS }: VolumeQuery,
  signal: AbortSignal,
  onAnswer?: (nodeId: string, answer: Inventory) => Promise<void>,
): Promise<Inventory> {
  const work = listVolumesWork({ name, withSizes });
  const waitMs = withSizes ? sizesWaitMs : LIST_WAIT_MS;
  return askAll(modules, nodesOf(modules.store.view, node), { work, waitMs, onAnswer }, signal);
}

/** The volumes of all nodes, or of one. Their records are updated and included. */
export async function listVolumes(
  modules: DataModules,
  request: VolumeQuery,
  signal: AbortSignal,
): Promise<Inventory> {
  const { store, records } = modules;
  const { name } = request;
  const { version } = store;
  const onAnswer = (nodeId: string, answer: Inventory): Promise<void> =>
    records.note(nodeId, answer, { version, name }, signal).catch((error: unknown) => {
      // Ignore a full disk on the leader: the user may be listing volumes to find what fills it.
      if (!isSwarmError(error, "exhausted")) throw error;
    });
  const found = await askForVolumes(modules, request, signal, onAnswer);
  return {
    ...found,
    volumes: forCaller(modules, found.volumes),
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
    (copy) =>
      (name === "" || copy.name === name) &&
      (nodeId === "" || copy.nodeId === nodeId) &&
      !isRetired(view, copy),
  );
  return forCaller(modules, copies.map(unlisted));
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
    ({ record }) => record && !listed.has(record.id) && hasExisted(record),
  );
  return { ...found, volumes: [...found.volumes, ...others] };
}
