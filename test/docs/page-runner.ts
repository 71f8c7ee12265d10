import assert from "node:assert/strict";
import type { Site } from "../lab/site.ts";
import { blocksOf } from "./blocks.ts";

/** Runs the examples of a page in their order, each line on the machine that its prompt names. */
export class PageRunner {
  /** The blocks that have not run yet. */
  readonly left: string[];
  readonly #site: () => Site;

  constructor(page: string, site: () => Site) {
    this.left = blocksOf(page).map(({ text }) => text);
    this.#site = site;
  }

  /** Runs the next block, with the `.deb` that the machine has; resolves to its output. */
  async next(): Promise<string> {
    const block = this.left.shift() ?? assert.fail("the page has no further example");
    let output = "";
    for (const line of block.split("\n")) {
      const [, prompt = "", command = ""] = /^(\w+)# (.+)$/.exec(line) ?? assert.fail(line);
      const machine = this.#site().machine(prompt);
      output += await machine.run(command.replace(/skep_\S+\.deb/, "skep_*.deb"));
    }
    return output;
  }
}
