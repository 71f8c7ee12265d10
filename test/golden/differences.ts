export type Facts = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Facts => typeof value === "object" && value !== null;

/** Whether a field has an empty value. */
function isEmpty(value: unknown): boolean {
  return isObject(value) ? Object.keys(value).length === 0 : !value;
}

/**
 * The fields of `found` that differ from what the release has read. Fields that are new since then must be empty.
 */
export function differences(found: unknown, fact: unknown, path = ""): readonly string[] {
  if (!isObject(found) || !isObject(fact))
    return Object.is(found, fact) ? [] : [`${path}: ${String(found)} and not ${String(fact)}`];
  const added = Object.keys(found)
    .filter((key) => !(key in fact) && !isEmpty(found[key]))
    .map((key) => `${path}.${key} is new, and not empty`);
  const old = Object.keys(fact).flatMap((key) =>
    differences(found[key], fact[key], `${path}.${key}`),
  );
  return [...added, ...old];
}
