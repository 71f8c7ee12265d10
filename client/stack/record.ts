/** What the swarm knows of a stack beyond its objects. */
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import {
  ORDER_FIELDS,
  type FoundStack,
  type RecordedService,
  type RecordedVolume,
  type StackRecord,
  type StackWriter,
} from "../../contract/api/stack-record-types.ts";
import { NO_REVISION } from "../../contract/api/stack-types.ts";
import { stackConfigOf, unconvertedStack } from "../../contract/stack-configs.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { ifFound, send, type Api } from "../api.ts";
import { nameOf } from "../../contract/views/storage.ts";
import { readStackObjects, type StackObjects } from "./stack-objects.ts";
import { isInComposeMode } from "../../contract/views/mode.ts";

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

/** The entry of a service that the record lacks, as after `docker stack deploy`. Its settings count as set beside the files, so they are kept. */
function defaultEntry(spec: ServiceSpec): RecordedService {
  const Inferred = isInComposeMode(spec) ? Object.values(ORDER_FIELDS) : [];
  return { Name: nameOf(spec), Written: [], Inferred };
}

function revisionOf({ Releases, Files }: StackRecord): string {
  const last = Releases.at(-1);
  return last && Files ? `${last.Number}-${Date.parse(last.At)}` : NO_REVISION;
}

function recordedOf({ Record: record, Team }: FoundStack, { services }: StackObjects): Recorded {
  const entries = new Map(record?.Services?.map((one) => [one.Name, one]));
  for (const { Spec } of services)
    if (!entries.has(nameOf(Spec))) entries.set(nameOf(Spec), defaultEntry(Spec));
  return {
    record,
    team: Team,
    files: record?.Files ?? "",
    revision: record && services.length > 0 ? revisionOf(record) : NO_REVISION,
    previous: record?.Previous ?? "",
    previousWriter: record?.PreviousWriter,
    services: [...entries.values()],
    volumes: record?.Volumes ?? [],
  };
}

/**
 * Reads a stack's objects and its record. The record comes first: if a deployment happens in between, its version is the
 * outdated one, and whatever is planned on these objects is refused.
 * @throws SwarmError `failed-precondition` if the server has no records, or the leader has not converted this stack yet
 */
export async function readDeployed(
  api: Api,
  name: string,
): Promise<{ readonly present: StackObjects; readonly recorded: Recorded }> {
  const found = await ifFound(send(api, "GET /skep/v1/stacks/:name", { name }));
  if (!found)
    throw failedPrecondition(
      "this server keeps no records of stacks: only Skep's managers do. For Docker's swarm mode, use \"docker stack\", or move to Skep: swarm migrate plan",
    );
  const present = await readStackObjects(api, name);
  const old = present.configs.find(({ Spec }) => stackConfigOf(Spec.Name, Spec.Labels));
  if (old) throw unconvertedStack(name, old.Spec.Name);
  return { present, recorded: recordedOf(found, present) };
}
