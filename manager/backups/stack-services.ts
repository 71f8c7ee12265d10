/** Finds the services whose data belongs to a stack. A removed one is reconstructed from its last spec in the stack's record. */
import { STACK_LABEL } from "../../contract/api/labels.ts";
import { SwarmError } from "../../lib/errors.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { namesOf } from "../../model/former-names.ts";
import { labelOf, nameOf } from "../../model/owner.ts";
import { make } from "../../proto/codec.ts";
import type { Service, Stack } from "../../proto/generated.ts";
import type { StoreView } from "../store/tables.ts";

export function isRemoved(view: StoreView, { id }: Service): boolean {
  return view.service.get(id) === undefined;
}

/**
 * The stack's removed services, the latest first. Names that are in use again are skipped, since volume claims go by
 * name and now belong to the new service.
 */
function removedIn(view: StoreView, stack: Stack | undefined): readonly Service[] {
  return (stack?.removed ?? [])
    .map((spec) => make("Service", { id: `removed/${nameOf({ spec })}`, spec }))
    .filter((service) => view.service.named(nameOf(service)).size === 0)
    .toReversed();
}

/**
 * The stack's services, and then those that it once had.
 * @throws SwarmError `not-found` if there are none
 */
export function servicesWithRemoved(view: StoreView, stack: string): readonly Service[] {
  const present = [...view.service.by("stack", stack)]
    .filter(({ isOneOff, stepOf }) => !isOneOff && stepOf === "")
    .toSorted((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
  const all = [...present, ...removedIn(view, view.stack.get(stack))];
  if (all.length > 0) return all;
  throw new SwarmError("not-found", `there is no project ${stack}. Next: swarm stack ls`, {
    details: { reason: "no-such-object", kind: "stack", name: stack },
  });
}

/** The service of that name, or else a stack's removed service of that name. */
export function serviceOrRemoved(view: StoreView, name: string): Service | undefined {
  const [present] = view.service.named(name);
  if (present) return present;
  const removed = [...view.stack.all()].flatMap((stack) => removedIn(view, stack));
  return removed.find((service) => nameOf(service) === name);
}

/** The stack for each name under which one of its services may have made backups. A present name outranks a former one. */
export function stacksByService(view: StoreView): ReadonlyMap<string, string> {
  const removed = [...view.stack.all()].flatMap((stack) => removedIn(view, stack));
  const all = [...removed, ...view.service.all()].map((service) => ({
    service,
    stack: labelOf(service.spec, STACK_LABEL),
  }));
  return new Map([
    ...all.flatMap(({ service, stack }) =>
      namesOf(service, view.stack.get(stack)).map((name) => [name, stack] as const),
    ),
    ...all.map(({ service, stack }) => [nameOf(service), stack] as const),
  ]);
}

/** One message for each bind mount and shared volume of the service, which backups do not include. */
export function unsavedDataOf(view: StoreView, service: Service): readonly string[] {
  if (service.spec?.needsNoBackup && !service.spec.volumeBackup) return [];
  const { directories, shared } = storageOf(service.spec?.task);
  const remote = [...view.volumeCopy.by("service", nameOf(service))].filter((one) => one.isRemote);
  const elsewhere = new Set([...shared, ...remote.map(({ name }) => name)]);
  return [
    ...directories.map((path) => `${path} is a bind mount`),
    ...[...elsewhere].map((name) => `${name} is on shared storage`),
  ].map((what) => `${nameOf(service)}: ${what}, which Skep does not back up`);
}
