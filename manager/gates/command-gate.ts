import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { isSwarmError, messageOf, SwarmError } from "../../lib/errors.ts";
import { splitWords } from "../../lib/words.ts";
import { createdAt, keepsRunning } from "../../model/task-state.ts";
import { upToDate } from "../../model/up-to-date.ts";
import { NodeState, type Service, type Task } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";
import { runCommand, type CommandModules } from "../task-access/run-command.ts";
import { closed, OPEN, unknown, type GateResult } from "./gate-result.ts";

const COMMAND_LIMIT_MS = 30_000;

export interface CommandGateModules extends CommandModules {
  readonly store: { readonly view: StoreView };
  readonly clock: Clock;
}

/** The newest running task with the service's current specification. */
function newestCurrent(service: Service, view: StoreView): Task | undefined {
  const isCurrent = upToDate(() => view);
  const running = [...view.task.by("service", service.id)].filter(
    (task) =>
      keepsRunning(task) &&
      isCurrent(task) &&
      view.node.get(task.nodeId)?.status?.state !== NodeState.DOWN,
  );
  return running.toSorted((a, b) => createdAt(b, 0) - createdAt(a, 0) || (a.id < b.id ? -1 : 1))[0];
}

/**
 * Runs the command of a service's gate in its newest task with the current specification, as the task's user. A gate is
 * a check that an update must pass to continue; it is open if the command succeeds.
 */
export async function judgeCommand(
  service: Service,
  modules: CommandGateModules,
  signal: AbortSignal,
): Promise<GateResult> {
  const task = newestCurrent(service, modules.store.view);
  if (!task) return unknown("no task with the new specification runs");
  const late = new SwarmError("deadline", `it took longer than ${COMMAND_LIMIT_MS / 1_000} s`);
  using limit = deadline(modules.clock, COMMAND_LIMIT_MS, signal, late);
  try {
    const command = splitWords(service.spec?.release?.gateCommand ?? "");
    const client = `gate of ${service.spec?.annotations?.name ?? service.id}`;
    const { exit, printed } = await runCommand(
      { taskId: task.id, command, client },
      modules,
      limit.signal,
    );
    if (exit === 0) return OPEN;
    const failed = `its gate's command failed with exit status ${exit} in task ${task.id}`;
    return closed(printed === "" ? failed : `${failed}: ${printed}`);
  } catch (error) {
    if (signal.aborted || !isSwarmError(error)) throw error;
    return unknown(`its gate's command could not be run in task ${task.id}: ${messageOf(error)}`);
  }
}
