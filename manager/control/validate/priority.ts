import { invalid } from "../../../lib/errors.ts";
import { isBoundToData } from "../../../model/priority.ts";
import type { ServiceSpec } from "../../../proto/generated.ts";

/** Refuses `skep.priority` and `skep.preemptible` where they could have no effect. */
export function checkPriority({ priority, preemptible, mode, task }: ServiceSpec): void {
  if ((priority > 0 || preemptible) && (mode === "global" || mode === "globalJob"))
    throw invalid(
      "global tasks are placed before all others, and neither preempt nor are preempted: remove skep.priority and skep.preemptible",
    );
  if (preemptible && isBoundToData(task))
    throw invalid(
      "tasks with local volumes, writable bind mounts or skep.volume=sticky are never preempted: remove skep.preemptible",
    );
  if (priority > 0 && !preemptible && task?.placement?.scheduler)
    throw invalid("an external scheduler orders its tasks itself: remove skep.priority");
}
