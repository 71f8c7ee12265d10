/**
 * A deployment in Compose mode (`swarm up`) infers the update order `start-first` for a service without data, or with
 * data that its tasks already share. An update after which that no longer holds must return to `stop-first`.
 */
import { repositoryIn } from "../../../contract/api/image.ts";
import { COMPOSE_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { servesDatabase } from "../../../model/data/database-servers.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { taskMounts } from "../../../model/workload.ts";
import {
  UpdateConfigOrder as Order,
  type Service,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "../service-writes.ts";

const imageOf = ({ task }: ServiceSpec): string =>
  task?.runtime === "container" ? task.container.image : "";

/** The storage that the service writes to, plus each writable volume mount as `VOLUME/SUBPATH`. */
function placesOf({ task }: ServiceSpec): readonly string[] {
  const parts = taskMounts(task).flatMap(({ source, readOnly, volume }) =>
    volume && !readOnly ? `${source}/${volume.subpath}` : [],
  );
  return [...storageOf(task).written, ...parts];
}

const hasReplicas = (spec: ServiceSpec): boolean =>
  spec.mode === "replicated" && spec.replicated.replicas > 1;

/** Whether the update takes away a reason for which a deployment may have chosen `start-first`. */
function endsReason(before: ServiceSpec, spec: ServiceSpec, service: Service): boolean {
  if (!storageOf(spec.task).isWritable) return false;
  if (!storageOf(before.task).isWritable) return true;
  // Skep 0.6.0 inferred `start-first` when it took a service's bind mounts for logs or settings. Such a spec is
  // recognized by its rollback order `start-first`, which deployments do not infer for a service with data.
  const { directories, written } = storageOf(before.task);
  if (before.rollback?.order === Order.START_FIRST && directories.length === written.length)
    return true;
  // If a service has data and no domain (`skep.https`), `start-first` was set by a user and not inferred.
  if (!before.https) return false;
  return (
    !spec.https ||
    servesDatabase(service) ||
    repositoryIn(imageOf(before)) !== repositoryIn(imageOf(spec)) ||
    (hasReplicas(before) && !hasReplicas(spec)) ||
    placesOf(spec).some((place) => !placesOf(before).includes(place))
  );
}

/** The draft with `stop-first` in place of an inferred `start-first`, if the update removes the reason for that order. */
export function withSafeOrder(view: StoreView, draft: Draft): Draft {
  const { service, stored, isRollback } = draft;
  const { spec } = service;
  const before = stored?.spec;
  if (!spec || !before || isRollback || labelOf(before, COMPOSE_LABEL) !== "true") return draft;
  if (!endsReason(before, spec, service)) return draft;
  const name = nameOf(service);
  const { services = [] } = view.stack.get(labelOf(before, STACK_LABEL))?.spec ?? {};
  // Without a stack record, it is unknown who chose the order. It then counts as inferred if the service had no data,
  // since two writers are worse than downtime. If it had data, a user chose it: every deployment that infers
  // `start-first` for such a service also writes a record.
  const inferred = services.find((one) => one.name === name)?.inferred;
  const isInferred = (key: keyof typeof ORDER_FIELDS): boolean =>
    before[key]?.order === Order.START_FIRST &&
    spec[key]?.order === Order.START_FIRST &&
    (inferred?.includes(ORDER_FIELDS[key]) ?? !storageOf(before.task).isWritable);
  const keys = (["update", "rollback"] as const).filter(isInferred);
  if (keys.length === 0) return draft;
  const safe = keys.reduce<ServiceSpec>(
    (result, key) => ({ ...result, [key]: { ...spec[key], order: Order.STOP_FIRST } }),
    spec,
  );
  const warning =
    `service ${name} may not be able to share its storage now, so its old task stops before the new one starts. ` +
    `If both may write at once: swarm service update --update-order start-first ${name}`;
  return { ...draft, service: { ...service, spec: safe }, warnings: [warning] };
}
