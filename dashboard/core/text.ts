import { capitalize } from "../../lib/ago.ts";
import { textOf } from "../../lib/text-file.ts";
import { formatBytes } from "../../lib/units.ts";

/** Characters that change the direction of the text after them. */
const BIDI = /[\u202a-\u202e\u2066-\u2069]/g;

const escaped = (character: string): string => `\\u${character.charCodeAt(0).toString(16)}`;

/** `text` with such characters escaped, so that they cannot reorder the surrounding text. */
export function withoutBidi(text: string): string {
  return text.replace(BIDI, escaped);
}

/** The same for all strings in a text of JSON. */
export function jsonWithoutBidi(json: string): string {
  return json.replace(BIDI, (character) => `\\${escaped(character)}`);
}

/** The words that begin the causes of findings. Any other may be a name, such as a node's. */
const OPENING =
  /^(a|another|copying|heartbeats|if|it|manager|no|nobody|node|notifications|on|one|other|receiver|replica|service|some|the|there|this|visitors|volume|while) /;

/** A finding's cause as a heading. A name at its beginning keeps its case. */
export function headingOf(cause: string): string {
  return OPENING.test(cause) ? capitalize(cause) : cause;
}

/** A refusal as a dialog shows it. The managers advise flags, which only the command line has. */
export function refusalText(message: string): string {
  return message.replace(/\badd (?=--\w)/g, "run this dialog's command in a terminal with ");
}

/** A size with one decimal at most. */
export function sizeText(bytes: number): string {
  return formatBytes(bytes).replace(/(\.\d)\d+/, "$1");
}

/** A number of CPUs with two significant digits, or as a whole number. */
export function cpusText(cpus: number): string {
  return String(cpus >= 100 ? Math.round(cpus) : Number(Number(cpus.toFixed(3)).toPrecision(2)));
}

/** The date and time on the user's clock. */
export function clockText(time: string): string {
  return new Date(time).toLocaleString([], { dateStyle: "medium", timeStyle: "medium" });
}

export function base64Of(content: Uint8Array | string): string {
  const bytes = typeof content === "string" ? new TextEncoder().encode(content) : content;
  return btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
}

const bytesOf = (base64: string): Uint8Array =>
  Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));

/** {@link textOf} for a file that is given in base64. */
export function fileText(base64: string, path: string): string {
  return textOf(bytesOf(base64), path);
}

/** The UTF-8 text in `base64`, with its byte-order mark; undefined if it is binary. */
export function plainText(base64: string): string | undefined {
  const bytes = bytesOf(base64);
  const text = new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
  return bytes.includes(0) || text.includes("\ufffd") ? undefined : text;
}
