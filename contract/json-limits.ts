/** The limits of a request's JSON beyond its size. */

/** Maximum nesting depth; Docker's API needs ten levels. */
export const DEPTH_MAX = 100;
/** Maximum number of elements and fields, by their weights. It bounds how long a request blocks all others. */
const VALUES_MAX = 85_000;
/** An object with more fields is treated as a map, such as labels. */
const STRUCT_FIELDS_MAX = 16;
/** Processing cost of these values, relative to a field of a port (`npm run bench -- parsers`). */
const WEIGHTS = { listedText: 3, mapEntry: 8 };

export const TOO_MANY_VALUES =
  `more than ${VALUES_MAX} values, where a variable or an argument counts as ${WEIGHTS.listedText}, ` +
  `a port as 5 and a label as ${WEIGHTS.mapEntry}`;

const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const OPEN_LIST = 0x5b;
const OPEN_OBJECT = 0x7b;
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

/** The limit that `json` exceeds; undefined if none. */
export function exceededLimit(
  json: Buffer,
  valuesMax: number = VALUES_MAX,
): "depth" | "values" | undefined {
  const open: { readonly isList: boolean; fields: number }[] = [];
  let values = 0;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at] ?? 0;
    if (byte <= SPACE) continue;
    const inner = open.at(-1);
    if (byte === QUOTE) {
      at = endOfString(json, at);
      if (inner?.isList) values += WEIGHTS.listedText - 1;
    } else if (byte === COMMA) values++;
    else if (byte === COLON && inner) {
      if (++inner.fields > STRUCT_FIELDS_MAX) values += WEIGHTS.mapEntry - 1;
    } else if (CLOSING.has(byte)) open.pop();
    else if (byte === OPEN_LIST || byte === OPEN_OBJECT) {
      open.push({ isList: byte === OPEN_LIST, fields: 0 });
      values++;
    }
    if (open.length > DEPTH_MAX) return "depth";
    if (values > valuesMax) return "values";
  }
  return undefined;
}
