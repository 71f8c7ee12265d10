/** Whether a service's replicas wait for the node with their data, or may start without it. */
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import {
  VolumePolicy,
  type Cluster,
  type Node,
  type Service,
  type ServiceSpec,
  type TaskSpec,
} from "../../proto/generated.ts";
import { nodeFits } from "../constraint.ts";
import { labelOf } from "../owner.ts";
import { storageOf } from "./task-storage.ts";
import { hasRegistered, isDrained, type NodeLookup } from "../task-state.ts";

/** The inputs that determine where a service's tasks find their data. */
export interface DataContext {
  readonly service: Service;
  readonly cluster: Cluster | undefined;
  readonly node: NodeLookup;
  /** Whether a task with this spec no longer waits for the node. */
  readonly isGivenUp: (nodeId: string, spec: TaskSpec | null) => boolean;
}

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

/** Whether the swarm gives the service the policy `wait`. A service can opt out of the default, but not of an admin's setting. */
export function waitsBySwarmPolicy(
  spec: ServiceSpec | null | undefined,
  cluster: Cluster | undefined,
): boolean {
  if (cluster?.spec?.volumePolicy === VolumePolicy.WAIT) return true;
  return !cluster?.spec?.startsEmpty && !spec?.task?.placement?.startsEmpty;
}

/**
 * The policy that services without a setting of their own can rely on. The leader applies its own default, and the outage
 * of a node can itself elect any other manager, so the default is `wait` only if every manager describes it so.
 */
export function policyInForce({ spec }: Cluster, nodes: readonly Node[]): "wait" | "start-empty" {
  if (spec?.volumePolicy === VolumePolicy.WAIT) return "wait";
  const managers = nodes.filter((node) => node.managerStatus && hasRegistered(node));
  const waits = managers.every((one) => one.description?.waitsByDefault);
  return waits && !spec?.startsEmpty ? "wait" : "start-empty";
}

/** Whether the policy `wait` applies to a service: as that of the cluster, or of Compose mode. */
export function hasWaitPolicy(
  spec: ServiceSpec | null | undefined,
  cluster: Cluster | undefined,
): boolean {
  return waitsBySwarmPolicy(spec, cluster) || waitsInComposeMode(spec);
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
