/**
 * Views of the store as it will be after a deployment, so that each write is checked against the final state, not an
 * intermediate one.
 */
import { groupBy } from "../../../lib/group-by.ts";
import { portKey } from "../../../model/endpoint.ts";
import type { Service } from "../../../proto/generated.ts";
import { nounOf, SCHEMAS, type Kind, type Schema } from "../../store/schema.ts";
import { Table, type Identified, type TableView } from "../../store/table.ts";
import type { StoreView } from "../../store/tables.ts";
import type { Transaction } from "../../store/transaction.ts";

/** The changed services by id; null for one that is removed. */
export type EndState = ReadonlyMap<string, Service | null>;

/**
 * Returns a function that builds a view of `stored` with `changed` applied, except for the change of object `selfId`.
 * `changed` is indexed at most once.
 */
function overlay<T extends Identified>(
  kind: Kind,
  stored: TableView<T>,
  changed: ReadonlyMap<string, T | null>,
): (selfId?: string) => TableView<T> {
  const schema = SCHEMAS[kind] as unknown as Schema<T>;
  const objects = [...changed.values()].filter((object) => object !== null);
  const tables = new Map<string, TableView<T>>();
  // Few indexes are asked for, and filling all of them for a large stack would block the event loop.
  const written = (index = ""): TableView<T> =>
    tables.getOrInsertComputed(index, () => {
      const rule = schema.indexes[index];
      const table = new Table(nounOf(kind), { ...schema, indexes: rule ? { [index]: rule } : {} });
      for (const object of objects) table.add(object);
      return table;
    });
  const growthBy = (id: string): number =>
    changed.has(id) ? (changed.get(id) ? 1 : 0) - (stored.get(id) ? 1 : 0) : 0;
  const size = changed.keys().reduce((sum, id) => sum + growthBy(id), stored.size);
  return (selfId) => {
    const isChanged = (id: string): boolean => id !== selfId && changed.has(id);
    const merged = (list: (table: TableView<T>) => Iterable<T>, index?: string): T[] => [
      ...[...list(stored)].filter(({ id }) => !isChanged(id)),
      ...[...list(written(index))].filter(({ id }) => id !== selfId),
    ];
    let all: readonly T[] | undefined;
    const table: TableView<T> = {
      size: size - growthBy(selfId ?? ""),
      get: (id) => (isChanged(id) ? (changed.get(id) ?? undefined) : stored.get(id)),
      all: () => (all ??= merged((one) => one.all())),
      by: (index, key) => new Set(merged((one) => one.by(index, key), index)),
      keys: (index) =>
        [...new Set([...stored.keys(index), ...written(index).keys(index)])].filter(
          (key) => table.by(index, key).size > 0,
        ),
      named: (name) => new Set(merged((one) => one.named(name))),
      resolve: (ref) =>
        table.get(ref) ?? (written().named(ref).size > 0 ? written() : stored).resolve(ref),
    };
    return table;
  };
}

/**
 * Returns a function that builds `view` with the service changes of `end` applied. Service `selfId` stays as stored,
 * because the checks of a write compare the new spec with the stored one.
 */
export function viewsAtEnd(view: StoreView, end: EndState): (selfId?: string) => StoreView {
  const services = overlay("service", view.service, end);
  return (selfId) => ({ ...view, service: services(selfId) });
}

/** The state with the changes that `tx` has so far. */
export function viewAfter({ view, changes }: Transaction): StoreView {
  const tables = [...groupBy(changes, ({ kind }) => kind)].map(([kind, own]) => {
    const changed = own.map((one): [string, Identified | null] =>
      one.action === "remove" ? [one.id, null] : [one.object.id, one.object],
    );
    return [kind, overlay<Identified>(kind, view[kind], new Map(changed))()] as const;
  });
  return { ...view, ...Object.fromEntries(tables) };
}

function requestedPorts({ spec }: Service): readonly number[] {
  return (spec?.endpoint?.ports ?? []).filter(({ publishedPort }) => publishedPort).map(portKey);
}

/**
 * Returns a function that removes from a service's endpoint the published ports which it gives up and another service
 * of `written` requests. The allocator releases ports only after the transaction, so they would otherwise conflict
 * within it.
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
