/**
 * A stack's record can map a renamed volume to the old volume, which is reused. A client that ignores the record would
 * mount an empty volume with the new name instead.
 */
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { volumeSources } from "../../../model/data/volume-mounts.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "../service-writes.ts";
import { withoutOutdated } from "./outdated.ts";

/** Refuses a new mount of a volume name that the stack's record maps to another volume. */
export function checkReusedVolumes(view: StoreView, { service, stored, isRollback }: Draft): void {
  const stack = view.stack.get(labelOf(service.spec, STACK_LABEL));
  if (isRollback || !stack?.spec?.volumes.some(({ name, volume }) => name !== volume)) return;
  const volumes = withoutOutdated(view, stack, 0).spec?.volumes ?? [];
  const real = new Set([
    ...volumes.map(({ volume }) => volume),
    ...volumeSources(stored?.spec?.task),
  ]);
  const added = volumeSources(service.spec?.task).filter((source) => !real.has(source));
  const reused = volumes.find(({ name }) => added.includes(name));
  if (reused)
    throw failedPrecondition(
      `service ${nameOf(service)} would get an empty volume ${reused.name}, because stack ${stack.id} keeps that data in the volume ` +
        `${reused.volume}: deploy it with the swarm command, or mount that volume`,
      { details: { reason: "data-elsewhere", name: reused.volume } },
    );
}
