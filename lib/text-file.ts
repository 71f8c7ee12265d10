import { invalid } from "./errors.ts";

/** The encodings that a byte-order mark declares, by a file's first two bytes (WHATWG Encoding, "BOM sniff"). */
const DECLARED: Readonly<Record<string, string>> = { "255,254": "utf-16le", "254,255": "utf-16be" };

/**
 * Decodes a file written by a person: UTF-8, or UTF-16 with a byte-order mark. `path` is used in errors. Keeps line
 * endings, and removes the mark.
 * @throws SwarmError `invalid` with the reason `not-text` for invalid bytes
 */
export function textOf(bytes: Uint8Array, path: string): string {
  const encoding = DECLARED[bytes.subarray(0, 2).join()] ?? "utf-8";
  let text: string;
  try {
    text = new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    throw notText(path, `bytes that are not valid ${encoding.toUpperCase()}`);
  }
  // UTF-16 without a mark is valid UTF-8, and would be read with a NUL after each letter.
  if (text.includes("\0")) throw notText(path, "NUL characters");
  return text;
}

function notText(path: string, found: string): Error {
  const details = { reason: "not-text", path } as const;
  return invalid(`${path} contains ${found}. Save the file as UTF-8`, { details });
}

/**
 * Splits a text into lines. They may end as on Linux or Windows, or with CR alone, as in spreadsheets saved for a
 * Macintosh.
 */
export function linesOf(text: string): readonly string[] {
  return text.split(text.includes("\n") ? /\r?\n|\r$/ : "\r");
}
