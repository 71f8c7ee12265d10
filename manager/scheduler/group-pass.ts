import type { Random } from "../../lib/random.ts";
import { isLastChoice } from "../../model/conditions.ts";
import { unreachableNodes } from "../../model/unreachable-nodes.ts";
import { reservationOf } from "../../model/reservation.ts";
import { mayBeLinked } from "../../model/data/linked-services.ts";
import { make } from "../../proto/codec.ts";
import { PlacementStrategy, TaskState, type Task } from "../../proto/generated.ts";
import { nearServices, withAffinities } from "./affinities.ts";
import { chooseVolumes } from "./cluster-mounts.ts";
import { mayFollowReplicas } from "./filters/shared-data.ts";
import { claimGeneric } from "./generic-resources.ts";
import { groupKey, isDatabaseServer, type NodeInfo } from "./node-info.ts";
import type { NodeSet, Placement } from "./node-set.ts";
import { Pipeline, type Explanation } from "./pipeline.ts";
import { withPreferences } from "./preferences.ts";
import { strategyOf } from "./strategies/index.ts";
import type { Picker } from "./strategies/strategy.ts";
import { clusterMounts } from "../../model/workload.ts";

/** The nodes that other nodes cannot reach over overlays. Usually no node reports any, which is quick to check. */
function cutOffAmong(nodes: NodeSet): ReadonlyMap<string, unknown> {
  for (const { node } of nodes.all())
    if (node.description?.networking?.silentPeers.length)
      return unreachableNodes(Array.from(nodes.all(), (info) => info.node));
  return new Map();
}

export interface PlaceOptions {
  /** Strategy of services that do not name one. */
  readonly defaultStrategy: PlacementStrategy;
  /** On the monotonic clock. */
  readonly nowMs: number;
  readonly random: Random;
}

/** Adds `task`, which has no node yet, to `info` and returns the placement. */
export function assign(task: Task, info: NodeInfo): Placement {
  const wantsGeneric = (reservationOf(task)?.generic.length ?? 0) > 0;
  const genericResources = wantsGeneric ? claimGeneric(task, info) : task.assignedGenericResources;
  const wantsVolumes = clusterMounts(task).length > 0;
  const volumes = (wantsVolumes && chooseVolumes(task, info)) || task.volumes;
  const isOther = wantsGeneric || wantsVolumes;
  const given = isOther ? { ...task, assignedGenericResources: genericResources, volumes } : task;
  // Count a database server as ASSIGNED, so that it keeps other servers off its files at once, although the store still
  // shows it as pending.
  const counted = isDatabaseServer(task)
    ? { ...given, status: make("TaskStatus", { state: TaskState.ASSIGNED }) }
    : given;
  const place = info.tasks.length;
  info.add(counted);
  return { task, nodeId: info.id, info, counted, place, genericResources, volumes };
}

/** Picks from `second` only when `first` has no node left. */
function inTurn(first: Picker, second: Picker): Picker {
  let current = first;
  return {
    next: () => current.next() ?? (current = second).next(),
    placed: (fits) => current.placed(fits),
  };
}

/**
 * Finds nodes for similar tasks, those of one service and version, in one pass over the nodes. Each placement is
 * added to its node at once, so that the next one takes it into account. If something else changes the nodes, the
 * next task starts a new pass. Deterministic in its arguments.
 */
export class GroupPass {
  readonly pipeline: Pipeline;
  readonly #sample: Task;
  readonly #nodes: NodeSet;
  readonly #options: PlaceOptions;
  readonly #sharesVolumes: boolean;
  #picker: Picker;
  #generation: number;

  constructor(sample: Task, nodes: NodeSet, options: PlaceOptions) {
    this.pipeline = new Pipeline(sample);
    this.#sample = sample;
    this.#nodes = nodes;
    this.#options = options;
    this.#sharesVolumes = clusterMounts(sample).length > 0 || mayFollowReplicas(sample);
    this.#generation = nodes.generation;
    this.#picker = this.#open();
  }

  /** Places one more task of the group; undefined if no node is left. */
  place(task: Task): Placement | undefined {
    if (this.#generation !== this.#nodes.generation) {
      this.#generation = this.#nodes.generation;
      this.#picker = this.#open();
    }
    const info = this.#picker.next();
    if (!info) return undefined;
    const placement = assign(task, info);
    // A volume in use on one node may not be available on others.
    if (this.#sharesVolumes) this.#picker = this.#open();
    else this.#picker.placed(this.pipeline.hasRoom(info));
    return placement;
  }

  /** The node that the group's strategy and preferences pick among `nodes`, whether or not they have room. */
  choose(nodes: readonly NodeInfo[]): NodeInfo | undefined {
    return this.#pickerOf(nodes).next();
  }

  /** Why no node is left. */
  explain(): Explanation {
    return this.pipeline.explain(this.#nodes.all());
  }

  #open(): Picker {
    const fitting: NodeInfo[] = [];
    const spare: NodeInfo[] = [];
    const cutOff = cutOffAmong(this.#nodes);
    for (const info of this.#nodes.all()) {
      const isSpare = isLastChoice(info.node) || cutOff.has(info.id);
      if (this.pipeline.fits(info)) (isSpare ? spare : fitting).push(info);
    }
    const first = this.#pickerOf(fitting);
    return spare.length === 0 ? first : inTurn(first, this.#pickerOf(spare));
  }

  #pickerOf(fitting: readonly NodeInfo[]): Picker {
    const sample = this.#sample;
    const { defaultStrategy, nowMs, random } = this.#options;
    const key = groupKey(sample);
    const reserved = reservationOf(sample);
    const { preferences = [], affinities = [], strategy } = sample.spec?.placement ?? {};
    const { open } = strategyOf(strategy ?? PlacementStrategy.DEFAULT, defaultStrategy);
    // Services that share data and leave a node together go to the same one.
    const facts = mayBeLinked(sample.spec) ? fitting[0]?.facts : undefined;
    const linked = facts?.linkedTo(sample.serviceId) ?? [];
    const pick = nearServices(linked, withAffinities(affinities, open));
    return withPreferences(preferences, pick, fitting, {
      serviceId: sample.serviceId,
      failures: (node) => node.failures.of(key, nowMs),
      roomOn: (node) => node.roomFor(reserved),
      random,
    });
  }
}

/**
 * Checks a task that already has a node, as in global services. Returns its placement, or why it must wait.
 * `pipeline` is that of its group.
 */
export function placeOnNode(
  task: Task,
  nodes: NodeSet,
  pipeline: Pipeline,
): Placement | Explanation {
  const info = nodes.get(task.nodeId);
  if (!info) return { text: "no suitable node", needsRoom: false, filter: "" };
  // The node already counts the task itself.
  info.remove(task);
  if (pipeline.fits(info)) return assign(task, info);
  const explanation = pipeline.explain([info]);
  info.add(task);
  return explanation;
}
