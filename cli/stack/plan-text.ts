import { hostAccessLines } from "../../contract/views/host-access.ts";
import { sidecarsIn } from "../../contract/views/containers.ts";
import { extraChanges, shortImage } from "../../contract/views/service-changes.ts";
import { effectLines } from "../../client/views/plan-effects.ts";
import { changeText } from "../../contract/views/spec-changes.ts";
import { PROCESS_IMAGE } from "../../contract/api/image.ts";
import { quotaLines } from "../../contract/api/quotas.ts";
import type { Resources, ServiceSpec } from "../../contract/api/service-types.ts";
import type { ServicePlan } from "../../contract/api/skep-types.ts";
import type { ObjectChange, ServiceChange, StackPlan } from "../../contract/api/stack-types.ts";
import { counted } from "../../lib/counted.ts";
import { formatBytes } from "../../lib/units.ts";
import { printable } from "../render/printable.ts";
import { isStopChange, isStopped } from "../../contract/views/stopped.ts";

interface Needs {
  readonly tasks: number;
  readonly nanoCpus: number;
  readonly bytes: number;
  readonly others: ReadonlyMap<string, number>;
}

const NANO = 1e9;
/** Longer commands are cut off. */
const COMMAND_CHARS_MAX = 60;
const NO_NEEDS: Needs = { tasks: 0, nanoCpus: 0, bytes: 0, others: new Map() };

function needsOf(tasks: number, spec: ServiceSpec): Needs {
  const each = [spec, ...sidecarsIn(spec)].map((one) =>
    ownNeeds(tasks, one.TaskTemplate.Resources),
  );
  return { ...sum(each), tasks };
}

function ownNeeds(tasks: number, { Reservations = {} }: Resources = {}): Needs {
  const kinds = (Reservations.GenericResources ?? []).flatMap(
    ({ DiscreteResourceSpec: discrete }) =>
      discrete ? [[discrete.Kind ?? "", tasks * (discrete.Value ?? 0)] as const] : [],
  );
  return {
    tasks,
    nanoCpus: tasks * (Reservations.NanoCPUs ?? 0),
    bytes: tasks * (Reservations.MemoryBytes ?? 0),
    others: new Map(kinds),
  };
}

function sum(all: readonly Needs[]): Needs {
  return all.reduce((total, { tasks, nanoCpus, bytes, others }) => {
    const kinds = new Map(total.others);
    for (const [kind, amount] of others) kinds.set(kind, (kinds.get(kind) ?? 0) + amount);
    return {
      tasks: total.tasks + tasks,
      nanoCpus: total.nanoCpus + nanoCpus,
      bytes: total.bytes + bytes,
      others: kinds,
    };
  }, NO_NEEDS);
}

function reservesText({ nanoCpus, bytes, others }: Needs): string {
  const parts = [
    ...(nanoCpus > 0 ? [counted(nanoCpus / NANO, "CPU")] : []),
    ...(bytes > 0 ? [formatBytes(bytes)] : []),
    ...[...others].map(([kind, amount]) => `${amount} ${kind}`),
  ];
  return parts.length === 0 ? "no resources" : parts.join(", ");
}

/** Numbers of tasks by the names of their nodes. */
type Places = ReadonlyMap<string, number>;

function placesText(places: Places): string {
  return [...places].map(([node, tasks]) => `${tasks} on ${node}`).join(", ");
}

function placesOf(shares: ServicePlan["Placements"]): Places {
  const places = new Map<string, number>();
  for (const { Hostname, Tasks } of shares)
    places.set(Hostname, (places.get(Hostname) ?? 0) + Tasks);
  return places;
}

/** The resources needed while tasks are being replaced. */
function surgeOf(spec: ServiceSpec, replaced: number): Needs {
  const { UpdateConfig: update } = spec;
  if (update?.Order !== "start-first") return NO_NEEDS;
  return needsOf(Math.min(replaced, update.Parallelism || replaced), spec);
}

/** The effects on the tasks of an existing service, one per line. */
function taskLines(spec: ServiceSpec, plan: ServicePlan, present: Places): readonly string[] {
  const { Kept, Replaced, Removed, Waiting, Explanation } = plan;
  const placed = placesOf(plan.Placements);
  const added =
    [...placed.values()].reduce((total, tasks) => total + tasks, 0) + Waiting - Replaced;
  const leaving = [...present].map(([node, tasks]) => Math.max(0, tasks - (placed.get(node) ?? 0)));
  // The plan does not say which tasks are replaced, so moves can be counted only if all are.
  const isAll = Kept + Removed + Waiting === 0;
  const moved = isAll ? leaving.reduce((total, tasks) => total + tasks, 0) : 0;
  const parts = [
    ...(Kept > 0 ? [`${Kept} kept`] : []),
    ...(Replaced > 0 ? [`${Replaced} replaced`] : []),
    ...(moved > 0 && Replaced > 0 ? [`${moved} of them moved`] : []),
    ...(Removed > 0 ? [`${Removed} removed`] : []),
    ...(added > 0 ? [`${added} added`] : []),
  ];
  const now = present.size === 0 ? "" : `; now ${placesText(present)}`;
  const then = placed.size === 0 ? "" : `; new ones: ${placesText(placed)}`;
  const surge = surgeOf(spec, Replaced);
  const atOnce = Math.min(Replaced, spec.UpdateConfig?.Parallelism ?? 1) || Replaced;
  const meanwhile =
    surge.tasks > 0
      ? `${counted(surge.tasks, "task")} more, reserving ${reservesText(surge)}`
      : `no more resources; up to ${counted(atOnce, "task")} at once not running`;
  return [
    `tasks: ${parts.join(", ") || "none"}${now}${then}`,
    ...(Replaced > 0 ? [`meanwhile: ${meanwhile}`] : []),
    ...waitLines(plan),
    ...(plan.Preempted
      ? [`${counted(plan.Preempted, "task")} with a lower priority would be preempted`]
      : []),
    ...(Waiting === 0 && Explanation !== "" ? [Explanation] : []),
  ];
}

function waitLines({ Waiting, Explanation }: ServicePlan): readonly string[] {
  return Waiting === 0 ? [] : [`${counted(Waiting, "task")} would wait: ${Explanation}`];
}

function whatRuns({ TaskTemplate: { ContainerSpec: container } }: ServiceSpec): string {
  const { Image = "", Command = [], Args = [] } = container ?? {};
  if (Image !== PROCESS_IMAGE) return `Image ${shortImage(Image)}`;
  return `Process ${[...Command, ...Args].join(" ").slice(0, COMMAND_CHARS_MAX)}`;
}

function objectLine({ Action, Kind, Name, Version }: ObjectChange): string {
  return Action === "create"
    ? `+ ${Kind} ${Name}`
    : `~ ${Kind} ${Name}: other content, as ${Version}`;
}

function serviceLines({
  Action,
  Name,
  Spec,
  Fields,
  HostAccess,
  Retry,
  Tasks,
  Running,
}: ServiceChange): readonly string[] {
  const indented = (lines: readonly string[]): readonly string[] =>
    lines.map((line) => `    ${line}`);
  if (Action === "update")
    return [
      `~ service ${Name}`,
      ...indented([
        ...(Fields.some(isStopChange)
          ? [isStopped(Spec) ? "stops" : "is stopped, and starts"]
          : []),
        ...Fields.filter((field) => !isStopChange(field)).map(changeText),
        ...(Retry ? [`retries ${Retry}`] : []),
        ...hostAccessLines(HostAccess),
        ...taskLines(Spec, Tasks, placesOf(Running)),
      ]),
    ];
  const placed = placesOf(Tasks.Placements);
  const total = [...placed.values()].reduce((all, tasks) => all + tasks, 0);
  const needs = needsOf(total + Tasks.Waiting, Spec);
  const where = total === 0 ? "" : `: ${placesText(placed)}`;
  const added = `tasks: ${needs.tasks} added${where}, reserving ${reservesText(needs)}`;
  return [
    `+ service ${Name}`,
    ...indented([
      whatRuns(Spec),
      ...extraChanges(undefined, Spec).map(changeText),
      added,
      ...waitLines(Tasks),
      ...hostAccessLines(HostAccess),
    ]),
  ];
}

export function isEmpty({ Objects, Services, Removed, Effects }: StackPlan): boolean {
  // A `hand-over` effect, such as reusing a volume under a new name, counts as a change even if it changes only what
  // the managers record about the stack.
  const isKept = Effects.some(({ Action }) => Action === "hand-over");
  return Objects.length + Services.length + Removed.length === 0 && !isKept;
}

/** A line for each object and field that changes, and for what that does to tasks, data, backups and sites. */
export function planText(plan: StackPlan): string {
  const { Objects, Services, Removed } = plan;
  const surges = Services.map(({ Spec, Tasks }) => surgeOf(Spec, Tasks.Replaced));
  const surge = sum(surges);
  const extra = `While the services are updated, up to ${surge.tasks} extra tasks run, reserving ${reservesText(surge)}.`;
  return [
    ...Objects.map(objectLine),
    ...Services.flatMap(serviceLines),
    ...quotaLines(Services.flatMap(({ Tasks }) => Tasks.Quota ?? [])),
    ...Removed.map((name) => `- service ${name}`),
    ...effectLines(plan).map(([mark, text]) => `${mark || " "} ${text}`),
    ...(surges.filter(({ tasks }) => tasks > 0).length > 1 ? [extra] : []),
  ]
    .map((line) => `${printable(line)}\n`)
    .join("");
}
