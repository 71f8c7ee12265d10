import { isSameData } from "../../lib/same-data.ts";
import {
  PublishMode,
  TaskState,
  type PortConfig,
  type Task,
  type TaskStatus,
} from "../../proto/generated.ts";

/**
 * The ports that the engine publishes in host mode for this node's containers, by task. The data plane makes them obey the
 * host's firewall. Processes are left out, because their clients pass the input chains anyway.
 */
export class HostModePorts {
  readonly #byTask = new Map<string, readonly PortConfig[]>();

  get all(): readonly PortConfig[] {
    return [...this.#byTask.values()].flat();
  }

  has(taskId: string): boolean {
    return this.#byTask.has(taskId);
  }

  /** Returns whether the task's ports have changed. Its status has those that the engine has chosen. */
  note(task: Task, { state, ports: bound }: Pick<TaskStatus, "state" | "ports">): boolean {
    const isUp = state >= TaskState.STARTING && state <= TaskState.RUNNING;
    const ports = [...(task.endpoint?.ports ?? []), ...bound].filter(
      ({ publishMode }) => publishMode === PublishMode.HOST,
    );
    if (!isUp || ports.length === 0 || task.spec?.runtime === "process")
      return this.forget(task.id);
    if (isSameData(this.#byTask.get(task.id), ports)) return false;
    this.#byTask.set(task.id, ports);
    return true;
  }

  /** Returns whether the task had ports. */
  forget(taskId: string): boolean {
    return this.#byTask.delete(taskId);
  }
}
