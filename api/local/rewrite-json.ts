/** A string, or an integer that JavaScript's numbers may not hold, such as the largest value of a limit. */
const STRING_OR_LARGE = /"[^"\\]*(?:\\.[^"\\]*)*"|(?<=[:,[])-?\d{16,}(?=[,}\]])/g;
/** Matches a large integer that `rewriteJson` has wrapped in a string. */
const KEPT = /(?<=[:,[])"\\u0000(-?\d{16,})"/g;

/** Changes the JSON text of a reply. Large integers keep all their digits. */
export function rewriteJson<T>(text: string, change: (value: T) => unknown): string {
  const kept = text.replace(STRING_OR_LARGE, (found) =>
    found.startsWith('"') ? found : `"\\u0000${found}"`,
  );
  return JSON.stringify(change(JSON.parse(kept))).replace(KEPT, "$1");
}
