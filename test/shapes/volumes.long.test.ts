import assert from "node:assert/strict";
import { SEED } from "../seed.ts";
import { KINDS } from "./kinds.ts";
import { Tally } from "./tally.ts";
import { Oracle } from "./volumes/oracle.ts";

const HISTORIES = Number(process.env["SKEP_HISTORIES"] ?? 24);

/** Minimum count of each event per 100 histories: about half of the usual count. Only successful commands count. */
const PER_HUNDRED_MIN: Readonly<Record<string, number>> = {
  activate: 17,
  backup: 16,
  "backup expired": 18,
  choose: 25,
  "client killed": 11,
  "damaged archive refused": 6,
  "deploy job": 19,
  "deploy side": 19,
  drain: 10,
  "drain with data": 6,
  "finding names missing rows": 120,
  "leader change": 2,
  "leader killed": 9,
  move: 17,
  "node back": 28,
  "node killed": 15,
  "node lost": 18,
  "node off": 19,
  "node rm": 16,
  "node silent": 10,
  "policy start-empty": 25,
  "policy sticky": 12,
  "policy wait": 12,
  prune: 13,
  recover: 9,
  redeploy: 6,
  restore: 6,
  rollback: 7,
  "scale to 0": 17,
  "scheduled backup": 30,
  "stack rm": 10,
  update: 38,
  "volume rm of unused": 7,
  "volume rm refused": 10,
};

describe("the oracle of volumes", () => {
  it("gives a replica no rows that others write on its former node after the user has chosen another copy", () => {
    const oracle = new Oracle();
    const write = (service: "db" | "side", nodeId: string, seen: number[]) =>
      oracle.noteWrite({ service, slot: 1, nodeId, row: seen.at(-1)!, seen }, []).missing;
    oracle.noteDeploy("db");
    write("db", "w1", [1]);
    oracle.noteChoice({ service: "db", slot: 1 }, "m1");
    write("side", "w1", [1, 2]);
    write("side", "m1", [1, 3]);
    assert.deepEqual(write("db", "m1", [1, 4]), [3]);
  });
});

describe("simulated histories of volumes", function () {
  // The limit only ends a hang. A history computes for about a second, and in the release tests gets a fraction of a core.
  this.timeout(120_000 + HISTORIES * 10_000);

  it(`lose no row, and keep every row visible to its replica, in ${HISTORIES} histories`, async () => {
    const tally = new Tally();
    await KINDS.volumes({ histories: HISTORIES, seed: SEED }, tally);
    // A few dozen histories of a fresh seed may lack any event, so the rates apply to the fixed seed and to long runs.
    // With that seed they vary more, so half of each rate is required.
    const share = HISTORIES >= 500 ? HISTORIES / 100 : SEED === 1 ? HISTORIES / 200 : 0;
    const least = Object.entries(PER_HUNDRED_MIN).map(
      ([what, rate]) => [what, Math.floor(rate * share)] as const,
    );
    assert.deepEqual(tally.rarerThan([["history", HISTORIES], ...least]), []);
    if (process.env["SKEP_HISTORIES"]) process.stdout.write(`        ${tally.toString()}\n`);
  });
});
