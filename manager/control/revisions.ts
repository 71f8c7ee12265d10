import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { codec, make } from "../../proto/codec.ts";
import type { Asker, Service, ServiceRevision, ServiceSpec } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { redactServiceSpec } from "./redact.ts";
import { allOf, networkIds } from "../../model/workload.ts";
import { withLabel } from "../../model/owner.ts";
import { withoutStop } from "../../model/stopped.ts";

/** Revisions kept for each service, including the current one. */
export const REVISIONS_MAX = 10;
/** Total size of the specs in a service's revisions, bytes. The newest revision is kept whatever its size. */
const REVISION_BYTES_MAX = 64 << 10;

export interface RevisionOrigin {
  readonly timeMs: number;
  readonly askedBy: Asker | null;
}

function encoded(spec: ServiceSpec | null): Uint8Array {
  const plain = redactServiceSpec(spec);
  return plain ? codec("ServiceSpec").encode(withoutStop(plain)) : new Uint8Array();
}

function revisionOf(
  number: number,
  [spec, bytes]: readonly [ServiceSpec | null, Uint8Array],
  { timeMs, askedBy }: RevisionOrigin,
  view: StoreView,
): ServiceRevision {
  const networks = networkIds(spec?.task ?? null).map(
    (id) => [id, view.network.get(id)?.spec?.annotations?.name ?? id] as const,
  );
  const names = Object.fromEntries(networks);
  return make("ServiceRevision", { number, timeMs, askedBy, spec: bytes, networks: names });
}

/** `revision` with a label in its spec, or without it if `value` is empty. */
export function withRevisionLabel(
  revision: ServiceRevision,
  key: string,
  value: string,
): ServiceRevision {
  return {
    ...revision,
    spec: encoded(withLabel(codec("ServiceSpec").decode(revision.spec), key, value)),
  };
}

function bounded(revisions: readonly ServiceRevision[]): readonly ServiceRevision[] {
  const kept: ServiceRevision[] = [];
  let bytes = 0;
  for (const revision of revisions.toReversed()) {
    bytes += revision.spec.length;
    if (kept.length > 0 && (kept.length === REVISIONS_MAX || bytes > REVISION_BYTES_MAX)) break;
    kept.push(revision);
  }
  return kept.reverse();
}

/** Whether `spec` differs from the service's, which is `current` when encoded, only in the count of forced restarts. */
function isRestart(service: Service, current: Buffer, spec: ServiceSpec | null): boolean {
  const forceUpdate = service.spec?.task?.forceUpdate ?? 0;
  if (!spec?.task || spec.task.forceUpdate === forceUpdate) return false;
  return current.equals(encoded({ ...spec, task: { ...spec.task, forceUpdate } }));
}

/**
 * A restart creates no revision, so restarts never push out rollback targets. The current revision is updated instead,
 * because it is looked up by its spec.
 */
function withCurrentSpec(
  revisions: readonly ServiceRevision[],
  before: Buffer,
  spec: Uint8Array,
): readonly ServiceRevision[] {
  const current = revisions.findLastIndex((revision) => before.equals(revision.spec));
  return current < 0 ? revisions : revisions.with(current, { ...revisions[current]!, spec });
}

/** The revisions of `service` after an update to `spec`. */
export function withRevision(
  service: Service,
  spec: ServiceSpec | null,
  origin: RevisionOrigin,
  view: StoreView,
): readonly ServiceRevision[] {
  const [before, after] = [encoded(service.spec), encoded(spec)].map((bytes) => Buffer.from(bytes));
  if (!before || !after || before.equals(after)) return service.revisions;
  if (isRestart(service, before, spec)) return withCurrentSpec(service.revisions, before, after);
  const known = [...service.revisions];
  // The current spec has no revision yet: it is the first, or was written by a manager that keeps no revisions.
  if (!known.some((revision) => before.equals(revision.spec))) {
    const { createdAtMs = 0, updatedAtMs = 0 } = service.meta ?? {};
    const timeMs = known.length === 0 ? createdAtMs : updatedAtMs;
    const number = (known.at(-1)?.number ?? 0) + 1;
    known.push(revisionOf(number, [service.spec, before], { timeMs, askedBy: null }, view));
  }
  const number = (known.at(-1)?.number ?? 0) + 1;
  return bounded([...known, revisionOf(number, [spec, after], origin, view)]);
}

/**
 * The spec of a revision, if everything that it refers to still exists.
 * @throws SwarmError `not-found` with the existing revision numbers, `failed-precondition` with the names of
 * missing objects
 */
export function specOfRevision(service: Service, number: number, view: StoreView): ServiceSpec {
  const { revisions } = service;
  const name = service.spec?.annotations?.name ?? service.id;
  const revision = revisions.find((one) => one.number === number);
  if (!revision) {
    const first = revisions[0]?.number;
    const last = revisions.at(-1)?.number;
    const known = first === undefined ? "it was never updated" : `it has ${first} to ${last}`;
    throw new SwarmError("not-found", `service ${name} has no revision ${number}: ${known}`);
  }
  const spec = codec("ServiceSpec").decode(revision.spec);
  const missing = missingObjects(spec, revision, view);
  if (missing.length === 0) return spec;
  throw failedPrecondition(removedObjectsText(service, `revision ${number}`, missing));
}

/** Refuses a rollback to the previous spec if that uses objects that were removed, as after the rotation of a secret. */
export function checkPreviousSpec(service: Service, view: StoreView): void {
  const { previousSpec, revisions } = service;
  const networks = Object.fromEntries(revisions.flatMap((one) => Object.entries(one.networks)));
  const missing = previousSpec ? missingObjects(previousSpec, { networks }, view) : [];
  if (missing[0] === undefined) return;
  // The code and the first words are those of swarm mode.
  const first = missing[0].replace(" ", " not found: ");
  throw invalid(`${first}: ${removedObjectsText(service, "its previous spec", missing)}`);
}

function removedObjectsText(service: Service, target: string, missing: readonly string[]): string {
  const name = service.spec?.annotations?.name ?? service.id;
  return (
    `service ${name} cannot go back to ${target}, which uses removed objects: ${missing.join(", ")}. ` +
    "A new object of the same name does not count. " +
    `Use 'swarm service update' to change the current spec instead. What has changed: swarm service history ${name}`
  );
}

function missingObjects(
  { task }: ServiceSpec,
  { networks }: Pick<ServiceRevision, "networks">,
  view: StoreView,
): readonly string[] {
  return [
    ...allOf(task, "secrets")
      .filter(({ secretId }) => !view.secret.get(secretId))
      .map(({ secretName }) => `secret ${secretName}`),
    ...allOf(task, "configs")
      .filter(({ configId }) => !view.config.get(configId))
      .map(({ configName }) => `config ${configName}`),
    ...networkIds(task)
      .filter((id) => !view.network.get(id) || view.network.get(id)?.pendingDelete)
      .map((id) => `network ${networks[id] ?? id}`),
  ];
}
