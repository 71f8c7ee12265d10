import { make } from "../proto/codec.ts";
import type { ListFilter } from "../proto/generated.ts";
import type { Names } from "./translate/names.ts";
import { badRequest } from "./request-error.ts";

/** The filters of a list request: values by key, at least one each; values of one key are alternatives. */
export type Filters = ReadonlyMap<string, readonly string[]>;

/**
 * Parses `filters=`, which clients send as `{"name":{"web":true}}` or `{"name":["web"]}`. In the first form only
 * the keys count. Throws 400 on bad JSON and on a key not in `known`.
 */
export function parseFilters(query: URLSearchParams, known: readonly string[]): Filters {
  const filters = new Map<string, readonly string[]>();
  for (const [key, values] of Object.entries(readFilters(query))) {
    if (!known.includes(key)) throw badRequest(`invalid filter '${key}': use ${listed(known)}`);
    const given = valuesOf(key, values);
    if (given.length > 0) filters.set(key, [...new Set(given)]);
  }
  return filters;
}

/** The keys shown to users; those with a `_` are for programs. */
function listed(known: readonly string[]): string {
  return known
    .filter((key) => !key.startsWith("_"))
    .toSorted()
    .join(", ");
}

/** The parsed object in `filters=`; empty when absent. Throws 400 on bad JSON. */
export function readFilters(query: URLSearchParams): object {
  const text = query.get("filters") ?? "";
  if (text === "") return {};
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    throw badRequest(`invalid filters: not JSON: ${text}`);
  }
  if (typeof value !== "object" || Array.isArray(value))
    throw badRequest("invalid filters: must be an object");
  return value ?? {};
}

/** The values of one filter, of a request whose other filters are for the local engine. Throws 400. */
export function filterValues(query: URLSearchParams, key: string): readonly string[] {
  return valuesOf(key, (readFilters(query) as Readonly<Record<string, unknown>>)[key] ?? null);
}

/** `query` with other values for one filter; without the filter if there are none. */
export function withFilter(
  query: URLSearchParams,
  key: string,
  values: readonly string[],
): URLSearchParams {
  // The engine takes either form of values, but not both at once.
  const others = Object.entries(readFilters(query)).filter(([name]) => name !== key);
  const all = others.map(([name, given]) => [name, valuesOf(name, given)]);
  const changed = new URLSearchParams(query);
  if (values.length > 0) all.push([key, values]);
  changed.set("filters", JSON.stringify(Object.fromEntries(all)));
  return changed;
}

function valuesOf(key: string, values: unknown): readonly string[] {
  if (values === null) return [];
  if (Array.isArray(values) && values.every((value) => typeof value === "string")) return values;
  if (typeof values === "object" && !Array.isArray(values) && areFlags(Object.values(values)))
    return Object.keys(values);
  throw badRequest(
    `invalid filters: the values of '${key}' must be a list of strings or an object of booleans`,
  );
}

function areFlags(values: readonly unknown[]): boolean {
  return values.every((value) => value === null || typeof value === "boolean");
}

/** Whether `test` holds for one of the values of the filter `key`, or there is no such filter. */
export function passes(filters: Filters, key: string, test: (value: string) => boolean): boolean {
  return filters.get(key)?.some(test) ?? true;
}

/** Label filters in the form of the control API, where `key=` means `key`. */
export function labelFilters(filters: Filters, key: string): readonly string[] {
  return (filters.get(key) ?? []).map((label) => label.replace(/^([^=]*)=$/, "$1"));
}

/** Values of `key` as enum values; the case of words does not matter. Throws 400 on an unknown word. */
export function enumFilter<T extends number>(
  filters: Filters,
  key: string,
  names: Names<T>,
): readonly T[] {
  return (filters.get(key) ?? []).map((word) => {
    const value = names.value(word.toLowerCase());
    if (value === undefined) throw badRequest(`Invalid ${key} filter: '${word}'`);
    return value;
  });
}

/** The filters that all kinds share: ids and names by prefix, labels by exact match. */
export function commonFilter(filters: Filters): ListFilter {
  return make("ListFilter", {
    idPrefixes: filters.get("id") ?? [],
    namePrefixes: filters.get("name") ?? [],
    labels: labelFilters(filters, "label"),
  });
}

/** Whether `labels` satisfies every one of `wanted` (`key` or `key=value`). */
export function matchesLabels(
  labels: Readonly<Record<string, string>>,
  wanted: readonly string[],
): boolean {
  return wanted.every((label) => {
    const at = label.indexOf("=");
    if (at < 0) return Object.hasOwn(labels, label);
    const key = label.slice(0, at);
    return Object.hasOwn(labels, key) && labels[key] === label.slice(at + 1);
  });
}
