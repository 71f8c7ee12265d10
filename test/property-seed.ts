// Loaded before all tests: properties get the seed of the run, and a test that fails prints it.
import * as fc from "fast-check";
import { SEED } from "./seed.ts";

fc.configureGlobal({ seed: SEED });

export const mochaHooks: Mocha.RootHookObject = {
  afterEach(this: Mocha.Context): void {
    const test = this.currentTest;
    if (test?.state === "failed")
      process.stderr.write(`"${test.title}" failed with SKEP_SEED=${SEED}\n`);
  },
};
