/** The steps of writing a service, for single requests and for the deployment of a stack. */
import { assert } from "../../lib/assert.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { readTraceparent } from "../../lib/tracer.ts";
import { withScheduleNoted } from "../../model/backup-schedule.ts";
import { plainEndpoint } from "../../model/endpoint.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type CreateServiceRequest,
  type Service,
  type ServiceSpec,
  type UpdateServiceRequest,
} from "../../proto/generated.ts";
import { askerOf } from "../store/asker.ts";
import { chargeQuota, type Usages } from "../store/quota.ts";
import { proxyOf } from "../sites/site-lookup.ts";
import type { StoreView } from "../store/tables.ts";
import type { Transaction } from "../store/transaction.ts";
import { checkVersion, type ControlModules } from "./context.ts";
import { withDataAccess } from "./data-access.ts";
import { withStepRetried } from "./retry-step.ts";
import { checkPreviousSpec, specOfRevision, withRevision } from "./revisions.ts";
import { checkReferences, resolveNetworks, type References } from "./service-references.ts";
import { behindProxy } from "./sites/service-sites.ts";
import {
  firstJobStatus,
  firstSpecVersion,
  isProven,
  planRollbackTo,
  rolledBackService,
  startedService,
  updatedService,
} from "./service-update.ts";
import { withUserScale } from "./user-scale.ts";
import { checkImported } from "./validate/imported.ts";
import { checkService } from "./validate/service.ts";

/** A service as a request wants it, before it is checked against the other objects. */
export interface Draft {
  readonly service: Service;
  /** Undefined for a new service. */
  readonly stored?: Service;
  readonly isRollback?: boolean;
  readonly retry?: boolean;
  readonly warnings?: readonly string[];
}

interface Writer {
  readonly modules: ControlModules;
  readonly call: Call;
  /** The state to check against. In it, the service still has its stored spec. */
  readonly view: StoreView;
  /** @default the checks search all services of `view` */
  readonly references?: References;
  /** The quota usage of the teams in `view`. @default it is computed from the services */
  readonly usages?: Usages;
}

/** A service without a mode has one replica, as everywhere in Docker's API. */
export function withMode(spec: ServiceSpec): ServiceSpec {
  if (spec.mode !== undefined) return spec;
  return { ...spec, mode: "replicated", replicated: { replicas: 1 } };
}

/** The traceparent that continues the trace of `call`; empty if it is not traced. */
function traceparentOf({ caller: { traceparent = "" } }: Call): string {
  return readTraceparent(traceparent) ? traceparent : "";
}

/**
 * Retries a change that lost a name or port to a concurrent one. On the second attempt the checks see the other
 * change and give a precise error.
 */
export async function retryOnConflict<T>(change: () => Promise<T>): Promise<T> {
  try {
    return await change();
  } catch (error) {
    if (!isSwarmError(error, "exists")) throw error;
    return change();
  }
}

export function newDraft({ random }: ControlModules, request: CreateServiceRequest): Draft {
  const { spec } = withUserScale(withMode(checkService(request.spec)), null);
  return { service: make("Service", { id: newId(random), spec, imported: request.imported }) };
}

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
  if (!wanted) {
    checkPreviousSpec(stored, view);
    return rolledBackService(stored, nowMs);
  }
  const asked = behindProxy(view, wanted);
  // Resolve network names first, or a name in place of its id would count as a change of the tasks and end a running
  // update. A stopped service skips this: it has no update to monitor, and its deployment should not inherit a paused
  // rollback.
  const comparable = stored.spec?.stopped ? asked : resolveNetworks(view, asked);
  const updated = updatedService(stored, comparable, {
    nowMs,
    registryAuthFromPrevious,
    isProven: isProven(stored, view),
  });
  const service = request.startAgain ? startedService(updated, nowMs) : updated;
  // `retry` clears a paused update. Without it, a change of only labels or replicas leaves a stepwise release paused.
  const isPaused = service.updateStatus?.state === UpdateStatusState.PAUSED;
  return retry && isPaused ? { ...service, updateStatus: null } : service;
}

/** @param isOfRelease whether the write is part of a deployment or a rollback of a stack */
export function updateDraft(
  view: StoreView,
  request: UpdateServiceRequest,
  nowMs: number,
  isOfRelease = false,
): Draft {
  const stored = view.service.resolve(request.id);
  const isRollback =
    Boolean(request.rollbackTo || request.rollbackWithoutRunTo) ||
    request.rollback === UpdateServiceRequestRollback.PREVIOUS;
  // This request cancels the service's `intent`: a stored request to stop, start, restart or remove it that is
  // unfinished.
  const service = { ...planned(stored, request, view, nowMs), intent: null };
  // Forget the spec that is rolled back if it never worked, or belongs to a stack release that is undone. As after an
  // abort, a second rollback must not return to it.
  const isDiscarded = isRollback && (isOfRelease || !isProven(stored, view));
  return {
    service: isDiscarded ? { ...service, previousSpec: null, previousSpecVersion: null } : service,
    stored,
    isRollback,
    retry: request.retry,
  };
}

/** Checks a draft, and adds it to the transaction. */
export function writeDraft(tx: Transaction, draft: Draft, writer: Writer): Service {
  const { modules, call, view, references, usages } = writer;
  const { stored, isRollback } = draft;
  const timeMs = modules.clock.now();
  const wanted = withScheduleNoted(draft.service, stored, timeMs);
  const traceparent = traceparentOf(call);
  const spec =
    wanted.spec &&
    checkReferences(view, modules.raft.status(), wanted.spec, stored?.id ?? "", references);
  if (!stored) {
    assert(spec, "a new service has a spec");
    const service: Service = {
      ...wanted,
      spec,
      specVersion: firstSpecVersion(modules.store.version),
      jobStatus: firstJobStatus(spec, timeMs),
      endpoint: plainEndpoint(spec),
      traceparent,
      imported: checkImported(wanted.imported, spec, view),
    };
    chargeQuota(tx, spec, null, view, usages);
    tx.create("service", withDataAccess(tx, service, call.caller));
    return service;
  }
  const revisions = withRevision(stored, spec, { timeMs, askedBy: askerOf(call) }, view);
  const next: Service = { ...wanted, spec, revisions, traceparent };
  const service = draft.retry ? withStepRetried(tx, next) : next;
  if (!isRollback) chargeQuota(tx, spec, stored.spec, view, usages);
  tx.update("service", withDataAccess(tx, service, call.caller, { stored, isRollback }));
  return service;
}

/** Adds the removal of a service to the transaction, with that of its init step's job. */
export function writeRemoval(tx: Transaction, service: Service): void {
  if (service.id === proxyOf(tx.view)?.serviceId)
    throw failedPrecondition("this service is the swarm's proxy. Next: swarm proxy disable");
  const stepJob = tx.view.service.get(service.preStart?.jobId ?? "");
  tx.remove("service", service);
  if (stepJob) tx.remove("service", stepJob);
}
