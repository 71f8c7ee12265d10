import assert from "node:assert/strict";
import { blockWith } from "./blocks.ts";

const PROMPT = "$ ";

/** A code block of a page, of which a test has to use every line. */
export class Example {
  readonly #page: string;
  readonly #lines: string[];

  constructor(page: string, text: string) {
    this.#page = page;
    this.#lines = text.split("\n");
  }

  /** Takes the next command, without a prompt. `values` replace placeholders, each of which must be there. */
  next(values: Readonly<Record<string, string>> = {}): string {
    const last = this.#lines.findIndex((line) => !line.endsWith("\\"));
    assert.ok(last >= 0, `the example of ${this.#page} has no further command`);
    let command = this.#lines.splice(0, last + 1).join("\n");
    if (command.startsWith(PROMPT)) command = command.slice(PROMPT.length);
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
    const example = new Example(page, blockWith(page, words).text);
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
