import assert from "node:assert/strict";
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { verifyArchive } from "../../contract/volume-archive/archive.ts";
import { systemClock } from "../../lib/clock.ts";
import { systemRandom } from "../../lib/random.ts";
import { openedBySwarm } from "../../manager/backups/swarm-key.ts";
import type { DataModules } from "../../manager/volumes/modules.ts";
import { madeAtMsOf } from "../../node/backup-schedule.ts";
import { VolumeWait } from "../../proto/generated.ts";
import { BackupFiles } from "../../worker/data/backup-files.ts";
import { differences, type Facts } from "./differences.ts";
import {
  factsOf,
  goldenBackups,
  goldenFile,
  goldenStates,
  RELEASES,
  unpackGolden,
} from "./open-golden.ts";
import { readBackup, readState, readStore } from "./read-state.ts";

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

describe("the golden files of 0.6.0", () => {
  it("cover data that 0.5.0 did not store", async () => {
    const expected = {
      "manager-leaderless": [/"removed":\[\{/],
      "manager-project": [/"stack":\[\{/, /"Format\\":4/, /"isIncremental":true/, /"keepWeekly":2/],
      "manager-sealed": [/"keepMonthly":3/, /"id":"vault\.1\/[^"]+\.tar\.enc"/],
    };
    for (const [state, patterns] of Object.entries(expected)) {
      const facts = JSON.stringify(await factsOf(state, "0.6.0"));
      for (const pattern of patterns) assert.ok(pattern.test(facts), `${state}: ${pattern}`);
    }
  });
});

describe("the golden files of 0.7.0", () => {
  it("cover data that 0.6.0 did not store", async () => {
    const expected = {
      "manager-stopped": [/"overlayEncryption":2/, /"backupKey":"\w{64}"/, /"creator":\{/],
      "manager-leaderless": [
        /"formerSites":\[\{/,
        /"intent":\{[^{}]*"action":"stop"/,
        /"separateDirectories":\["/,
        /"displayName":"office"/,
        /"metrics":\{"clients":\["192\.0\.2\.0\/24"/,
        /"makesNoBackups":true/,
        /"startsEmpty":true/,
        /"plainOverlays":true/,
      ],
      "manager-project": [/"state":"done"/, /compose\.yaml@/],
      "manager-sealed": [/"replaced":"vault\.skep-replaced-/],
    };
    for (const [state, patterns] of Object.entries(expected)) {
      const facts = JSON.stringify(await factsOf(state, "0.7.0"));
      for (const pattern of patterns) assert.ok(pattern.test(facts), `${state}: ${pattern}`);
    }
  });

  it("have the WireGuard key that the node has published", async () => {
    const { wireguard, manager } = (await factsOf("manager-stopped", "0.7.0")) as Facts;
    const { publicKey } = wireguard as { readonly publicKey: string };
    assert.ok(JSON.stringify(manager).includes(`"wireguardKey":"${publicKey}"`));
  });

  it("have nightly backups of the state, whose names tell their time: plain ones of a former swarm, and an encrypted one", async () => {
    const { stateBackups } = (await factsOf("manager-locked", "0.7.0")) as {
      readonly stateBackups: readonly { readonly name: string }[];
    };
    const names = stateBackups.map(({ name }) => name);
    assert.match(
      names.join(" "),
      /^(former-state-backups\/\S+Z\.backup )+state-backups\/\S+\.key-\w+\.backup$/,
    );
    for (const name of names) assert.ok(madeAtMsOf(name), name);
  });

  it("have a set on a worker that the key in the manager's state opens", async () => {
    const manager = await unpackGolden("manager-stopped", "0.7.0");
    const stateDir = await unpackGolden("worker-stopped", "0.7.0");
    try {
      const files = new BackupFiles({ stateDir }, { clock: systemClock, random: systemRandom });
      const file = (await files.list("")).find(({ isSealed }) => isSealed);
      assert.ok(file);
      const modules = { store: await readStore(join(manager, "raft"), null) } as DataModules;
      const chunks = (async function* () {
        yield* files.read(file.id, new AbortController().signal);
      })();
      const manifest = await verifyArchive(openedBySwarm(chunks, modules));
      assert.deepEqual([manifest?.volume, manifest?.entries], ["archive", 2]);
    } finally {
      for (const one of [manager, stateDir]) await rm(one, { recursive: true });
    }
  });
});
