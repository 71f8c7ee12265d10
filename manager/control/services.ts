import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { Limit } from "../../lib/limit.ts";
import { readTraceparent } from "../../lib/tracer.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  SteerUpdateRequestAction,
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type ControlApi,
  type Service,
  type ServiceSpec,
  type UpdateServiceRequest,
} from "../../proto/generated.ts";
import { plainEndpoint } from "../../model/endpoint.ts";
import { askerOf } from "../store/asker.ts";
import { chargeQuota, limitedTeam } from "../store/quota.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { checkVersion, readView, bindCalls, type ControlModules, type Rpc } from "./context.ts";
import { withServiceDefaults } from "./defaults.ts";
import { listObjects } from "./list.ts";
import { redactService } from "./redact.ts";
import { specOfRevision, withRevision } from "./revisions.ts";
import { withStepRetried } from "./retry-step.ts";
import { countTasks } from "./service-counts.ts";
import { checkReferences } from "./service-references.ts";
import { behindProxy } from "./service-sites.ts";
import {
  firstJobStatus,
  firstSpecVersion,
  isProven,
  rolledBackService,
  planRollbackTo,
  updatedService,
} from "./service-update.ts";
import { steered } from "./steer-update.ts";
import { withUserScale } from "./user-scale.ts";
import { checkImported } from "./validate/imported.ts";
import { checkService } from "./validate/service.ts";
import { splitOwnerWarnings, withDataAccess } from "./data-access.ts";
import { proxyOf } from "../store/site-lookup.ts";

const getService: Rpc<"getService"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const service = redactService(view.service.resolve(request.ref));
  if (!request.insertDefaults || !service.spec) return { service };
  return { service: { ...service, spec: withServiceDefaults(service.spec) } };
};

const listServices: Rpc<"listServices"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(modules, view, "service", request, redactService);
  return { services: items, next };
};

/** A service without a mode has one replica, as everywhere in Docker's API. */
export function withMode(spec: ServiceSpec): ServiceSpec {
  if (spec.mode !== undefined) return spec;
  return { ...spec, mode: "replicated", replicated: { replicas: 1 } };
}

/** The traceparent that continues the trace of `call`; empty if it is not traced. */
function traceparentOf({ caller: { traceparent = "" } }: Call): string {
  return readTraceparent(traceparent) ? traceparent : "";
}

/** The service as stored now, or as written if it has been removed since. */
function current({ store }: ControlModules, written: Service): Service {
  return redactService(store.view.service.get(written.id) ?? written);
}

/**
 * Retries a change that lost a name or port to a concurrent one. On the second attempt the checks see the other
 * change and give a precise error.
 */
async function retryOnConflict(change: () => Promise<Service>): Promise<Service> {
  try {
    return await change();
  } catch (error) {
    if (!isSwarmError(error, "exists")) throw error;
    return change();
  }
}

const createService: Rpc<"createService"> = async (modules, request, call) => {
  const { store, clock, random } = modules;
  const { spec: wanted } = withUserScale(withMode(checkService(request.spec)), null);
  const id = newId(random);
  const create = (tx: Transaction): Service => {
    const spec = checkReferences(tx.view, modules.raft.status(), wanted, "");
    const service = make("Service", {
      id,
      spec,
      specVersion: firstSpecVersion(store.version),
      jobStatus: firstJobStatus(spec, clock.now()),
      endpoint: plainEndpoint(spec),
      traceparent: traceparentOf(call),
      imported: checkImported(request.imported, spec, tx.view),
    });
    chargeQuota(tx, spec, null);
    tx.create("service", withDataAccess(tx, service, call.caller));
    return service;
  };
  const written = await retryOnConflict(() => store.update(create, call));
  return { service: current(modules, written), warnings: splitOwnerWarnings(store.view, written) };
};

/** The service after the requested update or rollback. */
function planned(
  stored: Service,
  request: UpdateServiceRequest,
  view: StoreView,
  nowMs: number,
): Service {
  const { rollback, rollbackWithoutRunTo, registryAuthFromPrevious, retry } = request;
  const rollbackTo = request.rollbackTo || rollbackWithoutRunTo;
  if (rollbackTo !== 0) {
    checkVersion(stored, request.version);
    const back = planRollbackTo(stored, specOfRevision(stored, rollbackTo, view), nowMs);
    if (!rollbackWithoutRunTo || !back.jobStatus || back.spec?.schedule) return back;
    return { ...back, jobStatus: { ...back.jobStatus, isSkipped: true } };
  }
  const isUpdate = rollback !== UpdateServiceRequestRollback.PREVIOUS;
  const wanted = isUpdate ? withMode(checkService(request.spec, stored.spec)) : undefined;
  checkVersion(stored, request.version);
  if (!wanted) return rolledBackService(stored, nowMs);
  const service = updatedService(stored, behindProxy(view, wanted), {
    nowMs,
    registryAuthFromPrevious,
    isProven: isProven(stored, view),
  });
  // A change of labels or replicas alone leaves a release in steps paused.
  const isPaused = service.updateStatus?.state === UpdateStatusState.PAUSED;
  return retry && isPaused ? { ...service, updateStatus: null } : service;
}

const updateService: Rpc<"updateService"> = async (modules, request, call) => {
  const { store, clock } = modules;
  const update = (tx: Transaction): Service => {
    const stored = tx.view.service.resolve(request.id);
    const timeMs = clock.now();
    const wanted = planned(stored, request, tx.view, timeMs);
    const spec =
      wanted.spec && checkReferences(tx.view, modules.raft.status(), wanted.spec, stored.id);
    const revisions = withRevision(stored, spec, { timeMs, askedBy: askerOf(call) }, tx.view);
    const next: Service = { ...wanted, spec, revisions, traceparent: traceparentOf(call) };
    const service = request.retry ? withStepRetried(tx, next) : next;
    const isRollback =
      Boolean(request.rollbackTo || request.rollbackWithoutRunTo) ||
      request.rollback === UpdateServiceRequestRollback.PREVIOUS;
    if (!isRollback) chargeQuota(tx, spec, stored.spec);
    tx.update("service", withDataAccess(tx, service, call.caller, { stored, isRollback }));
    return service;
  };
  const written = await retryOnConflict(() => store.update(update, call));
  return { service: current(modules, written), warnings: splitOwnerWarnings(store.view, written) };
};

/** Continues, pauses or aborts the update or rollback of a service. An aborted update is a change of its spec. */
const steerUpdate: Rpc<"steerUpdate"> = async (modules, { ref, action }, call) => {
  const { store, clock } = modules;
  const written = await store.update((tx) => {
    const stored = tx.view.service.resolve(ref);
    const timeMs = clock.now();
    const next = steered(stored, action, timeMs);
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
    return service;
  }, call);
  return { service: current(modules, written) };
};

/** Removes the service. The orchestrator then stops and removes its tasks. */
const removeService: Rpc<"removeService"> = async ({ store }, request, call) => {
  await store.update((tx) => {
    const service = tx.view.service.resolve(request.ref);
    if (service.id === proxyOf(tx.view)?.serviceId)
      throw failedPrecondition("this service is the swarm's proxy. Next: swarm proxy disable");
    const stepJob = tx.view.service.get(service.preStart?.jobId ?? "");
    tx.remove("service", service);
    if (stepJob) tx.remove("service", stepJob);
  }, call);
  return {};
};

export function serviceApi(modules: ControlModules) {
  // Concurrent changes under one quota conflict, and `store.update` repeats each only a few times.
  // Members also take turns, so that only one team gets the name of a new volume.
  const underQuota = new Limit(1);
  const inTurn = <T>(
    spec: ServiceSpec | null,
    { signal, caller }: Call,
    write: () => Promise<T>,
  ): Promise<T> =>
    caller.team || limitedTeam(modules.store.view, spec) ? underQuota.run(write, signal) : write();
  return {
    ...bindCalls(modules, { getService, listServices, steerUpdate, removeService }),
    createService: (request, call) =>
      inTurn(request.spec, call, () => createService(modules, request, call)),
    updateService: (request, call) =>
      inTurn(request.spec, call, () => updateService(modules, request, call)),
    listServiceStatuses: async ({ serviceIds }) => ({
      statuses: countTasks(modules.store.view, serviceIds),
    }),
  } satisfies Partial<ControlApi>;
}
