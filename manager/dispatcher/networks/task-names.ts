import { shortId } from "../../../lib/ids.ts";
import { composeName } from "../../../model/compose-names.ts";
import { taskName } from "../../../model/task-name.ts";
import { taskScope } from "../../../model/task-scope.ts";
import { expandName } from "../../../model/template.ts";
import { workloadOf } from "../../../model/workload.ts";
import type { Node, Task } from "../../../proto/generated.ts";

/** The short id of the task's container, which is also its default host name; empty until its node has reported one. */
export function shortIdOf({ status }: Task): string {
  return shortId(status?.container?.containerId ?? "");
}

/** The host name in the task's spec, as `node` expands it; empty if there is none. */
function hostNameOf(task: Task, node: Node | undefined): string {
  const template = workloadOf(task.spec)?.hostname ?? "";
  if (template === "") return "";
  const { hostname = "", platform } = node?.description ?? {};
  const { architecture = "", os = "" } = platform ?? {};
  const scope = taskScope(task, { nodeId: task.nodeId, hostname, architecture, os });
  return expandName(template, scope) ?? "";
}

/**
 * The DNS names of a task on an overlay; the first is the task's name. A standalone container that joined the network
 * has the names that its node reported last, and until then its task's name and `aliases`.
 */
export function namesOf(
  task: Task,
  aliases: readonly string[],
  node: Node | undefined,
): readonly string[] {
  const reported = task.status?.container?.names ?? [];
  const joined = reported.length > 0 ? reported : [taskName(task), ...aliases];
  const own =
    task.spec?.runtime === "attachment"
      ? joined
      : [
          taskName(task),
          hostNameOf(task, node),
          composeName(task.serviceAnnotations, task.spec, task.slot),
        ];
  return [...new Set([...own, shortIdOf(task)])].filter((name) => name !== "");
}
