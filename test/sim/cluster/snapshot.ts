/** Returns the function that gives the maps their present entries again. Their values must be immutable. */
export function snapshotOf(...maps: readonly Map<string, unknown>[]): () => void {
  const copies = maps.map((map) => [map, new Map(map)] as const);
  return () => {
    for (const [map, copy] of copies) {
      map.clear();
      for (const [key, value] of copy) map.set(key, value);
    }
  };
}
