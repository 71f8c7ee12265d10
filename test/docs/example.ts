import assert from "node:assert/strict";
import { blockWith } from "./blocks.ts";

const IDS = /\b(?:[a-z\d]{25}|[a-z\d]{12})\b/g;
/** What else differs between two runs: the leader, ages and numbers. Counts such as `2/3` and `2 of 3` are captured, to keep them. */
const VARIES =
  /(\d+(?:\/| (?:out )?of )\d+)|Leader|Reachable|(?:less than a|about an?|\d+) (?:second|minute)s?|\d+(?:\.\d+)?/gi;

/** A code block of a page, of which a test has to use every line. */
export class Example {
  /** What the page shows as its output. */
  readonly output: string;
  readonly #page: string;
  readonly #lines: string[];

  constructor(page: string, text: string, output = "") {
    this.output = output;
    this.#page = page;
    this.#lines = text.split("\n");
  }

  /** Takes the next command. `values` replace placeholders, each of which must be there. */
  next(values: Readonly<Record<string, string>> = {}): string {
    const last = this.#lines.findIndex((line) => !line.endsWith("\\"));
    assert.ok(last >= 0, `the example of ${this.#page} has no further command`);
    let command = this.#lines.splice(0, last + 1).join("\n");
    for (const [placeholder, value] of Object.entries(values)) {
      assert.ok(command.includes(placeholder), `no "${placeholder}" in: ${command}`);
      command = command.replace(placeholder, () => value);
    }
    return command;
  }

  /** Takes all remaining lines: the content of a file, or output. */
  rest(): string {
    assert.notEqual(this.#lines.length, 0, `the example of ${this.#page} has no further line`);
    return `${this.#lines.splice(0).join("\n")}\n`;
  }

  /** Fails if lines are left. */
  assertUsed(): void {
    assert.deepEqual(this.#lines, [], `the test does not run these lines of ${this.#page}`);
  }
}

/**
 * Gives a suite the function that finds the only block of a page with some words. A test fails if it leaves lines of a
 * block unused. accounting.test.ts looks for the calls, so name the function `example` and give it string literals.
 */
export function useExamples(): (page: string, words: string) => Example {
  const taken: Example[] = [];
  afterEach(function () {
    const examples = taken.splice(0);
    if (this.currentTest?.state === "passed") for (const one of examples) one.assertUsed();
  });
  return (page, words) => {
    const { text, output } = blockWith(page, words);
    const example = new Example(page, text, output);
    taken.push(example);
    return example;
  };
}

/** Asserts that `output` is what a page shows, apart from the width of columns and what the global pattern `varies` matches. */
export function assertShows(output: string, shown: string, varies?: RegExp): void {
  const normal = (text: string): string =>
    (varies ? text.replace(varies, "…") : text).replaceAll(/ +/g, " ").trim();
  assert.equal(normal(output), normal(shown));
}

/** Asserts that `output` has each line of a page's excerpt, in any order. `…` stands for any text; ages, IDs and numbers other than counts may differ. */
export function assertHasExcerpt(output: string, excerpt: string): void {
  const normal = (text: string): string =>
    text.replace(IDS, "#").replace(VARIES, "#$1").replaceAll(/\s+/g, " ").trim();
  const printed = output.split("\n").map(normal);
  const missing = excerpt.split("\n").filter((line) => {
    const parts = line.split("…").map(normal);
    return !printed.some((one) => parts.every((part) => one.includes(part)));
  });
  assert.deepEqual(missing, [], `the page shows lines that are not in:\n${output}`);
}
