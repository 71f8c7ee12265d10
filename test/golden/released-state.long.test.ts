import assert from "node:assert/strict";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { VolumeWait } from "../../proto/generated.ts";
import {
  factsOf,
  goldenBackups,
  goldenFile,
  goldenStates,
  RELEASES,
  unpackGolden,
} from "./open-golden.ts";
import { readBackup, readState } from "./read-state.ts";

type Facts = Readonly<Record<string, unknown>>;

const isObject = (value: unknown): value is Facts => typeof value === "object" && value !== null;

/** Whether a field has an empty value. */
function isEmpty(value: unknown): boolean {
  return isObject(value) ? Object.keys(value).length === 0 : !value;
}

/**
 * The fields of `found` that differ from what the release has read. Fields that are new since then must be empty.
 */
function differences(found: unknown, fact: unknown, path = ""): readonly string[] {
  if (!isObject(found) || !isObject(fact))
    return Object.is(found, fact) ? [] : [`${path}: ${String(found)} and not ${String(fact)}`];
  const added = Object.keys(found)
    .filter((key) => !(key in fact) && !isEmpty(found[key]))
    .map((key) => `${path}.${key} is new, and not empty`);
  const old = Object.keys(fact).flatMap((key) =>
    differences(found[key], fact[key], `${path}.${key}`),
  );
  return [...added, ...old];
}

for (const release of RELEASES)
  describe(`the state written by release ${release}`, () => {
    for (const name of goldenStates(release))
      it(`opens intact: ${name}`, async () => {
        const directory = await unpackGolden(name, release);
        try {
          assert.deepEqual(
            differences(await readState(directory), await factsOf(name, release)),
            [],
          );
        } finally {
          await rm(directory, { recursive: true });
        }
      });

    for (const name of goldenBackups(release))
      it(`opens intact: ${name}.backup`, async () => {
        const found = await readBackup(goldenFile(`${name}.backup`, release));
        assert.deepEqual(differences(found, await factsOf(name, release)), []);
      });
  });

describe("the golden files of 0.2.0", () => {
  it("cover data that 0.1.0 did not store", async () => {
    assert.deepEqual(goldenBackups("0.2.0").toSorted(), ["encrypted", "plain"]);
    const { changes, networks } = (await factsOf("manager-killed", "0.2.0")) as Facts;
    assert.match(JSON.stringify(changes), /"kind":"join-token".*"broken":""/);
    assert.match(JSON.stringify(networks), /10\.21\.0\.0\/24/);
    const directory = await unpackGolden("manager-locked", "0.2.0");
    try {
      const key = await readFile(join(directory, "certificates/swarm-node.key"), "utf8");
      assert.match(key, /^skep .* 2\n/);
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});

describe("the golden files of 0.4.0", () => {
  it("cover data that 0.3.0 did not store", async () => {
    const stopped = JSON.stringify(await factsOf("manager-stopped", "0.4.0"));
    const leaderless = JSON.stringify(await factsOf("manager-leaderless", "0.4.0"));
    const lists =
      "volumeCopy team quota roleBinding accessToken identityProvider sidecars preStart postStart backups";
    for (const name of lists.split(" ")) assert.ok(stopped.includes(`"${name}":[{`), name);
    for (const name of ["readiness", "liveness", "backupStatus", "manifest"])
      assert.ok(stopped.includes(`"${name}":{`), name);
    assert.ok(stopped.includes(`"volumeWait":${VolumeWait.SHARED}`));
    assert.match(leaderless, /"accessPort":\{.*"receiver":\[\{.*"notifications":.*"quorum-lost"/);
  });
});

describe("the golden files of 0.5.0", () => {
  it("cover data that 0.4.0 did not store", async () => {
    const lists = {
      "manager-stopped": ["directory"],
      "manager-leaderless": ["proxy", "sites"],
      "manager-project": ["offsite", "dataOperation"],
    };
    for (const [state, names] of Object.entries(lists)) {
      const facts = JSON.stringify(await factsOf(state, "0.5.0"));
      for (const name of names) assert.ok(facts.includes(`"${name}":[{`), `${state}: ${name}`);
    }
    const { backups, generations } = (await factsOf("manager-project", "0.5.0")) as Facts;
    assert.equal(JSON.stringify(backups).match(/"id":"wiki_db\.1\//g)?.length, 4);
    assert.match(JSON.stringify(generations), /"wiki_wal"/);
  });
});
