import { templateError } from "./error.ts";

/** Literal text, or an action: `{{ … }}`. */
export type Piece =
  | { readonly kind: "text"; readonly text: string }
  /** `source` is the whole action; `body` is without its braces and trim marks. */
  | { readonly kind: "action"; readonly source: string; readonly body: string };

export interface Token {
  readonly kind: "field" | "variable" | "string" | "number" | "word" | "punctuation";
  readonly text: string;
  /** Whether white space precedes it: `$a .B` is two operands, `$a.B` is one. */
  readonly spaced: boolean;
}

const OPEN = "{{";
/** Matches an action at `lastIndex`. The pattern is unambiguous, so the time is linear in the action's length. */
const ACTION = /\{\{(-\s)?((?:[^"`}]|"(?:[^"\\]|\\.)*"|`[^`]*`|\}(?!\}))*?)(\s-)?\}\}/y;
const COMMENT = /^\/\*[\s\S]*\*\/$/;

const TOKENS: readonly (readonly [Token["kind"], RegExp])[] = [
  ["field", /\.\w+/y],
  ["variable", /\$\w*/y],
  ["string", /"(?:[^"\\\n]|\\.)*"|`[^`]*`/y],
  ["number", /[+-]?\d+(?:\.\d+)?/y],
  ["word", /[A-Za-z_]\w*/y],
  ["punctuation", /:=|[.|(),=]/y],
];

/**
 * Splits a template into its texts and actions, without the comments. `{{- ` and ` -}}` trim the
 * white space of the text next to them. Throws `invalid` when an action is not closed.
 */
export function splitTemplate(template: string): readonly Piece[] {
  const pieces: Piece[] = [];
  let end = 0;
  let isTrimmed = false;
  const addText = (to: number, isTrimmedAtEnd: boolean): void => {
    let text = template.slice(end, to);
    if (isTrimmed) text = text.trimStart();
    if (isTrimmedAtEnd) text = text.trimEnd();
    if (text !== "") pieces.push({ kind: "text", text });
  };
  for (let at = template.indexOf(OPEN); at >= 0; at = template.indexOf(OPEN, end)) {
    ACTION.lastIndex = at;
    const match = ACTION.exec(template);
    if (!match) throw templateError("an action {{ is not closed with }}");
    const [source, left, inner = "", right] = match;
    addText(at, left !== undefined);
    const body = inner.trim();
    if (!COMMENT.test(body)) pieces.push({ kind: "action", source, body });
    isTrimmed = right !== undefined;
    end = at + source.length;
  }
  addText(template.length, false);
  return pieces;
}

/** The tokens of an action's body. Throws `invalid` for text that is not a token. */
export function tokensOf(body: string): readonly Token[] {
  const tokens: Token[] = [];
  let at = 0;
  while (at < body.length) {
    const start = at;
    while (/\s/.test(body[at] ?? "")) at++;
    const token = tokenAt(body, at, at > start);
    if (!token) throw templateError(`unexpected "${body.slice(at)}" in "${body}"`);
    tokens.push(token);
    at += token.text.length;
  }
  return tokens;
}

function tokenAt(body: string, at: number, spaced: boolean): Token | undefined {
  for (const [kind, pattern] of TOKENS) {
    pattern.lastIndex = at;
    const match = pattern.exec(body);
    if (match) return { kind, text: match[0], spaced };
  }
  return undefined;
}

const ESCAPES: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
};

/** A run of byte escapes, which together may be one UTF-8 character; a code point; or any other escape. */
const ESCAPE =
  /((?:\\x[\da-fA-F]{2}|\\[0-3][0-7]{2})+)|\\(u[\da-fA-F]{4}|U00(?:0[\da-fA-F]|10)[\da-fA-F]{4})|\\(.)/g;

function decodeBytes(escapes: string): string {
  const bytes = Uint8Array.from(escapes.split("\\").slice(1), (digits) =>
    digits.startsWith("x") ? Number.parseInt(digits.slice(1), 16) : Number.parseInt(digits, 8),
  );
  return new TextDecoder("utf-8", { ignoreBOM: true }).decode(bytes);
}

/** The value of a string literal, quoted or raw, with Go's escapes. Any other escaped character stands for itself. */
export function unquote(literal: string): string {
  const text = literal.slice(1, -1);
  if (literal.startsWith("`")) return text;
  return text.replaceAll(ESCAPE, (_, bytes?: string, code?: string, letter: string = "") => {
    if (bytes) return decodeBytes(bytes);
    if (code) return String.fromCodePoint(Number.parseInt(code.slice(1), 16));
    return ESCAPES[letter] ?? letter;
  });
}
