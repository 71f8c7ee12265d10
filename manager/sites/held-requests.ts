/**
 * For which services the proxies hold requests longer. That changes with the state of tasks, and must not reload Caddy, so each
 * proxy has a file for such a service, and looks for it with every request.
 */
import { hasImplicitVolumes } from "../../model/data/image-volumes.ts";
import { serves } from "../../model/task-state.ts";
import { isUpdating } from "../../model/update-options.ts";
import { UpdateConfigOrder, type Service } from "../../proto/generated.ts";
import type { Host } from "./site-lookup.ts";
import type { StoreView } from "../store/tables.ts";

/** The file for the service at this virtual address. No site can have such a name. */
export const holdFileOf = (address: string): string => `hold@${address}`;

/**
 * Whether a refused connection may be the gap of an update. That is already so while the service works, because the file has to be
 * there before the gap. One that is stopped, or is down without an update, gives its clients their error sooner.
 */
function mayBeInGap(view: StoreView, service: Service): boolean {
  const tasks = [...view.task.by("service", service.id)];
  const { spec, previousSpec } = service;
  // A rollback follows the spec that it returns to.
  const startsFirst = [spec?.update, spec?.rollback, (previousSpec ?? spec)?.rollback].every(
    (config) => config?.order === UpdateConfigOrder.START_FIRST,
  );
  if (startsFirst && !tasks.some(hasImplicitVolumes)) return false;
  return isUpdating(service) || tasks.some((task) => serves(task, (id) => view.node.get(id)));
}

/** The files that each proxy should have now. */
export function holdFilesOf(view: StoreView, hosts: readonly Host[]): readonly string[] {
  const routes = hosts.flatMap((host) => host.routes).filter(({ address }) => address !== "");
  const services = new Map(routes.map(({ address, service }) => [address, service]));
  return [...services].flatMap(([address, service]) =>
    mayBeInGap(view, service) ? holdFileOf(address) : [],
  );
}
