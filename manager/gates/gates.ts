import { Scope } from "../../lib/scope.ts";
import { make } from "../../proto/codec.ts";
import {
  ChangeKind,
  GateReportVerdict,
  UpdateStatusState,
  type Service,
} from "../../proto/generated.ts";
import type { MetricReader } from "../metric/ask-metric.ts";
import { runController, type Controller } from "../store/controller.ts";
import { Isolation, type IsolationModules } from "../store/isolation.ts";
import type { Store } from "../store/store.ts";
import type { StoreEvent, StoreView } from "../store/tables.ts";
import { judgeCommand, type CommandGateModules } from "./command-gate.ts";
import { OPEN, type GateResult } from "./gate-result.ts";
import { judgeMetric } from "./metric-gate.ts";

export const GATES_PAUSE_MS = 10_000;

/**
 * Maximum number of releases (updates of a service) whose gates are checked concurrently. The others wait. A gate is a
 * command or metric check that a release must pass to continue.
 */
const GATES_AT_ONCE_MAX = 20;

export interface GateModules extends CommandGateModules, IsolationModules {
  readonly store: Store;
  readonly readMetric: MetricReader;
}

/** Identifies the service's pending gate check by the time when the release requested it; 0 if there is none. */
function questionOf({ spec, updateStatus }: Service): number {
  if (updateStatus?.state !== UpdateStatusState.UPDATING || !spec?.release || spec.stopped)
    return 0;
  return updateStatus.release?.gatesSinceMs ?? 0;
}

function isAnswered({ gateReport: report }: Service, question: number): boolean {
  return report?.gatesSinceMs === question && report.verdict !== GateReportVerdict.UNKNOWN;
}

/**
 * Checks the gates of releases that have reached them, and stores the results in the services. The orchestrator decides
 * what follows.
 */
class Gates implements Controller {
  readonly kinds = ["service"] as const;
  readonly #modules: GateModules;
  readonly #scope: Scope;
  readonly isolation: Isolation;
  /** When the gates of each service with a pending check are checked next. */
  readonly #dueAt = new Map<string, number>();
  readonly #asking = new Set<string>();
  #wake: () => void = () => {};

  constructor(modules: GateModules, scope: Scope) {
    this.#modules = modules;
    this.#scope = scope;
    this.isolation = new Isolation({ loop: "gates", kind: "service" }, modules);
  }

  init(view: StoreView, wake: () => void): void {
    this.#wake = wake;
    for (const service of view.service.all()) this.#note(service);
  }

  mark(event: StoreEvent): void {
    if (event.kind !== "service") return;
    if (event.change === ChangeKind.REMOVE) this.#dueAt.delete(event.object.id);
    else this.#note(event.object);
  }

  act(): Promise<number | undefined> {
    const now = this.#modules.clock.monotonic();
    let next = Infinity;
    for (const [id, at] of this.#dueAt) {
      if (this.#asking.has(id)) continue;
      if (at > now) next = Math.min(next, at);
      else if (this.#asking.size < GATES_AT_ONCE_MAX) this.#ask(id);
    }
    return Promise.resolve(next === Infinity ? undefined : next - now);
  }

  #note(service: Service): void {
    const question = questionOf(service);
    if (question === 0 || isAnswered(service, question)) this.#dueAt.delete(service.id);
    else if (!this.#dueAt.has(service.id)) this.#dueAt.set(service.id, 0);
  }

  #ask(id: string): void {
    this.#asking.add(id);
    this.#scope.run(async (signal) => {
      try {
        await this.#answer(id, signal);
        this.isolation.passed(id);
      } catch (error) {
        signal.throwIfAborted();
        this.isolation.setAside(id, error);
      } finally {
        this.#asking.delete(id);
        if (this.#dueAt.has(id))
          this.#dueAt.set(id, this.#modules.clock.monotonic() + GATES_PAUSE_MS);
        this.#wake();
      }
    });
  }

  async #answer(id: string, signal: AbortSignal): Promise<void> {
    const { store } = this.#modules;
    const asked = store.view.service.get(id);
    const gatesSinceMs = asked ? questionOf(asked) : 0;
    if (!asked || gatesSinceMs === 0) return;
    const result = await this.#judge(asked, signal);
    const gateReport = make("GateReport", { gatesSinceMs, ...result });
    await store.update((tx) => {
      const service = tx.view.service.get(id);
      if (!service || questionOf(service) !== gatesSinceMs) return;
      const before = service.gateReport;
      const isNews =
        before?.gatesSinceMs !== gatesSinceMs ||
        before.verdict !== gateReport.verdict ||
        before.reason !== gateReport.reason;
      if (isNews) tx.update("service", { ...service, gateReport });
    }, signal);
  }

  /** The first gate that is not open decides. */
  async #judge(service: Service, signal: AbortSignal): Promise<GateResult> {
    const { gateCommand = "", gateMetric = null } = service.spec?.release ?? {};
    const command = gateCommand === "" ? OPEN : await judgeCommand(service, this.#modules, signal);
    if (command.verdict !== GateReportVerdict.OPEN || !gateMetric) return command;
    return judgeMetric(gateMetric, this.#modules, signal);
  }
}

/** Checks the gates of releases until `signal` aborts. Runs on the leader. */
export async function runGates(modules: GateModules, signal: AbortSignal): Promise<void> {
  const scope = new Scope(signal);
  scope.run((inner) => runController(new Gates(modules, scope), modules, inner));
  await scope.join();
}
