/** Which nodes may read the backups of a service. */
import { parseBackupId } from "../../contract/backup-id.ts";
import { nodeFits } from "../../model/constraint.ts";
import { activeClaims, copyId } from "../../model/data/volume-copies.ts";
import { NodeRole, type Node, type Service, type VolumeName } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";

interface Volumes {
  readonly nodeId: string;
  readonly volumes: readonly VolumeName[];
}

/**
 * Whether the node may have the files of `own` in plain text: it is a manager, or may run every service that uses them.
 * A `--backup-dir` does not count, because any worker can claim to have one.
 */
export function mayRead(view: StoreView, node: Node, serviceId: string, own: Volumes): boolean {
  if (node.id === own.nodeId || node.role === NodeRole.MANAGER) return true;
  const users = own.volumes
    .flatMap((volume) => view.volumeCopy.get(copyId(own.nodeId, volume)) ?? [])
    .flatMap(activeClaims)
    .flatMap(({ service }) => [...view.service.named(service)]);
  return [view.service.get(serviceId), ...users].every((service) => {
    const { constraints = [], scheduler = "" } = service?.spec?.task?.placement ?? {};
    // An external scheduler has rules that Skep does not know.
    return service !== undefined && scheduler === "" && nodeFits(node, constraints);
  });
}

/** The host names of the nodes that can read the latest set of one of `replicas`, and no longer may. */
export function exposedOn(
  view: StoreView,
  service: Service,
  replicas: readonly (Volumes & { readonly place: string })[],
): readonly string[] {
  const names = replicas.flatMap((own) => {
    const kept = service.backupStatus?.keepers[own.place];
    if (!kept || parseBackupId(kept.backupId)?.isEncrypted) return [];
    return kept.readerIds
      .flatMap((id) => (kept.nodeIds.includes(id) && view.node.get(id)) || [])
      .filter((node) => !mayRead(view, node, service.id, own))
      .map((node) => node.description?.hostname || node.id);
  });
  return [...new Set(names)];
}
