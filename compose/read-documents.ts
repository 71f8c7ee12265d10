/**
 * Parses YAML into the values of document.ts. It is a separate module so that only code that parses a file loads the
 * package `yaml`.
 */
import {
  isAlias,
  isMap,
  isPair,
  isScalar,
  isSeq,
  Scalar as YamlScalar,
  type Node,
  type YAMLMap,
} from "yaml";
import { SwarmError } from "../lib/errors.ts";
import type { Budget, Size } from "./budget.ts";
import type { Entry, Mapping, MergeTag, Plain, Value } from "./document.ts";
import { refusalAt, type Place, type Problems } from "./problems.ts";
import { DEPTH_MAX, parseYaml, tooDeep, type Parsed } from "./syntax.ts";

/** YAML itself allows 1,024, except in brackets and after a `?`. */
const KEY_CHARS_MAX = 4_096;
const FILE_BYTES_MAX = 4 << 20;

const MERGE_TAG = "tag:yaml.org,2002:merge";

const INTEGER = /^[-+]?(?:0b[01_]+|0o[0-7_]+|0x[\da-f_]+|0[0-7_]*|[1-9][\d_]*)$/i;
const FLOAT = /^[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:e[-+]?\d+)?$/i;

function integerOf(text: string): number {
  const digits = text.replaceAll("_", "").replace(/^[-+]/, "").toLowerCase();
  const octal = /^0\d/.test(digits) ? `0o${digits.slice(1)}` : digits;
  return text.startsWith("-") ? -Number(octal) : Number(octal);
}

/** The value of an unquoted scalar. */
function plainValue(text: string): Plain {
  if (/^(?:|~|null|Null|NULL)$/.test(text)) return null;
  if (/^(?:true|True|TRUE)$/.test(text)) return true;
  if (/^(?:false|False|FALSE)$/.test(text)) return false;
  if (INTEGER.test(text)) return integerOf(text);
  return FLOAT.test(text) ? Number(text) : text;
}

/** The value that an anchor refers to. */
interface Anchored extends Size {
  readonly value: Value;
  /** Nesting depth below the value. */
  readonly height: number;
}

/** Converts the parser's tree into ours: aliases and merge keys resolved, every value with its position. */
class Reader {
  readonly #parsed: Parsed;
  readonly #problems: Problems;
  readonly #budget: Budget;
  /** The anchors so far; one has no target while its value is being read. */
  readonly #anchors = new Map<string, { target?: Anchored }>();
  /** The deepest level within the innermost anchor that is being read. */
  #deepest = 0;

  constructor(parsed: Parsed, problems: Problems, budget: Budget) {
    this.#parsed = parsed;
    this.#problems = problems;
    this.#budget = budget;
  }

  value(node: unknown, otherwise: Place, depth = 0): Value {
    const at = this.#placeOf(node, otherwise);
    if (isAlias(node)) return this.#alias(node.source, at, depth);
    const { anchor } = (node ?? {}) as { readonly anchor?: string };
    if (anchor === undefined) return this.#read(node, at, depth);
    const slot: { target?: Anchored } = {};
    this.#anchors.set(anchor, slot);
    const before = this.#budget.spent;
    const deepest = this.#deepest;
    this.#deepest = depth;
    const value = this.#read(node, at, depth);
    const { values, chars } = this.#budget.spent;
    const height = this.#deepest - depth;
    slot.target = { value, height, values: values - before.values, chars: chars - before.chars };
    this.#deepest = Math.max(deepest, this.#deepest);
    return value;
  }

  /** The value is shared, but counts again: later steps visit each use. */
  #alias(name: string, at: Place, depth: number): Value {
    const slot = this.#anchors.get(name);
    if (!slot?.target) {
      const why = slot ? `*${name} is used within its own anchor` : `there is no anchor &${name}`;
      this.#problems.error(at, why, slot ? "dependency-cycle" : "undefined-reference");
      return { kind: "scalar", text: "", value: null, at };
    }
    const { value, height, values, chars } = slot.target;
    this.#reach(depth + height, at);
    this.#budget.spend(values, chars, at);
    return value;
  }

  #reach(depth: number, at: Place): void {
    if (depth > DEPTH_MAX) throw tooDeep(at);
    this.#deepest = Math.max(this.#deepest, depth);
  }

  #read(node: unknown, at: Place, depth: number): Value {
    this.#reach(depth, at);
    const text = isScalar(node) ? writtenText(node) : "";
    this.#budget.spend(1, text.length, at);
    const tag = tagOf(node);
    if (isSeq(node)) {
      const items = node.items.map((item) => this.value(item, at, depth + 1));
      return { kind: "list", items, at, ...(tag && { tag }) };
    }
    if (isMap(node))
      return { kind: "mapping", entries: this.#entries(node, at, depth), at, ...(tag && { tag }) };
    if (!isScalar(node)) return { kind: "scalar", text: "", value: null, at };
    const isPlain = node.type === YamlScalar.PLAIN && (node.tag === undefined || tag !== undefined);
    return {
      kind: "scalar",
      text,
      value: isPlain ? plainValue(text) : text,
      at,
      ...(tag && { tag }),
    };
  }

  #entries(node: YAMLMap, own: Place, depth: number): ReadonlyMap<string, Entry> {
    const entries = new Map<string, Entry>();
    let merged: readonly Mapping[] | undefined;
    for (const pair of node.items) {
      if (!isPair(pair) || !isScalar(pair.key)) {
        this.#problems.error(own, "a key must be a text, not a list or a mapping");
        continue;
      }
      const key = writtenText(pair.key);
      const at = this.#placeOf(pair.key, own);
      if (key.length > KEY_CHARS_MAX)
        throw refusalAt(at, `a key can have at most ${KEY_CHARS_MAX} characters`);
      this.#budget.spend(0, key.length, at);
      const isPlain = pair.key.type === YamlScalar.PLAIN;
      if (isPlain && typeof plainValue(key) !== "string")
        this.#problems.error(
          at,
          `${key || "the key"} is not a text in YAML, but a key must be one: put it in quotes`,
          "wrong-type",
        );
      const isMerge = key === "<<" && (isPlain || pair.key.tag === MERGE_TAG);
      if (isMerge ? merged : entries.has(key))
        this.#problems.error(at, "duplicate key: remove one of them", "syntax");
      const value = this.value(pair.value, at, depth + 1);
      if (isMerge) merged = this.#merged(value);
      else entries.set(key, { at, value });
    }
    // Own entries take precedence over merged ones, and earlier merged ones over later ones.
    for (const { entries: others, at } of merged ?? []) {
      this.#budget.spendOnFields(others.size, at);
      for (const [key, entry] of others) if (!entries.has(key)) entries.set(key, entry);
    }
    return entries;
  }

  #merged(value: Value): readonly Mapping[] {
    const all = value.kind === "list" ? value.items : [value];
    return all.flatMap((one) => {
      if (one.kind === "mapping") return [one];
      this.#problems.error(one.at, "<< merges mappings only");
      return [];
    });
  }

  #placeOf(node: unknown, otherwise: Place): Place {
    const [start] = (node as Node | null)?.range ?? [];
    return start === undefined ? otherwise : this.#parsed.placeAt(start);
  }
}

/** The parser converts what has a tag such as `!!merge` or `!!timestamp`, which yq writes. */
function writtenText({ value, source = "" }: YamlScalar): string {
  if (typeof value === "string") return value;
  return value instanceof Uint8Array ? new TextDecoder().decode(value) : source;
}

function tagOf(node: unknown): MergeTag | undefined {
  const tag = (node as { readonly tag?: string } | null)?.tag;
  return tag === "!reset" || tag === "!override" ? (tag.slice(1) as MergeTag) : undefined;
}

/**
 * Reads the documents of a YAML text; `---` separates them, and empty ones are left out. Syntax errors go to
 * `problems`; no document is returned then.
 * @throws SwarmError `invalid` beyond a limit
 */
export function readDocuments(
  text: string,
  file: string,
  problems: Problems,
  budget: Budget,
): readonly Value[] {
  if (text.length > FILE_BYTES_MAX)
    throw new SwarmError("invalid", `${file} is larger than ${FILE_BYTES_MAX >> 20} MiB`);
  const parsed = parseYaml(text, file, problems);
  if (!parsed) return [];
  const start = { file, line: 1, column: 1 };
  return parsed.documents
    .filter(({ contents }) => contents !== null && !(isScalar(contents) && !contents.source))
    .map(({ contents }) => new Reader(parsed, problems, budget).value(contents, start));
}
