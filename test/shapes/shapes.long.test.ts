import assert from "node:assert/strict";
import { Tally } from "../histories/history.ts";
import { SEED } from "../seed.ts";
import { explore, namesIn } from "./explore.ts";
import { FAULTS, OPERATIONS } from "./operations.ts";
import { SHAPES } from "./shapes.ts";

const HISTORIES = Number(process.env["SKEP_SHAPE_HISTORIES"] ?? 300);
/** The rarest pair of a shape and a step that succeeds is about three times as frequent as this. */
const HISTORIES_PER_PAIR_MAX = 500;

describe("shapes and operations, with faults", function () {
  this.timeout(120_000 + HISTORIES * 2_000);

  it(`keep their promises in ${HISTORIES} histories`, async () => {
    const tally = new Tally();
    await explore({ histories: HISTORIES, seed: SEED }, tally);
    const least = Math.floor(HISTORIES / HISTORIES_PER_PAIR_MAX);
    const pairs = namesIn(SHAPES).flatMap((shape) =>
      namesIn({ ...OPERATIONS, ...FAULTS }).map((name) => {
        const isRefused = SHAPES[shape].refuses.some((one) => one === name);
        return [`${shape}: ${name}${isRefused ? " refused" : ""}`, least] as const;
      }),
    );
    assert.deepEqual(tally.rarerThan([["history", HISTORIES], ...pairs]), []);
  });

  it("depend only on their seed", async () => {
    const tallies = [new Tally(), new Tally()];
    for (const tally of tallies) await explore({ histories: 3, seed: SEED }, tally);
    assert.equal(String(tallies[0]), String(tallies[1]));
  });
});
