/**
 * Decides which nodes may store a backup set (one backup of all volumes of a replica) unencrypted. A `--backup-dir`
 * gives no such right, because any worker can claim to have one.
 */
import { parseBackupId } from "../../contract/backup-id.ts";
import { volumeOf } from "../../model/backup-sets.ts";
import { nodeFits } from "../../model/constraint.ts";
import { activeClaims, copyId } from "../../model/data/volume-copies.ts";
import {
  NodeRole,
  type Node,
  type Service,
  type StoredBackup,
  type VolumeCopy,
} from "../../proto/generated.ts";
import type { ReplicaVolumes } from "../store/backup-coverage.ts";
import type { StoreView } from "../store/tables.ts";

function usersOf(view: StoreView, copies: readonly VolumeCopy[]): readonly Service[] {
  return copies.flatMap(activeClaims).flatMap(({ service }) => [...view.service.named(service)]);
}

/** The placement constraints of all `services`. Undefined if one uses an external scheduler, whose rules Skep does not know. */
function constraintsOf(services: readonly Service[]): readonly string[] | undefined {
  const placements = services.flatMap(({ spec }) => spec?.task?.placement ?? []);
  if (placements.some(({ scheduler }) => scheduler !== "")) return undefined;
  return [...new Set(placements.flatMap(({ constraints }) => constraints))];
}

/** The constraints of every service that uses the volumes of `own`; undefined if they are not known. */
export function constraintsFor(
  view: StoreView,
  serviceId: string,
  own: ReplicaVolumes,
): readonly string[] | undefined {
  const service = view.service.get(serviceId);
  const copies = own.volumes.flatMap((one) => view.volumeCopy.get(copyId(own.nodeId, one)) ?? []);
  return service && constraintsOf([service, ...usersOf(view, copies)]);
}

function admits(constraints: readonly string[] | undefined, node: Node): boolean {
  if (node.role === NodeRole.MANAGER) return true;
  return constraints !== undefined && nodeFits(node, constraints);
}

/**
 * Whether the node may read a new set of the volumes `own`: it has those volumes, is a manager, or may run every
 * service that uses them.
 */
export function mayRead(
  view: StoreView,
  node: Node,
  serviceId: string,
  own: ReplicaVolumes,
): boolean {
  return node.id === own.nodeId || admits(constraintsFor(view, serviceId, own), node);
}

/** The volume copies from which the set of `file` was made, and those to which their data has moved since. */
function copiesBehind(view: StoreView, file: StoredBackup): readonly VolumeCopy[] {
  return [...new Set([volumeOf(file), ...file.setVolumes])]
    .flatMap((name) => [...view.volumeCopy.named(name)])
    .filter(
      ({ nodeId, dataId }) =>
        nodeId === file.sourceNodeId || (dataId !== "" && dataId === file.dataId),
    );
}

export interface Readers {
  /** The nodes that have the volumes from which the set was made. */
  readonly homeIds: readonly string[];
  readonly includes: (node: Node) => boolean;
}

/**
 * The nodes that may read the stored set of `file`. The rule is that of {@link mayRead}, with both the current
 * constraints and those recorded in the set. So removing the service neither exposes its sets to more nodes, nor causes
 * their relocation.
 * @param service undefined if it was removed
 */
export function readersOf(
  view: StoreView,
  file: StoredBackup,
  service: Service | undefined,
): Readers {
  const copies = copiesBehind(view, file);
  const homeIds = copies.map(({ nodeId }) => nodeId);
  const today = constraintsOf([...(service ? [service] : []), ...usersOf(view, copies)]);
  const all =
    today && (service || file.knowsConstraints) ? [...today, ...file.constraints] : undefined;
  return { homeIds, includes: (node) => homeIds.includes(node.id) || admits(all, node) };
}

export function isPlain({ id, isSealed }: StoredBackup): boolean {
  return !isSealed && !parseBackupId(id)?.isEncrypted;
}
