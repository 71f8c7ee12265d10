import { isDeepStrictEqual as same } from "node:util";
import { isSameData } from "../lib/same-data.ts";
import {
  TaskState,
  type Node,
  type Service,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../proto/generated.ts";
import { nodeFits } from "./constraint.ts";
import { wantedEndpoint } from "./endpoint.ts";
import { stateOf } from "./task-state.ts";
import { registryAuthOf, withRegistryAuth } from "./workload.ts";

/** The differences between two specifications that matter to tasks. */
interface Difference {
  /** Where tasks may run. */
  readonly placement: boolean;
  /** The registry credentials, which matter only until the image is pulled. */
  readonly pull: boolean;
  /** Anything else, for which tasks have to be replaced. */
  readonly rest: boolean;
}

const NONE: Difference = { placement: false, pull: false, rest: false };

/** The parts of a specification from which tasks are created. */
type Wanted = Pick<ServiceSpec, "task" | "endpoint">;

function compare(a: Wanted, b: Wanted): Difference {
  const rest =
    !isSameData(wantedEndpoint(a), wantedEndpoint(b)) || !same(essence(a.task), essence(b.task));
  return {
    placement: !same(a.task?.placement ?? null, b.task?.placement ?? null),
    pull: registryAuthOf(a.task) !== registryAuthOf(b.task),
    rest,
  };
}

/** The task spec without its placement and registry credentials, which can change without replacing its tasks. */
export function essence(spec: TaskSpec | null): TaskSpec | null {
  return spec && withRegistryAuth({ ...spec, placement: null }, "");
}

/** Whether tasks of one specification also match the other, on any node. */
export function asksTheSame(a: Wanted, b: Wanted): boolean {
  return !compare(a, b).rest;
}

/** Whether one task has to be replaced to match its service. */
export interface IsDirty {
  (task: Task): boolean;
  /** The result shared by all tasks with the same specification; undefined if it depends on the task. */
  readonly alike: (task: Task) => boolean | undefined;
}

/**
 * Creates the test of whether a task is out of date, by swarm mode's rules. Tasks of the service's current spec
 * version never are. A change of only the placement matters only if the node no longer fits. Registry credentials
 * do not matter to a task that has its image. Updates, their previews and progress, and the rebalancer all use this
 * test. It caches comparisons, so it is valid for one state of the service.
 */
export function dirtyTest(service: Service, node: (id: string) => Node | undefined): IsDirty {
  const current = service.specVersion?.index;
  const known = new Map<number, Difference>();
  const differenceOf = (task: Task): Difference => {
    const version = task.specVersion?.index;
    if (version === undefined) return compareTask(task, service);
    if (version === current) return NONE;
    // Tasks of one service and spec version have the same specification.
    let difference = known.get(version);
    if (!difference) known.set(version, (difference = compareTask(task, service)));
    return difference;
  };
  const isDirty = (task: Task): boolean => {
    const { placement, pull, rest } = differenceOf(task);
    if (rest || (pull && !hasImage(task))) return true;
    return placement && !isWellPlaced(task, service, node);
  };
  const alike = (task: Task): boolean | undefined => {
    if (!task.specVersion) return undefined;
    const { placement, pull, rest } = differenceOf(task);
    return rest || (placement || pull ? undefined : false);
  };
  return Object.assign(isDirty, { alike });
}

function compareTask(task: Task, { spec }: Service): Difference {
  const made = { task: task.spec, endpoint: task.endpoint?.spec ?? null };
  return compare(made, spec ?? { task: null, endpoint: null });
}

function hasImage(task: Task): boolean {
  const state = stateOf(task);
  return state >= TaskState.READY && state <= TaskState.RUNNING;
}

function isWellPlaced(
  { nodeId }: Task,
  { spec }: Service,
  node: (id: string) => Node | undefined,
): boolean {
  const host = nodeId === "" ? undefined : node(nodeId);
  return host !== undefined && nodeFits(host, spec?.task?.placement?.constraints ?? []);
}

interface Lookups {
  readonly service: { get(id: string): Service | undefined };
  readonly node: { get(id: string): Node | undefined };
}

/**
 * Creates a test of whether tasks match what their service now specifies. Progress displays rely on it: after a
 * change of replicas or labels all tasks are still up to date, after a change of the image none. `view` is called
 * for each task, so the test may be used for any length of time.
 */
export function upToDate(view: () => Lookups): (task: Task) => boolean {
  const tests = new WeakMap<Service, IsDirty>();
  return (task) => {
    const service = view().service.get(task.serviceId);
    if (!service) return false;
    let isDirty = tests.get(service);
    if (!isDirty) tests.set(service, (isDirty = dirtyTest(service, (id) => view().node.get(id))));
    return !isDirty(task);
  };
}
