import assert from "node:assert/strict";
import path from "node:path";
import { plant } from "../sim/mutants/workshop.ts";
import { run } from "../system/swarm-process.ts";
import { PLANTED_BUGS, PLANTED_IN_EDITS } from "./planted.ts";

/** Ends a search that finds nothing. */
const HISTORIES_MAX = 500;

const SEARCHES = [
  ...PLANTED_BUGS.map((bug) => ({ ...bug, flag: `--shape=${bug.shape}` })),
  ...PLANTED_IN_EDITS.map((bug) => ({ ...bug, flag: "--edits" })),
];

describe("shapes and operations", function () {
  this.timeout(900_000);

  for (const { mutant, invariants, flag } of SEARCHES)
    it(`find the planted bug that ${mutant.about}`, async () => {
      const workshop = plant(mutant);
      try {
        const main = path.join(workshop.directory, "test/shapes/main.ts");
        const args = ["--import=tsx", main, `--count=${HISTORIES_MAX}`, flag, "--no-shrink"];
        const { out, err } = await run(process.execPath, args);
        const [first = "", invariant = ""] = /^violation of (\S+) .*/.exec(out) ?? [];
        assert.ok(invariants.includes(invariant), out + err);
        process.stdout.write(`        ${first}\n`);
      } finally {
        workshop.remove();
      }
    });
});
