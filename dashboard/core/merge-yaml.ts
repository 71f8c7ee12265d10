/**
 * Merges Compose files key by key. The parser only tells which lines belong to a key; the result is made of the
 * original lines, so comments and layout stay. Loaded for the first merge, because the parser is large.
 */
import { isMap, isScalar, isSeq, LineCounter, parseDocument, type ParsedNode } from "yaml";
import {
  changedSide,
  conflict,
  CONFLICT_START,
  mergeOrder,
  splitLines,
  type Lines,
} from "./merge-text.ts";

/** Lists of `NAME=VALUE`, which Compose reads as mappings. Any other list is one value, since its order may matter. */
const PAIR_LISTS = new Set(["environment", "labels", "args", "sysctls", "annotations"]);

/** The header of a block scalar that includes the blank lines after it. */
const KEEPS_BLANK_LINES = /[|>]\d?\+\d?\s*(?:#.*)?$/;

/** A key with its value, or a whole file. */
interface Block {
  /** The comments and blank lines above the key. */
  readonly above: Lines;
  /** The lines from the key to the first child; all lines if there are no children. */
  readonly own: Lines;
  readonly children: ReadonlyMap<string, Block>;
  /** The text before the key of each child. Children of two versions can be mixed only if it is equal. */
  readonly indent: string | undefined;
}

interface Source {
  readonly lines: Lines;
  readonly counter: LineCounter;
}

interface Child {
  readonly name: string;
  readonly offset: number;
  readonly value: ParsedNode | null;
}

/** The entries of a collection in block style; none unless each has a name of its own. */
function childrenOf({ name, value }: Omit<Child, "offset">): readonly Child[] {
  if (isMap(value) && !value.flow)
    return value.items.every(({ key }) => isScalar(key))
      ? value.items.map((pair) => ({
          name: String(pair.key),
          offset: pair.key.range[0],
          value: pair.value,
        }))
      : [];
  if (!isSeq(value) || value.flow || !PAIR_LISTS.has(name) || !value.items.every(isScalar))
    return [];
  return value.items.map((item) => ({
    name: String(item).split("=", 1).join(),
    offset: item.range[0],
    value: null,
  }));
}

/** The first of the blank lines and comments that end before line `end`. A comment beyond `column` belongs to the value above it. */
function commentsStart(lines: Lines, end: number, column: number): number {
  const comment = new RegExp(`^(?: {0,${column}}#|\\s*$)`);
  return lines.slice(0, end).findLastIndex((line) => !comment.test(line)) + 1;
}

function blockOf(
  source: Source,
  entry: Omit<Child, "offset">,
  [from, keyLine, to]: readonly [number, number, number],
): Block {
  const { lines, counter } = source;
  const above = lines.slice(from, keyLine);
  const found = childrenOf(entry).map((child) => {
    const { line, col } = counter.linePos(child.offset);
    const indent = lines[line - 1]?.slice(0, col - 1) ?? "";
    const start = commentsStart(lines, line - 1, Math.max(0, indent.search(/-|$/)));
    return { child, indent, start, line: line - 1 };
  });
  const [first] = found;
  const isRegular =
    first !== undefined &&
    /^ *(?:- +)?$/.test(first.indent) &&
    found.every(({ indent }) => indent === first.indent) &&
    new Set(found.map(({ child }) => child.name)).size === found.length;
  if (!isRegular)
    return { above, own: lines.slice(keyLine, to), children: new Map(), indent: undefined };
  const children = found.map(
    ({ child, start, line }, at) =>
      [child.name, blockOf(source, child, [start, line, found[at + 1]?.start ?? to])] as const,
  );
  const own = lines.slice(keyLine, first.start);
  return { above, own, children: new Map(children), indent: first.indent };
}

/** A file and the comments at its end; undefined if its lines cannot be assigned to keys. */
function parse(lines: Lines): { readonly root: Block; readonly below: Lines } | undefined {
  const counter = new LineCounter();
  const document = parseDocument(lines.join("\n"), { lineCounter: counter, logLevel: "error" });
  if (document.errors.length > 0 || lines.some((line) => KEEPS_BLANK_LINES.test(line)))
    return undefined;
  try {
    document.toJS({ maxAliasCount: -1 });
  } catch {
    // An alias has no anchor before it.
    return undefined;
  }
  const end = commentsStart(lines, lines.length, 0);
  const root = blockOf({ lines, counter }, { name: "", value: document.contents }, [0, 0, end]);
  return { root, below: lines.slice(end) };
}

function bodyOf({ own, children }: Block): Lines {
  return [...own, ...[...children.values()].flatMap(linesOf)];
}

function linesOf(block: Block | undefined): Lines {
  return block ? [...block.above, ...bodyOf(block)] : [];
}

function mergeLines(base: Lines, mine: Lines, theirs: Lines): Lines {
  return changedSide(base, mine, theirs) ?? conflict(mine, theirs);
}

function mergeBodies(base: Block, mine: Block, theirs: Block): Lines {
  const whole = changedSide(bodyOf(base), bodyOf(mine), bodyOf(theirs));
  if (whole) return whole;
  const namesOf = ({ children }: Block): Lines => [...children.keys()];
  const canMix = [mine, theirs].every(({ indent }) => indent === base.indent);
  const children = canMix
    ? mergeOrder(namesOf(base), namesOf(mine), namesOf(theirs)).flatMap((name) =>
        mergeBlocks(base.children.get(name), mine.children.get(name), theirs.children.get(name)),
      )
    : [];
  // A key that has lost all its children would be null, which neither side has written.
  return children.length > 0
    ? [...mergeLines(base.own, mine.own, theirs.own), ...children]
    : conflict(bodyOf(mine), bodyOf(theirs));
}

function mergeBlocks(base?: Block, mine?: Block, theirs?: Block): Lines {
  return base && mine && theirs
    ? [...mergeLines(base.above, mine.above, theirs.above), ...mergeBodies(base, mine, theirs)]
    : mergeLines(linesOf(base), linesOf(mine), linesOf(theirs));
}

function mergeFiles(base: Lines, mine: Lines, theirs: Lines): Lines | undefined {
  const [old, own, other] = [base, mine, theirs].map(parse);
  if (!old || !own || !other) return undefined;
  const merged = [
    ...mergeBlocks(old.root, own.root, other.root),
    ...mergeLines(old.below, own.below, other.below),
  ];
  // One side may have removed an anchor that the other has begun to use.
  return merged.includes(CONFLICT_START) || parse(merged) ? merged : undefined;
}

/** `base` with the changes of both sides. Where both have changed a key, or a file is not valid, both versions appear between markers. */
export function mergeYaml(base: string, mine: string, theirs: string): string {
  if (mine === base) return theirs;
  const all = [splitLines(base), splitLines(mine), splitLines(theirs)] as const;
  return (changedSide(...all) ?? mergeFiles(...all) ?? conflict(all[1], all[2])).join("\n");
}
