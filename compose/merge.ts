import { resolve } from "node:path/posix";
import {
  counted,
  fieldOf,
  listOf,
  textOf,
  type Entry,
  type List,
  type Mapping,
  type Scalar,
  type Value,
} from "./document.ts";
import { parseVolume } from "./mounts.ts";
import { readPortRange } from "./ports.ts";
import type { Place } from "./problems.ts";
import type { ServiceContext } from "./service-context.ts";

type Context = Pick<ServiceContext, "budget" | "isCompose" | "pathOf">;

/** Fields that are `KEY=value` lists or mappings. */
const PAIRS = /^(?:environment|labels|sysctls|driver_opts|args|additional_contexts)$/;
/** Fields that are lists of names, or mappings from names to settings. */
const NAMES = new Set(["networks", "depends_on"]);
/** Fields whose keys the user chooses. Outside Compose mode a later service called `test` replaces the earlier. */
const CHOSEN = new Set([...NAMES, "services", "volumes", "secrets", "configs"]);
/** Fields that are a string or a list of strings; later files append to them. */
const TEXTS = new Set(["dns", "dns_search", "env_file", "label_file", "tmpfs"]);
/** Fields that a later file replaces as a whole. `=` stands for each value of {@link PAIRS}. */
const REPLACED = new Set(["command", "entrypoint", "test", "="]);
/** Lists of commands; later files append those that are new. */
const HOOKS = new Set(["pre_start", "post_start", "pre_stop"]);
/** Lists in which a later entry replaces the one with the same key. */
const KEYED: Readonly<Record<string, (item: Value) => string>> = {
  volumes: (item) => resolve("/", fieldOf(item, "target") ?? keyOr(textOf(item), targetOf)),
  ports: portKey,
  secrets: (item) => pathOfFile(item, "/run/secrets"),
  configs: (item) => pathOfFile(item, "/"),
};

const targetOf = (volume: string): string => parseVolume(volume).target;
const isNull = (value: Value): boolean => value.kind === "scalar" && value.value === null;

/** The fields of a long form as one string, in a canonical order. */
function fieldsText(value: Value): string {
  if (value.kind !== "mapping") return "";
  return [...value.entries]
    .map(([key, entry]) => `${key}=${textOf(entry.value)}`)
    .toSorted()
    .join(",");
}

/** The result of `parse`, or the text itself if it is invalid: the error is reported when the service is read. */
function keyOr(text: string, parse: (text: string) => string): string {
  try {
    return parse(text);
  } catch {
    return text;
  }
}

/** Where a secret or config is in the container. */
function pathOfFile(item: Value, directory: string): string {
  return resolve(directory, fieldOf(item, "target") ?? fieldOf(item, "source") ?? textOf(item));
}

/** For a merge, Compose takes a port without an address for one with this. */
const ANY_ADDRESS = "0.0.0.0";

/** Address, published port, target and protocol, in the short and the long form alike. */
function portKey(item: Value): string {
  if (item.kind === "mapping") {
    const [target, published, protocol = "tcp", address = ""] = [
      "target",
      "published",
      "protocol",
      "host_ip",
    ].map((key) => fieldOf(item, key));
    return `${address || ANY_ADDRESS} ${published ?? ""}:${target ?? ""}/${protocol}`;
  }
  return keyOr(textOf(item), (text) => {
    const { count, portAt, address } = readPortRange(text);
    if (count > 1) return text;
    const first = portAt(0);
    return `${address || ANY_ADDRESS} ${first.PublishedPort ?? ""}:${first.TargetPort}/${first.Protocol ?? "tcp"}`;
  });
}

/** What the list form of `depends_on` stands for. */
const STARTED = { condition: "service_started", required: "true" };

function scalarOf(value: string | null, at: Place): Scalar {
  return { kind: "scalar", text: value ?? "", value, at };
}

function mappingOf(fields: Readonly<Record<string, string>>, at: Place): Mapping {
  const entries = new Map<string, Entry>();
  for (const [key, text] of Object.entries(fields))
    entries.set(key, { at, value: scalarOf(text, at) });
  return { kind: "mapping", entries, at };
}

/** Converts the short or list form of a field to its mapping form. */
function asMapping(key: string, value: Value, isCompose: boolean): Value {
  if (key === "build" && value.kind === "scalar" && !isNull(value))
    return mappingOf({ context: value.text }, value.at);
  if (value.kind !== "list" || !(PAIRS.test(key) || NAMES.has(key))) return value;
  const entries = value.items.map((item): [string, Entry] => {
    const text = textOf(item);
    if (isCompose && key === "depends_on")
      return [text, { at: item.at, value: mappingOf(STARTED, item.at) }];
    const at = PAIRS.test(key) ? text.indexOf("=") : -1;
    const scalar = scalarOf(at < 0 ? null : text.slice(at + 1), item.at);
    return [at < 0 ? text : text.slice(0, at), { at: item.at, value: scalar }];
  });
  const { items: _, ...rest } = value;
  return { ...rest, kind: "mapping", entries: new Map(entries) };
}

/** Converts a single value of a field to its list form. */
function asList(key: string, value: Value): Value {
  if (value.kind === "scalar" && TEXTS.has(key) && !isNull(value))
    return { kind: "list", items: [value], at: value.at };
  if (value.kind !== "mapping" || key !== "extra_hosts") return value;
  const items = [...value.entries].flatMap(([name, { at, value: given }]) =>
    listOf(given).map((address) => scalarOf(`${name}=${textOf(address)}`, at)),
  );
  return { kind: "list", items, at: value.at };
}

/** A value as a text, without its positions. */
function contentOf(value: Value): string {
  return JSON.stringify(value, (key, part: unknown) => {
    if (key === "at") return undefined;
    return part instanceof Map ? [...part] : part;
  });
}

function mergeLists(key: string, base: List, over: List, context: Context): List {
  // In `ipam.config`, only the later file's subnets remain, each merged with the earlier entry for the same subnet.
  if (context.isCompose && key === "config") {
    const known = new Map(base.items.map((item) => [fieldOf(item, "subnet"), item]));
    const earlier = (item: Value): Value => known.get(fieldOf(item, "subnet")) ?? item;
    return { ...over, items: over.items.map((item) => merge(earlier(item), item, context)) };
  }
  if (HOOKS.has(key)) {
    const known = new Set(base.items.map(contentOf));
    const added = over.items.filter((item) => !known.has(contentOf(item)));
    return { ...over, items: [...base.items, ...added] };
  }
  const keyed = Object.hasOwn(KEYED, key) ? KEYED[key] : undefined;
  const keyOf = (item: Value): string => {
    if (keyed) return keyed(item);
    if (!context.isCompose) return textOf(item) || fieldsText(item);
    const text = fieldOf(item, "path") ?? (textOf(item) || contentOf(item));
    // With `extends`, the same name may mean files in different directories.
    return key.endsWith("_file") ? `${context.pathOf(".", item.at)} ${text}` : text;
  };
  const items = new Map(base.items.map((item) => [keyOf(item), item]));
  // The last device for a path counts, so a repeated one moves to the end.
  if (context.isCompose && key === "devices")
    for (const item of over.items) items.delete(keyOf(item));
  for (const item of over.items) items.set(keyOf(item), item);
  return { ...over, items: [...items.values()] };
}

/** Merges a later file's value into that of earlier files, by the rules of the Compose specification. */
export function merge(base: Value, over: Value, context: Context, key = ""): Value {
  const { budget, isCompose } = context;
  if (over.tag === "override" || base.tag === "reset" || REPLACED.has(key)) return over;
  if (isNull(over) && (isCompose || base.kind !== "scalar")) return base;
  // `external: true` keeps the name in an earlier `external: { name: x }`.
  if (isCompose && key === "external" && fieldOf(base, "name") && textOf(over) === "true")
    return base;
  // Count a list against the budget again, because a merge reads all of its entries for their keys.
  if (base.kind === "list" || key === "extra_hosts") counted(base, budget, over.at);
  const [before, after] = [base, over].map((one) => asList(key, asMapping(key, one, isCompose)));
  if (before?.kind === "mapping" && after?.kind === "mapping") {
    // Options of one log driver do not apply to another.
    const old = fieldOf(before, "driver");
    const now = fieldOf(after, "driver");
    const isOther = key === "logging" && old !== undefined && now !== undefined && old !== now;
    return isOther ? over : mergeMappings(before, after, context, key);
  }
  if (before?.kind === "list" && after?.kind === "list")
    return mergeLists(key, before, after, context);
  return over;
}

function mergeMappings(base: Mapping, over: Mapping, context: Context, parent: string): Mapping {
  context.budget.spendOnFields(base.entries.size, over.at);
  const entries = new Map(base.entries);
  for (const [key, entry] of over.entries) {
    const before = entries.get(key);
    // A reset stays until the end: after `extends`, it still applies to earlier files.
    const isMerged = before !== undefined && entry.value.tag !== "reset";
    const isChosen = context.isCompose && CHOSEN.has(parent);
    const field = PAIRS.test(parent) ? "=" : isChosen ? "" : key;
    const value = isMerged ? merge(before.value, entry.value, context, field) : entry.value;
    entries.set(key, { ...entry, value });
  }
  return { ...over, entries };
}

/** `value` after all merges, with its reset and override tags removed. */
export function settled(value: Value): Value {
  const { tag: _, ...plain } = value;
  if (plain.kind !== "mapping") return withoutResets(plain);
  const entries = [...plain.entries]
    .filter(([, entry]) => entry.value.tag !== "reset")
    .map(([key, entry]) => [key, { ...entry, value: settled(entry.value) }] as const);
  return { ...plain, entries: new Map(entries) };
}

/** In an init step, `volumes: !reset` removes the volumes that it inherits, as an empty list does. */
function withResetVolumes(item: Value): Value {
  if (item.kind !== "mapping") return item;
  const volumes = item.entries.get("volumes");
  if (volumes?.value.tag !== "reset") return item;
  const value: List = { kind: "list", items: [], at: volumes.at };
  return { ...item, entries: new Map(item.entries).set("volumes", { ...volumes, value }) };
}

/** `value` without the fields that `!reset` removes, even if no earlier file has them. */
export function withoutResets<T extends Value>(value: T): T {
  if (value.kind === "list")
    return { ...value, items: value.items.map(withResetVolumes).map(withoutResets) };
  if (value.kind !== "mapping") return value;
  const entries = [...value.entries]
    .filter(([, entry]) => entry.value.tag !== "reset")
    .map(([key, entry]) => [key, { ...entry, value: withoutResets(entry.value) }] as const);
  return { ...value, entries: new Map(entries) };
}
