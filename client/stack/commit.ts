/** Stores a deployment or a rollback: its services and the stack's record at once. */
import type { Service, ServiceRequest } from "../../contract/api/service-types.ts";
import {
  RECORD_TEXT_BYTES_MAX,
  SPLIT_ADVICE,
  WRITES_MAX,
  type StackCommit,
  type StackRecordSpec,
  type StackWrite,
} from "../../contract/api/stack-record-types.ts";
import { exceededLimit, TOO_MANY_VALUES } from "../../contract/json-limits.ts";
import { hasReason, isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { send } from "../api.ts";
import { withRemovals } from "../../contract/options/removals.ts";
import { listServices } from "../calls/services.ts";
import type { Work } from "../work.ts";
import { nameOf } from "../../contract/views/storage.ts";
import type { Recorded } from "./record.ts";
import { stackFilters } from "./stack-objects.ts";

const ATTEMPTS_MAX = 8;
/** The services, and the volumes, that a record describes. */
const ENTRIES_MAX = 1_000;
/** What a manager reads of a request, less a margin. */
const BODY_BYTES_MAX = 4_000_000;

const REFUSED_ADVICE = `If an upgrade is under way, finish it with "swarm upgrade" and try again. Otherwise ${SPLIT_ADVICE}`;

/** The creation or update of a service. */
export interface Write {
  readonly spec: ServiceRequest;
  /** Undefined for a new one. */
  readonly service: Service | undefined;
  /** The login to its registry. */
  readonly headers?: Readonly<Record<string, string>>;
  /** The revision that `spec` is, if it is restored. */
  readonly revision?: number | undefined;
  readonly retry?: boolean;
}

export interface Commit {
  readonly stack: string;
  /** The record that it was planned on. */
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
function bounded(record: StackRecordSpec, onWarning: Work["onWarning"]): StackRecordSpec {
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

function bodyOf(commit: Commit, now: ReadonlyMap<string, Service>): StackCommit {
  const { recorded, record, isRelease: IsRelease } = commit;
  const Version = recorded.record?.Version ?? 0;
  return { Version, Record: record, Writes: writesJson(commit, now), IsRelease };
}

function tooLarge(
  stack: string,
  cause: string,
  advice = `To deploy it, ${SPLIT_ADVICE}`,
): SwarmError {
  return new SwarmError(
    "exhausted",
    `stack ${stack} is too large for one transaction, so no service was changed: ${cause}. ${advice}`,
    { details: { reason: "too-large" } },
  );
}

/** @throws SwarmError `exhausted` if one transaction cannot write that many services */
export function checkServiceCount(stack: string, count: number): void {
  if (count > WRITES_MAX)
    throw tooLarge(
      stack,
      `${count} services would be written or removed, and the limit is ${WRITES_MAX}`,
    );
}

/** @throws SwarmError `exhausted` if the managers would refuse the commit for its size */
export function checkSize(commit: Commit): void {
  const { stack, writes, removed, record } = commit;
  checkServiceCount(stack, writes.length + removed.length);
  const body = bodyOf({ ...commit, record: bounded(record, () => {}) }, new Map());
  const json = Buffer.from(JSON.stringify(body));
  if (json.length > BODY_BYTES_MAX)
    throw tooLarge(
      stack,
      `its services and files have ${json.length} bytes, and the limit is ${BODY_BYTES_MAX}`,
    );
  if (exceededLimit(json) === "values")
    throw tooLarge(stack, `its services have ${TOO_MANY_VALUES}`);
}

/**
 * Sends the commit. The swarm itself changes a service's version at any moment, for example when an update ends, so it is
 * sent again for as long as neither the record nor a spec has changed.
 * @throws the commit's `conflict` if the stack has changed since it was planned
 */
export async function commitStack(work: Work, whole: Commit): Promise<Written> {
  const { api, onWarning } = work;
  checkSize(whole);
  const commit = { ...whole, record: bounded(whole.record, onWarning) };
  const { stack: name, writes, removed } = commit;
  const touched = [...writes.flatMap(({ service }) => service ?? []), ...removed];
  let now = new Map<string, Service>();
  for (let attempt = 1; ; attempt++) {
    const body = bodyOf(commit, now);
    try {
      const done = await send(api, "POST /skep/v1/stacks/:name/commit", { name, body });
      for (const warning of done.Warnings) onWarning(warning);
      if (!done.IsRecorded)
        onWarning(
          `Stack ${name} has services or data of another owner, so its files are not kept, and it cannot be rolled back as a whole.`,
        );
      return new Map(writes.map(({ spec }, at) => [nameOf(spec), done.IDs[at] ?? ""]));
    } catch (error) {
      // It has passed `checkSize`, so the managers may have a lower limit than this command.
      if (hasReason(error, "too-large")) throw tooLarge(name, messageOf(error), REFUSED_ADVICE);
      if (!isSwarmError(error, "out-of-sequence", "not-found", "exists")) throw error;
      const services = await listServices(api, stackFilters(name), false);
      now = new Map(services.map((service) => [service.ID, service]));
      const isEdited = touched.some(
        ({ ID, Spec }) => JSON.stringify(now.get(ID)?.Spec) !== JSON.stringify(Spec),
      );
      if (isEdited || (await readVersion(work, name)) !== body.Version) throw commit.conflict;
      if (error.code !== "out-of-sequence" || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}
