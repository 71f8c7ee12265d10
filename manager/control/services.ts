import { STACK_LABEL } from "../../contract/api/labels.ts";
import { failedPrecondition } from "../../lib/errors.ts";
import { Limit } from "../../lib/limit.ts";
import { withScheduleNoted } from "../../model/backup-schedule.ts";
import { checkSeen } from "../../model/fingerprint.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { rolloutsOf } from "../../model/rollout.ts";
import type { Call } from "../../proto/call.ts";
import {
  SteerUpdateRequestAction,
  type BackupCoverage,
  type ControlApi,
  type Service,
  type ServiceSpec,
} from "../../proto/generated.ts";
import { askerOf } from "../store/asker.ts";
import { limitedTeam } from "../store/quota.ts";
import { checkServiceWrites } from "../store/service-guards.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { formerTeamWarnings, splitOwnerWarnings, withDataAccess } from "./data-access.ts";
import { dataNotices, leftFileNotices, sharingNotices } from "./data-notices.ts";
import { withServiceDefaults } from "./defaults.ts";
import { hasLabel } from "./filter.ts";
import { addressWarnings } from "./fixed-addresses.ts";
import { checkHiddenVolumes } from "./hidden-volumes.ts";
import { describeInSlices, listObjects } from "./list.ts";
import { redactService } from "./redact.ts";
import { withRevision } from "./revisions.ts";
import { withStepRetried } from "./retry-step.ts";
import { countTasks } from "./service-counts.ts";
import {
  newDraft,
  retryOnConflict,
  updateDraft,
  writeDraft,
  writeRemoval,
  type Draft,
} from "./service-writes.ts";
import { withFormerName } from "./stacks/former-name.ts";
import { withSafeOrder } from "./stacks/inferred-order.ts";
import { recordIntent } from "./stacks/intents.ts";
import { checkReusedVolumes } from "./stacks/reused-volumes.ts";
import { noteRemoval, noteScaleToZero } from "./stacks/record.ts";
import { checkSeparateCopies } from "./stacks/separate-copies.ts";
import { readStack } from "./stacks/read-stack.ts";
import { deployStack, getStackOutcome, listStacks, updateStack } from "./stacks/update-stack.ts";
import { steered } from "./steer-update.ts";
import { Coverage } from "../store/backup-coverage.ts";

const getService: Rpc<"getService"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const stored = view.service.resolve(request.ref);
  const coverage = new Coverage(view);
  const service = coverage.withPresentStatus(redactService(stored));
  const backups = coverage.of(stored, modules.clock.now(), Boolean(call.caller.team));
  if (!request.insertDefaults || !service.spec) return { service, backups };
  return { service: { ...service, spec: withServiceDefaults(service.spec) }, backups };
};

const listServices: Rpc<"listServices"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(
    modules,
    view,
    "service",
    { ...request, signal: call.signal },
    redactService,
  );
  const backups: Record<string, BackupCoverage> = {};
  const withBackups = (slice: readonly Service[], present: StoreView): readonly Service[] => {
    const coverage = new Coverage(present);
    return slice.map((service) => {
      const own = coverage.of(service, modules.clock.now(), Boolean(call.caller.team));
      if (own) backups[service.id] = own;
      return coverage.withPresentStatus(service);
    });
  };
  const services = await describeInSlices(modules, items, withBackups, call.signal);
  return { services, next, backups };
};

const listRollouts: Rpc<"listRollouts"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const asked = new Map([
    ...request.services.map((id) => [id, undefined] as const),
    ...request.updated.map((id) => [id, "update"] as const),
    ...request.unchanged.map((id) => [id, "nothing"] as const),
  ]);
  const services = [...asked.keys()]
    .flatMap((id) => view.service.get(id) ?? [])
    .filter(
      ({ spec }) => !request.label || hasLabel(spec?.annotations?.labels ?? {}, request.label),
    );
  const nowMs = modules.clock.now();
  const rollouts = rolloutsOf(view, services, {
    nowMs,
    sinceMs: request.waited > 0 ? nowMs - request.waited : undefined,
    asked: ({ id }) => asked.get(id),
    awaitsSchedules: request.schedules,
  });
  return { services: services.map(redactService), rollouts };
};

/** The service as stored now, or as written if it has been removed since. */
function current({ store }: ControlModules, written: Service): Service {
  return redactService(store.view.service.get(written.id) ?? written);
}

/** Writes one service, and returns it with its warnings. */
async function writeOne(
  modules: ControlModules,
  draftIn: (view: StoreView) => Draft,
  call: Call,
): Promise<{ readonly service: Service; readonly warnings: readonly string[] }> {
  const { store } = modules;
  let notes: readonly string[] = [];
  const write = (tx: Transaction): Service => {
    const draft = withFormerName(tx.view, withSafeOrder(tx.view, draftIn(tx.view)));
    checkReusedVolumes(tx.view, draft);
    checkHiddenVolumes(tx.view, draft);
    if (!draft.stored) checkSeparateCopies(tx.view, { created: [draft.service] });
    notes = [
      ...(draft.warnings ?? []),
      ...formerTeamWarnings(tx.view, draft.service, call.caller),
      ...dataNotices(tx.view, [draft]),
      ...sharingNotices(tx.view, draft),
      ...leftFileNotices(tx.view, draft),
    ];
    const service = writeDraft(tx, draft, { modules, call, view: tx.view });
    checkServiceWrites(tx, { isRollback: draft.isRollback });
    noteScaleToZero(tx, service, modules.clock.now());
    return service;
  };
  const written = await retryOnConflict(() => store.update(write, call));
  const warnings = [
    ...notes,
    ...splitOwnerWarnings(store.view, written),
    ...addressWarnings(store.view, written),
  ];
  return { service: current(modules, written), warnings };
}

const createService: Rpc<"createService"> = async (modules, request, call) => {
  const draft = newDraft(modules, request);
  return writeOne(modules, () => draft, call);
};

const updateService: Rpc<"updateService"> = (modules, request, call) =>
  writeOne(modules, (view) => updateDraft(view, request, modules.clock.now()), call);

/** Continues, pauses or aborts the update or rollback of a service. An aborted update is a change of its spec. */
const steerUpdate: Rpc<"steerUpdate"> = async (modules, { ref, action, seen }, call) => {
  const { store, clock } = modules;
  const written = await store.update((tx) => {
    const stored = tx.view.service.resolve(ref);
    checkSeen([stored], seen);
    const timeMs = clock.now();
    const next = withScheduleNoted(steered(stored, action, timeMs), stored, timeMs);
    const service = action === SteerUpdateRequestAction.CONTINUE ? withStepRetried(tx, next) : next;
    const revisions = withRevision(
      stored,
      service.spec,
      { timeMs, askedBy: askerOf(call) },
      tx.view,
    );
    tx.update(
      "service",
      withDataAccess(tx, { ...service, revisions }, call.caller, { stored, isRollback: true }),
    );
    checkServiceWrites(tx, { isRollback: true });
    return service;
  }, call);
  return { service: current(modules, written) };
};

/**
 * Refuses to remove a service whose restore failed halfway. Only the service's pinned hold (a stored marker that keeps
 * a replica stopped) keeps replicas off the half-restored volumes, and a new service of that name would have no such
 * hold.
 */
function mustNotBeHalfRestored(view: StoreView, service: Service): void {
  const name = nameOf(service);
  const pinned = service.holds.find(({ isPinned }) => isPinned);
  // Allow the removal if the volumes' nodes are all removed, because no restore can be finished there.
  const copies = [...view.volumeCopy.by("service", name)];
  if (!pinned || !copies.some(({ nodeId }) => view.node.get(nodeId))) return;
  throw failedPrecondition(
    `service ${name} was not removed, because a restore has replaced only a part of its volumes. Next: swarm doctor`,
    { details: { reason: "half-restored", name: `${name}.${pinned.slot}` } },
  );
}

/** Removes the service. The orchestrator then stops and removes its tasks. */
const removeService: Rpc<"removeService"> = async ({ store, clock }, request, call) => {
  const remove = (tx: Transaction): void => {
    const service = tx.view.service.resolve(request.ref);
    checkSeen([service], request.seen);
    mustNotBeHalfRestored(tx.view, service);
    writeRemoval(tx, service);
    checkServiceWrites(tx);
    noteRemoval(tx, [service], clock.now());
  };
  await store.update(remove, call);
  return {};
};

export function serviceApi(modules: ControlModules) {
  const { store } = modules;
  // Serializes the writes that count against a quota: concurrent ones conflict, and `store.update` retries only a few
  // times. All writes of team members are serialized too, so that only one team gets the name of a new volume.
  const underQuota = new Limit(1);
  const inTurn = <T>(
    spec: ServiceSpec | null,
    { signal, caller }: Call,
    write: () => Promise<T>,
  ): Promise<T> =>
    caller.team || limitedTeam(store.view, spec) ? underQuota.run(write, signal) : write();
  /** Whether the service belongs to a stack. Its removal changes the stack's record, so it is serialized too. */
  const isOfStack = (ref: string): boolean =>
    [store.view.service.get(ref), ...store.view.service.named(ref)].some(
      (service) => labelOf(service?.spec, STACK_LABEL) !== "",
    );
  return {
    ...bindCalls(modules, {
      getService,
      listServices,
      listRollouts,
      steerUpdate,
      listStacks,
      readStack,
      getStackOutcome,
    }),
    createService: (request, call) =>
      inTurn(request.spec, call, () => createService(modules, request, call)),
    updateService: (request, call) =>
      inTurn(request.spec, call, () => updateService(modules, request, call)),
    removeService: (request, call) => {
      const remove = (): Promise<object> => removeService(modules, request, call);
      return isOfStack(request.ref) ? underQuota.run(remove, call.signal) : remove();
    },
    deployStack: (request, call) =>
      underQuota.run(() => deployStack(modules, request, call), call.signal),
    updateStack: (request, call) =>
      underQuota.run(() => updateStack(modules, request, call), call.signal),
    // An intent is a stored request to stop, start, restart or remove services. Its id is the store's version, so
    // intents are recorded one at a time, or two could get the same id.
    recordIntent: (request, call) =>
      underQuota.run(() => recordIntent(modules, request, call), call.signal),
    listServiceStatuses: async ({ serviceIds }) => ({
      statuses: countTasks(store.view, serviceIds),
    }),
  } satisfies Partial<ControlApi>;
}
