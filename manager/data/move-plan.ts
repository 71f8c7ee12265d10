/** What is checked before a replica is moved. Nothing is changed here. */
import { SwarmError } from "../../lib/errors.ts";
import { hasFeature } from "../../model/node-features.ts";
import { hasEnded, isWanted, stateOf } from "../../model/task-state.ts";
import { volumesOf } from "../../model/volume-mounts.ts";
import {
  TaskState,
  type MoveWork,
  type Node,
  type Task,
  type VolumeName,
} from "../../proto/generated.ts";
import type { Store } from "../store/store.ts";
import { hostnameOf } from "./node-calls.ts";
import { mustBeHoldable, obstacleOn, replicaName, usersOf } from "./replicas.ts";

/** A move that can be made. */
export interface MovePlan {
  readonly task: Task;
  readonly target: Node;
  /** The name of each volume on both nodes, which differ if it is a template with the node in it. */
  readonly volumes: readonly { readonly from: VolumeName; readonly to: VolumeName }[];
}

function refusal(text: string): SwarmError {
  return new SwarmError("failed-precondition", text);
}

function replicaOf({ view }: Store, { service: ref, slot }: MoveWork): Task {
  const service = view.service.resolve(ref);
  const name = service.spec?.annotations?.name ?? "";
  if (service.spec?.mode !== "replicated")
    throw refusal(`${name} is not a replicated service, so its tasks cannot be moved`);
  const tasks = [...view.task.by("service", service.id)].filter(
    (task) => isWanted(task) && (slot === 0 || task.slot === slot),
  );
  if (new Set(tasks.map((task) => task.slot)).size > 1)
    throw refusal(`${name} has several replicas: name one, as in ${name}.${tasks[0]?.slot}`);
  const task = tasks.find((one) => stateOf(one) === TaskState.RUNNING);
  if (task) return task;
  throw refusal(
    `${slot === 0 ? name : `${name}.${slot}`} does not run. Next: swarm service ps ${name}`,
  );
}

/** Throws unless the task's successor could run on `node`, and have its volumes to itself there. */
export function mustSuit(store: Store, task: Task, node: Node): void {
  const [name, there] = [replicaName(task), hostnameOf(node)];
  if (node.id === task.nodeId) throw refusal(`${name} runs on node ${there} already`);
  const obstacle = hasFeature(node, "data")
    ? obstacleOn(store, task, node)
    : `upgrade swarmd on node ${there}`;
  if (obstacle !== "") throw refusal(`${name} cannot run on node ${there}. First ${obstacle}`);
  mustNotShare(store, task, node);
}

function mustNotShare({ view }: Store, task: Task, node: Node): void {
  for (const volume of volumesOf(task, node)) {
    const other = usersOf(view, node, volume).find(({ id }) => id !== task.id);
    if (other)
      throw refusal(
        `${replicaName(other)} uses volume ${volume.name} on node ${hostnameOf(node)} too, so ` +
          `${replicaName(task)} cannot be moved with it`,
      );
  }
}

/** The suitable node with the fewest tasks. */
function bestNode(store: Store, task: Task): Node {
  const { view } = store;
  const load = ({ id }: Node): number =>
    [...view.task.by("node", id)].filter((other) => !hasEnded(other)).length;
  const others = [...view.node.all()].filter(({ id }) => id !== task.nodeId);
  let first: unknown;
  for (const { node } of others
    .map((one) => ({ node: one, load: load(one) }))
    .toSorted((a, b) => a.load - b.load))
    try {
      mustSuit(store, task, node);
      return node;
    } catch (error) {
      first ??= error;
    }
  throw first ?? refusal("the swarm has no other node");
}

/** @throws SwarmError `not-found`, or `failed-precondition` with what prevents the move */
export function planMove(store: Store, request: MoveWork): MovePlan {
  const task = replicaOf(store, request);
  const source = store.view.node.resolve(task.nodeId);
  mustBeHoldable(store, task);
  mustNotShare(store, task, source);
  const target =
    request.node === "" ? bestNode(store, task) : store.view.node.resolve(request.node);
  mustSuit(store, task, target);
  const there = volumesOf(task, target);
  const volumes = volumesOf(task, source).map((from, at) => ({ from, to: there[at] ?? from }));
  return { task, target, volumes };
}
