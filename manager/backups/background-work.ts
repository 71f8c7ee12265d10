/** Work that the leader does on stored sets by itself gives way to backups and restores. */
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { DataOperationPhase as Phase, type StoredBackup } from "../../proto/generated.ts";
import type { Client } from "../node-work/client.ts";
import type { StoreView } from "../store/tables.ts";
import type { DataModules } from "../volumes/modules.ts";
import { hasEnded } from "./operation-table.ts";
import { withStallWatch } from "./stall-watch.ts";

/** The time for one set: this much, and a millisecond for each kB. The stall watch does not cover nodes of release 0.6.0. */
const SET_MS_MIN = 600_000;
const BYTES_PER_MS = 1_000;

/** Whether an operation may read or write the sets of the service. A further attempt at a restore needs the set that it began with. */
export function areInUse(view: StoreView, serviceId: string): boolean {
  return [...view.dataOperation.all()].some((one) =>
    one.restore || one.recovery
      ? !hasEnded(one)
      : one.phase === Phase.RUNNING && [serviceId, ""].includes(one.serviceId),
  );
}

/**
 * Runs `work` on a set, and limits its time. It is aborted when an operation needs the service's sets, until it has called
 * `commit`, which throws if it is too late.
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
    // A node that hangs may not even end its session.
    await abortable(done, link.signal);
  } finally {
    unsubscribe();
  }
}
