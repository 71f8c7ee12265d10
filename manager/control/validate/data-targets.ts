import { isDeclaredData } from "../../../contract/bind-mount.ts";
import { invalid } from "../../../lib/errors.ts";
import { allOf } from "../../../model/workload.ts";
import { MountType, type TaskSpec } from "../../../proto/generated.ts";

/** Refuses a target of `skep.data` that would protect nothing. */
export function checkDataTargets(task: TaskSpec): void {
  const targets = allOf(task, "mounts")
    .filter(
      ({ type, readOnly }) => type === MountType.VOLUME || (type === MountType.BIND && !readOnly),
    )
    .map(({ target }) => target);
  const unknown = task.dataTargets.find((one) => !isDeclaredData(one, targets));
  if (unknown === undefined) return;
  const next = targets.length > 0 ? `use one of ${targets.join(", ")}` : "remove the label";
  throw invalid(
    `skep.data names ${unknown}, which is not the target of a volume or of a writable bind mount: ${next}`,
  );
}
