/** Compose mode chooses `start-first` for a service without data, or with data that its tasks share. That choice must not outlast its reason. */
import { COMPOSE_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import { labelOf, nameOf } from "../../../model/owner.ts";
import { storageOf } from "../../../model/task-storage.ts";
import { UpdateConfigOrder as Order, type ServiceSpec } from "../../../proto/generated.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Draft } from "../service-writes.ts";

const repositoryOf = ({ task }: ServiceSpec): string =>
  task?.runtime === "container" ? task.container.image.replace(/(:[^/@]*)?(@.*)?$/, "") : "";

/** Whether the update lets a program write to storage that it has not written to before. */
function writesAnew(before: ServiceSpec, spec: ServiceSpec): boolean {
  const had = repositoryOf(before) === repositoryOf(spec) ? storageOf(before.task).written : [];
  return storageOf(spec.task).written.some((source) => !had.includes(source));
}

/** The draft with `stop-first` in place of an inferred `start-first`, if the update gives the service other data, or its data another program. */
export function withSafeOrder(view: StoreView, draft: Draft): Draft {
  const { service, stored, isRollback } = draft;
  const { spec } = service;
  const before = stored?.spec;
  if (!spec || !before || isRollback || labelOf(before, COMPOSE_LABEL) !== "true") return draft;
  if (!writesAnew(before, spec)) return draft;
  const name = nameOf(service);
  const { services = [] } = view.stack.get(labelOf(before, STACK_LABEL))?.spec ?? {};
  // Of a stack without a record, nobody knows who chose the order. Two writers are the greater harm, but earlier versions
  // never chose it for a service with data.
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
    `service ${name} writes to storage now, so its old task stops before the new one starts. ` +
    `If both may write at once: swarm service update --update-order start-first ${name}`;
  return { ...draft, service: { ...service, spec: safe }, warnings: [warning] };
}
