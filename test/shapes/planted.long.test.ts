import assert from "node:assert/strict";
import path from "node:path";
import { plant } from "../sim/mutants/workshop.ts";
import { run } from "../system/swarm-process.ts";
import { PLANTED_BUGS } from "./planted.ts";

/** Ends a search that finds nothing. */
const HISTORIES_MAX = 500;

describe("simulated histories", function () {
  this.timeout(900_000);

  for (const { mutant, invariants, kind, shape = "" } of PLANTED_BUGS)
    it(`of the kind ${kind} find the planted bug that ${mutant.about}`, async () => {
      const workshop = plant(mutant);
      try {
        const main = path.join(workshop.directory, "test/shapes/main.ts");
        const flags = [`--count=${HISTORIES_MAX}`, `--kind=${kind}`, `--shape=${shape}`];
        const args = [main, ...flags, "--no-shrink"];
        const { out, err } = await run(process.execPath, args);
        const [first = "", invariant = ""] = /^violation of (\S+) .*/.exec(out) ?? [];
        assert.ok(invariants.includes(invariant), out + err);
        process.stdout.write(`        ${first}\n`);
      } finally {
        workshop.remove();
      }
    });
});
