import { linesOf } from "../lib/text-file.ts";
import { Expander, type Lookup } from "./interpolate.ts";
import { Problems, type Place, type Problem } from "./problems.ts";

/** Blanks within a line. */
const BLANK = String.raw`[ \t\v\f\r\u0085\u00A0]`;
/** Empty lines, indentation and comments. */
const GAP = /\s+|#[^\n]*/y;
const HEAD = new RegExp(
  String.raw`(?:export\s+)?([\p{L}\p{N}_.[\]-]+)${BLANK}*(?:([=:])${BLANK}*|\n|$)`,
  "uy",
);
const ESCAPE = /\\(?:[abfnrtv$\\]|0[0-3][0-7]{2})/g;
const ESCAPED: Readonly<Record<string, string>> = {
  a: "\u0007",
  b: "\b",
  f: "\f",
  n: "\n",
  r: "\r",
  t: "\t",
  v: "\v",
  $: "$$",
  "\\": "\\",
};

/** A value as it is written, without its quotes. */
interface Written {
  readonly text: string;
  readonly quote: string;
}

/** Moves through a text and keeps count of its lines. */
class Cursor {
  readonly #text: string;
  #at = 0;
  line = 1;

  constructor(text: string) {
    this.#text = text;
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#text.length;
  }

  /** Consumes what the sticky `pattern` matches here. */
  take(pattern: RegExp): RegExpExecArray | null {
    pattern.lastIndex = this.#at;
    const match = pattern.exec(this.#text);
    if (match) this.#moveTo(pattern.lastIndex);
    return match;
  }

  /** Consumes a value. Undefined if its quote is never closed. */
  value(): Written | undefined {
    const text = this.#text;
    const quote = text[this.#at] ?? "";
    if (quote !== '"' && quote !== "'") {
      const [line = ""] = this.take(/[^\n]*/y) ?? [];
      return { text: line.split(" #", 1).join("").trimEnd(), quote: "" };
    }
    let value = "";
    for (let at = this.#at + 1; at < text.length; at++) {
      if (text[at] === quote) {
        this.#moveTo(at + 1);
        return { text: value, quote };
      }
      if (text[at] === "\\") value += text[++at] === quote ? "" : "\\";
      value += text[at] ?? "";
    }
    return undefined;
  }

  #moveTo(end: number): void {
    for (; this.#at < end; this.#at++) if (this.#text[this.#at] === "\n") this.line++;
  }
}

function unescaped(text: string): string {
  return text.replaceAll(
    ESCAPE,
    (escape) =>
      ESCAPED[escape.slice(1)] ?? String.fromCodePoint(Number.parseInt(escape.slice(2), 8)),
  );
}

/**
 * Reports a problem in a value without quoting the value, since what follows a `$` may be the rest of a password. Only
 * a well-formed `${NAME}` is surely meant as a variable, and is named.
 */
function addUnquoted(problem: Problem, name: string, raw: string, problems: Problems): void {
  const { level, at, reason, message } = problem;
  const advice = "For a dollar sign, write $$ or put the value in single quotes";
  if (reason === "syntax")
    problems.error(at, `the value of ${name} has an invalid variable. ${advice}`, reason);
  else if (level === "error") problems.error(at, message, reason);
  else if (/\$\w/.test(raw))
    problems.warn(at, `the value of ${name} has a variable that is not set. ${advice}`);
  else problems.warn(at, message);
}

/**
 * Reads the variables of a `.env` file as Compose does. Variables in values are replaced, except within single quotes;
 * `lookup` overrides the file's earlier lines, and they override `fallback`. Messages quote no line, because it may contain a password.
 */
export function readDotEnv(
  text: string,
  file: string,
  lookup: Lookup,
  problems: Problems,
  fallback?: Lookup,
): ReadonlyMap<string, string> {
  const values = new Map<string, string>();
  const expander = new Expander((name) => lookup(name) ?? values.get(name) ?? fallback?.(name));
  const cursor = new Cursor(linesOf(text).join("\n"));
  while (!cursor.isAtEnd) {
    if (cursor.take(GAP)) continue;
    const at: Place = { file, line: cursor.line, column: 1 };
    const [, name, sign] = cursor.take(HEAD) ?? [];
    if (name === undefined) {
      problems.error(at, "this line does not have the form NAME=value");
      cursor.take(/[^\n]*/y);
    } else if (sign === undefined) {
      const inherited = lookup(name);
      if (inherited !== undefined) values.set(name, inherited);
    } else {
      const written = cursor.value();
      if (!written) {
        problems.error(at, `the value of ${name} has no closing quote`, "syntax");
        break;
      }
      const raw = written.quote === '"' ? unescaped(written.text) : written.text;
      const found = new Problems();
      values.set(name, written.quote === "'" ? raw : expander.expand(raw, at, found));
      for (const problem of found.all) addUnquoted(problem, name, raw, problems);
    }
  }
  return values;
}
