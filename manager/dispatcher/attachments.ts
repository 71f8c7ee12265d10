import ipaddr from "ipaddr.js";
import { onAbort } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../lib/errors.ts";
import { newId } from "../../lib/ids.ts";
import { nameOf } from "../../model/owner.ts";
import type { Call } from "../../proto/call.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  type AttachRequest,
  type AttachResponse,
  type DetachRequest,
  type DetachResponse,
  type Network,
  type Task,
} from "../../proto/generated.ts";
import type { WithStore } from "../store/controller.ts";

/** How long a container waits for an address and for its node, milliseconds; less than the client's timeout. */
export const ATTACH_MAX_MS = 15_000;

/**
 * Attaches a container that is not a task to a network. It is represented by a task without a service, so that it
 * gets an address and names like any other task. Returns when the caller's node is ready for the container.
 * @throws SwarmError `not-found`; `denied` for a network that is not attachable; `failed-precondition`
 *   with the reason when the node cannot be made ready
 */
export async function attach(
  request: AttachRequest,
  { caller, signal }: Call,
  modules: WithStore<"clock" | "random">,
): Promise<AttachResponse> {
  const { store, clock, random } = modules;
  const taskId = newId(random);
  const { network, holder } = await store.update((tx) => {
    const found = tx.view.network.resolve(request.network);
    checkAttachable(found, request.network);
    const other = request.mayShare
      ? holderOf(request.address, found, tx.view.task.by("node", caller.nodeId))
      : undefined;
    if (!other) tx.create("task", taskOf(taskId, found, caller.nodeId, request, clock.now()));
    return { network: found, holder: other };
  }, signal);
  if (holder) return { ...responseOf(holder, network), shared: true };
  try {
    return responseOf(await running(taskId, modules, signal), network);
  } catch (error) {
    await remove(taskId, modules);
    throw error;
  }
}

function addressesOf({ networks }: Task, { id }: Network): readonly string[] {
  return networks.find(({ networkId }) => networkId === id)?.addresses ?? [];
}

function responseOf(task: Task, network: Network): AttachResponse {
  const networkName = nameOf(network);
  const [address = "", ipv6 = ""] = addressesOf(task, network);
  return { taskId: task.id, networkId: network.id, networkName, address, ipv6, shared: false };
}

/** The one of `tasks` that represents a container with `address` on the network. */
function holderOf(address: string, network: Network, tasks: Iterable<Task>): Task | undefined {
  if (!ipaddr.isValid(address)) return undefined;
  const start = `${ipaddr.parse(address).toString()}/`;
  for (const task of tasks) {
    const isRunning =
      task.status?.state === TaskState.RUNNING && task.desiredState === TaskState.RUNNING;
    if (task.spec?.runtime !== "attachment" || !isRunning) continue;
    if (addressesOf(task, network).some((cidr) => cidr.startsWith(start))) return task;
  }
  return undefined;
}

/**
 * Detaches a container from its network by removing its task, which frees address and names. Succeeds if the task
 * is already gone.
 * @throws SwarmError `denied` for a task of another node or of a service
 */
export async function detach(
  { taskId }: DetachRequest,
  { caller }: Call,
  modules: WithStore<"clock" | "random">,
): Promise<DetachResponse> {
  const task = modules.store.view.task.get(taskId);
  if (task && (task.nodeId !== caller.nodeId || task.spec?.runtime !== "attachment"))
    throw new SwarmError("denied", `task ${taskId} does not represent a container of this node`);
  await remove(taskId, modules);
  return make("DetachResponse");
}

/** Uses Docker's error text. */
function checkAttachable({ spec }: Network, asked: string): void {
  if (spec?.attachable) return;
  throw new SwarmError("denied", `network ${asked} not manually attachable`);
}

function taskOf(
  id: string,
  network: Network,
  nodeId: string,
  { names, address }: AttachRequest,
  nowMs: number,
): Task {
  const [name = id, ...aliases] = names;
  const addresses = address === "" ? [] : [address];
  return make("Task", {
    id,
    nodeId,
    annotations: make("Annotations", { name }),
    spec: make("TaskSpec", {
      runtime: "attachment",
      attachment: make("AttachmentSpec"),
      networks: [make("NetworkAttachmentConfig", { target: network.id, aliases, addresses })],
    }),
    status: make("TaskStatus", { state: TaskState.NEW, message: "created", timestampMs: nowMs }),
    desiredState: TaskState.RUNNING,
  });
}

/** Waits until the task runs. Throws the reason if it fails or does not run in time. */
async function running(
  taskId: string,
  { store, clock }: WithStore<"clock" | "random">,
  signal: AbortSignal,
): Promise<Task> {
  const wakeup = new AutoResetEvent();
  const wake = (): void => wakeup.set();
  const endMs = clock.monotonic() + ATTACH_MAX_MS;
  const releases = [store.onCommit(wake), onAbort(signal, wake), clock.after(ATTACH_MAX_MS, wake)];
  try {
    for (;;) {
      signal.throwIfAborted();
      const task = store.view.task.get(taskId);
      const state = task?.status?.state ?? TaskState.REMOVE;
      if (task && state === TaskState.RUNNING) return task;
      const reason = task?.status?.err || "the node has not answered";
      if (state > TaskState.RUNNING)
        throw failedPrecondition(task ? reason : "the task was removed");
      if (clock.monotonic() >= endMs)
        throw failedPrecondition(`${reason} (waited ${ATTACH_MAX_MS / 1_000} s)`);
      await wakeup.wait();
    }
  } finally {
    for (const release of releases) release();
  }
}

async function remove(taskId: string, { store }: WithStore<"clock" | "random">): Promise<void> {
  try {
    await store.update((tx) => {
      const task = tx.view.task.get(taskId);
      if (task) tx.remove("task", task);
    });
  } catch (error) {
    if (!isSwarmError(error, "not-found")) throw error;
  }
}
