import assert from "node:assert/strict";
import { Tally } from "./tally.ts";
import { SEED } from "../seed.ts";
import { BACKUP_FAULTS, BACKUP_OPERATIONS } from "./backups.ts";
import { MOUNTS } from "./defaults/application.ts";
import { BESIDE_DEFAULTS, DEFAULT_OPERATIONS } from "./defaults/operations.ts";
import { WAYS } from "./defaults/ways.ts";
import { EDITS } from "./edits.ts";
import { namesIn } from "./explore.ts";
import { KINDS } from "./kinds.ts";
import { interruptAt } from "./moments.ts";
import { FAULTS, OPERATIONS } from "./operations.ts";
import { hasBackups, SHAPES } from "./shapes.ts";

const HISTORIES = Number(process.env["SKEP_SHAPE_HISTORIES"] ?? 300);
/** The rarest pair of a shape and a step that succeeds is about three times as frequent as this. */
const HISTORIES_PER_PAIR_MAX = 500;

/** The rarest edit that succeeds is about three times as frequent as this. */
const HISTORIES_PER_EDIT_MAX = 75;

const INTERRUPTIONS = [
  "the leader steps down",
  "the leader is killed",
  "the leader's disk is full",
] as const;
/** Each of the interrupted operations has more writes and requests than this. */
const MOMENTS_MIN = 20;
/** From 1,500 histories on, every moment is tried. Below that, the seed chooses some. */
const MOMENT_STRIDE = Math.min(MOMENTS_MIN, Math.ceil(1_500 / HISTORIES));

describe("shapes and operations, with faults", function () {
  // The limit only ends a hang. A history computes for about a second, and in the release tests gets a fraction of a core.
  this.timeout(120_000 + HISTORIES * 10_000);

  it(`lose and hide no row with default settings, in ${HISTORIES} histories`, async () => {
    const tally = new Tally();
    await KINDS.shapes({ histories: HISTORIES, seed: SEED }, tally);
    const least = Math.floor(HISTORIES / HISTORIES_PER_PAIR_MAX);
    const pairs = namesIn(WAYS).flatMap((way) =>
      namesIn(MOUNTS).map((mount) => `${way} with ${mount}`),
    );
    const steps = [...namesIn({ ...DEFAULT_OPERATIONS, ...FAULTS }), ...BESIDE_DEFAULTS];
    const checks = [
      "backup after a night",
      "finding names a waiting replica",
      "replacement",
      "return",
    ];
    const expected = [...pairs, ...steps.map((name) => `database: ${name}`), ...checks];
    assert.deepEqual(
      tally.rarerThan([["history", HISTORIES], ...expected.map((one) => [one, least] as const)]),
      [],
    );
  });

  it(`keep their promises in ${HISTORIES} histories`, async () => {
    const tally = new Tally();
    await KINDS.applications({ histories: HISTORIES, seed: SEED }, tally);
    const least = Math.floor(HISTORIES / HISTORIES_PER_PAIR_MAX);
    const pairs = namesIn(SHAPES).flatMap((shape) =>
      namesIn({
        ...OPERATIONS,
        ...FAULTS,
        ...(hasBackups(SHAPES[shape]) && { ...BACKUP_OPERATIONS, ...BACKUP_FAULTS }),
      }).map((name) => {
        const isRefused = SHAPES[shape].refuses.some((one) => one === name);
        return [`${shape}: ${name}${isRefused ? " refused" : ""}`, least] as const;
      }),
    );
    assert.deepEqual(tally.rarerThan([["history", HISTORIES], ...pairs]), []);
  });

  it(`keep a project's data, backups and site in ${HISTORIES} histories with edits`, async () => {
    const tally = new Tally();
    await KINDS.edits({ histories: HISTORIES, seed: SEED }, tally);
    const least = Math.floor(HISTORIES / HISTORIES_PER_EDIT_MAX);
    const edits = namesIn(EDITS).map((name) => [`project: ${name}`, least] as const);
    assert.deepEqual(tally.rarerThan([["history", HISTORIES], ...edits]), []);
  });

  for (const operation of ["backup create", "backup restore", "backup recover"] as const)
    for (const name of INTERRUPTIONS)
      it(`keep their promises if ${name} at any moment of a ${operation}`, async () => {
        let moment = Math.abs(SEED) % MOMENT_STRIDE;
        while (await interruptAt(operation, { name, moment })) moment += MOMENT_STRIDE;
        assert.ok(moment > MOMENTS_MIN, `it has only ${moment} moments`);
      });
});
