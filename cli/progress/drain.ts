import { isSwarmError, SwarmError } from "../../lib/errors.ts";
import { WAITS_FOR_LABEL } from "../../contract/api/labels.ts";
import type { Node, Task } from "../../contract/api/types.ts";
import type { Api } from "../../client/api.ts";
import { readNames, type Names } from "../../client/calls/names.ts";
import { nodeName } from "../../contract/views/swarm.ts";
import { createdAt, placeOf } from "../../contract/views/task-place.ts";
import type { Context } from "../context.ts";
import { byName } from "../../lib/by-name.ts";
import { taskName } from "../render/task-rows.ts";
import { openDisplay } from "./display.ts";
import { polls } from "../../client/progress/poll.ts";
import { workOf } from "../work.ts";
import { hasEnded, stateRank } from "../../contract/views/lifecycle.ts";
import type { ProgressLine } from "./render.ts";
import { listTasks } from "../../client/calls/tasks.ts";

/** With more tasks than this, only the first are shown. */
const LINES_MAX = 20;

/**
 * Shows the remaining tasks of the drained `nodes` and what each waits for, until there are none. If `context.signal`
 * times out, throws an error that lists them.
 * @param ignored the IDs of services whose tasks are not waited for
 */
export async function watchDrain(
  api: Api,
  nodes: readonly Node[],
  context: Context,
  isQuiet: boolean,
  ignored: ReadonlySet<string> = new Set(),
): Promise<void> {
  const where = nodes.map(nodeName).join(", ");
  const display = isQuiet ? undefined : openDisplay(context);
  let left: readonly ProgressLine[] = [];
  try {
    for await (const lines of polls(() => readLeft(api, nodes, ignored), workOf(api, context))) {
      left = lines;
      const count = `${left.length} task${left.length === 1 ? "" : "s"}`;
      const overall = left.length === 0 ? `${where}: no tasks left` : `${where}: ${count} left`;
      const shown = left.slice(0, LINES_MAX);
      display?.show({ overall, lines: shown, note: undefined, verify: undefined });
      if (left.length === 0) return;
    }
  } catch (error) {
    if (!context.signal.aborted) throw error;
    if (!isSwarmError(context.signal.reason, "deadline")) {
      context.err.write(`\nThe drain continues. To cancel it: swarm node activate ${where}\n`);
      throw error;
    }
    const tasks = left.slice(0, LINES_MAX).map(({ id, text }) => `\n  ${id}: ${text}`);
    throw new SwarmError(
      "deadline",
      `timed out before ${where} had no tasks left. The drain continues.${tasks.join("")}`,
      { cause: error },
    );
  }
}

/** A line for each task that the nodes still have. */
async function readLeft(
  api: Api,
  nodes: readonly Node[],
  ignored: ReadonlySet<string>,
): Promise<readonly ProgressLine[]> {
  const ids = nodes.map(({ ID }) => ID);
  // Containers of `docker run --network` have tasks without a service. Nobody moves them.
  const left = (await listTasks(api, { node: ids })).filter(
    (task) => task.ServiceID && !ignored.has(task.ServiceID) && !hasEnded(task),
  );
  if (left.length === 0) return [];
  const services = new Set(left.map(({ ServiceID }) => ServiceID ?? ""));
  const all = await listTasks(api, { service: [...services] });
  return drainLines(left, all, await readNames(api, all));
}

/** What each task of `left` waits for. `all` are the tasks of their services. */
export function drainLines(
  left: readonly Task[],
  all: readonly Task[],
  names: Names,
): readonly ProgressLine[] {
  const leaving = new Set(left.map(({ ID }) => ID));
  return left
    .map((task) => {
      const successor = all
        .filter((other) => isLater(other, task) && !leaving.has(other.ID) && !hasEnded(other))
        .toSorted((a, b) => createdAt(b) - createdAt(a))[0];
      return { id: taskName(task, names), text: reasonOf(task, successor, names), step: 0 };
    })
    .toSorted((a, b) => byName(a.id, b.id));
}

function isLater(other: Task, task: Task): boolean {
  const isSamePlace = other.ServiceID === task.ServiceID && placeOf(other) === placeOf(task);
  return isSamePlace && createdAt(other) > createdAt(task);
}

function reasonOf(task: Task, successor: Task | undefined, { nodeName }: Names): string {
  if (stateRank(task.DesiredState) > stateRank("running")) return "stops";
  if (!successor) return "runs until another task can take its place";
  const waitsFor = successor.Labels?.[WAITS_FOR_LABEL];
  if (waitsFor) return `runs on, because ${waitsFor}`;
  const { State, Err } = successor.Status;
  if (!successor.NodeID)
    return `runs until its successor does, which has no node yet: ${Err || State}`;
  return `runs until its successor does, which is ${State} on ${nodeName(successor.NodeID)}`;
}
