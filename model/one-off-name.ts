const NAME_CHARS_MAX = 63;
const SUFFIX_CHARS = 6;

/** The name of the service `id`, which runs one task of the service `original`. */
export function oneOffName(original: string, purpose: "run" | "drill", id: string): string {
  const suffix = `-${purpose}-${id.slice(0, SUFFIX_CHARS)}`;
  return original.slice(0, NAME_CHARS_MAX - suffix.length) + suffix;
}
