const NAME_CHARS_MAX = 63;
const SUFFIX_CHARS = 6;

/** The name of the service `id`, which runs one task of the service `original`. */
export function oneOffName(original: string, purpose: "run" | "drill", id: string): string {
  const suffix = `-${purpose}-${id.slice(0, SUFFIX_CHARS)}`;
  return original.slice(0, NAME_CHARS_MAX - suffix.length) + suffix;
}

/** The `original` in a run's {@link oneOffName}, cut off if it was too long; empty if the name is not that of a run. */
export function originalOfRun(name: string, id: string): string {
  const suffix = oneOffName("", "run", id);
  return name.endsWith(suffix) ? name.slice(0, -suffix.length) : "";
}
