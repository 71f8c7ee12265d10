/** Stores a deployment as a whole: the objects of a stack and its record change in one transaction, or not at all. */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { checkQuota, totalChanges } from "../../../contract/api/quotas.ts";
import { RECORD_TEXT_BYTES_MAX } from "../../../contract/api/stack-record-types.ts";
import { checkServiceCount } from "../../../contract/stack-changes.ts";
import { unconvertedStack } from "../../../contract/stack-configs.ts";
import {
  failedPrecondition,
  hasReason,
  invalid,
  isSwarmError,
  SwarmError,
} from "../../../lib/errors.ts";
import { DOCKER_TEXTS } from "../../../model/docker-texts.ts";
import type { ServiceChanges } from "../../../model/former-sites.ts";
import { isPending } from "../../../model/intent.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { endedProtectionOf } from "../../../model/site-protection.ts";
import { isNewFile, objectOf } from "../../../model/stack-writes.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import {
  ChangeKind,
  type PlanServiceResponse,
  type Service,
  type StackRefusal,
  type StackSpec,
  type StackWrite,
  type UpdateStackRequest,
  type UpdateStackResponse,
} from "../../../proto/generated.ts";
import { asErrorCode } from "../../../proto/rpc-error.ts";
import { handoverTexts } from "./handover-texts.ts";
import { beginHandovers } from "./handovers.ts";
import { changesIn, checkServiceWrites } from "../../store/service-guards.ts";
import { withReleaseStates } from "../../../model/release-state.ts";
import { quotaChanges, usagesBefore, type Usages } from "../../store/quota.ts";
import { leavesData } from "../../store/stack-data.ts";
import { versionOf } from "../../store/table.ts";
import { flatMapSteps, type Steps } from "../../store/steps.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { checkVersion, readView, type ControlModules, type Rpc } from "../context.ts";
import { describeInSlices } from "../list.ts";
import { formerTeamWarnings, splitOwnerWarnings } from "../data-access.ts";
import { dataNotices } from "../data-notices.ts";
import { forecastTasks, quotaMessage } from "../explain.ts";
import { addressWarnings } from "../fixed-addresses.ts";
import { checkNewName, referencesOf } from "../service-references.ts";
import {
  newDraft,
  retryOnConflict,
  updateDraft,
  writeDraft,
  writeRemoval,
  type Draft,
} from "../service-writes.ts";
import { passingPorts, viewAfter, viewsAtEnd, type EndState } from "./end-state.ts";
import { removeIfUnneeded, writeObject } from "./object-writes.ts";
import { withoutOutdated } from "./outdated.ts";
import { isWithin, recordDigest, recordOf, specDigest } from "./read-stack.ts";
import { deployedRecord, noteRemoval, servicesOf } from "./record.ts";
import { checkSeparateCopies } from "./separate-copies.ts";

/** The revisions that a service always keeps: the new one, and the one that a rollback returns to. */
const REVISIONS_MIN = 2;

export const listStacks: Rpc<"listStacks"> = async (
  modules,
  { name, label, consistency },
  call,
) => {
  const view = await readView(modules, consistency, call);
  const names = name === "" ? [...view.stack.all()].map(({ id }) => id) : [name];
  const handovers = handoverTexts(view, name, (receiver) => isWithin(label, receiver));
  const stacks = await describeInSlices(
    modules,
    names,
    (slice, present) =>
      slice
        .flatMap((id) => present.stack.get(id) ?? [])
        .filter((stack) => isWithin(label, stack))
        .map((stack) => {
          const nowMs = modules.clock.now();
          return withoutOutdated(present, withReleaseStates(present, stack, nowMs), nowMs);
        }),
    call.signal,
  );
  return { stacks, handovers };
};

/** Collects what is wrong with each write, so that a user sees all mistakes at once. As an error, it drops the transaction. */
class Refusals extends Error {
  readonly all: StackRefusal[] = [];

  /**
   * Runs `check`, and collects its refusal instead of returning a result. A conflict, and an exceeded quota if it is
   * the first refusal, are thrown: they concern the whole deployment.
   */
  attempt<T>(kind: string, name: string, check: () => T): readonly T[] {
    try {
      return [check()];
    } catch (error) {
      if (!isSwarmError(error) || error.code === "out-of-sequence") throw error;
      if (hasReason(error, "quota-exceeded") && this.all.length === 0) throw error;
      const { code, message, details } = error;
      this.all.push({ kind, name, code, message, details });
      return [];
    }
  }
}

const conflict = (): SwarmError => new SwarmError("out-of-sequence", DOCKER_TEXTS.outOfSequence);

/**
 * Refuses a deployment whose plan is outdated. Each release changes the record, so of two that were planned on one state, only
 * the first succeeds. Digests are compared, because the swarm changes the versions of the record and of services by itself.
 */
function checkPlanned(view: StoreView, request: UpdateStackRequest): void {
  const stored = recordOf(view, request);
  const isAsPlanned = request.recordDigest
    ? stored && recordDigest(stored) === request.recordDigest
    : (stored ? versionOf(stored) : 0) === request.version;
  if (!isAsPlanned) throw conflict();
  for (const [id, digest] of Object.entries(request.specDigests)) {
    const service = view.service.get(id);
    if (service && specDigest(service) !== digest) throw conflict();
  }
}

type Step = Draft | { readonly gone: Service };

const subjectOf = (step: Step): Service => ("gone" in step ? step.gone : step.service);

function stepOf(
  modules: ControlModules,
  view: StoreView,
  write: StackWrite,
  { specDigests }: UpdateStackRequest,
  refusals: Refusals,
): readonly Step[] {
  if (write.write === "create")
    return refusals.attempt("service", nameOf(write.create), () => newDraft(modules, write.create));
  if (!write.write) throw invalid("a write must create, update or remove a service");
  const asked = write.write === "update" ? write.update : write.remove;
  const stored = view.service.get(asked.id);
  // The service was removed since the deployment was planned.
  if (!stored) throw conflict();
  const version = specDigests[stored.id] ? { index: versionOf(stored) } : asked.version;
  if (write.write === "update")
    return refusals.attempt("service", nameOf(stored), () =>
      updateDraft(view, { ...write.update, version }, modules.clock.now(), true),
    );
  checkVersion(stored, version);
  // Removing the service would drop its holds, the stored markers that keep its replicas stopped, and a successor could
  // start on half moved or half restored volumes.
  if (stored.holds.some(({ isReleased }) => !isReleased))
    throw failedPrecondition(
      `service ${nameOf(stored)} cannot be removed while an operation on its data holds it, so nothing was deployed. Next: swarm backup operations`,
      { details: { reason: "busy", name: nameOf(stored) } },
    );
  return [{ gone: stored }];
}

function checkSteps(name: string, steps: readonly Step[]): void {
  const services = steps.map(subjectOf);
  if (new Set(services.map(({ id }) => id)).size < steps.length)
    throw invalid("a deployment may change each service only once");
  const earlier = steps.flatMap((step) => ("gone" in step ? [] : (step.stored ?? [])));
  const other = [...services, ...earlier].find(({ spec }) => labelOf(spec, STACK_LABEL) !== name);
  if (other) throw invalid(`service ${nameOf(other)} is not in stack ${name}`);
}

/**
 * Checks the quota for the whole deployment, so that the error names the total. The check of each write would name
 * only that write's share.
 */
function checkTotalQuota(view: StoreView, drafts: readonly Draft[]): void {
  if (drafts.some(({ isRollback }) => isRollback)) return;
  const usages: Usages = new Map();
  const changes = drafts.flatMap(({ service, stored }) =>
    quotaChanges(view, service.spec, stored?.spec ?? null, usages),
  );
  checkQuota(totalChanges(changes).filter(({ Resource }) => Resource !== "priority"));
}

/** Writes the stack's record if the caller may access all the stack's services. Returns whether it was written. */
function writeRecord(
  tx: Transaction,
  { name, label, isRelease, returnsTo }: UpdateStackRequest,
  spec: StackSpec,
  { end, person, timeMs }: { end: EndState; person: string; timeMs: number },
): boolean {
  const { view } = tx;
  const stored = view.stack.get(name);
  const present = servicesOf(view, name);
  const services = servicesOf(viewsAtEnd(view, end)(), name);
  const isForeign = stored !== undefined && !isWithin(label, stored);
  // A record that the caller may not access is replaced, unless its stack has left data behind.
  if (isForeign && leavesData(view, stored)) return false;
  if (services.length === 0 || ![...present, ...services].every((one) => isWithin(label, one)))
    return false;
  const gone = present.filter(({ id }) => end.get(id) === null);
  // An earlier release stored the record in configs. They must be converted first: afterwards, a conversion could not
  // tell which data is newer.
  for (const config of view.config.by("stackRecord", name))
    if (isWithin(label, config)) throw unconvertedStack(name, nameOf(config));
  const deployment = { name, spec, present, services, gone, isRelease, returnsTo, person, timeMs };
  const record = deployedRecord(view, isForeign ? undefined : stored, deployment);
  if (stored) tx.update("stack", { ...record, meta: stored.meta });
  else tx.create("stack", record);
  return true;
}

/** @throws Refusals */
function* deploy(
  tx: Transaction,
  modules: ControlModules,
  request: UpdateStackRequest,
  call: Call,
): Steps<UpdateStackResponse> {
  const { name, spec, objects } = request;
  const hasServices = spec !== null || request.writes.length > 0;
  if (hasServices) checkPlanned(tx.view, request);
  const refusals = new Refusals();
  for (const write of objects.filter(({ action }) => action !== ChangeKind.REMOVE)) {
    const { kind, object } = objectOf(write);
    refusals.attempt(kind, nameOf(object), () => writeObject(tx, write));
    yield;
  }
  const done = hasServices ? yield* writeServices(tx, { modules, call }, request, refusals) : {};
  if (refusals.all.length > 0) throw refusals;
  const old = objects.filter(({ action }) => action === ChangeKind.REMOVE).map(objectOf);
  yield* removeIfUnneeded(tx, name, old);
  return make("UpdateStackResponse", done);
}

/** Adds the services and the record to `tx`, which has the new networks, secrets and configs. */
function* writeServices(
  tx: Transaction,
  { modules, call }: { readonly modules: ControlModules; readonly call: Call },
  request: UpdateStackRequest,
  refusals: Refusals,
): Steps<Partial<UpdateStackResponse>> {
  const view = viewAfter(tx);
  const { name, spec } = request;
  const stored = view.stack.get(name);
  const steps = yield* flatMapSteps(request.writes, (write) =>
    stepOf(modules, view, write, request, refusals),
  );
  checkSteps(name, steps);
  const asked = steps.flatMap((step) => ("gone" in step ? [] : step));
  const pass = passingPorts(asked.map(({ service }) => service));
  const drafts = asked.map((draft) => ({
    ...draft,
    service: draft.stored
      ? pass(draft.service, draft.stored)
      : { ...draft.service, endedProtection: endedProtectionOf(draft.service, stored) },
  }));
  const gone = steps.flatMap((step) => ("gone" in step ? step.gone : []));
  const created = drafts.flatMap((draft) => (draft.stored ? [] : draft.service));
  const end: EndState = new Map([
    ...gone.map(({ id }) => [id, null] as const),
    ...drafts.map(({ service }) => [service.id, service] as const),
  ]);
  const returned = created[0] ? formerTeamWarnings(view, created[0], call.caller) : [];
  // Removals come first, because they free names, ports and domains. Each other service is checked against the end
  // state.
  for (const service of gone) writeRemoval(tx, service);
  // A request that only removes services brings no record, so it is noted in the stored record like `service rm`.
  if (spec === null && drafts.length === 0) noteRemoval(tx, gone, modules.clock.now());
  checkTotalQuota(viewAfter(tx), drafts);
  yield;
  const atEnd = viewsAtEnd(view, end);
  yield;
  const references = referencesOf(
    atEnd(),
    drafts.map(({ service }) => nameOf(service)),
  );
  const whole = { view: atEnd(), usages: new Map() };
  const written = yield* flatMapSteps(drafts, (draft) =>
    refusals.attempt("service", nameOf(draft.service), () => {
      const usages = usagesBefore(whole, draft.service.spec, draft.stored?.spec ?? null);
      const writer = { modules, call, view: atEnd(draft.service.id), references, usages };
      if (!draft.stored) checkNewName(writer.view, draft.service.spec);
      return writeDraft(tx, draft, writer);
    }),
  );
  // The checks below need the complete stack, and a refused write is missing from it.
  if (refusals.all.length > 0) throw refusals;
  checkSeparateCopies(view, { created, gone, planned: spec });
  checkServiceWrites(tx, {
    plannedStack: name,
    isRollback: drafts.some((one) => one.isRollback),
    isStackRollback: request.returnsTo > 0,
  });
  yield;
  // The deployment cancels the pending intents (stored requests to stop, start, restart or remove) of the services that
  // it selects. A pending removal is cancelled for all services, since it must not be partial.
  const left = new Set(request.leftIds);
  for (const service of servicesOf(view, name).filter(isPending))
    if (!end.has(service.id) && (left.has(service.id) || service.intent.action === "remove"))
      tx.update("service", { ...service, intent: null });
  beginHandovers(tx, atEnd(), name, modules.clock.now());
  yield;
  const notices = dataNotices(view, drafts);
  yield;
  const warnings = yield* flatMapSteps(written, (service) => [
    ...splitOwnerWarnings(view, service),
    ...addressWarnings(view, service),
  ]);
  const origin = { end, person: call.caller.person ?? "", timeMs: modules.clock.now() };
  const isRecorded = spec !== null && writeRecord(tx, request, spec, origin);
  yield;
  return {
    serviceIds: steps.map((step) => subjectOf(step).id),
    warnings: [...returned, ...notices, ...warnings],
    isRecorded,
  };
}

/**
 * Shrinks the transaction by trimming the revisions of each service that gets a new one, since a write carries all
 * revisions of its service.
 */
function dropOldRevisions(tx: Transaction): void {
  for (const change of tx.changes) {
    if (change.kind !== "service" || change.action !== "update") continue;
    const { id, revisions } = change.object;
    if (revisions !== tx.view.service.get(id)?.revisions)
      tx.update("service", { ...change.object, revisions: revisions.slice(-REVISIONS_MIN) });
  }
}

/**
 * Builds the transaction, and lets `end` store it or check it.
 * @param mayShrink whether services may lose old revisions if it is too large
 */
async function transact(
  modules: ControlModules,
  request: UpdateStackRequest,
  call: Call,
  end: (build: (tx: Transaction) => Steps<UpdateStackResponse>) => Promise<UpdateStackResponse>,
  mayShrink = true,
): Promise<UpdateStackResponse> {
  const { name, spec, writes } = request;
  checkServiceCount(name, writes.length);
  if (
    [spec?.files, spec?.previous].some(
      (text) => Buffer.byteLength(text ?? "") > RECORD_TEXT_BYTES_MAX,
    )
  )
    throw invalid(`the files of a stack may have ${RECORD_TEXT_BYTES_MAX >> 10} KiB at most`);
  if (name === "") throw invalid("a stack needs a name");
  const build = (tx: Transaction): Steps<UpdateStackResponse> => deploy(tx, modules, request, call);
  // If the transaction is too large, retry with fewer revisions. Otherwise a stack that fits at first would outgrow it
  // as revisions accumulate.
  const buildSmaller = function* (tx: Transaction): Steps<UpdateStackResponse> {
    const done = yield* build(tx);
    dropOldRevisions(tx);
    const warning = `stack ${name} is so large that its changed services keep only their last ${REVISIONS_MIN} revisions`;
    return { ...done, warnings: [...done.warnings, warning] };
  };
  try {
    return await end(build).catch((error: unknown) => {
      if (!hasReason(error, "too-large") || !mayShrink) throw error;
      return end(buildSmaller);
    });
  } catch (error) {
    if (!(error instanceof Refusals)) throw error;
    return make("UpdateStackResponse", { refusals: error.all });
  }
}

/**
 * A transaction with new secrets or configs is not shrunk by dropping revisions: if it is too large, the caller stores
 * those objects beforehand, in separate transactions.
 */
export const deployStack: Rpc<"deployStack"> = (modules, request, call) =>
  transact(
    modules,
    request,
    call,
    (build) => retryOnConflict(() => modules.store.updateInSteps(build, call)),
    !request.objects.some(isNewFile),
  );

export const getStackOutcome: Rpc<"getStackOutcome"> = async (modules, request, call) => {
  const { store, clock } = modules;
  let changes: ServiceChanges = new Map();
  const done = await transact(modules, request, call, (build) =>
    store.check(function* (tx) {
      const built = yield* build(tx);
      // New secrets and configs do not count for the size: see `deployStack`.
      for (const { kind, object } of request.objects.filter(isNewFile).map(objectOf))
        tx.create(kind, { ...object, spec: null });
      changes = changesIn(tx);
      return built;
    }, call),
  );
  const usages: Usages = new Map();
  const forecasts: [string, PlanServiceResponse][] = [];
  const hasForecasts = request.withForecasts && done.refusals.length === 0;
  for (const object of hasForecasts ? changes.values() : []) {
    if (!object) continue;
    await clock.turn();
    const stored = store.view.service.get(object.id)?.spec ?? null;
    const quota = quotaChanges(store.view, object.spec, stored, usages).map(quotaMessage);
    const tasks = await forecastTasks(modules, object, call.signal, changes);
    forecasts.push([nameOf(object), { ...tasks, quota }]);
  }
  return { ...done, forecasts: Object.fromEntries(forecasts) };
};

export const updateStack: Rpc<"updateStack"> = async (modules, request, call) => {
  const done = await deployStack(modules, request, call);
  const [first] = done.refusals;
  if (!first) return done;
  const { kind, name, code, message, details } = first;
  throw new SwarmError(asErrorCode(code), `${kind} ${name}: ${message}`, { details });
};
