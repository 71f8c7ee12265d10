/**
 * Carries out the stops, starts, restarts and removals that the control API has recorded on services, in dependency
 * order. A service's part in such a request is its "intent".
 */
import { DEFAULTS } from "../../contract/defaults.ts";
import { isSwarmError } from "../../lib/errors.ts";
import { groupBy } from "../../lib/group-by.ts";
import { NS_PER_MS } from "../../lib/units.ts";
import { containersOf } from "../../model/containers.ts";
import { importedCompletions } from "../../model/imported.ts";
import { endsTasks, intentOrder, isPending, type WithIntent } from "../../model/intent.ts";
import { nameOf } from "../../model/owner.ts";
import { rolloutsOf } from "../../model/rollout.ts";
import { slotCount } from "../../model/scale.ts";
import { slotIdOf } from "../../model/stop-rule.ts";
import * as state from "../../model/task-state.ts";
import { isJob, workloadOf } from "../../model/workload.ts";
import { codec } from "../../proto/codec.ts";
import { TaskState, type ServiceIntent, type Task } from "../../proto/generated.ts";
import {
  afterIntent,
  currentTasks,
  lostTaskWarnings,
  writeRemovals,
} from "../control/stacks/intents.ts";
import { decidedBy } from "../store/asker.ts";
import { runController, type Controller, type WithStore } from "../store/controller.ts";
import { Isolation } from "../store/isolation.ts";
import { checkServiceWrites } from "../store/service-guards.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { Transaction } from "../store/transaction.ts";

/** How often pending intents are polled, because no store event signals that a time limit has passed. */
const CHECK_MS = 1_000;
/** How long after their grace period the tasks may still run before that is an error. A silent node counts as down by then. */
const STOP_MARGIN_MS = 120_000;
/**
 * The size of specs at which a transaction takes no more services. Each stop or start writes a whole spec, and
 * transactions have a size limit.
 */
const SPECS_BYTES_MAX = 32 << 10;

type Progress = Partial<Pick<ServiceIntent, "phase" | "error" | "warning">>;

function stopProgress(view: StoreView, service: WithIntent, nowMs: number): Progress {
  const { id, spec, intent, preStart } = service;
  const isOver = (task: Task): boolean =>
    state.hasEnded(task) ||
    (!state.isWanted(task) && (!state.isOnNode(task) || state.isLost(view.node.get(task.nodeId))));
  // A stop lets a running init step, such as a migration, finish, so the service's dependencies must stay up until
  // then. A removal ends the step with the service.
  const job = intent.action === "stop" ? view.service.get(preStart?.jobId ?? "") : undefined;
  const isStepOver = (task: Task): boolean =>
    !state.isOnNode(task) || state.isLost(view.node.get(task.nodeId));
  const step = job && ![...view.task.by("service", job.id)].every(isStepOver) ? nameOf(job) : "";
  if (step === "" && [...view.task.by("service", id)].every(isOver))
    return { phase: "done", warning: lostTaskWarnings(view, service).join(". ") };
  const graceNs = (intent.stopTimeoutNs ?? workloadOf(spec?.task)?.stopGracePeriodNs)?.value;
  const graceMs = graceNs === undefined ? DEFAULTS.stopGraceMs : graceNs / NS_PER_MS;
  // The containers of a task stop one after the other.
  const limitMs = graceMs * Math.max(1, containersOf(spec?.task).length) + STOP_MARGIN_MS;
  const name = nameOf(service);
  const error = step
    ? `an init step of ${name} still runs, which "swarm service rm ${step}" cancels. Next: swarm service logs ${step}`
    : `${name} has not stopped yet. Next: swarm service ps ${name}`;
  return nowMs - intent.beganAtMs > limitMs ? { error } : {};
}

function startProgress(view: StoreView, service: WithIntent, nowMs: number): Progress {
  const { spec, intent } = service;
  const { goal, action, beganAtMs: sinceMs } = intent;
  const hasNoTasks = spec?.schedule || (spec?.mode === "replicated" && slotCount(service) === 0);
  if (hasNoTasks || (action === "wait" && goal === "started")) return { phase: "done" };
  const tasks = currentTasks(view, service);
  const failed = tasks.filter(
    ({ status }) => status?.state === TaskState.FAILED && status.container,
  );
  const counts = (task: Task): boolean =>
    state.hasSucceeded(task) ||
    (goal !== "completed" && state.isAvailable(task) && state.isWanted(task)) ||
    (goal === "started" && failed.includes(task));
  const reached = importedCompletions(service) ?? new Set(tasks.filter(counts).map(slotIdOf)).size;
  const [rollout] = rolloutsOf(view, [service], { nowMs, sinceMs });
  // A job runs only some of its tasks at a time.
  const total = isJob(spec) && goal !== "completed" ? 1 : Math.max(1, rollout?.total ?? 0);
  const name = nameOf(service);
  const next = `Next: swarm service logs ${name}`;
  const crash = failed[0]?.status?.err;
  if (reached >= total)
    return { phase: "done", warning: crash ? `${name} has failed: ${crash}. ${next}` : "" };
  if (rollout?.state !== "failed" && rollout?.state !== "unplaceable") return {};
  // An update that was paused before the stop says nothing about the tasks that start now.
  const isEarly = !tasks.some(state.hasEnded) && nowMs - sinceMs < DEFAULTS.updateDeadlineMs;
  if (isEarly && !rollout.isRetried) return {};
  const verb = goal === "completed" ? "complete" : "start";
  // A task without a node has no log.
  const look = rollout.state === "unplaceable" ? `Next: swarm task why ${name}` : next;
  return { error: `${name} did not ${verb}: ${rollout.reason}. ${look}` };
}

/**
 * Tries `write` in a transaction that is dropped, and returns its error message or "". The store may have changed
 * since the request was accepted.
 */
function refusalOf(view: StoreView, write: (tx: Transaction) => unknown): string {
  try {
    write(new Transaction(view));
    return "";
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return error.message;
  }
}

function note(tx: Transaction, service: WithIntent, progress: Progress): void {
  const intent = { ...service.intent, error: "", ...progress };
  if (intent.phase !== service.intent.phase || intent.error !== service.intent.error)
    tx.update("service", { ...service, intent });
}

/** Takes the next step for `service`, which has to wait until `earlier` are done. */
function advance(
  tx: Transaction,
  service: WithIntent,
  earlier: readonly WithIntent[],
  nowMs: number,
): void {
  const { intent } = service;
  const progress = endsTasks(intent) ? stopProgress : startProgress;
  if (intent.phase === "begun") return note(tx, service, progress(tx.view, service, nowMs));
  if (intent.phase === "done") return;
  // Failed intents of older requests are not waited for, because they may never finish.
  const open = earlier.filter(
    ({ intent: { id, phase, error } }) => phase !== "done" && (error === "" || id >= intent.id),
  );
  const stuck = open.find((one) => one.intent.error !== "");
  const name = nameOf(service);
  const error = stuck ? `${name} waits for ${nameOf(stuck)}. Next: swarm doctor` : "";
  if (open.length > 0) return note(tx, service, { error });
  const begun = { ...intent, phase: "begun", beganAtMs: nowMs, error: "" };
  const write = (into: Transaction): void => {
    into.update("service", { ...afterIntent(service, nowMs), intent: begun });
    if (service.spec?.stopped && !endsTasks(intent)) checkServiceWrites(into);
  };
  const refusal = refusalOf(tx.view, write);
  if (refusal) note(tx, service, { error: refusal });
  else write(tx);
}

class Intents implements Controller {
  readonly kinds = ["service", "task", "node"] as const;
  readonly isolation: Isolation;
  readonly #modules: WithStore<"clock">;
  readonly #pending = new Set<string>();
  #isMarked = false;
  #checkAtMs = 0;

  constructor(modules: WithStore<"clock">) {
    this.#modules = modules;
    this.isolation = new Isolation({ loop: "intents", kind: "service" }, modules);
  }

  init(view: StoreView): void {
    for (const service of view.service.all()) if (isPending(service)) this.#pending.add(service.id);
  }

  mark(event: StoreEvent): void {
    if (event.kind === "service" && isPending(event.object)) this.#pending.add(event.object.id);
    const id = event.kind === "task" ? event.object.serviceId : event.object.id;
    this.#isMarked ||= this.#pending.has(id);
  }

  async act(signal: AbortSignal): Promise<number | undefined> {
    const { store, clock } = this.#modules;
    if (this.#pending.size === 0) return undefined;
    const waitMs = this.#checkAtMs - clock.monotonic();
    if (!this.#isMarked && waitMs > 0) return waitMs;
    this.#isMarked = false;
    this.#checkAtMs = clock.monotonic() + CHECK_MS;
    const order = intentOrder(this.#read(this.#pending));
    // Each request gets its own transactions, so that the record of changes (the managers' audit trail) attributes them
    // to its requester.
    for (const services of groupBy(order.keys(), ({ intent }) => intent.id).values()) {
      const { caller } = decidedBy("a stored request", signal);
      const call = { signal, caller: { ...caller, ...services[0].intent.askedBy } };
      await store.update((tx) => this.#plan(tx, services, order), call);
    }
    return CHECK_MS;
  }

  #read(ids: Set<string>): readonly WithIntent[] {
    return [...ids].flatMap((id) => {
      const service = this.#modules.store.view.service.get(id);
      if (service && isPending(service)) return service;
      ids.delete(id);
      return [];
    });
  }

  #plan(
    tx: Transaction,
    services: readonly [WithIntent, ...WithIntent[]],
    order: ReadonlyMap<WithIntent, readonly WithIntent[]>,
  ): void {
    // A service has changed since `order` was computed. That write has triggered another run of this controller.
    if (services.some((one) => tx.view.service.get(one.id) !== one)) return;
    const [first] = services;
    const nowMs = this.#modules.clock.now();
    if (services.every(({ intent }) => intent.phase === "done")) {
      const remove = (into: Transaction): unknown =>
        writeRemovals(into, services, first.intent, nowMs);
      const error = this.isolation.attempt(first.id, () => refusalOf(tx.view, remove));
      if (error === "") remove(tx);
      else if (error) note(tx, first, { error });
      return;
    }
    let bytes = 0;
    for (const service of services) {
      const [earlier, writes] = [order.get(service) ?? [], tx.size];
      this.isolation.attempt(service.id, () => advance(tx, service, earlier, nowMs));
      if (tx.size > writes && service.spec)
        bytes += codec("ServiceSpec").encode(service.spec).length;
      if (bytes >= SPECS_BYTES_MAX) return;
    }
  }
}

export function runIntents(modules: WithStore<"clock">, signal: AbortSignal): Promise<void> {
  return runController(new Intents(modules), modules, signal);
}
