/** Stores a deployment or a rollback: its services and the stack's record at once, wherever the managers can do that. */
import type { Service } from "../../contract/api/service-types.ts";
import {
  RECORD_TEXT_BYTES_MAX,
  WRITES_MAX,
  type StackRecordSpec,
  type StackWrite,
} from "../../contract/api/stack-record-types.ts";
import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { send } from "../api.ts";
import { listServices, withRemovals } from "../calls/services.ts";
import type { Work } from "../work.ts";
import { withConfigs } from "./older-configs.ts";
import { nameOf } from "./planner/storage.ts";
import type { Recorded } from "./record.ts";
import { mustKeepSeparateCopies } from "./separate-copies.ts";
import { stackFilters, type StackObjects } from "./stack-objects.ts";
import { writeInSteps, type StepsDone, type Write } from "./write-in-steps.ts";

const ATTEMPTS_MAX = 8;
/** The services, and the volumes, that a record describes. */
const ENTRIES_MAX = 1_000;
/** What a manager reads of a request, less a margin. */
const BODY_BYTES_MAX = 4_000_000;

export interface Commit {
  readonly stack: string;
  /** The state that it was planned on. */
  readonly present: StackObjects;
  readonly recorded: Recorded;
  readonly writes: readonly Write[];
  readonly removed: readonly Service[];
  readonly record: StackRecordSpec;
  /** Whether a service or the files change. */
  readonly isRelease: boolean;
  /** The error if somebody else has changed the stack since. */
  readonly conflict: SwarmError;
}

/** The IDs of the written services by their names. */
type Written = ReadonlyMap<string, string>;

export function deploymentConflict(stack: string): SwarmError {
  return new SwarmError(
    "out-of-sequence",
    `stack ${stack} was changed by something else after this was planned, so no service was changed: run the command again`,
  );
}

/** Those entries that cannot be derived again come first. */
function fewest<T>(entries: readonly T[] = [], isNeeded: (entry: T) => unknown): readonly T[] {
  if (entries.length <= ENTRIES_MAX) return entries;
  return [...entries.filter(isNeeded), ...entries.filter((one) => !isNeeded(one))].slice(
    0,
    ENTRIES_MAX,
  );
}

/** The record within what one request can hold. */
function bounded({ onWarning }: Work, record: StackRecordSpec): StackRecordSpec {
  const fitting = (text = "", effect: string): string => {
    if (Buffer.byteLength(text) <= RECORD_TEXT_BYTES_MAX) return text;
    onWarning(`${effect}: that needs more than ${RECORD_TEXT_BYTES_MAX >> 10} KiB.`);
    return "";
  };
  return {
    ...record,
    Services: fewest(record.Services, (one) => one.Written?.length || one.FormerNames?.length),
    Volumes: fewest(record.Volumes, ({ Name, Volume }) => Name !== Volume),
    Files: fitting(record.Files, "The Compose files are not kept with the stack"),
    Previous: fitting(record.Previous, "This deployment cannot be rolled back as a whole"),
  };
}

function writesJson(
  { writes, removed }: Commit,
  now: ReadonlyMap<string, Service>,
): readonly StackWrite[] {
  const versioned = ({ ID, Version }: Service): Pick<StackWrite, "ID" | "Version"> => ({
    ID,
    Version: (now.get(ID)?.Version ?? Version).Index,
  });
  return [
    ...writes.map(({ spec, service, headers, revision, retry }): StackWrite => ({
      Action: service ? "update" : "create",
      ...(service && versioned(service)),
      ...(service && revision ? { Revision: revision } : { Spec: withRemovals(spec, service) }),
      RegistryAuth: headers?.["X-Registry-Auth"],
      Retry: retry,
    })),
    ...removed.map((service): StackWrite => ({ Action: "remove", ...versioned(service) })),
  ];
}

async function readVersion({ api }: Work, name: string): Promise<number> {
  return (await send(api, "GET /skep/v1/stacks/:name", { name })).Record?.Version ?? 0;
}

/**
 * Sends the commit. The swarm itself changes a service's version at any moment, for example when an update ends, so it is
 * sent again for as long as neither the record nor a spec has changed.
 */
async function commitAtOnce(work: Work, commit: Commit, Version: number): Promise<Written> {
  const { api, onWarning } = work;
  const { stack: name, writes, removed, record, isRelease: IsRelease } = commit;
  const touched = [...writes.flatMap(({ service }) => service ?? []), ...removed];
  let now = new Map<string, Service>();
  for (let attempt = 1; ; attempt++) {
    const body = { Version, Record: record, Writes: writesJson(commit, now), IsRelease };
    if (body.Writes.length > WRITES_MAX || Buffer.byteLength(JSON.stringify(body)) > BODY_BYTES_MAX)
      throw new SwarmError("exhausted", `stack ${name} is too large`, {
        details: { reason: "too-large" },
      });
    try {
      const done = await send(api, "POST /skep/v1/stacks/:name/commit", { name, body });
      for (const warning of done.Warnings) onWarning(warning);
      if (!done.IsRecorded)
        onWarning(
          `Stack ${name} has services or data of another owner, so its files are not kept, and it cannot be rolled back as a whole.`,
        );
      return new Map(writes.map(({ spec }, at) => [nameOf(spec), done.IDs[at] ?? ""]));
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence", "not-found", "exists")) throw error;
      const services = await listServices(api, stackFilters(name), false);
      now = new Map(services.map((service) => [service.ID, service]));
      const isEdited = touched.some(
        ({ ID, Spec }) => JSON.stringify(now.get(ID)?.Spec) !== JSON.stringify(Spec),
      );
      if (isEdited || (await readVersion(work, name)) !== Version) throw commit.conflict;
      if (error.code !== "out-of-sequence" || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

/** The record goes first, so that a deployment that ends halfway can be rolled back, and that of two at once, one is refused. */
async function commitInParts(
  work: Work,
  commit: Commit,
  version: number,
  done: StepsDone,
): Promise<Written> {
  const { stack, writes, removed, present } = commit;
  await mustKeepSeparateCopies(work.api, commit);
  work.onWarning(
    `Stack ${stack} is too large to be stored at once, so its services are written one by one. If that is interrupted, run it again.`,
  );
  const recordOnly = { ...commit, writes: [], removed: [] };
  const isNew = present.services.length === 0;
  if (!isNew) await commitAtOnce(work, recordOnly, version);
  const written = await writeInSteps(work, writes, removed, present, done);
  const conflict = new SwarmError(
    "out-of-sequence",
    `stack ${stack} was changed by something else while its services were written: run the command again`,
  );
  // The leader derives the record's owner, mode and images from the services.
  await commitAtOnce(
    work,
    { ...recordOnly, isRelease: true, conflict },
    await readVersion(work, stack),
  );
  return written;
}

async function store(work: Work, commit: Commit, done: StepsDone): Promise<Written> {
  const { stack, present, recorded, writes, removed, record, isRelease } = commit;
  const version = recorded.record?.Version ?? 0;
  if (recorded.canStore)
    return commitAtOnce(work, commit, version).catch((error: unknown) => {
      if (!isSwarmError(error) || error.details.reason !== "too-large") throw error;
      return commitInParts(work, commit, version, done);
    });
  await mustKeepSeparateCopies(work.api, commit);
  const { Files: files = "", Previous: previous = "" } = record;
  const specs =
    writes.length > 0 ? writes.map(({ spec }) => spec) : present.services.map(({ Spec }) => Spec);
  const texts = { stack, configs: present.configs, specs, files, previous, isRelease };
  return withConfigs(work, texts, () => writeInSteps(work, writes, removed, present, done)).catch(
    (error: unknown) => {
      throw isSwarmError(error, "exists") && error.details["kind"] === "config"
        ? commit.conflict
        : error;
    },
  );
}

/** Whether {@link commitStack} had written or removed a service before it failed with this error. */
export function isPartial({ details }: SwarmError): boolean {
  return details["partial"] === "true";
}

/** @throws the commit's `conflict` if the stack has changed since it was planned */
export async function commitStack(work: Work, commit: Commit): Promise<Written> {
  const done: StepsDone = { ids: new Map(), gone: [] };
  try {
    return await store(work, { ...commit, record: bounded(work, commit.record) }, done);
  } catch (error) {
    const { ids, gone } = done;
    if (gone.length > 0) work.onWarning(`Removed before the failure: ${gone.join(", ")}.`);
    if (ids.size > 0) work.onWarning(`Written before the failure: ${[...ids.keys()].join(", ")}.`);
    if (!isSwarmError(error) || gone.length + ids.size === 0) throw error;
    const details = { ...error.details, partial: "true" };
    throw new SwarmError(error.code, error.message, { details, cause: error });
  }
}
