/**
 * Fingerprints of a service or of a node's data, sent with a request that a person has confirmed, so that it fails if
 * that has changed since they looked. An object's version cannot serve, because every status update changes it.
 */
import { failedPrecondition } from "../lib/errors.ts";
import { UpdateStatusState, type NodeVolume, type Service } from "../proto/generated.ts";
import { holdsData, isOutdated } from "./data/copy-state.ts";
import { nameOf } from "./owner.ts";
import { specDigest } from "./spec-digest.ts";

const ROLLBACK: readonly (UpdateStatusState | undefined)[] = [
  UpdateStatusState.ROLLBACK_STARTED,
  UpdateStatusState.ROLLBACK_PAUSED,
  UpdateStatusState.ROLLBACK_COMPLETED,
];

/** `spec` changes with the revision, a stop and a start. `step` also changes with the step of an update and the run of a job. */
export function fingerprintsOf(service: Service): { readonly spec: string; readonly step: string } {
  const { id, revisions, starts, updateStatus: status, jobStatus } = service;
  // A rollback after a failure changes the spec without a new revision. A start erases that status, so starts count too.
  const flags = [ROLLBACK.includes(status?.state), service.spec?.stopped];
  const revision = revisions.at(-1)?.number ?? 1;
  const spec = [id, revision, starts, ...flags.map(Boolean).map(Number)].join(".");
  const { state = 0, startedAtMs = 0, release } = status ?? {};
  const run = jobStatus?.jobIteration?.index ?? 0;
  return { spec, step: [spec, state, startedAtMs, release?.step ?? 0, run].join(".") };
}

/** Throws `failed-precondition` unless `seen` has a present fingerprint of each service. An empty `seen` sets no condition. */
export function checkSeen(services: readonly Service[], seen: readonly string[]): void {
  if (seen.length === 0) return;
  const known = new Set(seen);
  for (const service of services) {
    const { spec, step } = fingerprintsOf(service);
    if (known.has(spec) || known.has(step)) continue;
    const hasSameSpec = seen.some((one) => one.startsWith(`${spec}.`));
    const wasSeen = seen.some((one) => one.startsWith(`${service.id}.`));
    const other = wasSeen ? "was changed" : "was added";
    const change = hasSameSpec ? "has gone on to another step or run" : other;
    throw failedPrecondition(
      `nothing was done, because service ${nameOf(service)} ${change} since you looked at it. Look at it again first`,
    );
  }
}

/** Changes with the recorded copies that hold data, and with whether each is outdated or needed by a service. */
export function dataFingerprint(
  volumes: readonly Pick<NodeVolume, "record" | "isProtected">[],
): string {
  const keys = volumes.flatMap(({ record, isProtected }) =>
    record && holdsData(record) ? [`${record.id} ${isOutdated(record)} ${isProtected}`] : [],
  );
  return specDigest(keys.toSorted());
}
