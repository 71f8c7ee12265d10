/** The requests and the attempts of a restore of a service or a stack, and of its undo. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition, invalid, SwarmError } from "../../lib/errors.ts";
import { replicaOf } from "../../model/data/volume-mounts.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { isLost } from "../../model/task-state.ts";
import { make } from "../../proto/codec.ts";
import type {
  DataOperation,
  RestoreDataWork,
  RestoredVolume,
  RestoreOperation,
  RestorePlan,
  StoredBackup,
} from "../../proto/generated.ts";
import { withoutFields } from "../../proto/storable.ts";
import type { StoreView } from "../store/tables.ts";
import { mustBeStorable } from "../store/unstorable.ts";
import { type Client, warn } from "../node-work/client.ts";
import { discardIncoming, leaseVolume } from "../volumes/incoming.ts";
import type { DataModules } from "../volumes/modules.ts";
import { placeOf, type PlacedVolume } from "../volumes/records/copy-draft.ts";
import { canBeHeld, replicaName } from "../volumes/replicas.ts";
import { mustOwnServices } from "../volumes/team-scope.ts";
import type { Attempt } from "./attempt.ts";
import { findBackups, warnOfDrill } from "./catalog.ts";
import type { Handler, Operations } from "./operations.ts";
import { Exchange, mustBeExchangeable, usersOfAll } from "./restore-exchange.ts";
import { isUnfinished, placeOfEntry, planId, type Plan } from "./restore-plan.ts";
import { planService } from "./restore-service.ts";
import { planServices } from "./restore-stack.ts";
import { planUndo, type Scope } from "./restore-undo.ts";
import {
  isRemoved,
  serviceOrRemoved,
  servicesWithRemoved,
  stacksByService,
} from "./stack-services.ts";

/**
 * A request with its times fixed, so that a further attempt restores the same backups, whatever has been saved since.
 */
interface Request extends Scope {
  readonly which: RestoreOperation;
  readonly set: string;
}

/** A sample operation with a list of volumes, to test whether all managers can store one. A manager of 0.6.0 cannot. */
const WITH_VOLUMES = make("RestoreOperation", { volumes: [make("RestoredVolume", { name: "x" })] });

function canListVolumes({ store }: DataModules): boolean {
  const keys = new Set(store.unstorableFields().keys());
  return withoutFields("RestoreOperation", WITH_VOLUMES, keys, () => {}) === WITH_VOLUMES;
}

function requestOf(work: RestoreDataWork, modules: DataModules): Request {
  const { store, clock } = modules;
  const { view } = store;
  const {
    slot = 0,
    place = "",
    latestMs = 0,
    isExact = false,
    stack = "",
    isUndo = false,
  } = work.which ?? {};
  if ((stack === "") === (work.service === "") || (stack !== "" && slot > 0))
    throw invalid("name either a stack, or a service or one of its replicas");
  if (isUndo && (latestMs > 0 || work.set !== ""))
    throw invalid(
      "an undo puts back what the last restore has replaced, so it takes no set and no time",
    );
  const service =
    stack === ""
      ? (serviceOrRemoved(view, work.service) ?? view.service.resolve(work.service))
      : undefined;
  const services = service ? [service] : servicesWithRemoved(view, stack);
  mustOwnServices(modules, services);
  // Another leader can finish these restores only from the stored list of volumes, so all managers must be able to store
  // it.
  if (isUndo || !service || isRemoved(view, service))
    mustBeStorable("RestoreOperation", WITH_VOLUMES, store.unstorableFields());
  const which = make("RestoreOperation", {
    slot,
    place,
    isExact,
    stack,
    isUndo,
    mayFallBack: latestMs === 0 && work.planned === "" && stack === "",
    latestMs: latestMs || clock.now(),
  });
  return { subject: service ? nameOf(service) : stack, services, slot, which, set: work.set };
}

function planOf(
  request: Request,
  modules: DataModules,
  client: Client,
): Promise<Plan & { readonly undoneAtMs?: number }> {
  const { which, services } = request;
  const [service] = services;
  if (which.isUndo) return planUndo(request, modules, client);
  if (which.stack === "" && service && !isRemoved(modules.store.view, service))
    return planService(service, which, modules, client);
  const stack = which.stack || labelOf(service?.spec, STACK_LABEL);
  return planServices({ stack, services }, request, modules, client);
}

/**
 * Plans the request without changing anything. It throws the errors of the real request, except those that only
 * unpacking reveals.
 */
export async function planRestore(
  work: RestoreDataWork,
  modules: DataModules,
  client: Client,
): Promise<RestorePlan> {
  const madeAtMs = modules.clock.now();
  const warnings = new Set<string>();
  const collecting: Client = {
    ...client,
    report: ({ message }) => message && warnings.add(message),
  };
  const plan = await planOf(requestOf({ ...work, planned: "any" }, modules), modules, collecting);
  mustBeExchangeable(plan, modules);
  for (const {
    files: [file],
  } of plan.targets)
    if (file) warnOfDrill(file, modules, collecting);
  const volumes = plan.targets.map(({ entry }) => entry);
  const isListed = canListVolumes(modules);
  if (!isListed) warnings.add("Until all managers are upgraded, --undo cannot reverse a restore.");
  return {
    id: planId(plan, modules.store.view),
    madeAtMs,
    volumes,
    stopped: usersOfAll(volumes, modules).map(replicaName),
    uncovered: plan.uncovered,
    warnings: [...warnings],
    undoneAtMs: plan.undoneAtMs ?? 0,
    isUndoable: isListed && volumes.every(({ lostNodeId }) => lostNodeId === ""),
  };
}

/** Carries out the plan, and then fails if it leaves data out. */
async function carryOut(
  { id, subject }: DataOperation,
  operation: RestoreOperation,
  plan: Plan,
  modules: DataModules,
  attempt: Attempt,
): Promise<void> {
  const left = await new Exchange({ id, operation }, plan, modules, attempt).run();
  const lacking = [...plan.uncovered, ...left.map(interruptedText)];
  if (lacking.length > 0) throw partlyRestored(subject, lacking);
}

function interruptedText({ service, name, hostname }: RestoredVolume): string {
  return `${service}: the command was interrupted before volume ${name} on node ${hostname}`;
}

/** The code `cancelled` rules out further attempts, which could not restore more. */
function partlyRestored(name: string, lacking: readonly string[]): SwarmError {
  const text = `only a part of ${name} was restored. This data is as it was:\n  ${lacking.join("\n  ")}`;
  return new SwarmError("cancelled", text, { details: { reason: "data-left-out", name } });
}

/** Stores the operation for a request, and follows it to its end. */
export function performRestore(
  work: RestoreDataWork,
  operations: Operations,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const request = requestOf(work, modules);
  const { subject, services, which } = request;
  const [service] = services;
  const handler: Handler = async (operation, own, attempt) => {
    // If the user has confirmed a plan, its warnings were shown already: do not repeat them.
    const planner =
      work.planned === "" ? attempt : { ...client, signal: attempt.signal, report: () => {} };
    const plan = await planOf({ ...requestOf(work, own), which }, own, planner);
    if (work.planned !== "" && work.planned !== planId(plan, own.store.view, operation.id))
      throw failedPrecondition(
        `the backups or the volumes of ${subject} have changed since the plan was shown. Nothing was changed. Run the command again`,
        { details: { reason: "changed-meanwhile", kind: "plan", name: subject } },
      );
    await carryOut(operation, which, plan, own, attempt);
  };
  const isOfService = which.stack === "" && service && !isRemoved(modules.store.view, service);
  const fields = {
    kind: "restore",
    restore: which,
    subject,
    serviceId: isOfService ? service.id : "",
    teamId: modules.team?.id ?? "",
    isForced: work.force,
  };
  return operations.perform(fields, client, { passphrase: work.passphrase, handler });
}

/**
 * Whether the volume's replica may have run since the exchange of its data began, as after a recovery of its node.
 * Until then it has a pinned hold: a stored marker that keeps it stopped, even across a change of leader.
 */
function isReleased(entry: RestoredVolume, { store }: DataModules): boolean {
  const service = store.view.service.get(entry.serviceId);
  if (!service || !canBeHeld(store, replicaOf(service, entry.slot))) return false;
  return !service.holds.some(({ slot, isPinned }) => slot === entry.slot && isPinned);
}

/** The volumes for which an interrupted attempt may have unpacked data. */
function volumesOf(
  view: StoreView,
  { subject }: DataOperation,
  { stack }: RestoreOperation,
): readonly PlacedVolume[] {
  const names = [...stacksByService(view)].flatMap(([name, own]) =>
    (stack === "" ? name === subject : own === stack) ? name : [],
  );
  const copies = new Set(names.flatMap((name) => [...view.volumeCopy.by("service", name)]));
  return [...copies].filter(({ nodeId }) => !isLost(view.node.get(nodeId))).map(placeOf);
}

/** Removes what an interrupted attempt has unpacked, and throws. */
async function giveUp(volumes: readonly PlacedVolume[], modules: DataModules): Promise<never> {
  for (const placed of volumes) {
    using _ = leaseVolume(modules, placed);
    await discardIncoming(modules, placed);
  }
  const text =
    "it was interrupted, and no replica waits for it. If you still want it, run the command again";
  throw new SwarmError("cancelled", text);
}

/**
 * Plans the rest of an interrupted restore from its pinned holds. That is needed if a manager of 0.6.0 could not store
 * its list of volumes.
 */
async function restByHolds(
  { serviceId }: DataOperation,
  which: RestoreOperation,
  modules: DataModules,
  attempt: Attempt,
): Promise<Plan> {
  const service = modules.store.view.service.get(serviceId);
  const pinned = service?.holds.filter(({ isPinned }) => isPinned) ?? [];
  const isPinned = ({ slot, nodeId }: Pick<RestoredVolume, "slot" | "nodeId">): boolean =>
    pinned.some((hold) => hold.slot === slot && (slot > 0 || hold.nodeId === nodeId));
  if (
    !service ||
    which.isUndo ||
    !pinned.some(({ slot }) => which.slot === 0 || slot === which.slot)
  )
    return { targets: [], uncovered: [] };
  return await planService(service, which, modules, attempt, isPinned);
}

/** Plans the rest of an interrupted restore: the volumes whose exchange has begun, with the same backups as before. */
async function restOf(
  { volumes, uncovered, isUndo }: RestoreOperation,
  modules: DataModules,
  attempt: Attempt,
): Promise<Plan> {
  const open = volumes.filter((entry) => isUnfinished(entry) && !isReleased(entry, modules));
  const needsFiles = open.length > 0 && !isUndo;
  const catalog = needsFiles ? await findBackups(modules, "", attempt.signal) : undefined;
  for (const { reason } of catalog?.skippedNodes ?? [])
    warn(attempt, `There may be other backups, but ${reason}.`);
  const filesOf = (entry: RestoredVolume): readonly StoredBackup[] =>
    catalog?.backups.filter(({ id }) => id === entry.backupId) ?? [];
  const untouched = volumes.filter(({ before }) => !before);
  for (const entry of untouched) {
    using _ = leaseVolume(modules, placeOfEntry(entry));
    await discardIncoming(modules, placeOfEntry(entry));
  }
  return {
    targets: open.map((entry) => ({ entry, files: filesOf(entry) })),
    uncovered: [...new Set([...uncovered, ...untouched.map(interruptedText)])],
  };
}

/**
 * Continues an interrupted restore without a client. It only finishes the volumes whose exchange has begun, since
 * restoring others could overwrite hours of later writes.
 */
export async function continueRestore(
  operation: DataOperation,
  which: RestoreOperation,
  modules: DataModules,
  attempt: Attempt,
): Promise<void> {
  const { subject } = operation;
  if (which.isDone && which.uncovered.length > 0) throw partlyRestored(subject, which.uncovered);
  if (which.isDone) return;
  const plan =
    which.volumes.length > 0
      ? await restOf(which, modules, attempt)
      : await restByHolds(operation, which, modules, attempt);
  if (plan.targets.length > 0) return carryOut(operation, which, plan, modules, attempt);
  if (which.volumes.some(({ isDone }) => isDone)) throw partlyRestored(subject, plan.uncovered);
  await giveUp(volumesOf(modules.store.view, operation, which), modules);
}
