/** For `mocha --require`: prints the longest block of the event loop after each file, or without `--parallel` after all. */
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { watchBlocks } from "../blocks.ts";

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "skep-blocks-"));
process.once("exit", () => fs.rmSync(directory, { recursive: true }));
const longest = watchBlocks(directory);

export const mochaHooks = {
  afterAll(this: Mocha.Context): void {
    const titles = this.test?.parent?.suites.map(({ title }) => title).join("; ");
    const { of, ms } = longest();
    process.stderr.write(`longest block (${of}): ${ms} ms of CPU time, in: ${titles}\n`);
  },
};
