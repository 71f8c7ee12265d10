/** Adds the records of local volumes to a scheduling forecast. */
import { addTo } from "../../lib/multimap.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { byImport, byVolumes } from "../../model/data/binding.ts";
import { holdsData, isOutdated } from "../../model/data/copy-state.ts";
import { Locator } from "../../model/data/locator.ts";
import { isSticky, staysWithData, type DataContext } from "../../model/data/volume-policy.ts";
import { gracesOf, isGivenUp } from "../../model/graces.ts";
import { isActive, isDisposableCopy, liveClaims } from "../../model/data/volume-copies.ts";
import { isWanted } from "../../model/task-state.ts";
import { withDataTargets } from "../../model/data/task-storage.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import type { Service } from "../../proto/generated.ts";
import type { PlannedService } from "../scheduler/forecast.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupAt, volumeLookupOf } from "../store/volume-lookup.ts";
import { isImageVolume } from "../../contract/image-volume.ts";

/** How the orchestrator would bind the tasks of the service to their data. */
export function dataRulesOf(
  service: Service,
  store: { readonly view: StoreView },
): Pick<PlannedService, "bindingOf" | "staysWithData" | "keptData"> {
  // A forecast yields between slots, and a view is valid only until then.
  const lookup = volumeLookupAt(store);
  const [cluster] = store.view.cluster.all();
  const graces = gracesOf(cluster);
  const ctx: DataContext = {
    service,
    cluster,
    node: lookup.node,
    volumes: lookup,
    isGivenUp: (id, spec) => isGivenUp(lookup.node(id), { service, spec }, graces),
  };
  const locator = new Locator(service, lookup);
  const spec = service.spec?.task;
  return {
    bindingOf: (slot) =>
      (service.meta ? undefined : byImport(ctx, slot)) ??
      byVolumes(ctx, locator.volumesAt(slot), false),
    staysWithData: staysWithData(ctx),
    keptData: (task) => {
      if (spec?.placement?.scheduler && !staysWithData(ctx)) return undefined;
      const before = storageAt(task, lookup, withDataTargets(task.spec, spec));
      const after = storageAt(task, lookup, spec);
      if (after.directories.some((path) => before.directories.includes(path))) return "directory";
      const hasVolumes = before.volumes.length > 0 && after.volumes.length > 0;
      return hasVolumes || isSticky(service) ? "volume" : undefined;
    },
  };
}

/** The names of the volumes and the directories whose current data is on those nodes, by the id of each service that needs it. */
export function dataOn(
  nodeIds: ReadonlySet<string>,
  view: StoreView,
): ReadonlyMap<string, ReadonlySet<string>> {
  const lookup = volumeLookupOf(view);
  const found = new Map<string, Set<string>>();
  for (const task of [...nodeIds].flatMap((id) => [...view.task.by("node", id)])) {
    if (task.slot === 0 || !isWanted(task) || !hasStarted(task)) continue;
    for (const path of storageAt(task, lookup).directories) addTo(found, task.serviceId, path);
  }
  for (const copy of [...nodeIds].flatMap((id) => [...view.volumeCopy.by("node", id)])) {
    if (isOutdated(copy) || !holdsData(copy) || (copy.isEmpty && isImageVolume(copy.name)))
      continue;
    if (isDisposableCopy(copy, lookup)) continue;
    for (const { service } of liveClaims(copy, lookup).filter(isActive)) {
      const id = lookup.service(service)?.id;
      if (id) addTo(found, id, copy.name);
    }
  }
  return found;
}
