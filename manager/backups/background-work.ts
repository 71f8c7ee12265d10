/**
 * Makes the leader's background work on backup sets yield to backups and restores. A set is one backup of all volumes
 * of a replica. The work repairs damaged sets, and moves sets off nodes that may no longer read them.
 */
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { DataOperationPhase as Phase, type StoredBackup } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { hasEnded } from "./operation-table.ts";
import { withStallWatch } from "./stall-watch.ts";

/**
 * The time limit for one set is this, plus a millisecond per kB. It is needed because stalls on nodes of 0.6.0 are not
 * detected.
 */
const SET_MS_MIN = 600_000;
const BYTES_PER_MS = 1_000;

/**
 * Whether an operation may read or write the service's backup sets. A restore that waits for a retry counts, since it
 * needs the same set again. For a removed service, whose ID is empty, any service's operation counts, since that may
 * have taken its name.
 */
export function areInUse(view: StoreView, serviceId: string): boolean {
  return [...view.dataOperation.all()].some((one) =>
    one.restore || one.recovery
      ? !hasEnded(one)
      : one.phase === Phase.RUNNING &&
        one.kind !== "move" &&
        (serviceId === "" || [serviceId, ""].includes(one.serviceId)),
  );
}

/**
 * Runs `work` on a backup set, with a time limit. The work is aborted as soon as an operation needs the service's sets.
 * Calling `commit` ends that possibility; it throws if the work was aborted already.
 */
export async function unlessInUse<Modules extends DataModules>(
  set: { readonly serviceId: string; readonly files: readonly StoredBackup[] },
  modules: Modules,
  signal: AbortSignal,
  work: (modules: Modules, client: Client, commit: () => void) => Promise<void>,
): Promise<void> {
  const { store, clock } = modules;
  const inUse = failedPrecondition('a backup or a restore needs it: see "swarm backup operations"');
  if (areInUse(store.view, set.serviceId)) throw inUse;
  const bytes = set.files.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  using link = deadline(clock, SET_MS_MIN + Math.ceil(bytes / BYTES_PER_MS), signal);
  const unsubscribe = store.onCommit(({ events }) => {
    if (events.some(({ kind }) => kind === "dataOperation") && areInUse(store.view, set.serviceId))
      link.abort(inUse);
  });
  const client: Client = {
    signal: link.signal,
    inputs: (async function* () {})(),
    send: () => Promise.resolve(),
    report: () => {},
  };
  try {
    const watched = { ...modules, ...withStallWatch(modules, client) };
    const done = work(watched, client, () => {
      link.signal.throwIfAborted();
      unsubscribe();
    });
    // Do not wait for the work after an abort: a node that hangs may never close its session.
    await abortable(done, link.signal);
  } finally {
    unsubscribe();
  }
}
