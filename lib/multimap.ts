/** Adds `value` to the set of `key`, which is created for its first value. */
export function addTo<K, V>(sets: Map<K, Set<V>>, key: K, value: V): void {
  const set = sets.get(key);
  if (set) set.add(value);
  else sets.set(key, new Set([value]));
}

/** Deletes `member` from the set or map of `key`, and the key with its last member. */
export function deleteFrom<K, M>(
  groups: Map<K, { readonly size: number; delete(member: M): unknown }>,
  key: K,
  member: M,
): void {
  const group = groups.get(key);
  group?.delete(member);
  if (group?.size === 0) groups.delete(key);
}
