/**
 * Paths are bytes, but JSON and protobuf carry only Unicode. In a path's text, a byte that is not part of valid UTF-8 is
 * therefore the private-use character U+EF00 plus that byte. A path that really contains such a character has each of
 * its three bytes written in that way, so every path has its own text. Any other path's text is its UTF-8.
 */

const ESCAPE_BASE = 0xef00;
const ESCAPE = /([\uEF80-\uEFFF])/;
const UTF8_LENGTHS = [1, 2, 3, 4];

/** Whether `path` differs from the UTF-8 of its text. Node.js and the Docker Engine would take it for another path. */
export function hasRawBytes(path: string): boolean {
  return ESCAPE.test(path);
}

function plainText(bytes: Buffer): string | undefined {
  const text = bytes.toString();
  return bytes.equals(Buffer.from(text)) && !hasRawBytes(text) ? text : undefined;
}

export function pathText(bytes: Buffer): string {
  let text = plainText(bytes);
  if (text !== undefined) return text;
  text = "";
  for (let at = 0; at < bytes.length;) {
    const character = UTF8_LENGTHS.values()
      .map((length) => plainText(bytes.subarray(at, at + length)))
      .find(Boolean);
    text += character ?? String.fromCharCode(ESCAPE_BASE + bytes.readUInt8(at));
    at += character ? Buffer.byteLength(character) : 1;
  }
  return text;
}

/** The inverse of {@link pathText}, for the functions of `node:fs`. */
export function pathBytes(path: string): Buffer {
  const bytesOf = (part: string): Buffer =>
    hasRawBytes(part) ? Buffer.of(part.charCodeAt(0) - ESCAPE_BASE) : Buffer.from(part);
  return Buffer.concat(path.split(ESCAPE).map(bytesOf));
}

/** For messages. A path with raw bytes is written as `$'men\xfc'`, which can be pasted into a shell. */
export function quotedPath(path: string): string {
  return hasRawBytes(path) ? listedPath(path) : JSON.stringify(path);
}

/** Raw bytes, control characters, and characters that change the direction of the text after them. */
const UNPRINTABLE = /[\p{Cc}\u2028-\u202e\u2066-\u2069\uEF80-\uEFFF]/u;

/** For lists. Only a path that cannot be printed as it is gets the quotes `$'…'`. */
export function listedPath(path: string): string {
  if (!UNPRINTABLE.test(path)) return path;
  const escaped = (character: string): string =>
    pathBytes(character)
      .toString("hex")
      .replaceAll(/../g, String.raw`\x$&`);
  return `$'${path.replaceAll(new RegExp(`${UNPRINTABLE.source}|['\\\\]`, "gu"), escaped)}'`;
}
