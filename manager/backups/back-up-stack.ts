/** Backs up the services of a stack one after the other, including removed ones whose volumes are left. */
import { sleep } from "../../lib/clock.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { holdsData } from "../../model/data/copy-state.ts";
import { copyId } from "../../model/data/volume-copies.ts";
import { nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { DataOperation, Service } from "../../proto/generated.ts";
import { replicaVolumesOf, type PlannedSet } from "../store/backup-coverage.ts";
import { warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { mustOwnAlone, mustOwnServices } from "../volumes/team-scope.ts";
import type { Attempt } from "./attempt.ts";
import { execFor, type LeaderParts } from "./back-up-service.ts";
import { readCatalog } from "./catalog.ts";
import type { Operations } from "./operations.ts";
import { coveringServicesOf } from "./covering-services.ts";
import { backupOf } from "./schedule.ts";
import { isRemoved, servicesWithRemoved, unsavedDataOf } from "./stack-services.ts";
import { ScheduledSet } from "./store-set.ts";

/** The `kind` of the operation. Its `subject` is the stack. */
export const STACK_BACKUP = "stack-backup";

const LOOK_AGAIN_MS = 500;

interface StackSets {
  /**
   * The existing services that are backed up. Together, their backup sets (each is one backup of all volumes of a
   * replica) cover the volumes of the stack.
   */
  readonly coveringServices: readonly Service[];
  /** The backup sets to make for removed services. They contain only volumes that no other set covers. */
  readonly ofRemoved: readonly PlannedSet[];
  readonly uncovered: readonly string[];
}

/** Plans the backup sets of a stack. Throws unless the stack has local volumes, and the caller may back them up. */
export function stackSetsOf(stack: string, modules: DataModules): StackSets {
  const { view } = modules.store;
  const all = servicesWithRemoved(view, stack);
  mustOwnServices(modules, all);
  const wanted = all.filter(({ spec }) => spec?.volumeBackup || !spec?.needsNoBackup);
  const present = wanted.filter((service) => !isRemoved(view, service));
  const seen = new Set<string>();
  const coveringServices = new Set<Service>();
  for (const service of present) {
    const ids = replicaVolumesOf(view, service).flatMap(({ nodeId, volumes }) =>
      volumes.map((volume) => copyId(nodeId, volume)),
    );
    for (const id of ids) seen.add(id);
    if (ids.some((id) => !view.volumeCopy.get(id)?.isRemote))
      for (const covering of coveringServicesOf(service, modules)) coveringServices.add(covering);
  }
  const ofRemoved = wanted
    .filter((service) => isRemoved(view, service))
    .flatMap((service) => replicaVolumesOf(view, service))
    .flatMap((set) => {
      const volumes = set.volumes.filter((volume) => {
        const copy = view.volumeCopy.get(copyId(set.nodeId, volume));
        return copy && holdsData(copy) && !seen.has(copy.id) && seen.add(copy.id);
      });
      for (const volume of volumes) mustOwnAlone(modules, { nodeId: set.nodeId, volume });
      return volumes.length > 0 ? { ...set, volumes } : [];
    });
  const isDown = all.every((service) => isRemoved(view, service));
  const uncovered = (isDown ? wanted : present).flatMap((one) => unsavedDataOf(view, one));
  if (coveringServices.size + ofRemoved.length === 0)
    throw failedPrecondition(
      [`no service of ${stack} has a local volume, so no backup was made`, ...uncovered].join(
        "\n  ",
      ),
      { details: { reason: "no-such-copy", name: stack } },
    );
  return { coveringServices: [...coveringServices], ofRemoved, uncovered };
}

async function saveRemoved(
  own: PlannedSet,
  requestedBy: string,
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<void> {
  const service = nameOf(own.service);
  const scheduled = {
    replica: { serviceId: own.service.id, slot: own.slot },
    exec: execFor(own.service, modules),
    isOfSwarm: true,
  };
  const catalog = await readCatalog(modules, service, attempt.signal);
  const rule = make("VolumeBackup");
  const due = { service, own, rule, scheduled, catalog, leaderId: modules.nodeId, requestedBy };
  const notCopied = await new ScheduledSet(due, modules, attempt).make();
  if (notCopied !== "")
    warn(attempt, `The set of ${service} is only on the node of its volumes: ${notCopied}`);
}

/**
 * One attempt at the backup of a stack. It overwrites no data, so it continues if the client disconnects. If one
 * service fails, the others are still backed up.
 */
export async function backUpStack(
  { subject, dueAtMs, isForced, attempts }: DataOperation,
  operations: Operations,
  modules: DataModules & LeaderParts,
  attempt: Attempt,
): Promise<void> {
  const { store, clock, team } = modules;
  const { coveringServices, ofRemoved, uncovered } = stackSetsOf(subject, modules);
  const requestedBy = team ? "team" : "user";
  const lacking = [...uncovered];
  const noteFailure = (service: Service) => (error: unknown) => {
    if (attempt.signal.aborted || !isSwarmError(error) || error.code === "not-leader") throw error;
    lacking.push(`${nameOf(service)}: ${error.message}`);
  };
  attempt.mustFinish();
  for (const covering of coveringServices) {
    const backup = { ...backupOf(covering, requestedBy), isForced };
    // After a change of leader, the service's backup from the previous attempt may still be running.
    while (operations.isUnderWay(backup)) await sleep(clock, LOOK_AGAIN_MS, attempt.signal);
    const madeAtMs = store.view.service.get(covering.id)?.backupStatus?.madeAtMs ?? 0;
    if (attempts > 0 && madeAtMs >= dueAtMs) continue;
    await operations.perform(backup, attempt).catch(noteFailure(covering));
  }
  for (const own of ofRemoved)
    await saveRemoved(own, requestedBy, modules, attempt).catch(noteFailure(own.service));
  if (lacking.length === 0) return;
  // The code `cancelled` rules out further attempts, which would pause the other services again.
  const text = `the backup of ${subject} leaves out this data:\n  ${lacking.join("\n  ")}`;
  throw new SwarmError("cancelled", text, { details: { reason: "data-left-out", name: subject } });
}
