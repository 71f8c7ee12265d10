/** Removes one copy of a volume, unless its data is needed. */
import {
  failedPrecondition,
  invalid,
  isSwarmError,
  SwarmError,
  unavailable,
} from "../../lib/errors.ts";
import { isAnonymousName } from "../../contract/local-volume.ts";
import { isCurrent, isOnItsNode, isOutdated, roleOf } from "../../model/data/copy-state.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import {
  NodeState,
  PruneClass,
  VolumeWorkStep,
  type Inventory,
  type NeededVolume,
  type NodeVolume,
  type UserVolumeWork,
} from "../../proto/generated.ts";
import { decidedBy } from "../store/asker.ts";
import type { StoreView } from "../store/tables.ts";
import { leaseVolume } from "./incoming.ts";
import { listVolumes, recordedVolumes, shownVolumes } from "./inventory.ts";
import type { Client } from "../node-work/client.ts";
import type { DataModules } from "./modules.ts";
import { forget } from "./records/operation-records.ts";
import { described } from "./records/listing.ts";
import {
  hasName,
  originalOf,
  protectorsOf,
  pruneClassOf,
  successorsOf,
  withProtection,
  type ListedVolume,
} from "./records/removal.ts";
import { replicaName, usersOf } from "./replicas.ts";
import { mustOwnAlone, mustOwnServices } from "./team-scope.ts";
import { mayBeNeededBy } from "./records/needs.ts";

/**
 * Whether a move, backup or restore is using the copy. A temporary volume that receives new data for the volume NAME
 * (`NAME.skep-incoming`) or keeps its earlier data (`NAME.skep-replaced-TIME`) is also busy while NAME is.
 */
function isBusy({ leases }: DataModules, { nodeId, volume }: ListedVolume): boolean {
  return leases.has(copyId(nodeId, volume)) || leases.has(copyId(nodeId, originalOf(volume)));
}

/** Adds to each volume whether its removal needs a flag, and whether it is pruned. */
export function withRemovals(modules: DataModules, inventory: Inventory): Inventory {
  const { view } = modules.store;
  const volumes = inventory.volumes.filter(hasName).map((one) => ({
    ...withProtection(view, one),
    pruneClass: isBusy(modules, one) ? PruneClass.KEPT : pruneClassOf(view, one),
  }));
  return { ...inventory, volumes };
}

/**
 * The volumes of a node's engine that its Docker clients must not remove; with a name, only that one.
 * @throws SwarmError `unavailable` if the node does not list its volumes
 */
export async function neededVolumes(
  modules: DataModules,
  nodeId: string,
  name: string,
  signal: AbortSignal,
): Promise<readonly NeededVolume[]> {
  // An empty reference would mean all nodes.
  if (!modules.store.view.node.get(nodeId))
    throw new SwarmError("denied", "only a node of the swarm may ask about its volumes");
  const query = { name, node: nodeId, withSizes: false };
  const { volumes, skippedNodes } = await listVolumes(modules, query, signal);
  if (skippedNodes[0]) throw unavailable(skippedNodes[0].reason);
  return volumes.filter(hasName).flatMap((one) => {
    if (one.volume.runtime !== "docker") return [];
    const neededBy = protectorsOf(modules.store.view, one);
    return neededBy.length > 0 || isBusy(modules, one) ? [{ name: one.volume.name, neededBy }] : [];
  });
}

function hostOf({ nodes }: DataModules, { nodeId, record }: NodeVolume): string {
  return record?.hostname || nodes.nameOf(nodeId);
}

function isNode(view: StoreView, ref: string): boolean {
  try {
    view.node.resolve(ref);
    return true;
  } catch (error) {
    if (isSwarmError(error, "not-found")) return false;
    throw error;
  }
}

function stateText(view: StoreView, { nodeId, record, isUnlisted }: NodeVolume): string {
  if (!view.node.get(nodeId)) return `removed node ${nodeId}`;
  if (!record) return "state unknown";
  if (isUnlisted && !isOnItsNode(record)) return "deleted";
  const role = isCurrent(record) ? "current" : roleOf(record).replace("-", " ");
  return role + (isUnlisted ? ", not reachable" : "");
}

function ambiguous(modules: DataModules, name: string, all: readonly ListedVolume[]): SwarmError {
  const isOneNode = new Set(all.map(({ nodeId }) => nodeId)).size === 1;
  const places = all.map((one) => {
    const place = isOneNode ? one.volume.runtime : hostOf(modules, one);
    return `${place} (${stateText(modules.store.view, one)})`;
  });
  const [how, flag] = isOneNode ? ["in two runtimes,", "--runtime"] : ["on", "--node"];
  const text = `there is a volume ${name} ${how} ${places.toSorted().join(", ")}: choose one with ${flag}`;
  return invalid(text);
}

/** The one copy that the user means. It is unlisted if only its record is left (deleted, or its node removed). */
async function find(
  { volume, node, force }: UserVolumeWork,
  modules: DataModules,
  signal: AbortSignal,
): Promise<ListedVolume> {
  const { name = "", runtime = "" } = volume ?? {};
  if (name === "") throw invalid("name a volume");
  const { store } = modules;
  const onRemoved =
    node === ""
      ? []
      : recordedVolumes(modules, { name, node: "", troubled: false }).filter(
          ({ nodeId, record }) =>
            !store.view.node.get(nodeId) && (node === nodeId || node === record?.hostname),
        );
  const { volumes, skippedNodes } =
    onRemoved.length > 0 && !isNode(store.view, node)
      ? { volumes: [], skippedNodes: [] }
      : await shownVolumes(modules, { name, node, withSizes: false }, signal);
  const all = [...volumes, ...onRemoved]
    .filter(hasName)
    .filter((one) => runtime === "" || one.volume.runtime === runtime);
  const listed = all.filter(({ isUnlisted }) => !isUnlisted);
  const [silent] = skippedNodes;
  if (silent && listed.length < 2)
    throw unavailable(silent.reason + (node ? "" : ". Name the node with --node"));
  // With `force`, the user may mean a record without a volume, so records count as candidates too.
  const [found, other] = force || listed.length === 0 ? all : listed;
  if (other) throw ambiguous(modules, name, all);
  if (found) return found;
  const where = node === "" ? "no node has a" : `node ${node} has no`;
  throw new SwarmError("not-found", `${where} volume ${name}. Next: swarm volume ls`);
}

/** Asks the nodes with the newer copies whether they still have them. */
async function refreshSuccessors(
  modules: DataModules,
  { volume }: ListedVolume,
  signal: AbortSignal,
): Promise<void> {
  const { store } = modules;
  const { name } = originalOf(volume);
  const onNodes = successorsOf(store.view, volume).filter(({ nodeId }) =>
    store.view.node.get(nodeId),
  );
  await Promise.all(
    onNodes.map(async ({ nodeId }) => {
      const { skippedNodes } = await listVolumes(
        modules,
        { name, node: nodeId, withSizes: false },
        signal,
      );
      // A node that the store already shows as not ready is no error here: `mustBeRemovable` treats its copy as
      // unreachable.
      if (skippedNodes[0] && store.view.node.get(nodeId)?.status?.state === NodeState.READY)
        throw unavailable(
          `the newer copy of volume ${name} cannot be checked: ${skippedNodes[0].reason}. Try again, or add --force`,
        );
    }),
  );
}

/** Checks the copy against the present state of the store. */
function mustBeRemovable(request: UserVolumeWork, modules: DataModules, found: ListedVolume): void {
  const { view } = modules.store;
  const { nodeId, volume } = found;
  const now = { ...found, ...described(view, [found])[0], volume };
  const what = `volume ${volume.name} on node ${hostOf(modules, now)}`;
  const node = view.node.get(nodeId);
  const [task] = node && !now.isUnlisted ? usersOf(view, node, volume) : [];
  if (task)
    throw failedPrecondition(
      `${replicaName(task)} uses volume ${volume.name}: remove or move it first`,
    );
  if (request.force) return;
  if (now.isUnlisted)
    throw new SwarmError(
      "not-found",
      `only the record of ${what} is left (${stateText(view, now)}). To drop it, add --force`,
      { details: { reason: "no-such-copy", name: volume.name } },
    );
  const names = protectorsOf(view, now).join(", ");
  if (names !== "") {
    const why =
      now.record && isOutdated(now.record)
        ? `may be the last copy of the data of ${names}, because a newer one is deleted, empty or out of reach`
        : `has data that ${names} may need (${stateText(view, now)})`;
    throw failedPrecondition(
      `${what} ${why}. Next: swarm volume ls. To delete the data anyway: swarm volume rm --force --node ${hostOf(modules, now)} ${volume.name}`,
      { details: { reason: "data-needed", name: names } },
    );
  }
  const isPruned = [PruneClass.OUTDATED, request.pruneClass].includes(pruneClassOf(view, now));
  if (request.pruneClass !== PruneClass.KEPT && !isPruned)
    throw failedPrecondition(
      `${what} has changed since it was listed, and is kept. Next: swarm volume ls`,
      { details: { reason: "changed-meanwhile", kind: "volume", name: volume.name } },
    );
}

/**
 * Removes a copy that no task uses, and its record.
 * @throws SwarmError `failed-precondition` if an existing service needs its data, unless the request has `force`
 */
export async function removeVolume(
  request: UserVolumeWork,
  modules: DataModules,
  { signal }: Pick<Client, "signal">,
): Promise<void> {
  const { store, records, nodes } = modules;
  const found = await find(request, modules, signal);
  const { nodeId, volume, record } = found;
  const original = originalOf(volume);
  using _ = leaseVolume(modules, found);
  // `NAME.skep-incoming` and `NAME.skep-replaced-TIME` belong to a move or restore of the volume NAME. To remove one of
  // them, lease NAME too, so that no such operation runs meanwhile.
  using _original =
    original.name === volume.name ? undefined : leaseVolume(modules, { nodeId, volume: original });
  // An outdated copy is dispensable only if a newer one still exists. The records may be behind, so its node is asked.
  if (record && isOutdated(record) && !request.force)
    await refreshSuccessors(modules, found, signal);
  mustOwnAlone(modules, found);
  // Check ownership first, because the error of `mustBeRemovable` would reveal these services' names.
  if (record && !isOutdated(record) && !request.force)
    mustOwnServices(modules, mayBeNeededBy(store.view, record));
  mustBeRemovable(request, modules, found);
  if (!found.isUnlisted) {
    if (!isAnonymousName(volume.name)) await records.lock(found, signal);
    // A task may have been placed on the copy before it was locked.
    mustBeRemovable(request, modules, found);
    await nodes.onVolume(found, { step: VolumeWorkStep.REMOVE }, signal);
  }
  // The record goes last. Data without its record would be found again as a current copy.
  await store.update((tx) => forget(tx, found), decidedBy("the removal of a volume", signal));
}
