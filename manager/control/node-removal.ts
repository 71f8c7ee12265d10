import { deadline } from "../../lib/deadline.ts";
import { failedPrecondition, isSwarmError } from "../../lib/errors.ts";
import { orphaned } from "../../model/data/image-data.ts";
import { dataFingerprint } from "../../model/fingerprint.ts";
import type { Call } from "../../proto/call.ts";
import { codec } from "../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  type Node,
  type RemoveNodeRequest,
  type Task,
} from "../../proto/generated.ts";
import { retireNode } from "../store/retire-node.ts";
import type { Transaction } from "../store/transaction.ts";
import type { ControlModules } from "./context.ts";
import { mustHaveNoWriter } from "./possible-writers.ts";
import { memberOf } from "./manager-status.ts";
import { isDrained, stateOf } from "../../model/task-state.ts";

/** Bytes of tasks updated in one transaction; well below the store's limit. */
const ORPHANS_BYTES_MAX = 2 << 20;
/**
 * How long a removal waits for the node to give up its backups. Well below the time that clients wait for the removal.
 */
const RELEASE_WAIT_MS = 10_000;

/** The node's tasks that have not ended, as many as fit in one transaction. */
function orphanSlice(tx: Transaction, nodeId: string): { tasks: Task[]; all: boolean } {
  const tasks: Task[] = [];
  let bytes = 0;
  for (const task of tx.view.task.by("node", nodeId)) {
    if (stateOf(task) > TaskState.RUNNING) continue;
    bytes += codec("Task").encode(task).length;
    if (bytes > ORPHANS_BYTES_MAX && tasks.length > 0) return { tasks, all: false };
    tasks.push(task);
  }
  return { tasks, all: true };
}

/** Errors refer to the node by the name or id that the caller used. */
function checkRemovable(
  { raft, store, recordsOn }: ControlModules,
  node: Node,
  { ref, force, seen }: RemoveNodeRequest,
): void {
  if (memberOf(raft.status(), node.id)) {
    throw failedPrecondition(
      `node ${ref} is a cluster manager and is a member of the raft cluster. ` +
        "It must be demoted to worker before removal",
      { details: { reason: "node-is-manager" } },
    );
  }
  if (!force && node.status?.state === NodeState.READY)
    throw failedPrecondition(`node ${ref} is not down and can't be removed`, {
      details: { reason: "node-not-down" },
    });
  mustHaveNoWriter(store.view, node, ref);
  if (seen !== "" && dataFingerprint(recordsOn(node.id)) !== seen)
    throw failedPrecondition(
      `node ${ref} was not removed, because its data has changed since you looked at it. Look at it again first`,
      { details: { reason: "changed-meanwhile", kind: "node", name: ref } },
    );
}

/**
 * Deletes the backups that other nodes have too from a drained node that is still running, as in `swarm node retire`:
 * once removed, the node can no longer make requests. Any other removal may be urgent, and does not wait. If this
 * fails, `swarm leave` on the node lists the backups that it still has.
 */
async function releaseBackupsOf(node: Node, modules: ControlModules, call: Call): Promise<void> {
  if (node.status?.state !== NodeState.READY || !isDrained(node)) return;
  using limit = deadline(modules.clock, RELEASE_WAIT_MS, call.signal);
  await modules.releaseBackups?.(node.id, limit.signal)?.catch((error: unknown) => {
    if (call.signal.aborted || !isSwarmError(error)) throw error;
  });
}

/**
 * Removes a node: its certificate is refused from then on, and its tasks become ORPHANED. A node with few tasks is
 * removed in one transaction. Otherwise the tasks are updated in several, and the last one removes the node, so
 * that an interrupted removal can simply be repeated.
 * @throws SwarmError `not-found`, `failed-precondition`
 */
export async function removeNode(
  modules: ControlModules,
  request: RemoveNodeRequest,
  call: Call,
): Promise<void> {
  const { store, clock } = modules;
  const asked = store.view.node.resolve(request.ref);
  checkRemovable(modules, asked, request);
  await releaseBackupsOf(asked, modules, call);
  for (let done = false; !done;) {
    done = await store.update((tx) => {
      const node = tx.view.node.resolve(request.ref);
      checkRemovable(modules, node, request);
      const nowMs = clock.now();
      const { tasks, all } = orphanSlice(tx, node.id);
      const why = {
        timestampMs: nowMs,
        message: "orphaned",
        err: "the node of the task was removed from the cluster",
      };
      for (const task of tasks)
        tx.update(
          "task",
          orphaned(task, () => node, why),
        );
      if (!all) return false;
      retireNode(tx, node, nowMs);
      return true;
    }, call);
  }
}
