import type { Labels } from "../../contract/api/base-types.ts";
import { invalid } from "../../lib/errors.ts";
import { splitPair } from "../../lib/split-pair.ts";
import { leftVolumesOf } from "../../model/data/task-notes.ts";
import type { ListFilter, Node, Service, Task } from "../../proto/generated.ts";
import { taskName } from "../../model/task-name.ts";
import { SCHEMAS, type Kind, type Objects, type Schema } from "../store/schema.ts";
import type { Store } from "../store/store.ts";
import type { StoreView } from "../store/tables.ts";
import { upToDate } from "../../model/up-to-date.ts";
import { troubled } from "./troubled-tasks.ts";
import { runtimeName } from "../../model/workload.ts";
import { TEAM_LABEL } from "../../contract/api/labels.ts";
import { precedesStart } from "../../model/stopped.ts";

type FilterKey = keyof ListFilter;
type Test<T> = (object: T) => boolean;

const COMMON: readonly FilterKey[] = ["ids", "idPrefixes", "names", "namePrefixes", "labels"];

/** The filters that a kind has besides the common ones. */
const OWN: { readonly [K in Kind]?: readonly FilterKey[] } = {
  node: ["nodeLabels", "roles", "memberships"],
  service: ["runtimes", "modes"],
  task: [
    "serviceIds",
    "nodeIds",
    "desiredStates",
    "upToDate",
    "leftVolumes",
    "troubled",
    "runtimes",
  ],
  volume: ["group"],
  resource: ["kind"],
};

const isSet = (value: ListFilter[FilterKey]): boolean =>
  typeof value === "boolean" ? value : value.length > 0;

function checkKnown(kind: Kind, filter: ListFilter): void {
  const known = [...COMMON, ...(OWN[kind] ?? [])];
  for (const [key, value] of Object.entries(filter))
    if (isSet(value) && !known.includes(key as FilterKey))
      throw invalid(`filter ${key} does not apply to a ${kind}`, {
        details: { reason: "unknown-field", field: key },
      });
}

function nameOf<K extends Kind>(kind: K, object: Objects[K]): string {
  if (kind === "task") return taskName(object as Task);
  return (SCHEMAS[kind] as unknown as Schema<Objects[K]>).nameOf(object);
}

function labelsOf<K extends Kind>(kind: K, object: Objects[K]): Labels {
  switch (kind) {
    case "node":
      return (object as Node).description?.engine?.labels ?? {};
    case "task":
      return (object as Task).serviceAnnotations?.labels ?? {};
    case "extension":
    case "resource":
      return (object as Objects["extension"]).annotations?.labels ?? {};
    default:
      return (object as Service).spec?.annotations?.labels ?? {};
  }
}

/** `key` and `key=` match when the label exists, `key=value` when it has that value. */
export function hasLabel(labels: Labels, wanted: string): boolean {
  return hasPair(labels, splitPair(wanted));
}

function hasPair(labels: Labels, [key, value]: readonly [string, string]): boolean {
  return Object.hasOwn(labels, key) && (value === "" || labels[key] === value);
}

const lower = (texts: readonly string[]): string[] => texts.map((text) => text.toLowerCase());

/** One test for each filter on ids or names that is set. */
function identityTests<K extends Kind>(kind: K, filter: ListFilter): Test<Objects[K]>[] {
  const tests: Test<Objects[K]>[] = [];
  const { idPrefixes } = filter;
  if (idPrefixes.length > 0) tests.push(({ id }) => idPrefixes.some((p) => id.startsWith(p)));
  const names = new Set(lower(filter.names));
  if (names.size > 0) tests.push((object) => names.has(nameOf(kind, object).toLowerCase()));
  const prefixes = lower(filter.namePrefixes);
  if (prefixes.length > 0) {
    tests.push((object) => {
      const name = nameOf(kind, object).toLowerCase();
      return prefixes.some((prefix) => name.startsWith(prefix));
    });
  }
  return tests;
}

function nodeTests({ nodeLabels, roles, memberships }: ListFilter): Test<Node>[] {
  const tests: Test<Node>[] = [];
  if (nodeLabels.length > 0) {
    tests.push(({ spec }) =>
      nodeLabels.every((label) => hasLabel(spec?.annotations?.labels ?? {}, label)),
    );
  }
  if (roles.length > 0) tests.push(({ role }) => roles.includes(role));
  if (memberships.length > 0) tests.push(({ spec }) => memberships.includes(spec?.membership ?? 0));
  return tests;
}

const MODE_NAMES = {
  replicated: "replicated",
  global: "global",
  replicatedJob: "replicated-job",
  globalJob: "global-job",
} as const;

function serviceTests({ runtimes, modes }: ListFilter): Test<Service>[] {
  const tests: Test<Service>[] = [];
  if (runtimes.length > 0)
    tests.push(({ spec }) => runtimes.includes(runtimeName(spec?.task ?? null)));
  if (modes.length > 0)
    tests.push(({ spec }) => spec?.mode !== undefined && modes.includes(MODE_NAMES[spec.mode]));
  return tests;
}

function taskTests(store: Pick<Store, "view">, filter: ListFilter): Test<Task>[] {
  const { serviceIds, nodeIds, desiredStates, runtimes } = filter;
  const tests: Test<Task>[] = [];
  if (serviceIds.length > 0) tests.push(({ serviceId }) => serviceIds.includes(serviceId));
  if (nodeIds.length > 0) tests.push(({ nodeId }) => nodeIds.includes(nodeId));
  if (desiredStates.length > 0)
    tests.push(({ desiredState }) => desiredStates.includes(desiredState));
  if (runtimes.length > 0) tests.push(({ spec }) => runtimes.includes(runtimeName(spec)));
  if (filter.upToDate)
    tests.push(
      upToDate(() => store.view),
      (task) => {
        // Exclude tasks from before the last stop, which clients would mistake for the result of the start.
        const service = store.view.service.get(task.serviceId);
        return !service || !precedesStart(task, service);
      },
    );
  if (filter.leftVolumes) tests.push((task) => leftVolumesOf(task) !== null);
  if (filter.troubled) tests.push(troubled(() => store.view));
  return tests;
}

function kindTests<K extends Kind>(store: Pick<Store, "view">, kind: K, filter: ListFilter) {
  const { group, kind: extension } = filter;
  const tests = {
    node: () => nodeTests(filter),
    service: () => serviceTests(filter),
    task: () => taskTests(store, filter),
    volume: () => (group ? [(o: Objects["volume"]) => o.spec?.group === group] : []),
    resource: () => (extension ? [(o: Objects["resource"]) => o.kind === extension] : []),
  };
  return (tests[kind as "node"]?.() ?? []) as unknown as Test<Objects[K]>[];
}

/**
 * Returns a test for the objects that match `filter`. An object must match every filter that is set; it matches a
 * filter with several values when it has one of them (for labels: all). For secrets and configs, names, name
 * prefixes and id prefixes are alternatives, as in Docker.
 * @throws SwarmError `invalid` for a filter that the kind does not support
 */
export function matcher<K extends Kind>(
  store: Pick<Store, "view">,
  kind: K,
  filter: ListFilter | null,
): Test<Objects[K]> {
  if (!filter) return () => true;
  checkKnown(kind, filter);
  const tests = kindTests(store, kind, filter);
  const identity = identityTests(kind, filter);
  if (kind === "secret" || kind === "config") {
    if (identity.length > 0) tests.push((object) => identity.some((test) => test(object)));
  } else {
    tests.push(...identity);
  }
  const { ids, labels } = filter;
  const wanted = new Set(ids);
  if (wanted.size > 0) tests.push(({ id }) => wanted.has(id));
  for (const label of labels) {
    const pair = splitPair(label);
    // The team label is read from the service. A task keeps the labels that it was created with, but its owner changes
    // with the service's.
    const isOfService = kind === "task" && label.startsWith(TEAM_LABEL);
    tests.push((object) => {
      const service = isOfService && store.view.service.get((object as Task).serviceId);
      return hasPair(service ? labelsOf("service", service) : labelsOf(kind, object), pair);
    });
  }
  return (object) => tests.every((test) => test(object));
}

/** The objects that may match `filter`, oldest first. Uses an index where there is one. */
export function candidates<K extends Kind>(
  view: StoreView,
  kind: K,
  filter: ListFilter | null,
): Iterable<Objects[K]> {
  const table = view[kind];
  if (filter) {
    if (filter.ids.length > 0)
      return [...new Set(filter.ids)].flatMap((id) => (table.get(id) as Objects[K]) ?? []);
    if (kind === "task") {
      const found = taskCandidates(view, filter);
      if (found) return found as Iterable<Objects[K]>;
    } else if (filter.names.length > 0 && kind !== "secret" && kind !== "config") {
      return new Set(filter.names.flatMap((name) => [...table.named(name)])) as Set<Objects[K]>;
    }
    if (kind === "resource" && filter.kind)
      return view.resource.by("kind", filter.kind) as Iterable<Objects[K]>;
    if (kind === "volume" && filter.group)
      return view.volume.by("group", filter.group) as Iterable<Objects[K]>;
  }
  return table.all() as Iterable<Objects[K]>;
}

function taskCandidates(view: StoreView, filter: ListFilter): Iterable<Task> | undefined {
  const { serviceIds, nodeIds } = filter;
  if (serviceIds.length > 0)
    return [...new Set(serviceIds)].flatMap((id) => [...view.task.by("service", id)]);
  if (nodeIds.length > 0)
    return [...new Set(nodeIds)].flatMap((id) => [...view.task.by("node", id)]);
  return undefined;
}
