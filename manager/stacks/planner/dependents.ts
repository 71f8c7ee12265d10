/** The unchanged services that get new tasks because of what a deployment does to their dependencies. */
import { withTask } from "../../../contract/api/extra-containers.ts";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import { isJobSpec } from "../../../contract/views/mode.ts";
import type { Stack } from "../../../compose/load.ts";
import { neededBy } from "../../../contract/views/dependencies.ts";
import type { PreparedService } from "./prepared.ts";

/**
 * With `restart: true` under `depends_on`, a service gets new tasks when its dependency does. And a job, such as a migration,
 * runs again if its dependency is among the `fresh` ones: what it has done is in the data that was left behind.
 */
export function withRestartedDependents(
  services: readonly PreparedService[],
  { restartsWith, compose }: Stack,
  fresh: ReadonlySet<string>,
): readonly PreparedService[] {
  const replaced = new Set(services.flatMap((one) => (one.replacesTasks ? one.name : [])));
  // A job's results are gone too if those of a job before it are. Each service comes after its dependencies.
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
