/** Releases before 0.6.0 did not record which settings came from the Compose files, so the files that they kept are searched. */
import { createRequire } from "node:module";
import type * as Yaml from "yaml";

/** The keys with which a service gets labels from elsewhere. */
const INDIRECT = ["extends", "label_file"];

/** Bounds the work for a file whose aliases multiply each other. */
const ALIASES_MAX = 10_000;

const isCollection = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null;

const childOf = (value: unknown, key: string): unknown =>
  isCollection(value) && Object.hasOwn(value, key) ? value[key] : undefined;

function mentions(root: unknown, label: string): boolean {
  // A set visits the values that are added during the loop, and an anchor that contains itself only once.
  const values = new Set([root]);
  for (const value of values) {
    if (typeof value === "string" && (value === label || value.startsWith(`${label}=`)))
      return true;
    if (isCollection(value)) for (const part of Object.entries(value).flat()) values.add(part);
  }
  return false;
}

/** None if a file cannot be read. The parser is loaded on demand, because most managers never need it. */
function documentsIn(texts: readonly string[]): readonly unknown[] {
  const { parseAllDocuments } = createRequire(import.meta.url)("yaml") as typeof Yaml;
  const options = { merge: true, uniqueKeys: false, logLevel: "silent" } as const;
  try {
    const documents = texts.flatMap((text) => [...parseAllDocuments(text, options)]);
    if (documents.some(({ errors }) => errors.length > 0)) return [];
    return documents.map((one): unknown => one.toJS({ maxAliasCount: ALIASES_MAX }));
  } catch {
    return [];
  }
}

/**
 * Returns a test of whether the files give a label to the service with that key. If the Compose files alone cannot
 * tell, any mention counts. If that wrongly attributes a label to the files, the next deployment's plan says that the
 * setting ends, so nothing happens unnoticed.
 * @param others the files that the Compose files refer to
 */
export function writtenIn(
  composeFiles: readonly string[],
  others: readonly string[],
): (key: string, label: string) => boolean {
  let documents: readonly unknown[] | undefined;
  return (key, label) => {
    if (![...composeFiles, ...others].some((text) => text.includes(label))) return false;
    documents ??= documentsIn(composeFiles);
    const own = documents.map((one) => childOf(childOf(one, "services"), key)).filter(isCollection);
    const isIndirect = own.some((service) => INDIRECT.some((name) => childOf(service, name)));
    return own.length === 0 || isIndirect || own.some((service) => mentions(service, label));
  };
}
