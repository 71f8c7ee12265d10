import { badRequest } from "./request-error.ts";

/** Maximum nesting depth; Docker's API needs ten levels. */
const DEPTH_MAX = 100;
/** Maximum number of elements and fields: parsing a million of them blocks all other requests. */
const VALUES_MAX = 200_000;

const QUOTE = 0x22;
const COMMA = 0x2c;
const BACKSLASH = 0x5c;
const OPENING: ReadonlySet<number> = new Set([0x5b, 0x7b]);
const CLOSING: ReadonlySet<number> = new Set([0x5d, 0x7d]);

/** End of the string that begins at `start`; the end of `json` if it is not terminated. */
function endOfString(json: Buffer, start: number): number {
  for (let end = json.indexOf(QUOTE, start + 1); end >= 0; end = json.indexOf(QUOTE, end + 1)) {
    let escapes = 0;
    while (json[end - 1 - escapes] === BACKSLASH) escapes++;
    if (escapes % 2 === 0) return end;
  }
  return json.length;
}

/** Refuses JSON that takes too long to parse for its size, because of deep nesting or many values. Throws 400. */
export function checkShape(json: Buffer): void {
  let depth = 0;
  let values = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] ?? 0;
    if (byte === QUOTE) at = endOfString(json, at);
    else if (byte === COMMA) values++;
    else if (CLOSING.has(byte)) depth--;
    else if (OPENING.has(byte)) {
      depth++;
      values++;
    }
    if (depth > DEPTH_MAX) throw badRequest(`invalid JSON: more than ${DEPTH_MAX} levels deep`);
    if (values > VALUES_MAX) throw badRequest(`invalid JSON: more than ${VALUES_MAX} values`);
  }
}
