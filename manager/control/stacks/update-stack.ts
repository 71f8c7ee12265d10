/** Stores a deployment as a whole: the services of a stack and its record change in one transaction, or not at all. */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { RECORD_TEXT_BYTES_MAX, WRITES_MAX } from "../../../contract/api/stack-record-types.ts";
import { stackConfigOf, unconvertedStack } from "../../../contract/stack-configs.ts";
import {
  failedPrecondition,
  hasReason,
  invalid,
  isSwarmError,
  SwarmError,
} from "../../../lib/errors.ts";
import { DOCKER_TEXTS } from "../../../model/docker-texts.ts";
import { labelOf, nameOf, type Annotated } from "../../../model/owner.ts";
import { endedProtectionOf } from "../../../model/site-protection.ts";
import type { Call } from "../../../proto/call.ts";
import type {
  Service,
  StackSpec,
  StackWrite,
  UpdateStackRequest,
  UpdateStackResponse,
} from "../../../proto/generated.ts";
import { handoverTexts } from "./handover-texts.ts";
import { beginHandovers } from "./handovers.ts";
import { checkServiceWrites } from "../../store/service-guards.ts";
import { withReleaseStates } from "../../stacks/releases.ts";
import { leavesData } from "../../store/stack-data.ts";
import { versionOf } from "../../store/table.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";
import { checkVersion, readView, type ControlModules, type Rpc } from "../context.ts";
import { formerTeamWarnings, splitOwnerWarnings } from "../data-access.ts";
import { dataNotices } from "../data-notices.ts";
import { hasLabel } from "../filter.ts";
import { addressWarnings } from "../fixed-addresses.ts";
import {
  newDraft,
  retryOnConflict,
  updateDraft,
  writeDraft,
  writeRemoval,
  type Draft,
} from "../service-writes.ts";
import { passingPorts, viewAtEnd, type EndState } from "./end-state.ts";
import { withoutOutdated } from "./outdated.ts";
import { deployedRecord, noteRemoval, servicesOf } from "./record.ts";
import { checkSeparateCopies } from "./separate-copies.ts";

/** The new revision, and the one that a rollback returns to. */
const REVISIONS_MIN = 2;

/** Whether a caller who is limited to `label` may access the object. */
function isWithin(label: string, { spec }: { readonly spec: Annotated | null }): boolean {
  return label === "" || hasLabel(spec?.annotations?.labels ?? {}, label);
}

export const listStacks: Rpc<"listStacks"> = async (
  modules,
  { name, label, consistency },
  call,
) => {
  const view = await readView(modules, consistency, call);
  const all = name === "" ? [...view.stack.all()] : [view.stack.get(name) ?? []].flat();
  const nowMs = modules.clock.now();
  return {
    stacks: all
      .filter((stack) => isWithin(label, stack))
      .map((stack) => withoutOutdated(view, withReleaseStates(view, stack, nowMs), nowMs)),
    handovers: handoverTexts(view, name, (receiver) => isWithin(label, receiver)),
  };
};

/** Runs a check, and puts the service's name into its refusal. */
function about<T>(name: string, check: () => T): T {
  try {
    return check();
  } catch (error) {
    if (!isSwarmError(error) || name === "") throw error;
    const { code, message, details } = error;
    throw new SwarmError(code, `service ${name}: ${message}`, { details, cause: error });
  }
}

type Step = Draft | { readonly gone: Service };

const subjectOf = (step: Step): Service => ("gone" in step ? step.gone : step.service);

function stepOf(modules: ControlModules, view: StoreView, write: StackWrite): Step {
  if (write.write === "create")
    return about(nameOf(write.create), () => newDraft(modules, write.create));
  if (!write.write) throw invalid("a write must create, update or remove a service");
  const stored = view.service.get(write.write === "update" ? write.update.id : write.remove.id);
  // It was removed since the deployment was planned.
  if (!stored) throw new SwarmError("out-of-sequence", DOCKER_TEXTS.outOfSequence);
  if (write.write === "update")
    return about(nameOf(stored), () => updateDraft(view, write.update, modules.clock.now()));
  checkVersion(stored, write.remove.version);
  // Its holds would end with it, and a successor could start on volumes that are half moved or half restored.
  if (stored.holds.some(({ isReleased }) => !isReleased))
    throw failedPrecondition(
      `service ${nameOf(stored)} cannot be removed while an operation on its data holds it, so nothing was deployed. Next: swarm backup operations`,
      { details: { reason: "busy", name: nameOf(stored) } },
    );
  return { gone: stored };
}

function checkSteps(name: string, steps: readonly Step[]): void {
  const services = steps.map(subjectOf);
  if (new Set(services.map(({ id }) => id)).size < steps.length)
    throw invalid("a deployment may change each service only once");
  const earlier = steps.flatMap((step) => ("gone" in step ? [] : (step.stored ?? [])));
  const other = [...services, ...earlier].find(({ spec }) => labelOf(spec, STACK_LABEL) !== name);
  if (other) throw invalid(`service ${nameOf(other)} is not in stack ${name}`);
}

/** Writes the record, if the caller has access to all that it is about. Returns whether that is so. */
function writeRecord(
  tx: Transaction,
  { name, label, isRelease }: UpdateStackRequest,
  spec: StackSpec,
  { end, person, timeMs }: { end: EndState; person: string; timeMs: number },
): boolean {
  const { view } = tx;
  const stored = view.stack.get(name);
  const present = servicesOf(view, name);
  const services = servicesOf(viewAtEnd(view, end), name);
  const isForeign = stored !== undefined && !isWithin(label, stored);
  // The record of another owner gives way, unless it still leads to data.
  if (isForeign && leavesData(view, stored)) return false;
  if (services.length === 0 || ![...present, ...services].every((one) => isWithin(label, one)))
    return false;
  const gone = present.filter(({ id }) => end.get(id) === null);
  // A later conversion could not tell what in the record is outdated.
  for (const config of view.config.all())
    if (
      stackConfigOf(nameOf(config), config.spec?.annotations?.labels)?.stack === name &&
      isWithin(label, config)
    )
      throw unconvertedStack(name, nameOf(config));
  const deployment = { name, spec, present, services, gone, isRelease, person, timeMs };
  const record = deployedRecord(view, isForeign ? undefined : stored, deployment);
  if (stored) tx.update("stack", { ...record, meta: stored.meta });
  else tx.create("stack", record);
  return true;
}

function deploy(
  tx: Transaction,
  modules: ControlModules,
  request: UpdateStackRequest,
  call: Call,
): UpdateStackResponse {
  const { view } = tx;
  const { name, spec, label } = request;
  // 1. Every deployment changes the record's version, so of two that were planned on one state, only the first succeeds.
  const stored = view.stack.get(name);
  if ((stored && isWithin(label, stored) ? versionOf(stored) : 0) !== request.version)
    throw new SwarmError("out-of-sequence", DOCKER_TEXTS.outOfSequence);
  // 2. The end state.
  const steps = request.writes.map((write) => stepOf(modules, view, write));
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
  checkSeparateCopies(view, request, { created, gone });
  const end: EndState = new Map([
    ...gone.map(({ id }) => [id, null] as const),
    ...drafts.map(({ service }) => [service.id, service] as const),
  ]);
  const returned = created[0] ? formerTeamWarnings(view, created[0], call.caller) : [];
  // 3. Removals come first, because they free names and claims. Each other service is checked against the end state.
  for (const service of gone) writeRemoval(tx, service);
  // A request that only removes has no record, and counts like the removal of single services.
  if (spec === null && drafts.length === 0) noteRemoval(tx, gone);
  const written = drafts.map((draft) => {
    const writer = { modules, call, view: viewAtEnd(view, end, draft.service.id) };
    return about(nameOf(draft.service), () => writeDraft(tx, draft, writer));
  });
  checkServiceWrites(tx, { plannedStack: name, isRollback: drafts.some((one) => one.isRollback) });
  beginHandovers(tx, viewAtEnd(view, end), name, modules.clock.now());
  const origin = { end, person: call.caller.person ?? "", timeMs: modules.clock.now() };
  return {
    serviceIds: steps.map((step) => subjectOf(step).id),
    warnings: [
      ...returned,
      ...dataNotices(view, drafts),
      ...written.flatMap((service) => [
        ...splitOwnerWarnings(view, service),
        ...addressWarnings(view, service),
      ]),
    ],
    isRecorded: spec !== null && writeRecord(tx, request, spec, origin),
  };
}

/** The transaction carries all revisions of each service that gets a new one. */
function dropOldRevisions(tx: Transaction): void {
  for (const change of tx.changes) {
    if (change.kind !== "service" || change.action !== "update") continue;
    const { id, revisions } = change.object;
    if (revisions !== tx.view.service.get(id)?.revisions)
      tx.update("service", { ...change.object, revisions: revisions.slice(-REVISIONS_MIN) });
  }
}

export const updateStack: Rpc<"updateStack"> = async (modules, request, call) => {
  const { name, spec, writes } = request;
  const details = { reason: "too-large" } as const;
  if (writes.length > WRITES_MAX)
    throw invalid(`one deployment changes ${WRITES_MAX} services at most`, { details });
  if (
    [spec?.files, spec?.previous].some(
      (text) => Buffer.byteLength(text ?? "") > RECORD_TEXT_BYTES_MAX,
    )
  )
    throw invalid(`the files of a stack may have ${RECORD_TEXT_BYTES_MAX >> 10} KiB at most`);
  if (name === "") throw invalid("a stack needs a name");
  const store = (build: (tx: Transaction) => UpdateStackResponse): Promise<UpdateStackResponse> =>
    retryOnConflict(() => modules.store.update(build, call));
  try {
    return await store((tx) => deploy(tx, modules, request, call));
  } catch (error) {
    if (!hasReason(error, "too-large")) throw error;
    // Otherwise a stack that fits at first would outgrow the transaction by being deployed again and again.
    return store((tx) => {
      const done = deploy(tx, modules, request, call);
      dropOldRevisions(tx);
      const warning = `stack ${name} is so large that its changed services keep only their last ${REVISIONS_MIN} revisions`;
      return { ...done, warnings: [...done.warnings, warning] };
    });
  }
};
