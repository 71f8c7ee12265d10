import { timeAsId } from "../../../lib/timeline.ts";
import type { Clock } from "../../../lib/clock.ts";
import { upToDate } from "../../../model/up-to-date.ts";
import { make } from "../../../proto/codec.ts";
import type { Service, Task } from "../../../proto/generated.ts";
import type { Store } from "../../store/store.ts";
import type { Transaction } from "../../store/transaction.ts";
import { currentNodes } from "../current-nodes.ts";
import { TimeSlicer } from "../time-slicer.ts";
import { defaultStrategyOf } from "../strategies/index.ts";
import { movableTasks, isMovable } from "./candidates.ts";
import { chooseMoves, type RebalanceMove, type MoveOptions } from "./choose-moves.ts";

/** Maximum number of tasks marked per transaction, so that applying it does not block the event loop for long. */
const MOVES_PER_TRANSACTION_MAX = 128;

interface Modules {
  readonly store: Pick<Store, "view" | "scan" | "update">;
  readonly clock: Clock;
}

/** Plans the moves that improve the placement of `services` in the current state. Writes nothing. */
export async function proposeMoves(
  modules: Modules,
  services: readonly Service[],
  options: Omit<MoveOptions, "defaultStrategy">,
  signal: AbortSignal,
): Promise<readonly RebalanceMove[]> {
  const { store, clock } = modules;
  const nodes = await currentNodes(modules, new Set(), signal);
  const isCurrent = upToDate(() => store.view);
  const slicer = new TimeSlicer(clock);
  const movable: (readonly Task[])[] = [];
  for (const service of services) {
    movable.push(movableTasks(store.view, service, isCurrent));
    if (slicer.isOver(true)) await slicer.pause();
  }
  const moves: RebalanceMove[] = [];
  const defaultStrategy = defaultStrategyOf(store.view);
  for (const move of chooseMoves(movable, nodes, { ...options, defaultStrategy })) {
    if (move) moves.push(move);
    if (slicer.isOver(true)) await slicer.pause();
    signal.throwIfAborted();
  }
  return moves;
}

/** Requests `moves`, which the orchestrator then carries out. */
export async function writeMoves(
  { store, clock }: Modules,
  moves: readonly RebalanceMove[],
  signal: AbortSignal,
): Promise<void> {
  const now = clock.now();
  for (let at = 0; at < moves.length; at += MOVES_PER_TRANSACTION_MAX) {
    const some = moves.slice(at, at + MOVES_PER_TRANSACTION_MAX);
    await store.update((tx) => requestMoves(tx, some, now), signal);
  }
}

/**
 * Requests moves of the tasks that may still be moved. The only writer of `task.move`; the orchestrator does the
 * rest.
 */
function requestMoves(tx: Transaction, moves: readonly RebalanceMove[], nowMs: number): void {
  for (const { task, toNodeId } of moves) {
    const current = tx.view.task.get(task.id);
    const service = tx.view.service.get(task.serviceId);
    if (!current || !service || current.nodeId !== task.nodeId) continue;
    if (!isMovable(tx.view, current, service)) continue;
    // Requests are identified by their time, so no two requests for one task may share it.
    const requestedAtMs = timeAsId(current.move?.requestedAtMs ?? 0, nowMs);
    const move = make("TaskMove", { nodeId: toNodeId, requestedAtMs });
    tx.update("task", { ...current, move });
  }
}
