/** Whether a replica's next task must run on the node with its data, may run elsewhere, or has to wait. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import {
  VolumePolicy,
  VolumeWait,
  type Cluster,
  type LeftVolumes,
  type Node,
  type Service,
  type ServiceSpec,
  type TaskSpec,
  type VolumeCopy,
} from "../../proto/generated.ts";
import { nodeFits } from "../constraint.ts";
import { importedNode } from "../imported.ts";
import { labelOf } from "../owner.ts";
import { storageOf } from "./task-storage.ts";
import { isDrained, type NodeLookup } from "../task-state.ts";
import { isDeleted } from "./volume-copies.ts";
import { lastUsed, type Location } from "./volume-location.ts";

/** The inputs that determine where a service's tasks find their data. */
export interface DataContext {
  readonly service: Service;
  readonly cluster: Cluster | undefined;
  readonly node: NodeLookup;
  /** Whether a task with this spec no longer waits for the node. */
  readonly isGivenUp: (nodeId: string, spec: TaskSpec | null) => boolean;
}

/** The fields of a new task that concern its slot's data. */
export interface Binding {
  /** The only node that may run it; empty = any. */
  readonly volumeNodeId: string;
  readonly leftVolumes: LeftVolumes | null;
  readonly volumeWait: VolumeWait;
}

/** A task that may run anywhere, and leaves nothing behind. */
export const UNBOUND: Binding = {
  volumeNodeId: "",
  leftVolumes: null,
  volumeWait: VolumeWait.NONE,
};

type Subject = Pick<DataContext, "service" | "cluster">;

/** Whether the service asks for each replica to stay on its node, whatever happens to that node. */
export function isSticky(service: Service | undefined): boolean {
  return service?.spec?.task?.placement?.stickyVolumes ?? false;
}

/** Whether Compose mode gives the service the policy `wait`. */
export function waitsInComposeMode(spec: ServiceSpec | null | undefined): boolean {
  if (!spec || labelOf(spec, COMPOSE_LABEL) !== "true") return false;
  const { stickyVolumes, sharedDirectories, startsEmpty } = spec.task?.placement ?? {};
  // Compose mode makes every replicated service with data sticky. One without the label has had it cleared by its user.
  return spec.mode === "replicated" ? Boolean(stickyVolumes || sharedDirectories) : !startsEmpty;
}

/** Whether the policy `wait` applies to a service: as that of the cluster, or of Compose mode. */
export function hasWaitPolicy(
  spec: ServiceSpec | null | undefined,
  cluster: Cluster | undefined,
): boolean {
  return cluster?.spec?.volumePolicy === VolumePolicy.WAIT || waitsInComposeMode(spec);
}

/** Whether the policy forbids a replica of the service to start without its data. */
export function mustWait({ service: { spec }, cluster }: Subject): boolean {
  return storageOf(spec?.task).kind === "node" && hasWaitPolicy(spec, cluster);
}

/** Whether the replicas of the service stay with their data: by its own setting, or by the policy. */
export function staysWithData(subject: Subject): boolean {
  return isSticky(subject.service) || mustWait(subject);
}

/** Whether a task of the service should wait for `host`, which has its data. */
export function waitsFor(ctx: DataContext, host: Node): boolean {
  if (staysWithData(ctx)) return true;
  const spec = ctx.service.spec?.task ?? null;
  const { constraints = [], scheduler = "" } = spec?.placement ?? {};
  if (scheduler !== "" || isDrained(host) || !nodeFits(host, constraints)) return false;
  return !ctx.isGivenUp(host.id, spec);
}

/** The binding of an imported slot that has not run yet to its original node, if the slot waits for that node. */
export function importedBinding(ctx: DataContext, slot: number): Binding | undefined {
  const node = ctx.node(importedNode(ctx.service, slot));
  return node && waitsFor(ctx, node) ? { ...UNBOUND, volumeNodeId: node.id } : undefined;
}

function leaving(copy: VolumeCopy | undefined): LeftVolumes | null {
  return copy && !isDeleted(copy) ? { nodeId: copy.nodeId, hostname: copy.hostname } : null;
}

/**
 * The binding of a replica whose volumes are at `locations`; undefined if none of them has a copy yet.
 * @param mayLeave whether it has given up waiting for room on the node with its data
 */
export function bindingTo(
  ctx: DataContext,
  locations: readonly Location[],
  mayLeave: boolean,
): Binding | undefined {
  const waiting = (volumeWait: VolumeWait): Binding => ({ ...UNBOUND, volumeWait });
  // 1. Never guess, because a start on the wrong copy makes that one current. The task waits while a disk may still
  // correct the records, or while several copies could be its own.
  if (locations.some(({ isUnconfirmed }) => isUnconfirmed)) return waiting(VolumeWait.UNCONFIRMED);
  if (locations.some(({ own, found }) => !own && found.length > 1))
    return waiting(VolumeWait.UNCLEAR);
  // 2. A task has one node, so one volume decides for all: the one whose own copy was used last, or else the first
  // that has exactly one candidate.
  const own = lastUsed(locations.flatMap((one) => one.own ?? []));
  const main = locations.find((one) => (own ? one.own === own : one.found.length === 1));
  if (!main) return undefined;
  const other = main.found.length === 1 ? main.found[0] : undefined;
  // The default policy accepts the loss of a node, but not that of data which may still be somewhere.
  const lacksCopy = locations.some((one) => one.own?.hasGoneBack && isDeleted(one.own));
  const needsData = mustWait(ctx) || (lacksCopy && !ctx.service.spec?.needsNoBackup);
  // A copy that was left behind is older, and after something has gone back in time, any other may be.
  const spare = (other === main.left || lacksCopy) && own && needsData ? undefined : other;
  const exists = (copy: VolumeCopy): boolean =>
    !isDeleted(copy) && ctx.node(copy.nodeId) !== undefined;
  const isAwaited = ({ nodeId }: VolumeCopy): boolean => {
    const host = ctx.node(nodeId);
    return host !== undefined && !mayLeave && waitsFor(ctx, host);
  };
  // 3. The own copy comes before the spare one. Either must exist, on a node that is worth waiting for.
  const choices = [own, spare].filter((copy) => copy !== undefined);
  const target = choices.filter(exists).find(isAwaited);
  const isIncomplete = locations.some(
    (one) => one.own && isDeleted(one.own) && one.own.nodeId === target?.nodeId,
  );
  if ((!target || isIncomplete) && needsData) return waiting(VolumeWait.LOST);
  // 4. Without a target, even a deleted copy keeps the replica on its node. Data on any other node goes into
  // `leftVolumes`, so that a start without it is reported.
  const nodeId = (target ?? choices.find(isAwaited))?.nodeId ?? "";
  const elsewhere = locations
    .flatMap((one) => one.own ?? one.found)
    .find((copy) => copy.nodeId !== nodeId && !isDeleted(copy));
  if (elsewhere && elsewhere !== own && mustWait(ctx)) return waiting(VolumeWait.SPLIT);
  // A recovered copy has the lineage of the one that it replaces. One that was left for a newer copy has none.
  const before = locations
    .flatMap((one) =>
      one.left && !["", one.own?.dataId].includes(one.left.dataId) ? one.left : [],
    )
    .find((copy) => copy.nodeId !== nodeId);
  return { ...UNBOUND, volumeNodeId: nodeId, leftVolumes: leaving(elsewhere ?? before) };
}
