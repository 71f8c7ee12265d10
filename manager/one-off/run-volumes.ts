import { failedPrecondition } from "../../lib/errors.ts";
import { holdsData } from "../../model/data/copy-state.ts";
import { isLocalMount } from "../../model/data/task-storage.ts";
import { nodeScopeOf, replicaOf, volumeAt } from "../../model/data/volume-mounts.ts";
import { workloadOf } from "../../model/workload.ts";
import { make } from "../../proto/codec.ts";
import { type Service, type TaskSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { guardOf, mountKey } from "../../model/data/volume-access.ts";
import { dataOf } from "../store/volume-lookup.ts";

/** The node with the current data of the slot's local volumes; undefined if the slot mounts none. */
function nodeWithData(service: Service, slot: number, view: StoreView): string | undefined {
  const { volumes } = dataOf(view, service, slot);
  if (volumes.length === 0) return undefined;
  const copies = volumes.flatMap(({ own, found }) => own ?? found).filter(holdsData);
  const [nodeId, other] = new Set(copies.map((copy) => copy.nodeId));
  if (nodeId && !other) return nodeId;
  const name = `${service.spec?.annotations?.name}.${slot}`;
  const cause = other
    ? `it is not clear which node has the data of ${name}`
    : `no node has data of ${name}`;
  throw failedPrecondition(`${cause}. Next: swarm volume ls`, {
    details: { reason: other ? "unclear-copy" : "no-such-copy", name },
  });
}

/**
 * The spec of a one-off task with the volumes of a replica, bound to the node that has their current copies.
 * @throws SwarmError `failed-precondition` if there is no such node
 */
export function withVolumesOf(
  spec: TaskSpec,
  service: Service,
  slot: number,
  view: StoreView,
): TaskSpec {
  const { mode } = service.spec ?? {};
  if (mode === "global" || mode === "globalJob")
    throw failedPrecondition(
      "a global service has other volumes on each node: use swarm service exec",
    );
  return withVolumesOn(spec, service, { slot, nodeId: nodeWithData(service, slot, view) }, view);
}

/** The spec of a one-off task with the volumes of a replica, bound to `nodeId`. Without a node, it may run on any. */
export function withVolumesOn(
  spec: TaskSpec,
  service: Service,
  { slot, nodeId }: { readonly slot: number; readonly nodeId: string | undefined },
  view: StoreView,
): TaskSpec {
  const scope = nodeScopeOf(view.node.get(nodeId ?? ""));
  const mounts = (workloadOf(service.spec?.task)?.mounts ?? []).map((mount) =>
    // Expand templates in volume names for the original replica. Otherwise they would get the one-off service's name
    // and slot.
    isLocalMount(mount)
      ? { ...mount, source: volumeAt(mount.source, replicaOf(service, slot), scope).name }
      : mount,
  );
  const constraints = [
    ...(spec.placement?.constraints ?? []),
    ...(nodeId ? [`node.id==${nodeId}`] : []),
  ];
  const placement = make("Placement", { ...spec.placement, constraints, maxReplicas: 0 });
  if (spec.runtime === "process")
    return { ...spec, placement, process: { ...spec.process, mounts } };
  return spec.runtime === "container"
    ? { ...spec, placement, container: { ...spec.container, mounts } }
    : spec;
}

/**
 * The restrictions on the volumes that a one-off task may mount: those of the service, carried over by position. The
 * task's mounts must be those of {@link withVolumesOf}, in the same order.
 */
export function accessOfRun(service: Service, spec: TaskSpec | null): Service["volumeAccess"] {
  const original = replicaOf(service, 1);
  const mounts = workloadOf(spec)?.mounts ?? [];
  const guards = (workloadOf(original.spec)?.mounts ?? []).flatMap((mount, at) => {
    const guard = guardOf(original, mount);
    const own = mounts[at];
    return guard && own ? { ...guard, key: mountKey(spec, own) } : [];
  });
  return service.volumeAccess && { ...service.volumeAccess, guards };
}
