/** What the planner reads from the snapshot of a stack. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import type { ServicePlan } from "../../../contract/api/skep-types.ts";
import type { RecordedService } from "../../../contract/api/stack-record-types.ts";
import { NO_REVISION } from "../../../contract/api/stack-types.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { StackSnapshot, StoredFile, StoredTask } from "../../../contract/stack-changes.ts";
import { hasEnded } from "../../../contract/views/lifecycle.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { recordedServices } from "../../../contract/views/recorded-services.ts";

/** The revision of the stored files, which an edit names to detect conflicts. A stack without services has no files to edit. */
export function revisionOf({ Record: record, Services }: StackSnapshot): string {
  const last = record?.Files && Services.length > 0 && record.Releases.at(-1);
  return last ? `${last.Number}-${Date.parse(last.At)}` : NO_REVISION;
}

/** The secrets or configs that belong to the stack, whoever deployed them. */
export function ownFiles(
  snapshot: StackSnapshot,
  kind: "secrets" | "configs",
): readonly StoredFile[] {
  const all = kind === "secrets" ? snapshot.Secrets : snapshot.Configs;
  return all.filter(({ Spec }) => Spec.Labels?.[STACK_LABEL] === snapshot.Name);
}

/** The record's entry for each service, which says which of its settings came from the files and which were inferred. */
export function originsIn(snapshot: StackSnapshot): readonly RecordedService[] {
  return [...recordedServices(snapshot.Record, snapshot.Services).values()];
}

/** The tasks that `isWanted` selects, each as its node and its service's spec with the task's own template. */
export function taskSpecs(
  { Services, Tasks }: StackSnapshot,
  isWanted: (task: StoredTask) => boolean,
): readonly { readonly nodeId: string; readonly spec: ServiceSpec }[] {
  const specs = new Map(Services.map(({ ID, Spec }) => [ID, Spec]));
  return Tasks.filter(isWanted).flatMap(({ ServiceID = "", NodeID = "", Spec: TaskTemplate }) => {
    const spec = specs.get(ServiceID);
    return spec ? { nodeId: NodeID, spec: { ...spec, TaskTemplate } } : [];
  });
}

/** The specs of the tasks that have not ended, and those that an update may still roll back to. */
export function laggingSpecs(snapshot: StackSnapshot): readonly ServiceSpec[] {
  const updating = snapshot.Services.filter(
    ({ UpdateStatus }) => UpdateStatus?.State === "updating",
  );
  return [
    ...taskSpecs(snapshot, (task) => !hasEnded(task)).map(({ spec }) => spec),
    ...updating.flatMap(({ PreviousSpec }) => PreviousSpec ?? []),
  ];
}

/** Where the tasks of the services are, by the ID of the service. */
export function placementsIn({
  Tasks,
  Nodes,
}: StackSnapshot): ReadonlyMap<string, ServicePlan["Placements"]> {
  const names = new Map(Nodes.map((node) => [node.ID, nodeName(node)]));
  const placed = Tasks.filter(
    ({ DesiredState, NodeID = "" }) => DesiredState === "running" && names.has(NodeID),
  );
  return new Map(
    [...groupBy(placed, ({ ServiceID = "" }) => ServiceID)].map(([id, own]) => [
      id,
      [...groupBy(own, ({ NodeID = "" }) => NodeID)].map(([NodeID, { length }]) => ({
        NodeID,
        Hostname: names.get(NodeID) ?? "",
        Tasks: length,
      })),
    ]),
  );
}
