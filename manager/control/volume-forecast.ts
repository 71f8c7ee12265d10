/** Adds the records of local volumes to a scheduling forecast. */
import { storageAt } from "../../model/data/bind-sources.ts";
import { byImport, byVolumes } from "../../model/data/binding.ts";
import { Locator } from "../../model/data/locator.ts";
import { isSticky, staysWithData, type DataContext } from "../../model/data/volume-policy.ts";
import { gracesOf, isGivenUp } from "../../model/graces.ts";
import { withDataTargets } from "../../model/data/task-storage.ts";
import type { Service } from "../../proto/generated.ts";
import type { PlannedService } from "../scheduler/forecast.ts";
import type { StoreView } from "../store/tables.ts";
import { volumeLookupAt } from "../store/volume-lookup.ts";

/** How the orchestrator would bind the tasks of the service to their data. */
export function dataRulesOf(
  service: Service,
  store: { readonly view: StoreView },
): Pick<PlannedService, "bindingOf" | "staysWithData" | "keptData"> {
  // Look the view up anew each time: a forecast yields to the event loop between slots, and a view is valid only until
  // then.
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
