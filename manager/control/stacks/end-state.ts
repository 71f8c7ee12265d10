/** The services as they are after a deployment, so that each of them is checked against the result and not against a step. */
import { portKey } from "../../../model/endpoint.ts";
import { nameOf } from "../../../model/owner.ts";
import type { Service } from "../../../proto/generated.ts";
import type { Found } from "../../store/row-set.ts";
import { SCHEMAS } from "../../store/schema.ts";
import type { StoreView } from "../../store/tables.ts";

/** The changed services by id; null for one that is removed. */
export type EndState = ReadonlyMap<string, Service | null>;

/** `view` with the services of `end`, except that `selfId` is as stored: the checks compare a spec with its predecessor. */
export function viewAtEnd(view: StoreView, end: EndState, selfId = ""): StoreView {
  const table = view.service;
  const isChanged = (id: string): boolean => id !== selfId && end.has(id);
  const written = [...end].flatMap(([id, service]) => (service && isChanged(id) ? service : []));
  const merged = (stored: Iterable<Service>, isMeant: (one: Service) => boolean): Found<Service> =>
    new Set([...[...stored].filter(({ id }) => !isChanged(id)), ...written.filter(isMeant)]);
  const all = [...merged(table.all(), () => true)];
  const service: StoreView["service"] = {
    size: all.length,
    get: (id) => (isChanged(id) ? (end.get(id) ?? undefined) : table.get(id)),
    all: () => all,
    by: (index, key) =>
      merged(table.by(index, key), (one) =>
        SCHEMAS.service.indexes[index].keysOf(one).includes(key),
      ),
    named: (name) =>
      merged(table.named(name), (one) => nameOf(one).toLowerCase() === name.toLowerCase()),
    resolve: (ref) => table.resolve(ref),
  };
  return { ...view, service };
}

function requestedPorts({ spec }: Service): readonly number[] {
  return (spec?.endpoint?.ports ?? []).filter(({ publishedPort }) => publishedPort).map(portKey);
}

/**
 * Returns a function that takes from a service's endpoint the ports which it gives up and another of `written` asks for.
 * The allocator would release them only after the transaction, which they would block.
 */
export function passingPorts(
  written: readonly Service[],
): (service: Service, stored: Service) => Service {
  const requested = new Set(written.flatMap(requestedPorts));
  return (service, stored) => {
    const { endpoint } = service;
    const kept = new Set(requestedPorts(service));
    const passed = new Set(
      requestedPorts(stored).filter((port) => requested.has(port) && !kept.has(port)),
    );
    if (!endpoint || passed.size === 0) return service;
    const ports = endpoint.ports.filter((port) => !passed.has(portKey(port)));
    return { ...service, endpoint: { ...endpoint, ports } };
  };
}
