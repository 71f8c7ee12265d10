/** What `up --no-recreate` does to deployed services: it scales and starts them, and takes nothing from the files. */
import { withTask } from "../../../contract/api/extra-containers.ts";
import { SCHEDULE_LABEL } from "../../../contract/api/labels.ts";
import type { Service } from "../../../contract/api/service-types.ts";
import type { StackSnapshot } from "../../../contract/stack-changes.ts";
import { isJobSpec, scaled } from "../../../contract/views/mode.ts";
import { serviceChanges } from "../../../contract/views/service-changes.ts";
import { hasEnded, isOfThisRun, isUpdating } from "../../../contract/views/lifecycle.ts";
import { startedSpec, wantsNoTasks } from "../../../contract/views/stopped.ts";
import { nameOf } from "../../../contract/views/storage.ts";
import { serviceName } from "../../../contract/views/swarm.ts";
import type { Task } from "../../../contract/api/types.ts";
import { failedPrecondition, invalid } from "../../../lib/errors.ts";
import type { Deployment } from "./deployment.ts";
import type { PreparedService } from "./prepared.ts";

/**
 * Whether all tasks of the service have ended by themselves. False if new tasks will start anyway: during an update,
 * while a replica is kept stopped for work on its volumes, and for a scheduled job.
 */
function hasExited(service: Service, tasks: readonly Task[]): boolean {
  const { Spec, HeldSlots } = service;
  if (Spec.Labels?.[SCHEDULE_LABEL] || isUpdating(service) || HeldSlots?.length) return false;
  const run = tasks.filter((task) => isOfThisRun(task, service));
  return !wantsNoTasks(Spec) && run.length > 0 && run.every(hasEnded);
}

/**
 * The deployed services that `--no-recreate` only scales or starts.
 * @throws SwarmError `failed-precondition` if one of them was removed meanwhile
 */
export function notRecreated(
  { stack, noRecreate }: Deployment,
  { Services, Tasks, NetworkNames }: StackSnapshot,
): readonly PreparedService[] {
  if (!noRecreate) return [];
  const unselected = new Set(stack.unselected?.map(nameOf));
  const live = new Map(Services.map((one) => [serviceName(one), one]));
  const tasks = Map.groupBy(Tasks, ({ ServiceID }) => ServiceID);
  const names = new Set(noRecreate.Services);
  const counts = new Map(noRecreate.Scales.map(({ Name, Replicas }) => [Name, Replicas]));
  for (const name of [...names, ...counts.keys()])
    if (!names.has(name) || !unselected.has(name))
      throw invalid(`NoRecreate names ${name}, which is no unselected service of the project`);
  return [...names].map((name) => {
    const service = live.get(name);
    if (!service)
      throw failedPrecondition(`service ${name} was removed meanwhile: run the command again`);
    const count = counts.get(name);
    const resized = count === undefined ? service.Spec : scaled(service.Spec, count);
    const spec = noRecreate.Starts ? startedSpec(resized) : resized;
    const changes = serviceChanges(service.Spec, spec, NetworkNames);
    const runsAgain =
      noRecreate.Starts && count !== 0 && hasExited(service, tasks.get(service.ID) ?? []);
    // Any write runs a job again. Other services get new tasks only if their spec differs, so `ForceUpdate` is increased.
    const ForceUpdate = (spec.TaskTemplate.ForceUpdate ?? 0) + 1;
    return {
      name,
      spec: runsAgain && !isJobSpec(spec) ? withTask(spec, { ForceUpdate }) : spec,
      service,
      changes,
      access: undefined,
      isUntouched: changes.length === 0 && !runsAgain,
      isAsDeployed: true,
      retry: runsAgain ? "its tasks, which have ended" : undefined,
    };
  });
}
