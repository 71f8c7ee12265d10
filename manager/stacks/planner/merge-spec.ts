/** A three-way merge of service specs. */
import { isDeepStrictEqual } from "node:util";
import { placeholdersIn } from "../../../compose/placeholder.ts";
import type { ServiceSpec } from "../../../contract/api/service-types.ts";
import {
  INIT_STEPS,
  PRE_START_LABEL,
  SIDECARS,
  SIDECARS_LABEL,
  type ExtraContainer,
} from "../../../contract/api/extra-containers.ts";
import { isTree } from "../../../lib/json-tree.ts";
import { extrasIn } from "../../../contract/views/containers.ts";

type KeyOf = (item: unknown) => string;

const fieldOf = (value: unknown, key: string): unknown =>
  isTree(value) && Object.hasOwn(value, key) ? value[key] : undefined;

const byTarget: KeyOf = (item) => String(fieldOf(item, "Target"));
const byFile: KeyOf = (item) => String(fieldOf(fieldOf(item, "File"), "Name"));

/** The lists that are merged entry by entry. Others, such as a command, are one value. */
const LIST_KEYS: ReadonlyMap<string, KeyOf> = new Map<string, KeyOf>([
  ["Env", (item) => String(item).split("=", 1).join()],
  ["Mounts", byTarget],
  ["Networks", byTarget],
  ["Secrets", byFile],
  ["Configs", byFile],
  ["Ports", (item) => [fieldOf(item, "TargetPort"), fieldOf(item, "Protocol") ?? "tcp"].join()],
  ["Ulimits", (item) => String(fieldOf(item, "Name"))],
  ["Constraints", String],
  ["Hosts", String],
  ["Groups", String],
  ["CapabilityAdd", String],
  ["CapabilityDrop", String],
]);

/** If one of these fields changes, the other fields of its object no longer apply. */
const IDENTITIES = ["SecretName", "ConfigName", "Type", "Name"];

type Entries = ReadonlyMap<string, unknown>;

function mergeEntries(base: Entries, next: Entries, live: Entries): Entries {
  // If the edit drops an entry whose key is a placeholder for a value that is not stored with the files, that entry
  // cannot be found in the live spec. So `next` is taken as a whole.
  if (placeholdersIn([...base.keys()].filter((key) => !next.has(key))).length > 0) return next;
  const merged = [...new Set([...live.keys(), ...next.keys()])].map(
    (key) => [key, merge(key, base.get(key), next.get(key), live.get(key))] as const,
  );
  return new Map(merged.filter(([, value]) => value !== undefined));
}

/** Entries with the same key are numbered. */
function entriesOf(list: unknown, keyOf: KeyOf): Entries {
  const counts = new Map<string, number>();
  const entries = new Map<string, unknown>();
  for (const item of Array.isArray(list) ? list : []) {
    const key = keyOf(item);
    counts.set(key, (counts.get(key) ?? 0) + 1);
    entries.set(`${key} ${counts.get(key)}`, item);
  }
  return entries;
}

function merge(key: string, base: unknown, next: unknown, live: unknown): unknown {
  if (isDeepStrictEqual(base, next)) return live;
  const keyOf = Array.isArray(base ?? next) ? LIST_KEYS.get(key) : undefined;
  if (keyOf) {
    const of = (list: unknown): Entries => entriesOf(list, keyOf);
    const items = [...mergeEntries(of(base), of(next), of(live)).values()];
    // Sorted as the loader does, so that deploying the same files later replaces no task.
    return key === "Env" ? items.map(String).toSorted() : items;
  }
  if (!isTree(next) || !isTree(live)) return next;
  const isOther = (field: string): boolean => fieldOf(base, field) !== fieldOf(next, field);
  if (key !== "Labels" && IDENTITIES.some(isOther)) return next;
  const of = (tree: unknown): Entries => new Map(Object.entries(isTree(tree) ? tree : {}));
  return Object.fromEntries(mergeEntries(of(base), of(next), of(live)));
}

/** The merged JSON of the sidecars or of the init steps. */
function mergeContainers(label: string, specs: readonly ServiceSpec[]): string {
  const isSidecars = label === SIDECARS_LABEL;
  const of = (spec: ServiceSpec | undefined): Entries =>
    new Map([...extrasIn(spec)].filter(([, { Name }]) => (Name !== undefined) === isSidecars));
  const base = of(specs[0]);
  const next = of(specs[1]);
  const live = of(specs[2]);
  // Init steps have no names, so they can be merged by position only if all three lists have the same length.
  const isAligned = isSidecars || (base.size === next.size && base.size === live.size);
  const merged = isAligned ? mergeEntries(base, next, live) : next;
  const names = [...new Set([...next.keys(), ...merged.keys()])];
  const list = names.flatMap((name) => (merged.get(name) as ExtraContainer | undefined) ?? []);
  return list.length === 0 ? "" : (isSidecars ? SIDECARS : INIT_STEPS).format(list);
}

/** Applies the difference between `base` and `next` to `live`. Where both have changed a field, `next` wins. */
export function mergeSpec(base: ServiceSpec, next: ServiceSpec, live: ServiceSpec): ServiceSpec {
  return [SIDECARS_LABEL, PRE_START_LABEL]
    .filter((label) => base.Labels?.[label] !== next.Labels?.[label])
    .reduce(
      (spec, label) => {
        const json = mergeContainers(label, [base, next, live]);
        return json === "" ? spec : { ...spec, Labels: { ...spec.Labels, [label]: json } };
      },
      merge("", base, next, live) as ServiceSpec,
    );
}
