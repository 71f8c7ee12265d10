/** Earlier versions did not record which settings came from the files, so the files that they kept are searched. */
import { tryOr } from "../../lib/errno.ts";
import { Budget } from "../compose/budget.ts";
import { childOf, readDocuments, type Value } from "../compose/document.ts";
import { Problems } from "../compose/problems.ts";

/** The keys with which a service gets labels from elsewhere. */
const INDIRECT = ["extends", "label_file"];

function mentions(value: Value, label: string): boolean {
  if (value.kind === "scalar") return value.text === label || value.text.startsWith(`${label}=`);
  if (value.kind === "list") return value.items.some((item) => mentions(item, label));
  return [...value.entries].some(([key, entry]) => key === label || mentions(entry.value, label));
}

/**
 * Returns a test of whether the files give a label to the service with that key. If the Compose files alone cannot tell, any
 * mention counts. Should that err, the plan says that a setting ends, and nothing happens unnoticed.
 * @param others the files that the Compose files refer to
 */
export function writtenIn(
  composeFiles: readonly string[],
  others: readonly string[],
): (key: string, label: string) => boolean {
  const budget = new Budget();
  let documents: readonly Value[] | undefined;
  return (key, label) => {
    if (![...composeFiles, ...others].some((text) => text.includes(label))) return false;
    documents ??= tryOr(
      () => composeFiles.flatMap((text) => readDocuments(text, "", new Problems(), budget)),
      [],
    );
    const own = documents.flatMap((document) => childOf(childOf(document, "services"), key) ?? []);
    const isIndirect = own.some((service) => INDIRECT.some((name) => childOf(service, name)));
    return own.length === 0 || isIndirect || own.some((service) => mentions(service, label));
  };
}
