import assert from "node:assert/strict";
import { Tally } from "./tally.ts";
import { SEED } from "../seed.ts";
import { BACKUP_OPERATIONS } from "./backups.ts";
import { MOUNTS } from "./defaults/application.ts";
import { DEFAULT_OPERATIONS } from "./defaults/operations.ts";
import { WAYS } from "./defaults/ways.ts";
import { EDITS } from "./edits.ts";
import { namesIn, play } from "./explore.ts";
import { FOUND } from "./found.ts";
import { GOING_BACK } from "./going-back.ts";
import type { Step } from "./history.ts";
import { kindNamed, KINDS } from "./kinds.ts";
import { OPERATIONS, type OperationName } from "./operations.ts";
import { hasBackups, SHAPES } from "./shapes.ts";

/** shapes.long.test.ts runs more. */
const HISTORIES = 3;
const HISTORIES_WITH_EDITS = 2;

/** What returns the application to its usual state after an operation, so that the next one finds it whole. */
const UNDONE_BY: Partial<Record<OperationName, OperationName>> = {
  "update to a missing image": "service rollback",
  "update to a release that crashes": "stack rollback",
  "update with a failing migration": "stack rollback",
  scale: "scale",
  drain: "activate",
  "drain with --force": "activate",
};

function calmStep<Name extends string>(name: Name): Step<Name> {
  return { name, pick: 0, lastsMs: 5_000, pauseMs: "until calm" };
}

/** Every operation, and none of the faults. */
const TOUR = namesIn(OPERATIONS)
  .filter((name) => UNDONE_BY[name] || !Object.values(UNDONE_BY).includes(name))
  .flatMap((name) => [name, UNDONE_BY[name] ?? []].flat())
  .map(calmStep);

describe("shapes and operations", () => {
  for (const shape of namesIn(SHAPES).filter((one) => !hasBackups(SHAPES[one])))
    it(`keep their promises in every operation, for the shape: ${shape}`, async () => {
      const tally = new Tally();
      await play({ shape, policy: "wait", seed: 1 }, TOUR, tally);
      const refused: readonly OperationName[] = SHAPES[shape].refuses;
      const outcomes = namesIn(OPERATIONS).map(
        (name) => [`${shape}: ${name}${refused.includes(name) ? " refused" : ""}`, 1] as const,
      );
      assert.deepEqual(tally.rarerThan(outcomes), []);
    });

  it("keep their promises in every operation on sets of backups", async () => {
    const tally = new Tally();
    const shape = "services with backups";
    const names = namesIn(BACKUP_OPERATIONS);
    await play({ shape, policy: "wait", seed: 1 }, names.map(calmStep), tally);
    assert.deepEqual(tally.rarerThan(names.map((name) => [`${shape}: ${name}`, 1])), []);
  });

  for (const policy of ["wait", "start-empty"] as const)
    for (const name of namesIn(GOING_BACK).filter((one) => one !== "volume prune"))
      it(`lose no row if a replica has moved, and then: ${name}, with the policy ${policy}`, async () => {
        const tally = new Tally();
        const shape = "database with two volumes";
        const steps = ["move", name, "volume prune", "move", "volume prune"] as const;
        await play({ shape, policy, seed: 1 }, steps.map(calmStep), tally);
        assert.deepEqual(tally.rarerThan(steps.map((one) => [`${shape}: ${one}`, 1])), []);
      });

  it("keep a replica's place while the disks are asked where its data is", async () => {
    const back = { ...calmStep("the manager is put back to a snapshot"), pauseMs: 3_000 };
    const steps = [back, calmStep("scale")];
    await assert.doesNotReject(
      play({ shape: "quorum of three", policy: "wait", seed: 1 }, steps, new Tally()),
    );
  });

  it("follow a move that was made after the versions have gone back", async () => {
    const names = [
      "swarm backup state restore",
      "move",
      "the manager is put back to a snapshot",
      "move",
      "swarm backup state restore",
    ] as const;
    const steps = names.map(calmStep);
    const setup = { shape: "database with two volumes", policy: "wait", seed: 1 } as const;
    await assert.doesNotReject(play(setup, steps, new Tally()));
  });

  for (const [title, { setup, steps }] of Object.entries(FOUND))
    it(`keep their promises if ${title}`, async () => {
      const named = steps.map(([name, pick, lastsMs, pauseMs]) => ({
        name,
        pick,
        lastsMs,
        pauseMs,
      }));
      await assert.doesNotReject(play(setup, named, new Tally()));
    });

  it(`keep their promises in ${HISTORIES} random histories with faults`, async () => {
    const tally = new Tally();
    await KINDS.applications({ histories: HISTORIES, seed: SEED }, tally);
    assert.deepEqual(tally.rarerThan([["history", HISTORIES]]), []);
  });

  it("bring no database back under its first name, beside itself, in a rollback over several renames", async () => {
    const steps = (
      [
        ["rename the folder", 59, 25000, 30000],
        ["restart of swarmd", 27, 10000, 20],
        ["rename a service and the directory", 15, 2000, 12000],
        ["exchange two names", 9, 40000, 500],
        ["rename a volume", 22, 2000, 1500],
        ["edit, and roll back", 35, 2000, 3000],
        ["rename the folder", 23, 70000, 6000],
      ] as const
    ).map(([name, pick, lastsMs, pauseMs]) => ({ name, pick, lastsMs, pauseMs }));
    const tally = new Tally();
    await play({ shape: "project", policy: "wait", seed: 83811325 }, steps, tally);
    assert.match(String(tally), /edit, and roll back refused 1/);
  });

  it("keep a project's data, backups and site through every edit", async () => {
    const tally = new Tally();
    const names = namesIn(EDITS);
    // Each edit is a person's, and comes while the last one is still being rolled out.
    const steps = names.map((name) => ({ ...calmStep(name), pick: 1, pauseMs: 6_000 }));
    await play({ shape: "project", policy: "wait", seed: 2 }, steps, tally);
    const answers = ["data", "writer", "name"].map((one) => `answer: ${one}`);
    const expected = [...names.map((name) => `project: ${name}`), ...answers];
    assert.deepEqual(tally.rarerThan(expected.map((one) => [one, 1])), []);
  });

  it(`keep them in ${HISTORIES_WITH_EDITS} random histories with edits and faults`, async () => {
    const tally = new Tally();
    await KINDS.edits({ histories: HISTORIES_WITH_EDITS, seed: SEED }, tally);
    assert.deepEqual(tally.rarerThan([["history", HISTORIES_WITH_EDITS]]), []);
  });
});

describe("a database with default settings", () => {
  const setup = {
    shape: "database",
    policy: "wait",
    constraint: "node.role==worker",
    seed: 1,
  } as const;
  const ways = namesIn(WAYS);

  for (const [at, mount] of namesIn(MOUNTS).entries()) {
    const way = ways[(at + 2) % ways.length]!;
    it(`keeps its rows through a restart, a cut and a reboot: ${way} with ${mount}`, async () => {
      const tally = new Tally();
      const cut = { ...calmStep("a node is silent"), lastsMs: 40_000 };
      await play(
        { ...setup, way, mount },
        [calmStep("restart with --force"), cut, calmStep("reboot")],
        tally,
      );
      assert.deepEqual(tally.rarerThan([["finding names a waiting replica", 1]]), []);
    });
  }

  it("keeps them through every operation, if it saves them only when it stops", async () => {
    const tally = new Tally();
    const names = namesIn(DEFAULT_OPERATIONS);
    const steps = ["reboot" as const, ...names].flatMap((name) =>
      name.includes("drain") ? [name, "activate" as const] : name,
    );
    const shape = "database that saves when it stops";
    await play(
      { ...setup, shape, constraint: "", way: "docker stack deploy", mount: "volume of the image" },
      steps.map(calmStep),
      tally,
    );
    assert.deepEqual(tally.rarerThan(names.map((name) => [`${shape}: ${name}`, 1])), []);
  });
});

describe("simulated histories", () => {
  for (const kind of namesIn(KINDS))
    it(`of the kind ${kind} depend only on their seed`, async () => {
      const tallies = [new Tally(), new Tally()];
      for (const tally of tallies) await kindNamed(kind)({ histories: 1, seed: SEED }, tally);
      assert.equal(String(tallies[0]), String(tallies[1]));
    });
});
