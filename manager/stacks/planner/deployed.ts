/** What the planner reads from the snapshot of a stack. */
import type { Service, ServiceSpec } from "../../../contract/api/service-types.ts";
import type { ServicePlan } from "../../../contract/api/skep-types.ts";
import {
  type RecordedService,
  type RecordedVolume,
  type StackRecord,
  type StackWriter,
} from "../../../contract/api/stack-record-types.ts";
import { NO_REVISION } from "../../../contract/api/stack-types.ts";
import type { Network } from "../../../contract/api/types.ts";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import type { StackSnapshot, StoredFile, StoredTask } from "../../../contract/stack-changes.ts";
import { hasEnded } from "../../../contract/views/snapshot.ts";
import { nodeName } from "../../../contract/views/swarm.ts";
import { groupBy } from "../../../lib/group-by.ts";
import { recordedServices } from "../../../contract/views/recorded-services.ts";

/** Everything in the swarm that belongs to a stack, whoever deployed it. */
export interface StackObjects {
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly secrets: readonly StoredFile[];
  readonly configs: readonly StoredFile[];
  /** By ID. */
  readonly networkNames: ReadonlyMap<string, string>;
}

export interface Recorded {
  /** Undefined if the stack has none. */
  readonly record: StackRecord | undefined;
  /** The team that had the project at its last deployment; undefined if the caller acts for a team. */
  readonly team: string | undefined;
  /** The JSON with the kept files; empty if there are none. */
  readonly files: string;
  /** Identifies those files in an edit. A stack without services has none to edit. */
  readonly revision: string;
  /** The JSON with what a rollback returns to; empty if there is none. */
  readonly previous: string;
  readonly previousWriter: StackWriter | undefined;
  readonly services: readonly RecordedService[];
  readonly volumes: readonly RecordedVolume[];
}

function revisionOf({ Releases, Files }: StackRecord): string {
  const last = Releases.at(-1);
  return last && Files ? `${last.Number}-${Date.parse(last.At)}` : NO_REVISION;
}

export function presentIn(snapshot: StackSnapshot): StackObjects {
  const isOwn = ({ Spec }: StoredFile): boolean => Spec.Labels?.[STACK_LABEL] === snapshot.Name;
  return {
    services: snapshot.Services,
    networks: snapshot.Networks,
    secrets: snapshot.Secrets.filter(isOwn),
    configs: snapshot.Configs.filter(isOwn),
    networkNames: new Map(Object.entries(snapshot.NetworkNames)),
  };
}

export function recordedIn({ Record: record, Team, Services: services }: StackSnapshot): Recorded {
  return {
    record,
    team: Team,
    files: record?.Files ?? "",
    revision: record && services.length > 0 ? revisionOf(record) : NO_REVISION,
    previous: record?.Previous ?? "",
    previousWriter: record?.PreviousWriter,
    services: [...recordedServices(record, services).values()],
    volumes: record?.Volumes ?? [],
  };
}

/** The tasks that `isWanted` selects, each with the spec of its service around its own template. */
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
