/** Whether the volumes that a stack's record names still have data. */
import { holdsData } from "../../model/data/copy-state.ts";
import { mayExpandTo, volumeSources } from "../../model/data/volume-mounts.ts";
import type { Stack } from "../../proto/generated.ts";
import type { StoreView } from "./tables.ts";

/** Whether some node has data in a volume with this name, which may be a template. */
export function hasData({ volumeCopy }: StoreView, source: string): boolean {
  const copies = source.includes("{{")
    ? [...volumeCopy.all()].filter(({ name }) => mayExpandTo(source, name))
    : [...volumeCopy.named(source)].filter(({ name }) => name === source);
  return copies.some(holdsData);
}

/** Whether a volume of a removed service is still there, also one that only its image declared. */
export function leavesData(view: StoreView, { removed }: Stack): boolean {
  return removed.some(
    ({ task, annotations }) =>
      volumeSources(task).some((name) => hasData(view, name)) ||
      [...view.volumeCopy.by("service", annotations?.name ?? "")].some(holdsData),
  );
}
