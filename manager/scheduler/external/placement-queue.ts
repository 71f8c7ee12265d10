import { SwarmError } from "../../../lib/errors.ts";
import { make } from "../../../proto/codec.ts";
import {
  PlacementResultOutcome as Outcome,
  type PlacementResult,
  type Task,
  type TaskPlacement,
} from "../../../proto/generated.ts";
import type { Store } from "../../store/store.ts";
import { isPending, schedulerOf, type Decision } from "../decision.ts";
import type { NodeInfo } from "../node-info.ts";
import type { Placer } from "../placer.ts";
import { judge } from "../node-fit.ts";

const WAITING_MAX = 10_000;

/** A placement whose caller waits for the result. */
interface QueuedPlacement extends TaskPlacement {
  readonly scheduler: string;
  readonly resolve: (result: PlacementResult) => void;
  readonly reject: (error: unknown) => void;
}

/**
 * Holds the placements of external schedulers until the scheduler's loop takes them. The loop checks them against
 * the same state of the nodes as its own placements, and writes them in the same way.
 */
export class PlacementQueue {
  #waiting: QueuedPlacement[] = [];
  /** Placements that are being written to the store, by task. */
  readonly #writing = new Map<string, QueuedPlacement>();
  #wake: () => void = () => {};
  #closed: SwarmError | undefined;

  /**
   * Returns the results of `placements`, in the same order, once they are in the store.
   * @throws SwarmError `exhausted`, `aborted` (the outcome is unknown), `not-leader`
   */
  submit(
    scheduler: string,
    placements: readonly TaskPlacement[],
  ): Promise<readonly PlacementResult[]> {
    if (this.#closed) throw this.#closed;
    if (this.#waiting.length + placements.length > WAITING_MAX)
      throw new SwarmError("exhausted", `${WAITING_MAX} placements are already waiting`);
    const results = placements.map(
      ({ taskId, nodeId }) =>
        new Promise<PlacementResult>((resolve, reject) => {
          this.#waiting.push({ scheduler, taskId, nodeId, resolve, reject });
        }),
    );
    this.#wake();
    return Promise.all(results);
  }

  /** Called when a loop starts to take placements. The outcome of those that an earlier loop was writing is unknown. */
  serve(wake: () => void): void {
    this.#wake = wake;
    const unknown = new SwarmError("aborted", "the scheduler was restarted: try again");
    for (const { reject } of this.#writing.values()) reject(unknown);
    this.#writing.clear();
    if (this.#waiting.length > 0) wake();
  }

  /** Ends all current and later calls with `error`. */
  close(error: SwarmError): void {
    this.#closed = error;
    for (const { reject } of [...this.#writing.values(), ...this.#waiting]) reject(error);
    this.#writing.clear();
    this.#waiting = [];
  }

  *decide(placer: Placer, store: Pick<Store, "view">): Iterable<Decision> {
    const queued = this.#waiting;
    this.#waiting = [];
    for (const placement of queued) {
      const decision = this.#decide(placement, placer, store.view.task.get(placement.taskId));
      if (decision) yield decision;
    }
  }

  /** Reports the outcome of a decision after the attempt to write it. */
  settle(decision: Decision, isPlaced: boolean): void {
    if ("err" in decision) return;
    const placement = this.#writing.get(decision.task.id);
    if (!placement) return;
    this.#writing.delete(decision.task.id);
    answer(placement, isPlaced ? Outcome.PLACED : Outcome.NOT_PENDING);
  }

  #decide(
    placement: QueuedPlacement,
    placer: Placer,
    task: Task | undefined,
  ): Decision | undefined {
    const info = placer.nodes.get(placement.nodeId);
    const refusal = refusalOf(placement, placer, task);
    if (refusal !== undefined || !task) {
      answer(placement, refusal ?? Outcome.NOT_PENDING);
      return undefined;
    }
    if (!info) {
      answer(placement, Outcome.WRONG_NODE);
      return undefined;
    }
    const decision = placer.placeAt(task, info);
    if ("err" in decision) answer(placement, Outcome.UNFIT, lacksOf(task, info));
    else this.#writing.set(task.id, placement);
    return decision;
  }
}

/** Why a placement is refused before the filters are checked; undefined if it is not. */
function refusalOf(
  placement: QueuedPlacement,
  placer: Placer,
  task: Task | undefined,
): Outcome | undefined {
  if (!task || !isPending(task) || placer.isDeciding(task.id)) return Outcome.NOT_PENDING;
  if (schedulerOf(task) !== placement.scheduler) return Outcome.NOT_YOURS;
  return task.nodeId !== "" && task.nodeId !== placement.nodeId ? Outcome.WRONG_NODE : undefined;
}

/** Everything the node lacks, by all filters and not only the first one that refuses it. */
function lacksOf(task: Task, info: NodeInfo): PlacementResult["lacks"] {
  const isCounted = task.nodeId === info.id;
  const { lacks } = judge(task, info);
  if (isCounted) info.add(task);
  return lacks.map(({ filter, what, needed, available, change }) =>
    make("Lack", { filter, what, needed, available, change }),
  );
}

function answer(
  placement: QueuedPlacement,
  outcome: Outcome,
  lacks: PlacementResult["lacks"] = [],
): void {
  placement.resolve(make("PlacementResult", { taskId: placement.taskId, outcome, lacks }));
}
