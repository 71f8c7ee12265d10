import type { Names } from "../../client/calls/names.ts";
import { isLive, isWanted } from "../../contract/views/swarm.ts";
import { containerRemarks } from "../../contract/views/task-containers.ts";
import { shortId } from "../../lib/ids.ts";
import { byTime } from "../../contract/views/by-time.ts";
import { placeOf } from "../../contract/views/task-place.ts";
import type { Task } from "../../contract/api/types.ts";
import { ago, capitalize } from "../../lib/ago.ts";
import { byName } from "../../lib/by-name.ts";
import { familiarImage, ellipsis } from "./image.ts";
import { OBJECT, type Listing, type Row } from "./listing.ts";
import { formatPorts } from "../../client/views/ports.ts";

export const TASK_LISTING: Listing<Task> = {
  table:
    "{{.ID}}\t{{.Name}}\t{{.Image}}\t{{.Node}}\t{{.DesiredState}}\t{{.CurrentState}}\t" +
    "{{.Error}}\t{{.Ports}}",
  headers: {
    ID: "ID",
    Name: "NAME",
    Image: "IMAGE",
    Node: "NODE",
    DesiredState: "DESIRED STATE",
    CurrentState: "CURRENT STATE",
    Error: "ERROR",
    Ports: "PORTS",
  },
  quiet: "{{.ID}}",
  wide: {
    ADDRESSES: ({ NetworksAttachments }) =>
      (NetworksAttachments ?? [])
        .flatMap(({ Addresses }) => Addresses ?? [])
        .map((address) => address.replace(/\/\d+$/, ""))
        .join(", "),
    CONTAINER: ({ Status }) => shortId(Status.ContainerStatus?.ContainerID ?? ""),
    "CREATED AT": ({ CreatedAt }) => CreatedAt,
  },
};

const ERROR_COLUMNS = 30;

export interface TaskView extends Names {
  readonly noTrunc: boolean;
  /** In a table, older tasks of a slot are marked as predecessors; elsewhere names are plain. */
  readonly isTable: boolean;
  /** Milliseconds since the epoch. */
  readonly now: number;
  /** The IDs of the services whose latest tasks are marked as stopped. @default none */
  readonly stopped?: ReadonlySet<string> | undefined;
}

/** Rows sorted by name, a slot's current task before its history, and otherwise the newest first. */
export function taskRows(tasks: readonly Task[], view: TaskView): readonly Row[] {
  const named = tasks
    .map((task) => ({ task, name: taskName(task, view) }))
    .toSorted(
      (a, b) =>
        byName(a.name, b.name) ||
        Number(isLive(b.task)) - Number(isLive(a.task)) ||
        byTime(b.task.OrderedAt ?? b.task.CreatedAt, a.task.OrderedAt ?? a.task.CreatedAt),
    );
  const isLatest = (index: number): boolean => named[index - 1]?.name !== named[index]?.name;
  return named.map(({ task, name }, index) => ({
    [OBJECT]: task,
    ID: view.noTrunc ? task.ID : shortId(task.ID),
    Name: view.isTable && !isLatest(index) ? ` \\_ ${name}` : name,
    Image: imageOf(task, view),
    Node: task.NodeID ? view.nodeName(task.NodeID) : "",
    DesiredState:
      capitalize(task.DesiredState) +
      (isLatest(index) && view.stopped?.has(task.ServiceID ?? "") ? " (stopped)" : ""),
    CurrentState: currentState(task, view),
    Error: errorText(task.Status.Err || task.NotReady || "", view.noTrunc),
    Ports: formatPorts(task.Status.PortStatus?.Ports ?? []),
  }));
}

/** The row of a task, followed by one for each of its init steps and sidecars unless the task was replaced. */
export function withContainerRows(row: Row, noTrunc: boolean): readonly Row[] {
  const task = row[OBJECT] as Task;
  const containers = isWanted(task) ? (task.Containers ?? []) : [];
  const rows = containers.map((one): Row => {
    const remarks = containerRemarks(one);
    return {
      ...Object.fromEntries(Object.keys(row).map((field) => [field, ""])),
      [OBJECT]: { ...task, Status: { State: one.State, ContainerStatus: one } } satisfies Task,
      Name: `  + ${one.Name}`,
      Image: noTrunc ? one.Image : familiarImage(one.Image),
      CurrentState: `${capitalize(one.State)}${remarks && ` (${remarks})`}`,
      Error: errorText(one.Err ?? "", noTrunc),
    };
  });
  return [row, ...rows];
}

/** `service.slot`, or `service.node` for a task of a global service; the ID for a task without a service. */
export function taskName(task: Task, view: Pick<TaskView, "serviceName">): string {
  const service = task.ServiceID ? view.serviceName(task.ServiceID) : "";
  if (service === "") return task.Name ?? task.ID;
  return `${service}.${placeOf(task) || task.ID}`;
}

function currentState({ Status, NotReady }: Task, { now }: TaskView): string {
  const state = `${capitalize(Status.State)}${NotReady ? " (not ready)" : ""}`;
  return `${state} ${ago(Status.Timestamp, now).toLowerCase()}`.trimEnd();
}

function imageOf(task: Task, view: TaskView): string {
  const image = task.Spec.ContainerSpec?.Image ?? "";
  return view.noTrunc ? image : familiarImage(image);
}

function errorText(text: string, noTrunc: boolean): string {
  if (text === "") return "";
  return `"${noTrunc ? text : ellipsis(text, ERROR_COLUMNS)}"`;
}
