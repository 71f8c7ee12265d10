/** Volumes that have to be on one node, because a service mounts them together, directly or through others. */
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import { keepsToOneMachine } from "../../../compose/compose-mode.ts";
import { hasSeveralCopies, localVolumes } from "../../../contract/views/volumes.ts";
import { usesOf } from "../../../contract/views/storage.ts";

/** `volume` and all volumes that must be on the same node, because `services` mount them together. */
export function linkedVolumes(
  volume: string,
  services: readonly ServiceSpec[],
): ReadonlySet<string> {
  const linked = new Set([volume]);
  // The services of a stack that is confined to one node are linked as if they shared all their volumes.
  const all = [
    ...services.map(localVolumes),
    services.filter(keepsToOneMachine).flatMap(localVolumes),
  ];
  for (const name of linked)
    for (const other of all.filter((own) => own.includes(name)).flat()) linked.add(other);
  return linked;
}

/**
 * The new volumes of `selected` that only an `unselected` service links to another volume. The scheduler does not know that
 * service yet, and would put them on different nodes, so that it could never start.
 */
export function volumesToPlace(
  selected: readonly ServiceSpec[],
  unselected: readonly ServiceSpec[],
  existing: ReadonlySet<string>,
): readonly string[] {
  const single = [...selected, ...unselected].filter(
    (spec) => !hasSeveralCopies(spec) && spec.Mode?.Replicated?.Replicas !== 0,
  );
  const now = single.filter((spec) => selected.includes(spec));
  const mounted = new Set(now.flatMap(localVolumes).filter((name) => !name.includes("{{")));
  // Volumes with driver options are left to their tasks to create. A plain volume of the same name would hide the
  // device that the options name.
  const withOptions = now.flatMap(usesOf).filter(({ kind }) => kind !== "local");
  return [...mounted].filter((volume) => {
    if (existing.has(volume) || withOptions.some(({ source }) => source === volume)) return false;
    const known = linkedVolumes(volume, now);
    return [...linkedVolumes(volume, single)].some(
      (other) => !known.has(other) && (existing.has(other) || mounted.has(other)),
    );
  });
}
