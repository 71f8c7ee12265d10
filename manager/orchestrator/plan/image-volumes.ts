/** Which node a replica prefers because the volumes of its image are there. */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { labelOf } from "../../../model/owner.ts";
import { imageOwnerOf, unrecordedImageVolumes } from "../../../model/data/image-volumes.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { isStandIn } from "../../../model/task-state.ts";
import { waitsFor } from "../../../model/data/volume-binding.ts";
import { activeClaims, isDeleted } from "../../../model/data/volume-copies.ts";
import { lastUsed } from "../../../model/data/volume-location.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import type { Task } from "../../../proto/generated.ts";
import type { PlacementContext } from "./first-placement.ts";

/** The node with the image volumes of the slot with `tasks`; empty if there is none that is worth waiting for. */
export function imageVolumeNodeOf(
  ctx: PlacementContext,
  tasks: readonly Task[],
  slot: number,
): string {
  const owner = imageOwnerOf(ctx.service);
  if (owner === "") return "";
  const last = newestOf(tasks, (task) => hasStarted(task) && !isStandIn(task));
  const stack = labelOf(ctx.service.spec, STACK_LABEL);
  const current = [...ctx.volumes.imageCopies(`${owner}.${slot}`)].filter(
    (copy) => copy.owner === stack && activeClaims(copy).length > 0 && !isDeleted(copy),
  );
  const home = last && unrecordedImageVolumes(last).length > 0 ? last : lastUsed(current);
  const host = ctx.node(home?.nodeId ?? "");
  return host && waitsFor(ctx, host) ? host.id : "";
}
