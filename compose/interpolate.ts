import type { Entry, Value } from "./document.ts";
import { isUnknown } from "./placeholder.ts";
import { Problems, refusalAt, type Place } from "./problems.ts";

/** The value of a variable; undefined when it is not set. */
export type Lookup = (name: string) => string | undefined;

const NAME = /[A-Za-z_][A-Za-z0-9_]*/y;
const LITERAL = /[^${}]+|[{}]/y;
const DEPTH_MAX = 20;
/** Characters that variables may add to one file. A few lines that refer to each other can expand to billions. */
const EXPANSION_CHARS_MAX = 8 << 20;

/** One text with variables in it; the grammar is that of the Compose specification. */
class Template {
  readonly #text: string;
  readonly #lookup: Lookup;
  readonly #problems: Problems;
  readonly #at: Place;

  constructor(text: string, lookup: Lookup, problems: Problems, at: Place) {
    this.#text = text;
    this.#lookup = lookup;
    this.#problems = problems;
    this.#at = at;
  }

  /** Replaces the variables in the text from `from` on, up to an unpaired `}` or the end. */
  expand(from = 0, depth = 0): { readonly text: string; readonly end: number } {
    let out = "";
    let at = from;
    let braces = 0;
    while (at < this.#text.length) {
      const char = this.#text[at];
      if (char === "}" && depth > 0 && braces === 0) break;
      if (char !== "$") {
        if (char === "{" || char === "}") braces += char === "{" ? 1 : -1;
        LITERAL.lastIndex = at;
        const [literal = ""] = LITERAL.exec(this.#text) ?? [];
        out += literal;
        at += literal.length;
        continue;
      }
      const next = this.#text[at + 1];
      const name = this.#name(next === "{" ? at + 2 : at + 1);
      if (next === "$") {
        out += "$";
        at += 2;
      } else if (next === "{") {
        if (depth >= DEPTH_MAX)
          throw refusalAt(this.#at, `variables are nested more than ${DEPTH_MAX} deep`);
        const { text, end } = this.#braced(name, at + 2 + name.length, depth);
        out += text;
        at = end;
      } else if (name !== "") {
        out += this.#direct(name);
        at += 1 + name.length;
      } else {
        out += "$";
        at++;
      }
    }
    return { text: out, end: at };
  }

  #name(at: number): string {
    NAME.lastIndex = at;
    return NAME.exec(this.#text)?.[0] ?? "";
  }

  #direct(name: string): string {
    const value = this.#lookup(name);
    if (value === undefined)
      this.#problems.warn(
        this.#at,
        `the variable ${name} is not set: it is replaced with an empty string`,
      );
    return value ?? "";
  }

  /** `${NAME}`, or `${NAME` with one of `:-`, `-`, `:?`, `?`, `:+`, `+` and an operand, up to `}`. */
  #braced(
    name: string,
    from: number,
    depth: number,
  ): { readonly text: string; readonly end: number } {
    const [operator = ""] = /^(?::?[-?+])?/.exec(this.#text.slice(from, from + 2)) ?? [];
    const value = operator === "" ? undefined : this.#lookup(name);
    const isGiven = operator.startsWith(":") ? Boolean(value) : value !== undefined;
    const isUsed = operator.endsWith("+") ? isGiven : !isGiven;
    // Missing variables in an unused operand are not reported.
    const problems = isUsed ? this.#problems : new Problems();
    const inner = new Template(this.#text, this.#lookup, problems, this.#at);
    const operand = inner.expand(from + operator.length, depth + 1);
    const end = operand.end + 1;
    if (
      name === "" ||
      this.#text[operand.end] !== "}" ||
      (operator === "" && operand.text !== "")
    ) {
      this.#problems.error(
        this.#at,
        `"${this.#text.slice(from - name.length - 2, end)}" is not a valid variable: write \${NAME}, ` +
          "${NAME:-default}, ${NAME:?message}, ${NAME:+replacement}, or $$ for a dollar sign",
        "syntax",
      );
      return { text: "", end };
    }
    if (operator === "") return { text: this.#direct(name), end };
    if (value !== undefined && isUnknown(value)) return { text: value, end };
    if (operator.endsWith("+")) return { text: isGiven ? operand.text : "", end };
    if (isGiven) return { text: value ?? "", end };
    if (operator.endsWith("-")) return { text: operand.text, end };
    const reason = operand.text === "" ? "it has no value" : operand.text;
    this.#problems.error(this.#at, `the variable ${name} is required: ${reason}`);
    return { text: "", end };
  }
}

/** Replaces the variables in one file. */
export class Expander {
  readonly #lookup: (name: string, at: Place) => string | undefined;
  #charsLeft = EXPANSION_CHARS_MAX;

  constructor(lookup: (name: string, at: Place) => string | undefined) {
    this.#lookup = lookup;
  }

  /** @throws SwarmError `invalid` when the file's variables have expanded beyond the limit */
  expand(text: string, at: Place, problems: Problems): string {
    const lookup: Lookup = (name) => {
      const value = this.#lookup(name, at);
      this.#charsLeft -= value?.length ?? 0;
      if (this.#charsLeft >= 0) return value;
      throw refusalAt(
        at,
        `variables expand to more than ${EXPANSION_CHARS_MAX >> 20} MiB in this file`,
      );
    };
    return new Template(text, lookup, problems, at).expand().text;
  }

  /** Replaces the variables of every value below `value`, keys excepted. */
  expandAll(value: Value, problems: Problems): Value {
    if (value.kind === "list")
      return { ...value, items: value.items.map((item) => this.expandAll(item, problems)) };
    if (value.kind === "mapping") {
      const entries = [...value.entries].map(([key, entry]): [string, Entry] => [
        key,
        { ...entry, value: this.expandAll(entry.value, problems) },
      ]);
      return { ...value, entries: new Map(entries) };
    }
    if (!value.text.includes("$")) return value;
    const text = this.expand(value.text, value.at, problems);
    return { ...value, text, value: text };
  }
}
