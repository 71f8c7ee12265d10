/** One attempt at the backup of a service. Each replica in turn gets a backup set: one backup of all its volumes. */
import { ID_PRECISION_MS } from "../../contract/backup-id.ts";
import { sleep } from "../../lib/clock.ts";
import {
  failedPrecondition,
  hasReason,
  isSwarmError,
  messageOf,
  SwarmError,
} from "../../lib/errors.ts";
import { shellWord } from "../../lib/words.ts";
import { clockSetBackAtMs, keptCountsOf, setBackOf } from "../../model/backup-retention.ts";
import { DEFAULT_RULE } from "../../model/backup-schedule.ts";
import { nameOf } from "../../model/owner.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { make } from "../../proto/codec.ts";
import type {
  AccessInput,
  BackupKeepers,
  DataOperation,
  ReachApi,
  Service,
} from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { Busy } from "../node-work/leases.ts";
import { warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { untilConfirmed } from "../volumes/records/until-confirmed.ts";
import { FinalFailure, TEXT_CHARS_MAX, withWarning, type Attempt } from "./attempt.ts";
import { StillStarting, type Scheduled } from "./back-up.ts";
import { readCatalog } from "./catalog.ts";
import { failingSince } from "./protected-sets.ts";
import { underAllNames } from "./former-names.ts";
import { hasEnded } from "./operation-table.ts";
import { Coverage, ruleOf, type ReplicaVolumes } from "../store/backup-coverage.ts";
import { ScheduledSet } from "./store-set.ts";

/** For this long, a backup waits for a replica that is starting. After that, each try counts as a failed attempt. */
const STARTING_WAIT_MS = 15 * 60_000;

export interface SwarmState {
  readonly backUp: (signal: AbortSignal) => Promise<AsyncIterable<Uint8Array>>;
  /** Verifies a backup of the swarm's state, and throws if it cannot be restored. */
  readonly prove: (backup: AsyncIterable<Uint8Array>, signal: AbortSignal) => Promise<unknown>;
}

export interface LeaderParts {
  /** The node ID of this manager. */
  readonly nodeId: string;
  /** Runs commands in tasks, and records them in the audit log. */
  readonly taskAccess: Pick<ReachApi, "open">;
  readonly state: SwarmState;
}

export function execFor(service: Service, { nodeId, taskAccess }: LeaderParts): Scheduled["exec"] {
  const caller = { nodeId, role: "manager", clusterId: "", addr: "" } as const;
  return (ask, signal) => {
    async function* inputs(): AsyncIterable<AccessInput> {
      yield { kind: "ask", ask: { ...ask, client: `backup schedule of ${nameOf(service)}` } };
    }
    return taskAccess.open(inputs(), { caller, signal });
  };
}

function mustHaveNode(view: StoreView, { nodeId, volumes: [volume] }: ReplicaVolumes): void {
  if (!volume || view.node.get(nodeId)) return;
  const hostname = view.volumeCopy.get(copyId(nodeId, volume))?.hostname || nodeId;
  const text = `volume ${volume.name} is on node ${hostname}, which was removed. Next: swarm backup recover ${shellWord(hostname)}`;
  throw failedPrecondition(text);
}

/** Whether a restore of the service is unfinished. Its next attempt needs the same backup set, so no set may expire. */
function isBeingRestored(view: StoreView, { id }: Service): boolean {
  const isListed = ({ restore }: DataOperation): boolean =>
    restore?.volumes.some(({ serviceId }) => serviceId === id) ?? false;
  return [...view.dataOperation.all()].some(
    (one) => one.restore && (one.serviceId === id || isListed(one)) && !hasEnded(one),
  );
}

function isAtLimit(failure: unknown): boolean {
  return hasReason(failure, "pause-too-long") || isSwarmError(failure, "exhausted");
}

/** Makes the backup sets that earlier attempts have not made. If one replica fails, the others are still backed up. */
export async function backUpService(
  operation: DataOperation,
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<void> {
  const { store, clock } = modules;
  const service = store.view.service.get(operation.serviceId);
  const requestedBy = operation.backup?.requestedBy ?? "";
  const coverageNow = (): Coverage => new Coverage(store.view, { isRequested: requestedBy !== "" });
  const rule = service && coverageNow().ruleOf(service);
  if (!service || !rule)
    throw new SwarmError(
      "cancelled",
      `service ${operation.subject} or its backup schedule was removed`,
    );
  const triedAtMs = clock.now();
  // Skip this retry if a user's backup has succeeded since the operation became due.
  const lastMs = service.backupStatus?.madeAtMs ?? 0;
  if (operation.attempts > 0 && operation.dueAtMs < lastMs && lastMs <= triedAtMs) return;
  await untilConfirmed(service, modules, attempt.signal);
  const replicas = coverageNow().setsOf(service);
  const catalog = await underAllNames(modules, service, (name) =>
    readCatalog(modules, name, attempt.signal),
  );
  const doneBefore = operation.backup?.doneSlots ?? [];
  const doneSlots = [...doneBefore];
  const made: ScheduledSet[] = [];
  const keepers: Record<string, BackupKeepers> = {};
  const failures: unknown[] = [];
  // This attempt skips the replicas that an earlier one has backed up, so it carries over that attempt's status.
  const earlier = doneBefore.length > 0 ? service.backupStatus : null;
  let notCopied = earlier?.notCopied ?? "";
  if (replicas.length === 0)
    failures.push(failedPrecondition("none of its replicas has a volume yet"));
  for (const own of replicas.filter(({ place }) => !doneBefore.includes(place))) {
    const scheduled: Scheduled = {
      replica: { serviceId: service.id, slot: own.slot },
      exec: execFor(service, modules),
      isOfSwarm: !service.spec?.volumeBackup,
      isUnasked: rule === DEFAULT_RULE,
    };
    const set = new ScheduledSet(
      {
        service: nameOf(service),
        own,
        rule,
        scheduled,
        catalog,
        leaderId: modules.nodeId,
        requestedBy,
      },
      modules,
      attempt,
    );
    try {
      mustHaveNode(store.view, own);
      // While a task on an unreachable node is being replaced, one slot has data on two nodes. Backup IDs contain the slot
      // and the time, so wait until the second set gets another ID.
      if (doneSlots.includes(own.place)) await sleep(clock, ID_PRECISION_MS, attempt.signal);
      const why = await set.make();
      notCopied ||= why;
      made.push(set);
      keepers[own.place] = set.keepers;
      doneSlots.push(own.place);
      if (set.startError) {
        failures.push(set.startError);
        // The next attempt has nothing left to do, and clears the error. This warning stays in the status.
        const message = `${nameOf(service)}.${own.place} did not start again, so its set may hold damaged data`;
        warn(attempt, message);
      }
    } catch (error) {
      attempt.signal.throwIfAborted();
      const isStuck =
        error instanceof StillStarting && triedAtMs - operation.dueAtMs > STARTING_WAIT_MS;
      // The default schedule, which applies when no user has set one, pauses a replica only once. So a failure after
      // the pause is not retried.
      if (scheduled.isUnasked && set.hasPaused) failures.unshift(new FinalFailure(error));
      else failures.push(isStuck ? failedPrecondition(error.message) : error);
    }
  }
  const failure = failures.find((error) => !(error instanceof Busy)) ?? failures[0];
  const places = replicas.map(({ place }) => place);
  const noteStatus = (tx: Transaction): void => {
    const now = tx.view.service.get(service.id);
    if (!now) return;
    const latest = Object.entries({ ...now.backupStatus?.keepers, ...keepers });
    const ofSets = {
      keepers: Object.fromEntries(latest.filter(([place]) => places.includes(place))),
      notCopied,
    };
    // Another operation is using a volume, and a retry follows soon. Record only the sets that were made, since the retry
    // skips them.
    if (failure instanceof Busy) {
      const backupStatus = make("BackupStatus", { triedAtMs, ...now.backupStatus, ...ofSets });
      if (made.length > 0) tx.update("service", { ...now, backupStatus });
      return;
    }
    const error = failure === undefined ? "" : messageOf(failure).slice(0, TEXT_CHARS_MAX);
    const madeAtMs = error === "" ? triedAtMs : (now.backupStatus?.madeAtMs ?? 0);
    const [cluster] = tx.view.cluster.all();
    const files = made.flatMap((set) => set.files);
    const status = {
      ...now.backupStatus,
      triedAtMs,
      madeAtMs,
      error,
      isOverDefaultLimit: rule === DEFAULT_RULE && isAtLimit(failure),
      ...ofSets,
      failingSinceMs: failingSince(tx.view, now, { places, made: files }, clock.now()),
      clockSetBackAtMs: clockSetBackAtMs(now, clock.now()),
      setBack: setBackOf(now, madeAtMs),
      keptCounts: keptCountsOf(now, rule, cluster, clock.now()),
      warning: withWarning(earlier?.warning ?? "", attempt.warning),
    };
    tx.update("service", { ...now, backupStatus: make("BackupStatus", status) });
  };
  // Record the new sets before old ones expire. If the write fails, the attempt is repeated, and each repetition would
  // otherwise push out another old set.
  await attempt.record(noteStatus, { backup: { doneSlots, requestedBy } });
  for (const set of made) await set.noteDamage();
  const { warning: noted } = attempt;
  // Without a schedule, nothing says how many sets to keep.
  if (ruleOf(store.view, service) && !isBeingRestored(store.view, service))
    for (const set of made) await set.expireOlder();
  // Nobody watches a scheduled backup, so the doctor has to show the warnings of the expiry too.
  if (attempt.warning !== noted)
    await attempt.record(noteStatus, { backup: { doneSlots, requestedBy } });
  if (failure !== undefined) throw failure;
  await noteSharedBackups(replicas, modules, attempt.signal);
}

/**
 * Some services make no backup set of their own, because the sets of other services cover all their volumes. This
 * records in each when those volumes were last all saved. If a covering service is removed, the service then makes its
 * own set at the next scheduled time, and not at once.
 */
async function noteSharedBackups(
  sets: readonly ReplicaVolumes[],
  { store }: Pick<DataModules, "store">,
  signal: AbortSignal,
): Promise<void> {
  const coverage = new Coverage(store.view);
  const { mounting } = volumeLookupOf(store.view);
  const users = new Set(
    sets.flatMap(({ volumes }) => volumes.flatMap((one) => [...mounting(one)])),
  );
  const times = [...users].map((user) => [user.id, coverage.savedByOthersAtMs(user)] as const);
  for (const [id, sharedBackupAtMs] of times.filter(([, atMs]) => atMs > 0))
    await store.update((tx) => {
      const user = tx.view.service.get(id);
      if (user && user.sharedBackupAtMs !== sharedBackupAtMs)
        tx.update("service", { ...user, sharedBackupAtMs });
    }, signal);
}
