/** Stores what a deployment or a rollback has planned: all of it in one transaction, or nothing. */
import { mapContainers, withContainer, withTask } from "../../contract/api/extra-containers.ts";
import type { ServiceSpec } from "../../contract/api/service-types.ts";
import {
  RECORD_TEXT_BYTES_MAX,
  type StackRecordSpec,
} from "../../contract/api/stack-record-types.ts";
import { withRemovals } from "../../contract/options/removals.ts";
import {
  checkServiceCount,
  stackConflict,
  stackTooLarge,
  type StackChanges,
  type StackOutcome,
  type StackRefusal,
  type StackSnapshot,
} from "../../contract/stack-changes.ts";
import { deadline } from "../../lib/deadline.ts";
import { hasReason, isSwarmError, messageOf, type ErrorCode } from "../../lib/errors.ts";
import { nameOf } from "../../model/owner.ts";
import { isNewFile, objectOf } from "../../model/stack-writes.ts";
import { codec, make } from "../../proto/codec.ts";
import {
  ChangeKind,
  type Config,
  type Secret,
  type StackObjectWrite,
  type UpdateStackRequest,
  type UpdateStackResponse,
} from "../../proto/generated.ts";
import type { ApiRequest } from "../api-request.ts";
import { JsonObject } from "../json-object.ts";
import { RequestError } from "../request-error.ts";
import { planJson } from "../translate/forecast.ts";
import { readStackSpec } from "../translate/stack-record.ts";
import { readObjectWrite, readServiceWrite, withCreated, withListsKept } from "./writes.ts";

/** The services, and the volumes, that a record describes. */
const ENTRIES_MAX = 1_000;
/** How much content of secrets and configs goes into one transaction, which may have 4 MiB. */
const FILE_BYTES_MAX = 3 << 20;
/** How many such batches go into a request to the leader, which may have 16 MiB. */
const REQUEST_BATCHES_MAX = 3;
const CLEAN_UP_MS = 10_000;

const CODE_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  400: "invalid",
  403: "denied",
  404: "not-found",
  409: "exists",
};

/** `check` and `forecast` build the same transaction as `commit`, and drop it. `forecast` also says what becomes of the tasks. */
export type CommitMode = "commit" | "check" | "forecast";

/** At most `ENTRIES_MAX` entries. Those that cannot be derived again (`isNeeded`) are kept first. */
function fewest<T>(entries: readonly T[] = [], isNeeded: (entry: T) => unknown): readonly T[] {
  if (entries.length <= ENTRIES_MAX) return entries;
  return [...entries.filter(isNeeded), ...entries.filter((one) => !isNeeded(one))].slice(
    0,
    ENTRIES_MAX,
  );
}

function bounded(record: StackRecordSpec, warnings: string[]): StackRecordSpec {
  const fitting = (text = "", effect: string): string => {
    if (Buffer.byteLength(text) <= RECORD_TEXT_BYTES_MAX) return text;
    warnings.push(`${effect}: that needs more than ${RECORD_TEXT_BYTES_MAX >> 10} KiB.`);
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

/** Puts the IDs of new objects, given by `kind/name`, in place of their names. */
function withIds<S extends ServiceSpec>(spec: S, ids: ReadonlyMap<string, string>): S {
  if (ids.size === 0) return spec;
  const Networks = spec.TaskTemplate.Networks?.map((one) => ({
    ...one,
    Target: ids.get(`network/${one.Target}`) ?? one.Target,
  }));
  const resolved = mapContainers(withTask(spec, { Networks }), (container) => {
    const { Secrets, Configs, Privileges } = container.TaskTemplate.ContainerSpec ?? {};
    const Config = ids.get(`config/${Privileges?.CredentialSpec?.Config}`);
    if (!Secrets && !Configs) return container;
    return withContainer(container, {
      ...(Secrets && {
        Secrets: Secrets.map((one) => ({
          ...one,
          SecretID: one.SecretID || (ids.get(`secret/${one.SecretName}`) ?? ""),
        })),
      }),
      ...(Configs && {
        Configs: Configs.map((one) => ({
          ...one,
          ConfigID: one.ConfigID || (ids.get(`config/${one.ConfigName}`) ?? ""),
        })),
      }),
      ...(Config && { Privileges: { ...Privileges, CredentialSpec: { Config } } }),
    });
  });
  return { ...spec, ...resolved };
}

/** Converts the error of a write to a refusal. Rethrows an error that is not the fault of the write. */
function refusalOf(Kind: StackRefusal["Kind"], Name: string, error: unknown): StackRefusal {
  const isOwn = isSwarmError(error, "failed-precondition", ...Object.values(CODE_BY_STATUS));
  if (!isOwn && !(error instanceof RequestError)) throw error;
  const Code = isSwarmError(error) ? error.code : CODE_BY_STATUS[error.status];
  if (!Code) throw error;
  return { Kind, Name, Code, Message: error.message, Details: error.details };
}

interface Admitted {
  readonly wanted: UpdateStackRequest;
  readonly refusals: readonly StackRefusal[];
  readonly warnings: readonly string[];
}

/** The request to the leader, with the writes that pass the checks of their routes. Other requests are served in between. */
async function admit(
  request: ApiRequest,
  snapshot: StackSnapshot,
  changes: StackChanges,
): Promise<Admitted> {
  const { clock } = request.modules;
  const [refusals, warnings, objects]: [StackRefusal[], string[], StackObjectWrite[]] = [
    [],
    [],
    [],
  ];
  for (const write of changes.Objects) {
    await clock.turn();
    try {
      objects.push(await readObjectWrite(request, write));
    } catch (error) {
      const refusal = refusalOf(write.Kind, write.Spec?.Name ?? "", error);
      // Failing to remove an old version of a secret or config, because it is gone or the caller may not remove it, is
      // no reason to refuse the deployment.
      if (write.Action !== "remove") refusals.push(refusal);
    }
  }
  const created = objects.filter(({ action }) => action === ChangeKind.CREATE).map(objectOf);
  const ids = new Map(created.map(({ kind, object }) => [`${kind}/${nameOf(object)}`, object.id]));
  const after = withCreated(request, objects);
  const services = new Map(snapshot.Services.map((one) => [one.ID, one]));
  const writes = [];
  // If an object was refused, skip the services: those that use it would be refused for the wrong reason.
  for (const write of refusals.length > 0 ? [] : changes.Services) {
    await clock.turn();
    const { ID = "", Spec } = write;
    const service = services.get(ID);
    try {
      const body = new JsonObject(Spec ? withRemovals(withIds(Spec, ids), service) : {});
      const read = await readServiceWrite(after, write, body);
      writes.push(read.write);
      warnings.push(...read.warnings);
    } catch (error) {
      const isGone = isSwarmError(error, "not-found") && error.details["kind"] === "service";
      if (isGone) throw stackConflict(snapshot.Name);
      refusals.push(refusalOf("service", (service?.Spec ?? Spec)?.Name ?? "", error));
    }
  }
  const wanted = make("UpdateStackRequest", {
    name: snapshot.Name,
    label: request.person.label,
    recordDigest: snapshot.RecordDigest ?? "",
    specDigests: Object.fromEntries(snapshot.Services.map((one) => [one.ID, one.SpecDigest])),
    objects,
    writes,
    spec: changes.Record ? readStackSpec(bounded(changes.Record, warnings)) : null,
    leftIds: changes.LeftIDs ?? [],
    isRelease: changes.IsRelease,
    returnsTo: changes.ReturnsTo ?? 0,
  });
  return { wanted, refusals, warnings };
}

/** The writes in groups that each fit into a transaction. */
function inBatches(files: readonly StackObjectWrite[]): readonly (readonly StackObjectWrite[])[] {
  const batches: StackObjectWrite[][] = [];
  let bytes = Infinity;
  for (const write of files) {
    const size = codec("StackObjectWrite").encode(write).length;
    if ((bytes += size) > FILE_BYTES_MAX) {
      batches.push([]);
      bytes = size;
    }
    batches.at(-1)?.push(write);
  }
  return batches;
}

const only = (name: string, objects: readonly StackObjectWrite[]): UpdateStackRequest =>
  make("UpdateStackRequest", { name, objects });

/** The write of a new secret or config with another action, and with these fields in its object. */
function rewritten(
  write: StackObjectWrite,
  action: ChangeKind,
  fields: Partial<Secret & Config>,
): StackObjectWrite {
  const { kind, object } = objectOf(write);
  return { ...write, action, [kind]: { ...object, ...fields } };
}

const staged = (write: StackObjectWrite): StackObjectWrite =>
  rewritten(write, ChangeKind.CREATE, { isStaged: true });

/** The write with one byte as the content of its secret or config. */
function withoutContent(write: StackObjectWrite): StackObjectWrite {
  const { kind, object } = objectOf(write);
  return { ...write, [kind]: { ...object, spec: { ...object.spec, data: Uint8Array.of(1) } } };
}

/** Has the leader build the transaction and drop it. Content that does not fit into that request is checked by itself. */
async function dryRun(
  request: ApiRequest,
  wanted: UpdateStackRequest,
): Promise<UpdateStackResponse> {
  const control = request.control();
  const batches = inBatches(wanted.objects.filter(isNewFile));
  const surplus = batches.slice(REQUEST_BATCHES_MAX);
  for (const batch of surplus) {
    const done = await control.getStackOutcome(only(wanted.name, batch), request.call);
    if (done.refusals.length > 0) return done;
  }
  const checked = new Set(surplus.flat());
  const objects = wanted.objects
    .map((one) => (checked.has(one) ? withoutContent(one) : one))
    .map((one) => (batches.length > 1 && isNewFile(one) ? staged(one) : one));
  return control.getStackOutcome({ ...wanted, objects }, request.call);
}

/**
 * Stores a deployment. If its new secrets and configs make it too large for one transaction, it is checked in a dry
 * run, those objects are stored ahead in batches ("staged"), and then the rest is stored, which makes them permanent.
 * After a failure, the staged objects are removed: at once if the leader can be asked, or else by its
 * `stagedFileCollector`.
 */
async function store(
  request: ApiRequest,
  wanted: UpdateStackRequest,
): Promise<UpdateStackResponse> {
  const { call, modules } = request;
  const control = request.control();
  const batches = inBatches(wanted.objects.filter(isNewFile));
  if (batches.length <= 1)
    try {
      return await control.deployStack(wanted, call);
    } catch (error) {
      if (!hasReason(error, "too-large") || batches.length === 0) throw error;
    }
  let done = await dryRun(request, wanted);
  if (done.refusals.length > 0) return done;
  const objects = wanted.objects.map((one) =>
    isNewFile(one) ? rewritten(one, ChangeKind.UPDATE, { spec: null }) : one,
  );
  const rest = { ...wanted, objects };
  let isStored = false;
  try {
    for (const part of [...batches.map((batch) => only(wanted.name, batch.map(staged))), rest]) {
      done = await control.deployStack(part, call);
      if (done.refusals.length > 0) return done;
    }
    isStored = true;
    return done;
  } finally {
    // The cleanup has its own deadline, because the caller may have disconnected.
    using limit = deadline(modules.clock, CLEAN_UP_MS, new AbortController().signal);
    const removals = batches
      .flat()
      .map((one) => rewritten(one, ChangeKind.REMOVE, { spec: null, isStaged: true }));
    if (!isStored)
      await control
        .deployStack(only(wanted.name, removals), { ...call, signal: limit.signal })
        .catch((err) => {
          modules.log.info({ err, stack: wanted.name }, "the leader removes staged files later");
        });
  }
}

/**
 * Checks and stores `changes`, which were planned on `snapshot`.
 * @throws SwarmError `out-of-sequence` if the record or a spec has changed since; `exhausted` if the stack is too large
 */
export async function commitStack(
  request: ApiRequest,
  snapshot: StackSnapshot,
  changes: StackChanges,
  mode: CommitMode,
): Promise<StackOutcome> {
  const { Name: name } = snapshot;
  checkServiceCount(name, changes.Services.length);
  const { wanted, refusals, warnings } = await admit(withListsKept(request), snapshot, changes);
  const withForecasts = mode === "forecast" && refusals.length === 0;
  const check = (): Promise<UpdateStackResponse> => dryRun(request, { ...wanted, withForecasts });
  let done: UpdateStackResponse;
  try {
    done = await (mode === "commit" && refusals.length === 0 ? store(request, wanted) : check());
  } catch (error) {
    if (isSwarmError(error, "out-of-sequence")) throw stackConflict(name);
    if (hasReason(error, "too-large")) throw stackTooLarge(name, messageOf(error));
    // With refusals, the leader has seen only a part of the stack, so its error may be misleading. Report the refusals.
    if (refusals.length === 0) throw error;
    done = make("UpdateStackResponse");
  }
  const Refusals = [
    ...refusals,
    ...done.refusals.map(({ kind, name: Name, code, message, details }) => ({
      Kind: kind as StackRefusal["Kind"],
      Name,
      Code: code as ErrorCode,
      Message: message,
      Details: details,
    })),
  ];
  if (Refusals.length > 0) return { Refusals, IDs: {}, Tasks: {}, Warnings: [] };
  const ids = changes.Services.flatMap(({ Action, ID, Spec }, at) => {
    const Name = (Spec ?? snapshot.Services.find((one) => one.ID === ID)?.Spec)?.Name ?? "";
    return Action === "remove" ? [] : [[Name, done.serviceIds[at] ?? ""] as const];
  });
  const unrecorded = `Stack ${name} has services or data of another owner, so its files are not kept, and it cannot be rolled back as a whole.`;
  return {
    Refusals,
    IDs: Object.fromEntries(ids),
    Tasks: Object.fromEntries(
      Object.entries(done.forecasts).map(([Name, plan]) => [Name, planJson(plan)]),
    ),
    Warnings: [
      ...warnings,
      ...done.warnings,
      ...(wanted.spec && !done.isRecorded ? [unrecorded] : []),
    ],
  };
}
