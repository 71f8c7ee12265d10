/**
 * The services whose requests the proxies queue during the gap of an update, between the stop of the old task and the
 * start of the new one. The set changes with the state of tasks and must not reload Caddy, so each proxy has a marker
 * file for each of these services, which Caddy looks for on every request.
 */
import { hasImplicitVolumes } from "../../model/data/image-volumes.ts";
import { serves } from "../../model/task-state.ts";
import { isUpdating } from "../../model/update-options.ts";
import { UpdateConfigOrder, type Service } from "../../proto/generated.ts";
import type { Host } from "./site-lookup.ts";
import type { StoreView } from "../store/tables.ts";

/** The marker file for the service at this virtual address. No site's certificate file can have such a name. */
export const queueFileOf = (address: string): string => `hold@${address}`;

/**
 * Whether a refused connection may be the gap of a `stop-first` update. True already while the service is healthy,
 * because the marker file must exist before the gap. A service that is stopped, or down without an update, fails its
 * clients sooner.
 */
function mayBeInGap(view: StoreView, service: Service): boolean {
  const tasks = [...view.task.by("service", service.id)];
  const { spec, previousSpec } = service;
  // A rollback uses the rollback order of the spec that it returns to.
  const startsFirst = [spec?.update, spec?.rollback, (previousSpec ?? spec)?.rollback].every(
    (config) => config?.order === UpdateConfigOrder.START_FIRST,
  );
  if (startsFirst && !tasks.some(hasImplicitVolumes)) return false;
  return isUpdating(service) || tasks.some((task) => serves(task, (id) => view.node.get(id)));
}

/** The files that each proxy should have now. */
export function queueFilesOf(view: StoreView, hosts: readonly Host[]): readonly string[] {
  const routes = hosts.flatMap((host) => host.routes).filter(({ address }) => address !== "");
  const services = new Map(routes.map(({ address, service }) => [address, service]));
  return [...services].flatMap(([address, service]) =>
    mayBeInGap(view, service) ? queueFileOf(address) : [],
  );
}
