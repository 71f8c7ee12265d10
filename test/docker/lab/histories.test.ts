import assert from "node:assert/strict";
import { explore, type Exploration } from "../../shapes/volumes/explore.ts";
import { Tally } from "../../shapes/tally.ts";
import { HISTORY_LAB, onMachines } from "../../shapes/volumes/lab-world.ts";
import { useLab } from "../../lab/lab.ts";
import { SEED } from "../../seed.ts";

const HISTORIES = Number(process.env["SKEP_MACHINE_HISTORIES"] ?? 30);

/** Minimum number of successes of each kind in 30 histories. */
const PER_THIRTY_MIN = [
  ["row", 500],
  ["move", 2],
  ["backup", 2],
  ["choose", 2],
  ["node back", 2],
  ["scale to 0", 2],
] as const;

describe("histories of volumes on whole machines", function () {
  this.timeout(HISTORIES * 300_000);
  const lab = useLab(HISTORY_LAB);

  it(`lose no row, and hide none from its replica, in ${HISTORIES} histories`, async () => {
    const tally = new Tally();
    const inWorld: Exploration["inWorld"] = (setup, use) => onMachines(lab, setup, use);
    const episodes = { minLength: 2, maxLength: 2 };
    await explore(
      { histories: HISTORIES, seed: SEED, shrinks: false, episodes, isSimulated: false, inWorld },
      tally,
    );
    process.stdout.write(`        ${tally.toString()}\n`);
    const least = PER_THIRTY_MIN.map(
      ([what, count]) => [what, Math.floor((count * HISTORIES) / 30)] as const,
    );
    assert.deepEqual(tally.rarerThan([["history", HISTORIES], ...least]), []);
  });
});
