/** Whether a service's replicas wait for the node with their data, or may start without it. */
import {
  VolumePolicy,
  type Cluster,
  type Node,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from "../../proto/generated.ts";
import { nodeFits } from "../constraint.ts";
import { hasImageData } from "./image-data.ts";
import { linkedServices } from "./linked-services.ts";
import { storageOf } from "./task-storage.ts";
import { hasRegistered, isDrained, type NodeLookup } from "../task-state.ts";
import type { VolumeLookup } from "./volume-copies.ts";

/** The inputs that determine where a service's tasks find their data. */
export interface DataContext {
  readonly service: Service;
  readonly cluster: Cluster | undefined;
  readonly node: NodeLookup;
  readonly volumes: VolumeLookup;
  /** Whether a task with this spec no longer waits for the node. */
  readonly isGivenUp: (nodeId: string, spec: TaskSpec | null) => boolean;
}

type Subject = Pick<DataContext, "service" | "cluster" | "volumes">;

/** Whether the service asks for each replica to stay on its node, whatever happens to that node. */
export function isSticky(service: Service | undefined): boolean {
  return service?.spec?.task?.placement?.stickyVolumes ?? false;
}

/**
 * Whether the volume policy `wait` applies to a service: its replicas never start without their data. A service can opt
 * out of the default, but not of an admin's setting.
 */
export function hasWaitPolicy(
  spec: ServiceSpec | null | undefined,
  cluster: Cluster | undefined,
): boolean {
  if (cluster?.spec?.volumePolicy === VolumePolicy.WAIT) return true;
  return !cluster?.spec?.startsEmpty && !spec?.task?.placement?.startsEmpty;
}

/**
 * The policy that services without their own setting can rely on. Each leader applies its own default, and a node's
 * outage can elect any manager. So the default counts as `wait` only if every manager reports that.
 */
export function policyInForce({ spec }: Cluster, nodes: readonly Node[]): "wait" | "start-empty" {
  if (spec?.volumePolicy === VolumePolicy.WAIT) return "wait";
  return managersWaitByDefault(nodes) && !spec?.startsEmpty ? "wait" : "start-empty";
}

/** False while a manager of release 0.6.0 can lead. */
export function managersWaitByDefault(nodes: readonly Node[]): boolean {
  const managers = nodes.filter((node) => node.managerStatus && hasRegistered(node));
  return managers.every((one) => one.description?.waitsByDefault);
}

/** Whether the policy forbids a replica of the service to start without its data. */
export function mustWait({ service, cluster, volumes }: Subject): boolean {
  if (!hasWaitPolicy(service.spec, cluster)) return false;
  const { holdsReplica, disposable } = storageOf(service.spec?.task);
  if (holdsReplica || hasImageData(service, volumes)) return true;
  if (disposable.length === 0) return false;
  // A disposable volume (one with only temporary files or logs) that two services share, as for a socket, works only
  // while both are on one node.
  return linkedServices(service, volumes).some(
    ({ spec }) => storageOf(spec?.task).holdsReplica && hasWaitPolicy(spec, cluster),
  );
}

/** Whether the replicas of the service stay with their data: by its own setting, or by the policy. */
export function staysWithData(subject: Subject): boolean {
  return isSticky(subject.service) || mustWait(subject);
}

/** Whether a task of the service should wait for `host`, which has its data. */
export function waitsFor(ctx: DataContext, host: Node): boolean {
  return staysWithData(ctx) || mayReturnTo(ctx, host);
}

/** Whether `host` can take a task of the service now, or may do so within the task's grace period. */
export function mayReturnTo(ctx: DataContext, host: Node): boolean {
  const spec = ctx.service.spec?.task ?? null;
  const { constraints = [], scheduler = "" } = spec?.placement ?? {};
  if (scheduler !== "" || isDrained(host) || !nodeFits(host, constraints)) return false;
  return !ctx.isGivenUp(host.id, spec);
}
