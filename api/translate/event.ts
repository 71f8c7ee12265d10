import { leftVolumesOf } from "../../model/data/task-notes.ts";
import {
  ChangeKind,
  TaskState,
  UpdateStatusState,
  type Node,
  type Service,
  type StoreObject,
  type Task,
  type WatchEvent,
} from "../../proto/generated.ts";
import { replicasOf } from "../../model/scale.ts";
import { taskName } from "../../model/task-name.ts";
import { stateOf } from "../../model/task-state.ts";
import type { ApiVersion } from "../api-version.ts";
import { withoutDropped } from "../version-changes.ts";
import type { Docker, Json } from "./common.ts";
import { AVAILABILITIES, NODE_STATES, REACHABILITIES, ROLES } from "./node.ts";
import { UPDATE_STATES } from "./service.ts";
import { TASK_STATES } from "./task-states.ts";

type Attributes = Readonly<Record<string, string>>;

/** An event of the swarm, without a time. */
export interface SwarmEvent {
  /** node, service, network, secret, config or task. */
  readonly type: string;
  readonly action: "create" | "update" | "remove";
  readonly id: string;
  readonly attributes: Attributes;
}

/** The kinds of objects that have events in Docker. */
export const EVENT_TABLES: readonly string[] = ["node", "service", "network", "secret", "config"];

const ACTIONS: Readonly<Partial<Record<ChangeKind, SwarmEvent["action"]>>> = {
  [ChangeKind.CREATE]: "create",
  [ChangeKind.UPDATE]: "update",
  [ChangeKind.REMOVE]: "remove",
};

/** `<name>.old` and `<name>.new` if the values differ; empty values are omitted. */
function difference(name: string, before: string, after: string): Attributes {
  if (before === after) return {};
  return { ...(before && { [`${name}.old`]: before }), ...(after && { [`${name}.new`]: after }) };
}

function nodeDifferences(before: Node, after: Node): Attributes {
  const words = ({ spec, status, managerStatus }: Node) => ({
    availability: AVAILABILITIES.word(spec?.availability ?? 0),
    role: ROLES.word(spec?.desiredRole ?? 0),
    state: NODE_STATES.word(status?.state ?? 0),
    leader: String(managerStatus?.leader ?? false),
    reachability: managerStatus ? REACHABILITIES.word(managerStatus.reachability) : "",
  });
  const old = words(before);
  const entries = Object.entries(words(after));
  return Object.assign(
    {},
    ...entries.map(([name, word]) => difference(name, old[name as keyof typeof old], word)),
  );
}

/** Why the service was autoscaled, if that is the change. */
function scaleReason(before: Service, after: Service): Attributes {
  const [was, step] = [before, after].map(({ loadScale }) => loadScale?.steps.at(-1));
  return step && step.atMs !== was?.atMs ? { "replicas.reason": step.reason } : {};
}

function serviceDifferences(before: Service, after: Service): Attributes {
  const image = ({ spec }: Service): string =>
    spec?.task?.runtime === "container" ? spec.task.container.image : "";
  const replicas = (service: Service): string => String(replicasOf(service));
  const update = ({ updateStatus }: Service): string =>
    UPDATE_STATES.word(updateStatus?.state ?? UpdateStatusState.UNKNOWN);
  return {
    ...difference("image", image(before), image(after)),
    ...difference("replicas", replicas(before), replicas(after)),
    ...scaleReason(before, after),
    ...difference("updatestate", update(before), update(after)),
  };
}

function taskDifferences(before: Task, after: Task): Attributes {
  const state = ({ status }: Task): string => TASK_STATES.word(status?.state ?? 0);
  return difference("state", state(before), state(after));
}

function differences(before: StoreObject | null, after: StoreObject): Attributes {
  if (before?.object === "node" && after.object === "node")
    return nodeDifferences(before.node, after.node);
  if (before?.object === "service" && after.object === "service")
    return serviceDifferences(before.service, after.service);
  if (before?.object === "task" && after.object === "task")
    return taskDifferences(before.task, after.task);
  return {};
}

function named(object: StoreObject): { readonly id: string; readonly name: string } | undefined {
  switch (object.object) {
    case "node":
      return { id: object.node.id, name: object.node.description?.hostname ?? "" };
    case "service":
      return { id: object.service.id, name: object.service.spec?.annotations?.name ?? "" };
    case "network":
      return { id: object.network.id, name: object.network.spec?.annotations?.name ?? "" };
    case "secret":
      return { id: object.secret.id, name: object.secret.spec?.annotations?.name ?? "" };
    case "config":
      return { id: object.config.id, name: object.config.spec?.annotations?.name ?? "" };
    case "task":
      return { id: object.task.id, name: object.task.annotations?.name ?? "" };
    default:
      return undefined;
  }
}

/** Converts a change of the store to Docker's event; undefined for a change without one. */
export function toSwarmEvent({ kind, object, oldObject }: WatchEvent): SwarmEvent | undefined {
  const action = ACTIONS[kind];
  const subject = object ? named(object) : undefined;
  if (!action || !object?.object || !subject) return undefined;
  const { id, name } = subject;
  return {
    type: object.object,
    action,
    id,
    attributes: { name, ...differences(oldObject, object) },
  };
}

/**
 * A service's event for a task that has begun to run on another node than the one with its slot's volumes; undefined
 * for other changes.
 */
export function toLeftVolumesEvent({ object, oldObject }: WatchEvent): SwarmEvent | undefined {
  if (object?.object !== "task" || oldObject?.object !== "task") return undefined;
  const { task } = object;
  const left = leftVolumesOf(task);
  if (!left || stateOf(task) < TaskState.RUNNING || stateOf(oldObject.task) >= TaskState.RUNNING)
    return undefined;
  if (!task.status?.container || task.status.neverRan) return undefined;
  const attributes = {
    name: task.serviceAnnotations?.name ?? "",
    task: taskName(task),
    "volumes.left-on": left.hostname || left.nodeId,
  };
  return { type: "service", action: "update", id: task.serviceId, attributes };
}

/** `event` as JSON. `timeNano` exceeds 2^53, so it is inserted as text. */
function printEvent(event: object, timeNano: string): string {
  return `${JSON.stringify(event).slice(0, -1)},"timeNano":${timeNano}}`;
}

/** An event of the engine behind Skep, without the fields that the client's version has dropped. */
export function localEventText(text: string, version: ApiVersion | undefined): string {
  const time = /"timeNano":(\d+)/.exec(text)?.[1];
  if (version === undefined || time === undefined) return text;
  const { timeNano: _, ...event } = JSON.parse(text) as Json;
  return printEvent(withoutDropped(version, "event", event), time);
}

export function eventText({ type, action, id, attributes }: SwarmEvent, timeMs: number): string {
  const event: Docker.SwarmEvent = {
    Type: type,
    Action: action,
    Actor: { ID: id, Attributes: attributes },
    scope: "swarm",
    time: Math.floor(timeMs / 1000),
  };
  return printEvent(event, String(BigInt(Math.floor(timeMs)) * 1_000_000n));
}
