/** How available a swarm's services are, and what the reboot of a node would cost. Pure. */
import { conditionLine, troublesOf } from "../../contract/views/conditions.ts";
import { containerSpecs } from "../../contract/views/containers.ts";
import { quorumNow } from "../views/quorum.ts";
import {
  countOf,
  isJob,
  isWanted,
  nodeName,
  reasonOf,
  serviceName,
  tasksByService,
  type Swarm,
} from "../../contract/views/swarm.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import { cleanPath } from "../../contract/bind-mount.ts";
import type { NodeLoss } from "../../contract/api/skep-types.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import { namesText } from "../../lib/counted.ts";
import { directoriesLeftOn, volumesLeftOn } from "../../contract/views/volumes.ts";
import { readiness } from "./membership.ts";

/** With fewer managers, none can be off without ending the quorum. */
const MANAGERS_TO_SPARE_ONE = 3;

/** The state that has to return after a node was disturbed. */
export interface Baseline {
  /** The number of ready tasks, by the id of the service. */
  readonly ready: Readonly<Record<string, number>>;
  /** The reasons of the node's conditions. */
  readonly conditions: readonly string[];
  /** The paths at which it has network file systems that services use. */
  readonly shares?: readonly string[] | undefined;
}

/** How many of a service's slots have a ready task. */
interface Availability {
  readonly id: string;
  readonly name: string;
  readonly ready: number;
  readonly goal: number;
  /** Why one of its tasks is not ready; may be empty. */
  readonly reason: string;
}

/**
 * The availability of all services but jobs, whose tasks end by design. A task counts only on a node that is ready.
 * @param ended tasks that are known to have ended, although their node may not have reported that yet
 */
export function availabilityOf(
  swarm: Swarm,
  ended: readonly string[] = [],
): readonly Availability[] {
  const up = new Set(swarm.nodes.flatMap(({ ID, Status }) => (Status.State === "ready" ? ID : [])));
  const isReady = ({ ID, NodeID = "", DesiredState, Status, NotReady, Paused }: Task): boolean =>
    DesiredState === "running" &&
    Status.State === "running" &&
    !NotReady &&
    !Paused &&
    up.has(NodeID) &&
    !ended.includes(ID);
  const wanted = tasksByService(swarm.tasks.filter(isWanted));
  const services = swarm.services.filter((service) => !isJob(service));
  return services.map((service) => {
    const tasks = wanted.get(service.ID) ?? [];
    const late = tasks.find((task) => !isReady(task));
    return {
      id: service.ID,
      name: serviceName(service),
      // A task and its successor may overlap.
      ready: new Set(tasks.filter(isReady).map(placeOf)).size,
      goal: countOf(service, tasks).goal,
      reason: late ? reasonOf(late) : "",
    };
  });
}

/** The present state, as the baseline for disturbing `node`. */
export function baselineOf(swarm: Swarm, node: Node): Baseline {
  return {
    ready: Object.fromEntries(availabilityOf(swarm).map(({ id, ready }) => [id, ready])),
    conditions: troublesOf(node).map(({ Reason }) => Reason),
    shares: node.Description?.NetworkPaths,
  };
}

/** Whether a service still mounts the path, or something in it. Nodes report only on those. */
function isMounted({ services }: Swarm, path: string): boolean {
  const mounts = services
    .flatMap(({ Spec }) => containerSpecs(Spec))
    .flatMap(({ Mounts }) => Mounts ?? []);
  return mounts.some(({ Source, VolumeOptions }) =>
    [Source, VolumeOptions?.DriverConfig?.Options?.["device"]].some(
      (one) => one && `${cleanPath(one)}/`.startsWith(`${path}/`),
    ),
  );
}

/** True if the node is ready and nothing is worse than `before`. Otherwise what is missing, with the next command. */
export function recovery(
  swarm: Swarm,
  node: Node,
  before: Baseline,
  ended: readonly string[],
): true | string {
  const state = readiness(node);
  if (state !== true) return `${state}. Next: journalctl -u swarmd, on ${nodeName(node)}`;
  const trouble = troublesOf(node).find(({ Reason }) => !before.conditions.includes(Reason));
  if (trouble) return `${conditionLine(trouble)}. Next: swarm doctor`;
  // Check the network file systems separately. Tasks that need one have started on other nodes, so the task counts
  // would show its loss only once the last node has lost it too.
  const share = before.shares?.find(
    (path) => !node.Description?.NetworkPaths?.includes(path) && isMounted(swarm, path),
  );
  if (share)
    return `the network file system at ${share} is not mounted again. Next: mount it on ${nodeName(node)}, and check /etc/fstab`;
  // A service may have been scaled down meanwhile.
  const short = availabilityOf(swarm, ended).find(
    ({ id, ready, goal }) => ready < Math.min(goal, before.ready[id] ?? 0),
  );
  if (!short) return true;
  const { id, name, ready, reason } = short;
  const counts = `${ready} of its ${before.ready[id]} tasks ready again`;
  return `service ${name} has ${counts}${reason && ` (${reason})`}. Next: swarm service ps ${name}`;
}

/** Says that a node has recovered. It names the services that are not well, even if they were not before. */
export function recoveredText(swarm: Swarm): string {
  const short = availabilityOf(swarm)
    .filter(({ ready, goal }) => ready < goal)
    .map(({ name, ready, goal }) => `${name} has only ${ready} of ${goal} tasks ready`);
  const emptied = new Set(
    swarm.tasks
      .filter((task) => volumesLeftOn(task) !== "" || directoriesLeftOn(task).length > 0)
      .map(({ ServiceID }) => ServiceID),
  );
  const withoutData = swarm.services
    .filter(({ ID }) => emptied.has(ID))
    .map((service) => `${serviceName(service)} runs without its earlier data`);
  const troubles = [...short, ...withoutData];
  return troubles.length === 0
    ? "ready, and all services are as available as before"
    : `ready, but ${namesText(troubles)}. Next: swarm doctor`;
}

/** Why the node must not go down now, with the next command; undefined if it may. */
export function refusalOf(
  nodes: readonly Node[],
  node: Node,
  { Services }: NodeLoss,
  isForced: boolean,
): string | undefined {
  const state = readiness(node);
  if (state !== true) return `${state}. Next: swarm doctor`;
  const { total, up, spare } = quorumNow(nodes);
  if (node.ManagerStatus && spare < 1 && total >= MANAGERS_TO_SPARE_ONE)
    return `the swarm would lose its quorum: only ${up} of ${total} managers are up. Next: swarm node ls`;
  const broken = Services.flatMap(({ BelowMinimum }) => BelowMinimum || []);
  if (broken.length === 0 || isForced) return undefined;
  return `${broken.join("; ")}. Next: swarm service ls, or add --force to accept that`;
}

/** What will not work while the node is off. */
export function outagesOf(
  nodes: readonly Node[],
  node: Node,
  { Services }: NodeLoss,
): readonly string[] {
  const during = `while ${nodeName(node)} reboots`;
  // The forecast is for a node that is lost. During a reboot, a task waits for its local volumes instead of moving.
  const outages = Services.flatMap(({ Name, Untouched, Lost, Moved, Volumes, Replicas = [] }) => {
    const waiting = Replicas.filter(({ Stops }) => Stops).map(({ Slot }) => `${Name}.${Slot}`);
    if (Replicas.length > 0 && Replicas.every(({ MayWait }) => MayWait))
      return `${namesText(waiting)} may be down ${during}, for files in its image's volume`;
    const hasData = waiting.length > 0 || Volumes !== undefined;
    if (Untouched === 0 && (Moved === 0 ? Lost > 0 : hasData))
      return `service ${Name} is unavailable ${during}`;
    return waiting.length > 0 ? `${namesText(waiting)} will be down ${during}` : [];
  });
  if (!node.ManagerStatus || quorumNow(nodes).total >= MANAGERS_TO_SPARE_ONE) return outages;
  const pause = `the swarm has no quorum ${during}, because it has fewer than three managers: other nodes keep their tasks, but nothing can be changed or replaced`;
  return [...outages, pause];
}
