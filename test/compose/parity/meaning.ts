/** What a project means, in a form that both programs' results are translated to. Its keys are Compose's. */

/** The fields of a JSON object whose shape is not checked. */
// oxlint-disable-next-line typescript/no-explicit-any
export type Json = any;

/** The values of a project by their paths, such as `services.web.user`. */
export type Meaning = ReadonlyMap<string, string>;

/** Maps in which an empty value differs from none. */
const PAIRS = /^services\..+\.(environment|labels|args|sysctls|driver_opts|options)$/;
/** Numbers for which 0 is not the default. */
const COUNTS = /\.(replicas|parallelism|stop_grace_period)$/;

/** Lists count as one value. What is empty, false or 0 is left out, as Compose does. */
export function flattened(tree: Json): Meaning {
  const values = new Map<string, string>();
  const visit = (value: Json, path: string, keepsEmpty: boolean): void => {
    if (value === undefined || value === null) return;
    if (Array.isArray(value)) {
      if (value.length > 0) values.set(path, JSON.stringify(value));
    } else if (typeof value === "object")
      for (const [key, inner] of Object.entries(value))
        visit(inner, path ? `${path}.${key}` : key, PAIRS.test(path));
    else if (value || keepsEmpty || COUNTS.test(path)) values.set(path, String(value));
  };
  visit(tree, "", false);
  return values;
}

export const asSet = (items: readonly Json[] = []): readonly string[] =>
  [...new Set(items.map(String))].toSorted();

/** Without sorting, for lists in which the first mention counts. */
export const distinct = (items: readonly string[] = []): readonly string[] => [...new Set(items)];

export const mapValues = (map: Json, change: (value: Json, key: string) => Json): Json =>
  Object.fromEntries(Object.entries(map ?? {}).map(([key, value]) => [key, change(value, key)]));

/** A new task gets ten minutes to become healthy, so shorter start periods mean the same. */
export const beyondPatience = (ns = 0): number => (ns > 600e9 ? ns : 0);
