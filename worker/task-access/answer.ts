import type { BaseModules } from "../../lib/base-modules.ts";
import { SwarmError } from "../../lib/errors.ts";
import type { NetworkReport, AccessInput, AccessOutput } from "../../proto/generated.ts";
import type { TaskRunner } from "../agent/task-runner.ts";
import type { NodeData } from "../runtime/node-data.ts";
import type { TaskAccess } from "../runtime/task-access.ts";

/** The node's side of one request for access to a task or to the node itself. */
export interface Answer {
  /** The output; ends when it is complete, throws if the request fails. Can be read once. */
  outputs(): AsyncIterable<AccessOutput>;
  /** Accepts input from the client; resolves when there is room for more. */
  take(input: AccessInput): Promise<void>;
  /** Releases all resources and ends what was started for the request. */
  close(): Promise<void>;
}

export interface AccessibleTasks {
  get(taskId: string): TaskRunner | undefined;
}

export interface ExaminableNetworks {
  examine(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport>;
}

export interface AnswerModules extends Pick<BaseModules, "clock" | "random"> {
  readonly tasks: AccessibleTasks;
  readonly network: ExaminableNetworks;
  /** @default no images and no volumes */
  readonly data?: NodeData | undefined;
}

/** Access to a task of this node. Throws `not-found` if the task is not here. */
export function accessOf(tasks: AccessibleTasks, taskId: string, container?: string): TaskAccess {
  const runner = tasks.get(taskId);
  if (runner) return runner.controller().taskAccess(container);
  throw new SwarmError("not-found", `task ${taskId} is not on this node`);
}
