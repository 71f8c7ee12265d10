export type Facts = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Facts => typeof value === "object" && value !== null;

/** Today's names of the fields that have kept their numbers. */
const RENAMED: Readonly<Record<string, string>> = { esp: "wireguardKey" };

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
  const known = new Map(Object.entries(fact).map(([key, one]) => [RENAMED[key] ?? key, one]));
  // A node's map no longer says whether its peers use the relay.
  if (!("relayed" in found) && known.get("relayed") === false) known.delete("relayed");
  const added = Object.keys(found)
    .filter((key) => !known.has(key) && !isEmpty(found[key]))
    .map((key) => `${path}.${key} is new, and not empty`);
  const old = [...known].flatMap(([key, one]) => differences(found[key], one, `${path}.${key}`));
  return [...added, ...old];
}
