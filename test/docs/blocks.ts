/** Reads the code blocks of the project's Markdown pages. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";

/** The checkout. */
export const ROOT: string = path.join(import.meta.dirname, "..", "..");

const FENCE = /^ *(`{3,}|~{3,})/;
/** Opens the output of the block before it. */
const OUTPUT = '```text title="Output"';
const INDENTED = /^(?: {4}|\t)/;

/** A fenced or indented code block. */
export interface Block {
  /** Number of its first line in the page, from 1. */
  readonly line: number;
  /** Without fences and indentation. */
  readonly text: string;
  /** What the page shows as its output. */
  readonly output?: string;
}

/** The code blocks of a Markdown text. A paragraph that a nested list indents by four spaces counts as one. */
export function blocksIn(markdown: string): readonly Block[] {
  const lines = markdown.split("\n");
  const blocks: Block[] = [];
  const find = (from: number, isEnd: (line: string) => boolean): number => {
    const found = lines.findIndex((line, i) => i >= from && isEnd(line));
    return found < 0 ? lines.length : found;
  };
  let lastEnd = 0;
  for (let at = 0; at < lines.length; at++) {
    const line = lines[at] ?? "";
    const [, fence] = FENCE.exec(line) ?? [];
    const continuesParagraph = !/^(?:\s*$|#|<!--)/.test(lines[at - 1] ?? "");
    if (fence) {
      const end = find(at + 1, (one) => one.trim().startsWith(fence));
      const text = dedent(lines.slice(at + 1, end));
      if (line.trim() === OUTPUT) {
        const example = blocks.pop();
        const isAdjacent = lines.slice(lastEnd, at).join("").trim() === "";
        assert.ok(
          example && !example.output && isAdjacent,
          `this output follows no example:\n${text}`,
        );
        blocks.push({ ...example, output: text });
      } else blocks.push({ line: at + 2, text });
      lastEnd = end + 1;
      at = end;
    } else if (INDENTED.test(line) && line.trim() !== "" && !continuesParagraph) {
      const end = find(at, (one) => one.trim() !== "" && !INDENTED.test(one));
      blocks.push({ line: at + 1, text: dedent(lines.slice(at, end)) });
      lastEnd = end;
      at = end - 1;
    }
  }
  return blocks;
}

function dedent(lines: readonly string[]): string {
  const indents = lines.map((line) => line.search(/\S/)).filter((indent) => indent >= 0);
  const common = Math.min(...indents);
  return lines
    .map((line) => line.slice(common))
    .join("\n")
    .trimEnd();
}

/** The anchor of a heading, as on GitHub. */
export function anchorOf(heading: string): string {
  return heading
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{N} _-]/gu, "")
    .replaceAll(" ", "-");
}

/**
 * The code blocks of a page, by its path in the checkout. `PATH#a,b` selects those in the sections with these anchors, which
 * are the parts between two `##` headings. `top` is the part before the first.
 */
export function blocksOf(page: string): readonly Block[] {
  const [file = "", wanted] = page.split("#");
  const markdown = fs.readFileSync(path.join(ROOT, file), "utf8");
  if (wanted === undefined) return blocksIn(markdown);
  let section = "top";
  const sections = markdown
    .split("\n")
    .map((line) => (section = line.startsWith("## ") ? anchorOf(line.slice(3)) : section));
  const anchors = wanted.split(",");
  for (const anchor of anchors) assert.ok(sections.includes(anchor), `${file} has no #${anchor}`);
  return blocksIn(markdown).filter(({ line }) => anchors.includes(sections[line - 1] ?? ""));
}

/** The only block of a page that contains `words`. */
export function blockWith(page: string, words: string): Block {
  const [block, ...others] = blocksOf(page).filter(({ text }) => text.includes(words));
  assert.ok(block, `no block of ${page} contains "${words}"`);
  assert.equal(others.length, 0, `several blocks of ${page} contain "${words}"`);
  return block;
}
