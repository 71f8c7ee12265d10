import { storageOf } from "../../model/data/task-storage.ts";
import { hasEnded } from "../../model/task-state.ts";
import { TaskState, type Task } from "../../proto/generated.ts";
import { readView, type Rpc } from "./context.ts";
import { listObjects } from "./list.ts";
import { mustNotWrite } from "./possible-writers.ts";
import { redactTask } from "./redact.ts";

const getTask: Rpc<"getTask"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  return { task: redactTask(view.task.resolve(request.ref)) };
};

/**
 * Whether the task is kept only to record the volume location of a slot that was scaled down. Docker clients expect it
 * to be gone.
 */
function isOnlyRecord(task: Task): boolean {
  if (task.desiredState !== TaskState.REMOVE || !hasEnded(task)) return false;
  return storageOf(task.spec).kind === "node" && !task.spec?.placement?.stickyVolumes;
}

const listTasks: Rpc<"listTasks"> = async (modules, request, call) => {
  const view = await readView(modules, request.consistency, call);
  const { items, next } = await listObjects(
    modules,
    view,
    "task",
    { ...request, signal: call.signal },
    (task) => (isOnlyRecord(task) ? undefined : redactTask(task)),
  );
  return { tasks: items, next };
};

/** Removes a task immediately, unless it may still write. Its service replaces it if it should still run. */
const removeTask: Rpc<"removeTask"> = async ({ store }, request, call) => {
  await store.update((tx) => {
    const task = tx.view.task.resolve(request.ref);
    mustNotWrite(tx.view, task);
    tx.remove("task", task);
  }, call);
  return {};
};

export const taskCalls = { getTask, listTasks, removeTask };
