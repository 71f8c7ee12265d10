export function setOrDelete<T>(map: Map<string, T>, id: string, value: T, removed: boolean): void {
  if (removed) map.delete(id);
  else map.set(id, value);
}
