/** Splits `key=value` at the first `=`. Without one, the value is empty. */
export function splitPair(item: string): readonly [string, string] {
  const at = item.indexOf("=");
  return at < 0 ? [item, ""] : [item.slice(0, at), item.slice(at + 1)];
}
