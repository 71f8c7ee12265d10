import { failedPrecondition } from "../../lib/errors.ts";
import { nameOf } from "../../model/owner.ts";
import type { Service } from "../../proto/generated.ts";
import { Coverage } from "../store/backup-coverage.ts";
import type { DataModules } from "../volumes/modules.ts";
import { mustOwnServices } from "../volumes/team-scope.ts";
import { writersOf } from "./writers.ts";

/**
 * The services whose backups include the volumes of `service`: itself, or others that share those volumes. Throws
 * unless the caller may interrupt every service that those backups pause.
 */
export function coveringServicesOf(service: Service, modules: DataModules): readonly Service[] {
  const { view } = modules.store;
  if (service.spec?.volumeBackup) return [service];
  const coverage = new Coverage(view, { isRequested: true });
  if (!coverage.ruleOf(service))
    throw failedPrecondition(
      service.spec?.needsNoBackup
        ? `service ${nameOf(service)} has the label skep.backup.none. Remove that, or use swarm backup volume save`
        : `service ${nameOf(service)} runs one task on the volumes of another service: back up that service`,
    );
  const coveringServices = [...new Set(coverage.setsWith(service).map((set) => set.service))];
  if (coveringServices.length === 0)
    throw failedPrecondition(`no replica of service ${nameOf(service)} has a local volume`);
  const sets = coveringServices.flatMap((covering) => coverage.setsOf(covering));
  const volumes = sets
    .filter(({ nodeId }) => view.node.get(nodeId))
    .flatMap(({ nodeId, volumes: own }) => own.map((volume) => ({ nodeId, volume })));
  const writers = writersOf(modules, volumes).map(({ serviceId }) => view.service.get(serviceId));
  mustOwnServices(modules, [...coveringServices, ...writers]);
  return coveringServices;
}
