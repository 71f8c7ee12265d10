import assert from "node:assert/strict";
import { mkdtemp, readdir, readFile, rename, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseIdentity } from "../../ca/identity.ts";
import { KeyStore } from "../../ca/key-store.ts";
import { systemClock } from "../../lib/clock.ts";
import { isSwarmError, type ErrorReason } from "../../lib/errors.ts";
import { parseUnlockKey } from "../../contract/unlock-key.ts";
import type { TlsMaterial } from "../../proto/node-tls.ts";
import { createTestCa, type TestCa } from "../fakes/certificates.ts";
import { assertError, errorWith } from "../assert-error.ts";

describe("key store", () => {
  let ca: TestCa;
  let stateDirectory: string;
  let store: KeyStore;
  let first: TlsMaterial;
  let second: TlsMaterial;
  let now: number;
  const path = (name: string): string => join(stateDirectory, "certificates", name);

  async function refused(reason: ErrorReason, ...mentions: readonly string[]): Promise<void> {
    await assert.rejects(store.load(), (error) => {
      assert.ok(isSwarmError(error, "failed-precondition"), String(error));
      assertError(error, { reason, mentions });
      assert.doesNotMatch(error.message, /PRIVATE/);
      return true;
    });
  }

  before(async () => {
    ca = await createTestCa();
    first = await ca.issue();
    second = await ca.issue();
  });

  beforeEach(async () => {
    stateDirectory = await mkdtemp(join(tmpdir(), "skep-keys-"));
    now = systemClock.now();
    store = new KeyStore({ stateDirectory }, { clock: { now: () => now } });
  });

  afterEach(() => rm(stateDirectory, { recursive: true }));

  it("is empty at first, and returns the last saved identity", async () => {
    assert.equal(await store.load(), null);
    await store.save(first);
    assert.deepEqual(await store.load(), first);
    await store.save(second);
    assert.deepEqual(await store.load(), second);
  });

  it("makes the key readable only by its owner, and uses swarm mode's file names", async () => {
    await store.save(first);
    const names = ["swarm-node.crt", "swarm-node.key", "swarm-root-ca.crt"];
    assert.deepEqual((await readdir(join(stateDirectory, "certificates"))).sort(), names);
    const modes = await Promise.all(
      names.map(async (name) => (await stat(path(name))).mode & 0o777),
    );
    assert.deepEqual(modes, [0o644, 0o600, 0o644]);
  });

  describe("of a locked manager", () => {
    const one = new Uint8Array(32).fill(1);
    const other = new Uint8Array(32).fill(2);
    const keyFile = (): Promise<string> => readFile(path("swarm-node.key"), "utf8");
    const opened = (unlockKey?: Uint8Array): Promise<TlsMaterial | null> =>
      new KeyStore({ stateDirectory, unlockKey }, { clock: { now: () => now } }).load();

    it("seals the key with the current unlock key, and stores it in clear without one", async () => {
      await store.save(first);
      assert.equal(await store.lock(one), true, "it lay there in clear");
      assert.match(await keyFile(), /^skep node key 2\n-----BEGIN ENCRYPTED PRIVATE KEY-----\n/);
      assert.equal((await stat(path("swarm-node.key"))).mode & 0o777, 0o600);
      assert.deepEqual(await store.load(), first);
      assert.equal(await store.lock(other), false);
      for (const wrong of [one, undefined])
        await assert.rejects(
          opened(wrong),
          errorWith({ reason: "key-sealed", mentions: ["swarm-node.key", "swarm unlock-key"] }),
        );
      assert.deepEqual(await opened(other), first);
      assert.equal(await store.lock(null), false);
      assert.deepEqual(await opened(), first);
      assert.deepEqual(await opened(one), first, "a key is no mistake where nothing is sealed");
    });

    it("seals later keys and the pending key of the next certificate", async () => {
      await store.save(first);
      await store.lock(one);
      const before = await keyFile();
      assert.equal(await store.lock(one), false);
      assert.equal(await keyFile(), before, "what is as it should be stays");
      const next = await store.nextKey();
      assert.match(await readFile(path("swarm-node.key.next"), "utf8"), /ENCRYPTED/);
      assert.equal(await store.nextKey(), next);
      await store.save(second);
      assert.match(await keyFile(), /ENCRYPTED/);
      assert.deepEqual(await opened(one), second);
    });

    it("opens keys sealed by the first version that supported sealing", async () => {
      const golden = join(import.meta.dirname, "../golden/node-key-2");
      const unlockKey = parseUnlockKey((await readFile(join(golden, "unlock-key"), "utf8")).trim());
      const pem = await readFile(join(golden, "certificates/swarm-node.crt"), "utf8");
      const issued = parseIdentity(pem).notBeforeMs;
      const options = { stateDirectory: golden, unlockKey };
      const material = await new KeyStore(options, { clock: { now: () => issued } }).load();
      assert.match(material?.key ?? "", /^-----BEGIN PRIVATE KEY-----/);
    });

    it("removes unencrypted files left beside the key by a crash", async () => {
      await store.save(first);
      for (const name of ["swarm-node.key.next", "swarm-node.key.new", "swarm-node.key.next.new"])
        await writeFile(path(name), second.key);
      await store.lock(one);
      const names = ["swarm-node.crt", "swarm-node.key", "swarm-root-ca.crt"];
      assert.deepEqual((await readdir(join(stateDirectory, "certificates"))).toSorted(), names);
    });
  });

  it("completes a renewal that crashed between writing the certificate and the key", async () => {
    await store.save(first);
    await store.save(second);
    await rename(path("swarm-node.key"), path("swarm-node.key.next"));
    await writeFile(path("swarm-node.key"), first.key);
    assert.deepEqual(await store.load(), second);
    assert.deepEqual(await store.load(), second);
    assert.ok(
      !(await readdir(join(stateDirectory, "certificates"))).includes("swarm-node.key.next"),
    );
  });

  it("keeps the old pair after a crash before the new certificate was written", async () => {
    await store.save(first);
    await writeFile(path("swarm-node.key.next"), second.key);
    assert.deepEqual(await store.load(), first);
    await store.save(second);
    assert.deepEqual(await store.load(), second);
  });

  it("keeps the pending key until its certificate is saved", async () => {
    await store.save(first);
    const next = await store.nextKey();
    assert.equal(await store.nextKey(), next);
    assert.equal((await stat(path("swarm-node.key.next"))).mode & 0o777, 0o600);
    assert.deepEqual(await store.load(), first, "the node goes on with the one it has");
    await store.save(second);
    assert.notEqual(await store.nextKey(), next);
    await writeFile(path("swarm-node.key.next"), "nonsense");
    assert.match(await store.nextKey(), /PRIVATE KEY/);
  });

  it("is empty after a crash before the first certificate was written", async () => {
    await store.save(first);
    await rename(path("swarm-node.key"), path("swarm-node.key.next"));
    await rm(path("swarm-node.crt"));
    assert.equal(await store.load(), null);
  });

  it("names a missing file and the next step", async () => {
    for (const name of ["swarm-node.crt", "swarm-node.key", "swarm-root-ca.crt"]) {
      await store.save(first);
      await rm(path(name));
      await refused("file-missing", name, "swarm leave --force");
    }
  });

  it("rejects a mismatched key, certificate and roots", async () => {
    await store.save(first);
    await writeFile(path("swarm-node.key"), second.key);
    await refused("key-mismatch", "swarm-node.key");
    await writeFile(path("swarm-node.key"), "nonsense");
    await refused("key-mismatch", "swarm-node.key");
    await store.save(first);
    await writeFile(path("swarm-node.crt"), "nonsense");
    await refused("file-unreadable", "swarm-node.crt");
    await store.save({ ...first, roots: (await createTestCa()).root.certificate });
    await refused("certificate-untrusted", "swarm-root-ca.crt");
  });

  it("rejects an expired certificate, unless configured to accept it", async () => {
    await store.save(first);
    now += 25 * 3_600_000;
    await refused("certificate-expired", "swarm leave --force");
    assert.deepEqual(await store.load("accept"), first);
  });

  it("rejects a certificate that is not yet valid, unless configured to accept it", async () => {
    await store.save(first);
    now -= 2 * 3_600_000;
    await refused("certificate-not-yet-valid", new Date(now).toUTCString());
    assert.deepEqual(await store.load("accept"), first);
  });

  it("reports why a file cannot be read", async () => {
    await writeFile(join(stateDirectory, "certificates"), "");
    await refused("file-unreadable", "ENOTDIR");
  });
});
