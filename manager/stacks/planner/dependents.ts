/** The unchanged services that get new tasks because of what a deployment does to their dependencies. */
import { withTask } from "../../../contract/api/extra-containers.ts";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { PreparedService } from "./prepared.ts";

/**
 * With `restart: true` under `depends_on`, a service gets new tasks when its dependency does. A job, such as a
 * migration, also runs again if its dependency is in `fresh` (starts without its earlier data), because the job's
 * results were in that data.
 */
export function withRestartedDependents(
  services: readonly PreparedService[],
  { restartsWith, compose }: Stack,
  fresh: ReadonlySet<string>,
): readonly PreparedService[] {
  const replaced = new Set(services.flatMap((one) => (one.replacesTasks ? one.name : [])));
  // A job that depends on such a job must run again too. One pass is enough, since `services` is in dependency order.
  const emptied = new Set(fresh);
  for (const { name, spec } of compose ? services : []) {
    const runsOnce = isJobSpec(spec) && !spec.Labels?.[SCHEDULE_LABEL];
    if (runsOnce && neededBy(spec).some((one) => emptied.has(one))) emptied.add(name);
  }
  return services.map((one) => {
    const follows =
      restartsWith?.get(one.name)?.some((name) => replaced.has(name)) ||
      (emptied.has(one.name) && !fresh.has(one.name));
    if (!follows || !one.service || one.replacesTasks) return one;
    const before = one.spec.TaskTemplate.ForceUpdate ?? 0;
    const change = { Field: "ForceUpdate", Before: String(before), After: String(before + 1) };
    const spec = withTask(one.spec, { ForceUpdate: before + 1 });
    return { ...one, spec, changes: [...one.changes, change], replacesTasks: true };
  });
}
