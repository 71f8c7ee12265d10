import { groupBy } from "../../../lib/group-by.ts";
import { isLastChoice } from "../../../model/conditions.ts";
import type { PlacementStrategy, Task } from "../../../proto/generated.ts";
import { NodeInfo } from "../node-info.ts";
import type { NodeSet } from "../node-set.ts";
import { Pipeline } from "../pipeline.ts";
import {
  compareInOrder,
  isBetter,
  Suitability,
  type Difference,
  type Rated,
} from "./suitability.ts";

/** A running task, and the node that suits its service better than the present one. */
export interface RebalanceMove {
  readonly task: Task;
  readonly toNodeId: string;
}

export interface MoveOptions {
  /** Strategy of services that do not name one. */
  readonly defaultStrategy: PlacementStrategy;
  readonly movesMax: number;
  /** Whether tasks may be moved to a node, in addition to the filters. */
  readonly mayTake: (info: NodeInfo) => boolean;
}

/** The movable tasks of one service, all of the same version, by node id. */
type Movable = Map<string, Task[]>;

/** Nodes checked between two points at which the caller may pause. */
const NODES_PER_STEP = 256;

/**
 * Plans the moves after which services are placed as their strategies would place them now. The services take
 * turns, each with its most useful move, until no move is an improvement. `nodes` must be the caller's own copy,
 * which this function changes. A task that moves uses resources on both nodes, because its successor starts first.
 * Deterministic in its arguments. Null is a step without a move.
 */
export function* chooseMoves(
  services: readonly (readonly Task[])[],
  nodes: NodeSet,
  options: MoveOptions,
): Iterable<RebalanceMove | null> {
  const movables: Movable[] = [];
  for (const tasks of services) {
    if (tasks.length > 0) movables.push(groupBy(tasks, ({ nodeId }) => nodeId));
    yield null;
  }
  const held = new HeldNodes();
  let left = options.movesMax;
  for (let isDone = false; !isDone;) {
    isDone = true;
    for (const movable of movables) {
      if (left === 0) return;
      const move = yield* bestMove(movable, nodes, held, options);
      yield move ?? null;
      if (!move) continue;
      apply(move, movable, nodes, held);
      left--;
      isDone = false;
    }
  }
}

/** The nodes during the moves, when both the old and the new task use resources. */
class HeldNodes {
  readonly #infos = new Map<string, NodeInfo>();

  get(info: NodeInfo): NodeInfo {
    return this.#infos.get(info.id) ?? info;
  }

  /** Records that a task moves from `from`, which still counts it, to `toNodeId`. */
  move(task: Task, from: NodeInfo, toNodeId: string): void {
    if (!this.#infos.has(from.id)) {
      const copy = new NodeInfo(from.node, from.facts, from.use);
      for (const each of from.tasks) copy.add(each);
      this.#infos.set(from.id, copy);
    }
    this.#infos.get(toNodeId)?.add(task);
  }
}

function apply(
  { task, toNodeId }: RebalanceMove,
  movable: Movable,
  nodes: NodeSet,
  held: HeldNodes,
): void {
  const from = nodes.get(task.nodeId);
  if (from) held.move(task, from, toNodeId);
  nodes.forget(task);
  nodes.putTask({ ...task, nodeId: toNodeId }, undefined);
  const rest = movable.get(task.nodeId)?.filter((other) => other !== task) ?? [];
  if (rest.length > 0) movable.set(task.nodeId, rest);
  else movable.delete(task.nodeId);
}

/** The most useful move for the service; undefined if none is an improvement. */
function* bestMove(
  movable: Movable,
  nodes: NodeSet,
  held: HeldNodes,
  options: MoveOptions,
): Generator<null, RebalanceMove | undefined> {
  const [sample] = movable.values().next().value ?? [];
  if (!sample) return undefined;
  const suitability = new Suitability(sample, nodes, options.defaultStrategy);
  const mayTake = targetCheck(sample, held, options);
  const targets = yield* bestOfEachLeaf(nodes, suitability, mayTake);
  let best: RebalanceMove | undefined;
  let most: Difference = [];
  let seen = 0;
  for (const [nodeId, tasks] of movable) {
    if (++seen % NODES_PER_STEP === 0) yield null;
    const info = nodes.get(nodeId);
    const task = tasks.at(-1);
    if (!info || !task) continue;
    const from = suitability.rateWithout(info, task);
    for (const to of targets) {
      const difference = suitability.compare(from, to);
      if (to.info === info || !isBetter(difference)) continue;
      if (best && compareInOrder(difference, most) >= 0) continue;
      best = { task, toNodeId: to.info.id };
      most = difference;
    }
  }
  return best;
}

function targetCheck(sample: Task, held: HeldNodes, { mayTake }: MoveOptions) {
  const pipeline = new Pipeline(sample);
  return (info: NodeInfo): boolean =>
    mayTake(info) &&
    !isLastChoice(info.node) &&
    pipeline.fits(info) &&
    pipeline.hasRoom(held.get(info));
}

/** The best node on each leaf of the preference tree, among those that may take a task. */
function* bestOfEachLeaf(
  nodes: NodeSet,
  suitability: Suitability,
  mayTake: (info: NodeInfo) => boolean,
): Generator<null, readonly Rated[]> {
  const leaves = new Map<string, Rated>();
  let seen = 0;
  for (const info of nodes.all()) {
    if (++seen % NODES_PER_STEP === 0) yield null;
    if (!mayTake(info)) continue;
    const rated = suitability.rate(info);
    const leaf = rated.branches.at(-1) ?? "";
    const best = leaves.get(leaf);
    if (!best || compareInOrder(rated.rank, best.rank) < 0) leaves.set(leaf, rated);
  }
  return [...leaves.values()];
}
