/** Adds the records of local volumes to a scheduling forecast. */
import { addTo } from "../../lib/multimap.ts";
import { storageAt } from "../../model/data/bind-sources.ts";
import { gracesOf, isGivenUp } from "../../model/graces.ts";
import {
  bindingTo,
  importedBinding,
  isSticky,
  staysWithData,
  type DataContext,
} from "../../model/data/volume-binding.ts";
import { holdsData, isOutdated, liveClaims } from "../../model/data/volume-copies.ts";
import { isWanted } from "../../model/task-state.ts";
import { withDataTargets } from "../../model/data/task-storage.ts";
import { hasStarted } from "../../model/data/volume-use.ts";
import { Locator } from "../../model/data/volume-location.ts";
import type { Service } from "../../proto/generated.ts";
import type { PlannedService } from "../scheduler/forecast.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupOf } from "../store/volume-lookup.ts";
import { isImageVolume } from "../../contract/image-volume.ts";

/** How the orchestrator would bind the tasks of the service to their data. */
export function dataRulesOf(
  service: Service,
  store: { readonly view: StoreView },
): Pick<PlannedService, "bindingOf" | "staysWithData" | "keptData"> {
  // A forecast yields between slots, and a view is valid only until then.
  const view = {
    get service() {
      return store.view.service;
    },
    get volumeCopy() {
      return store.view.volumeCopy;
    },
    get node() {
      return store.view.node;
    },
    get directory() {
      return store.view.directory;
    },
  };
  const [cluster] = store.view.cluster.all();
  const graces = gracesOf(cluster);
  const ctx: DataContext = {
    service,
    cluster,
    node: (id) => view.node.get(id),
    isGivenUp: (id, spec) => isGivenUp(view.node.get(id), { service, spec }, graces),
  };
  const lookup = volumeLookupOf(view);
  const locator = new Locator(service, lookup);
  const spec = service.spec?.task;
  return {
    bindingOf: (slot) =>
      (service.meta ? undefined : importedBinding(ctx, slot)) ??
      bindingTo(ctx, locator.locate(slot), false),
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
    for (const { service, hasLeft } of liveClaims(copy, lookup)) {
      const id = lookup.service(service)?.id;
      if (id && !hasLeft) addTo(found, id, copy.name);
    }
  }
  return found;
}
