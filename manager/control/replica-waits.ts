/** Why a replica waits because of its data, and what ends the wait. The doctor, `service ps` and `task why` all show this. */
import { SLOTS_SHOWN_MAX } from "../../contract/api/extensions.ts";
import { STACK_LABEL } from "../../contract/api/labels.ts";
import {
  emptyStartAdvice,
  joinAgainAdvice,
  OPT_OUT,
  recoveryAdvice,
  rejoinedAdvice,
  sameNameAdvice,
} from "../../contract/lost-data.ts";
import { shellWord } from "../../lib/words.ts";
import { nodeFits } from "../../model/constraint.ts";
import { directoriesBefore } from "../../model/data/task-notes.ts";
import { claimantsOf } from "../../model/data/volume-copies.ts";
import { isSticky } from "../../model/data/volume-policy.ts";
import { isBootAwaited } from "../../model/graces.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { isBlocked } from "../../model/replacement-phase.ts";
import { replicasOf } from "../../model/scale.ts";
import { exclusiveShares, isSilentWriter } from "../../model/stop-rule.ts";
import {
  hasLeftSwarm,
  isDrained,
  isLive,
  isLost,
  isShuttingDown,
  isSilent,
} from "../../model/task-state.ts";
import { linkedServices } from "../../model/data/linked-services.ts";
import { PREEMPTION } from "../../model/wait-reason.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeAvailability,
  NodeRole,
  VolumePolicy,
  VolumeWait,
  type Node,
  type ReplicaWait,
  type Service,
  type Task,
} from "../../proto/generated.ts";
import { ruleContextOf } from "../store/rule-context.ts";
import type { StoreView } from "../store/tables.ts";
import { tasksInSlot, volumeLookupOf } from "../store/volume-lookup.ts";
import {
  copiesUsedBy,
  dataAt,
  hasRejoined,
  isLackOfRoom,
  isMovable,
  lacksOn,
  wouldWait,
  type NodeData,
  type StoredReplica,
} from "./replica-data.ts";

/** A replica, and the node that has its data. */
interface Awaiting extends StoredReplica, NodeData {
  readonly view: StoreView;
  readonly task: Task;
  readonly nodeId: string;
  readonly hostname: string;
}

interface Cause {
  readonly cause: string;
  /** The node's state, phrased to follow "node NAME, which …". */
  readonly state: string;
  readonly next: string;
  readonly alternatives: readonly string[];
  /**
   * Whether another database server is using the data. The label that lets a service start without its data is then not
   * suggested, because it would start a second, empty database.
   * @default false
   */
  readonly isDataInUse?: boolean;
}

const constraintsOf = ({ spec }: Service): readonly string[] =>
  spec?.task?.placement?.constraints ?? [];

const constraintFlags = (texts: readonly string[]): string =>
  texts.map((text) => `--constraint-rm ${shellWord(text)}`).join(" ");

/**
 * Advice for restoring a service from its backup if its constraints match no node that is up; undefined if they match
 * one.
 */
function pinnedRecovery({ view, service, hostname, volumes }: Awaiting): string | undefined {
  const [unmet = []] = [...view.node.all()]
    .filter((node) => !isLost(node))
    .map((node) => constraintsOf(service).filter((text) => !nodeFits(node, [text])))
    .toSorted((a, b) => a.length - b.length);
  if (volumes.length === 0 || unmet.length === 0 || service.spec?.mode !== "replicated")
    return undefined;
  const name = nameOf(service);
  // Scale to 0 while removing the constraints. Otherwise the replica starts with empty volumes, or its update misses
  // the deadline and may be rolled back.
  const recover = `swarm service update -d --replicas 0 ${constraintFlags(unmet)} ${name} && swarm backup recover ${shellWord(hostname)}`;
  // Not chained with `&&`, because the recovery also fails if only other volumes of the node cannot be recovered.
  const start = `swarm service scale ${name}=${replicasOf(service)}`;
  return `restore ${name} from its backup: ${recover}. When its volumes are recovered, even if others are not: ${start}`;
}

/**
 * Whether a service that uses the replica's volumes has a recorded backup. Backups that were uploaded, or predate the
 * service, are not recorded in its status.
 */
function hasKnownBackup(awaiting: Awaiting): boolean {
  const { view, service } = awaiting;
  const users = copiesUsedBy(view, awaiting)
    .flatMap(claimantsOf)
    .flatMap((claim) => [...view.service.named(claim.service)]);
  return [service, ...users].some(
    ({ backupStatus: status }) =>
      status && (status.madeAtMs > 0 || Object.keys(status.keepers).length > 0),
  );
}

/** Whether the replica has no data, and waits only to run beside other services, as in a project on the host's network. */
function followsOthers({ view, service, volumes, directories }: Awaiting): boolean {
  const hasData = volumes.length + directories.length > 0;
  return !hasData && linkedServices(service, volumeLookupOf(view)).length > 0;
}

function lostState(host: Node | undefined): string {
  if (!host) return "was removed";
  if (hasLeftSwarm(host)) return "has left the swarm";
  return isShuttingDown(host) ? "is shut down" : "is down";
}

function lostCause(awaiting: Awaiting, host: Node | undefined): Cause {
  if (host && hasRejoined(awaiting.view, awaiting, host.id)) {
    const next = rejoinedAdvice(host.id, host.spec?.desiredRole === NodeRole.MANAGER);
    return { cause: "down", state: "is down", next, alternatives: [] };
  }
  const data = { ...awaiting, node: awaiting.hostname };
  const hasData = data.volumes.length + data.directories.length > 0;
  // Do not advise removing the node if the replica follows other services: their only data may be on it.
  const withoutData = followsOthers(awaiting)
    ? "follow the advice for that node: swarm doctor"
    : `remove it: swarm node rm ${shellWord(data.node)}`;
  const recovery = pinnedRecovery(awaiting) ?? (recoveryAdvice(data) || withoutData);
  const alternatives = hasData ? [emptyStartAdvice(data)] : [];
  const [directory] = data.volumes.length > 0 ? [] : data.directories;
  const state = lostState(host);
  const isNamesake = (node: Node): boolean => node.description?.hostname === data.node;
  const namesakes = directory ? [...awaiting.view.node.all()].filter(isNamesake) : [];
  const again = namesakes.find((node) => node.id !== host?.id && !isLost(node));
  if (directory && again) {
    const next = sameNameAdvice(directory, namesakes.length > 1 ? again.id : data.node);
    const ways = [`If that is another machine, ${recovery}`, ...alternatives];
    return { cause: host ? "down" : "removed", state, next, alternatives: ways };
  }
  if (!host && data.volumes.length > 0 && !hasKnownBackup(awaiting)) {
    const next = `no backup of its volumes is known, so ${joinAgainAdvice(data)}`;
    const ways = [`If "swarm backup ls" lists an earlier backup, ${recovery}`, ...alternatives];
    return { cause: "removed", state, next, alternatives: ways };
  }
  if (!host) {
    const back = hasData ? [`If the data is still on its disk, ${joinAgainAdvice(data)}`] : [];
    const ways = [...back, ...alternatives];
    return { cause: "removed", state, next: recovery, alternatives: ways };
  }
  if (hasLeftSwarm(host)) {
    const next = `${joinAgainAdvice(data)}. If it is lost, ${recovery}`;
    return { cause: "down", state, next, alternatives };
  }
  const next = `start node ${data.node}. If it is lost, ${recovery}`;
  return { cause: "down", state, next, alternatives };
}

/** The command after which the node meets the constraints: a label for the node if that suffices, or else fewer constraints. */
function constraintCommand({ service, hostname }: Awaiting, unmet: readonly string[]): string {
  const labels = unmet.flatMap((text) => {
    const [, key, value] = /^\s*node\.labels\.([^=!\s]+)\s*==\s*(.*?)\s*$/i.exec(text) ?? [];
    return key ? `--label-add ${shellWord(`${key}=${value}`)}` : [];
  });
  return labels.length === unmet.length
    ? `swarm node update ${labels.join(" ")} ${shellWord(hostname)}`
    : `swarm service update ${constraintFlags(unmet)} ${shellWord(nameOf(service))}`;
}

/** Why a node that is up does not take the task; undefined if it does, or is about to. */
function refusalCause(awaiting: Awaiting, host: Node): Cause | undefined {
  const { view, service, slot, task, hostname } = awaiting;
  const move = `swarm service move ${shellWord(`${nameOf(service)}.${slot}`)}`;
  const canMove = isMovable(view, awaiting, host.id, awaiting);
  const unmet = constraintsOf(service).filter((text) => !nodeFits(host, [text]));
  const activate = `swarm node activate ${shellWord(hostname)}`;
  const isActivated = host.spec?.availability === NodeAvailability.ACTIVE;
  if (unmet.length > 0) {
    const stay = `${isActivated ? "" : `${activate} && `}${constraintCommand(awaiting, unmet)}`;
    return {
      cause: "constraint",
      state: `does not meet the constraint ${unmet.join(", ")}`,
      next: canMove ? move : stay,
      alternatives: canMove ? [`To run it on ${hostname} again: ${stay}`] : [],
    };
  }
  if (!isActivated) {
    const cause = isDrained(host) ? "drained" : "paused";
    const alternatives = canMove ? [`To move it with its data: ${move}`] : [];
    return { cause, state: `is ${cause}`, next: activate, alternatives };
  }
  // The scheduler has not refused the task, or is making room for it.
  const { err = "", refusingFilter } = task.status ?? {};
  if (err === "" || isBlocked(task) || refusingFilter === PREEMPTION) return undefined;
  const lacks = lacksOn(view, task, host);
  // A locked volume needs no advice: the operation that locks it ends by itself.
  if (lacks.length === 0 || lacks.some(({ filter }) => filter === "locked-volume"))
    return undefined;
  const change = lacks.map((lack) => lack.change).join(", and ");
  // Advise a move only if the node merely lacks room. With another fault, such as a failed engine, it may be unable to
  // send the data.
  const movesAway = canMove && lacks.every(isLackOfRoom);
  return {
    cause: "full",
    state: `cannot take it (${lacks.map(({ what }) => what).join(", ")})`,
    next: movesAway ? move : change,
    isDataInUse: lacks.some(({ filter }) => filter === "database-server"),
    alternatives: movesAway ? [`To run it on ${hostname}, ${change}`] : [],
  };
}

/**
 * For a replica that may start without its data: how to end the wait for its node, which may be rebooting. Empty if no
 * reboot is awaited.
 */
function bootAdvice(host: Node | undefined): string {
  // A node that is down without an absence record was evicted or has left, so nobody waits for it.
  if (!host?.status?.absence || !isLost(host) || !isBootAwaited(host)) return "";
  const name = host.description?.hostname || host.id;
  return `if node ${name} is not back within the swarm's --reboot-grace, it starts elsewhere without its data. If that machine is off, do that now: swarm node evict ${shellWord(name)}`;
}

/**
 * What a task waits for if its service may start without its data, but the node with that data may be rebooting; empty
 * for any other task.
 */
export function bootWaitText(view: StoreView, task: Task): string {
  const service = view.service.get(task.serviceId);
  if (!service || task.nodeId !== "" || !isLive(task)) return "";
  const advice = bootAdvice(view.node.get(task.volumeNodeId));
  if (advice === "" || wouldWait(view, { service, slot: task.slot }, task.volumeNodeId)) return "";
  return `the node with its data to boot: ${advice}`;
}

/**
 * Advice on the label that lets the service start without its data; empty if the service already has a volume setting,
 * or the swarm's policy forbids it.
 */
function optOutAdvice({ view, service, nodeId }: Awaiting): readonly string[] {
  const [cluster] = view.cluster.all();
  const isSet = isSticky(service) || service.spec?.task?.placement?.startsEmpty;
  if (isSet || cluster?.spec?.volumePolicy === VolumePolicy.WAIT) return [];
  const inFile = labelOf(service.spec, STACK_LABEL) && " (and the same in its deploy.labels)";
  const command = `swarm service update --label-add ${OPT_OUT} ${shellWord(nameOf(service))}`;
  const then = bootAdvice(view.node.get(nodeId));
  return [`If its data is disposable${inFile}: ${command}${then && `. Then, ${then}`}`];
}

/** The id of the node whose data an unassigned task waits for; empty if it waits for none. */
function awaitedNode(view: StoreView, replica: StoredReplica, task: Task): string {
  if (task.volumeWait !== VolumeWait.LOST) return task.volumeNodeId;
  return copiesUsedBy(view, replica).find(({ nodeId }) => !view.node.get(nodeId))?.nodeId ?? "";
}

function dataWait(view: StoreView, service: Service, task: Task): ReplicaWait | undefined {
  const replica = { service, slot: task.slot };
  const nodeId = task.nodeId || awaitedNode(view, replica, task);
  const host = view.node.get(nodeId);
  const isAway = isLost(host) || isShuttingDown(host);
  // A node that is only silent, as after a change of leader, is usually back before it counts as down.
  if (nodeId === "" || (task.nodeId !== "" ? !isLost(host) : !isAway && isSilent(host)))
    return undefined;
  const data = dataAt(view, replica, nodeId);
  // Even a service that may start without its data leaves a bind-mounted directory behind only if its node fails.
  const keepsDirectory = data.directories.length > 0 && !isAway;
  if (!keepsDirectory && !wouldWait(view, replica, nodeId, !host)) return undefined;
  const recorded = [...copiesUsedBy(view, replica), directoriesBefore(task)].find(
    (copy) => copy?.nodeId === nodeId,
  );
  const hostname = host?.description?.hostname || recorded?.hostname || nodeId;
  const awaiting = { ...replica, ...data, view, task, nodeId, hostname };
  const found = host && !isAway ? refusalCause(awaiting, host) : lostCause(awaiting, host);
  if (!found) return undefined;
  const awaited = followsOthers(awaiting) ? "the services that it runs beside," : "its data";
  return make("ReplicaWait", {
    ...data,
    taskId: task.id,
    slot: task.slot,
    nodeId,
    hostname,
    cause: found.cause,
    reason: `${awaited} on node ${hostname}, which ${found.state}`,
    next: found.next,
    alternatives: [...(found.isDataInUse ? [] : optOutAdvice(awaiting)), ...found.alternatives],
  });
}

function writerWait(view: StoreView, service: Service, task: Task): ReplicaWait | undefined {
  const ctx = ruleContextOf(service, view);
  const writer = tasksInSlot(view, task).find((one) => isSilentWriter(ctx, one));
  if (!writer) return undefined;
  const hostname = view.node.get(writer.nodeId)?.description?.hostname || writer.nodeId;
  return make("ReplicaWait", {
    taskId: task.id,
    slot: task.slot,
    nodeId: writer.nodeId,
    hostname,
    cause: "shared-storage",
    reason: `node ${hostname}, which is silent, and may still write to ${exclusiveShares(ctx, writer).join(", ")}`,
    next: `if that machine is off: swarm node evict ${shellWord(hostname)}`,
  });
}

/** Causes of a wait that only an action on a node ends. Members of a team may not take those, so they need an admin. */
const ADMINS_CAUSES: ReadonlySet<string> = new Set(["down", "drained", "paused", "shared-storage"]);

/** The wait of the task's replica; undefined if it does not wait because of its data. */
export function replicaWaitOf(view: StoreView, task: Task): ReplicaWait | undefined {
  const service = view.service.get(task.serviceId);
  if (!service || service.isOneOff || task.slot === 0 || !isLive(task)) return undefined;
  const wait = dataWait(view, service, task) ?? writerWait(view, service, task);
  const team = service.volumeAccess?.team;
  if (!wait || !team || !ADMINS_CAUSES.has(wait.cause)) return wait;
  return { ...wait, next: `team ${team} needs an admin for this: ${wait.next}` };
}

/**
 * The first waiting replicas of a service. A task on a node that is down counts before its grace period is over.
 * @param onSilentNodes the service's tasks on nodes that do not report
 */
export function replicaWaitsOf(
  view: StoreView,
  service: Service,
  onSilentNodes: readonly Task[],
): readonly ReplicaWait[] {
  const successors = onSilentNodes.flatMap((task) => tasksInSlot(view, task).toReversed());
  const waits = new Map<number, ReplicaWait>();
  for (const task of [...view.task.by("bound", service.id), ...successors]) {
    const wait = waits.has(task.slot) ? undefined : replicaWaitOf(view, task);
    if (wait) waits.set(task.slot, wait);
    if (waits.size >= SLOTS_SHOWN_MAX) break;
  }
  return [...waits.values()].toSorted((a, b) => a.slot - b.slot);
}
