import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { cp, mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseIdentity } from "../../ca/identity.ts";
import { isSealed, isSealedBy, sealKey, unsealKey } from "../../ca/sealed-key.ts";
import { call } from "../../tools/demo/api.ts";
import { systemClock } from "../../lib/clock.ts";
import { openLog } from "../../lib/log.ts";
import { parseUnlockKey, unlockKeyText } from "../../contract/unlock-key.ts";
import type { SavedMembership } from "../../node/state-dir.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { isLocked } from "../raft/shell/keys/is-locked.ts";
import { ageCertificate, storedCluster } from "../fakes/aged-certificate.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

const { signal } = new AbortController();
/** Time limit for a call; the machine may be busy. */
const CALL_LIMIT_MS = 100_000;
const YEAR_MS = 365 * 24 * 3_600_000;

describe("a manager started again without a usable certificate", () => {
  let dir: string;
  let swarmd: Swarmd | undefined;
  let saved: SavedMembership;
  let lines: string[];
  const file = (name: string): string => join(dir, "certificates", name);
  const api = <T>(method: "GET" | "POST", path: string, body?: unknown): Promise<T> =>
    call<T>(join(dir, "swarm.sock"), method, path, body, CALL_LIMIT_MS);

  async function start(clock = systemClock): Promise<Swarmd> {
    const destination = { write: (line: string): unknown => lines.push(line) };
    swarmd = await openLocalSwarmd(dir, {}, { log: openLog({ destination }), clock });
    await swarmd.node.resume(signal);
    return swarmd;
  }

  async function stop(): Promise<void> {
    await swarmd?.stop();
    swarmd = undefined;
  }

  /** Log entries about certificates that the manager issued itself. */
  function certified(): readonly { readonly reason: string; readonly nodeId: string }[] {
    const entries = lines.map((line) => JSON.parse(line) as { msg: string; reason: string });
    const own = entries.filter(({ msg }) => /made itself a new certificate/.test(msg));
    return own as unknown as readonly { reason: string; nodeId: string }[];
  }

  async function isItself(reason: RegExp): Promise<void> {
    assert.equal(swarmd?.node.localState().state, "active");
    assert.equal(certified().length, 1, lines.join(""));
    assert.equal(certified()[0]?.nodeId, saved.nodeId);
    assert.match(certified()[0]?.reason ?? "", reason);
    const identity = parseIdentity(await readFile(file("swarm-node.crt"), "utf8"));
    const { nodeId, clusterId, role } = identity;
    assert.deepEqual([nodeId, clusterId, role], [saved.nodeId, saved.clusterId, "manager"]);
    assert.ok(identity.notAfterMs > systemClock.now());
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-certificate-"));
    lines = [];
    await start();
    await api("POST", "/swarm/init", AT_OWN_ADDRESS);
    saved = JSON.parse(await readFile(join(dir, "node.json"), "utf8")) as SavedMembership;
  });

  afterEach(async () => {
    await stop();
    await rm(dir, { recursive: true });
  });

  it("issues itself a new one when the old one is expired, missing or damaged", async () => {
    const { ID } = await api<{ ID: string }>("POST", "/configs/create", {
      Name: "c",
      Data: "eA==",
    });
    await stop();
    await ageCertificate(dir, await storedCluster(dir));
    const losses: readonly [() => Promise<unknown>, RegExp][] = [
      [() => Promise.resolve(), /expired at/],
      [() => rm(file("swarm-node.crt")), /swarm-node\.crt is missing/],
      [() => writeFile(file("swarm-node.key"), "nonsense"), /is not the key of/],
      [() => writeFile(file("swarm-root-ca.crt"), ""), /swarm-root-ca\.crt is missing/],
      [() => rm(join(dir, "certificates"), { recursive: true }), /has no certificate of node/],
    ];
    for (const [lose, reason] of losses) {
      await lose();
      lines = [];
      await start();
      await isItself(reason);
      assert.equal((await api<{ ID: string }>("GET", "/configs/c")).ID, ID);
      await stop();
    }
  });

  it("issues itself a new one after a start with a clock that was a year ahead", async () => {
    await stop();
    await start({ ...systemClock, now: () => systemClock.now() + YEAR_MS });
    await stop();
    const ahead = parseIdentity(await readFile(file("swarm-node.crt"), "utf8"));
    assert.ok(ahead.notBeforeMs > systemClock.now());
    lines = [];
    await start();
    await isItself(/clock .*swarm-node\.crt is valid only from/);
  });

  /** Turns autolock on or off. Resolves with the key when the state on disk is locked or unlocked accordingly. */
  async function autolock(isOn: boolean): Promise<{ readonly UnlockKey: string }> {
    const { Version, Spec } = await api<{ Version: { Index: number }; Spec: object }>(
      "GET",
      "/swarm",
    );
    const EncryptionConfig = { AutoLockManagers: isOn };
    const where = `/swarm/update?version=${Version.Index}`;
    await api("POST", where, { ...Spec, EncryptionConfig });
    await eventually("its state is locked as the swarm wants it", () => {
      const isKeyLocked = isSealed(readFileSync(file("swarm-node.key"), "utf8"));
      return isLocked(join(dir, "raft")) === isOn && isKeyLocked === isOn;
    });
    return api("GET", "/swarm/unlockkey");
  }

  it("requires the unlock key if its state is locked, even after a crash left the lock incomplete", async () => {
    const keyFile = file("swarm-node.key");
    const inClear = await readFile(keyFile, "utf8");
    const answer = await autolock(true);
    const key = parseUnlockKey(answer.UnlockKey);
    assert.ok(key);
    await eventually("it has a key that never lay in clear", () => {
      const now = unsealKey(readFileSync(keyFile, "utf8"), key);
      return now !== null && now !== inClear;
    });
    await stop();
    const sealed = await readFile(keyFile, "utf8");
    const other = new Uint8Array(32);
    const cases: readonly [() => Promise<unknown>, RegExp][] = [
      [() => writeFile(keyFile, inClear), /is not the key of/],
      [() => writeFile(keyFile, sealKey(inClear, other)), /is sealed by another unlock key/],
      [async () => ageCertificate(dir, await storedCluster(dir, key), key), /expired at/],
    ];
    for (const [leave, reason] of cases) {
      await leave();
      lines = [];
      const { node } = await start();
      assert.equal(node.localState().state, "locked");
      const wrong = { UnlockKey: unlockKeyText(other) };
      await assert.rejects(api("POST", "/swarm/unlock", wrong), /invalid key provided/);
      assert.deepEqual(certified(), []);
      await api("POST", "/swarm/unlock", answer);
      await isItself(reason);
      await eventually("its key is sealed", () => isSealedBy(readFileSync(keyFile, "utf8"), key));
      await stop();
    }

    await start();
    await api("POST", "/swarm/unlock", answer);
    await autolock(false);
    await stop();
    await writeFile(keyFile, sealed);
    lines = [];
    await start();
    await isItself(/swarm-node\.key .*unlock key/);
    assert.equal(isSealed(await readFile(keyFile, "utf8")), false);
  });

  it("uses only the identity in its own Raft state, and otherwise waits for swarm leave", async () => {
    await stop();
    await rm(file("swarm-node.crt"));
    const nodeId = "another";
    await writeFile(join(dir, "node.json"), JSON.stringify({ ...saved, nodeId }));
    const { node } = await start();
    const { state, error } = node.localState();
    assert.equal(state, "error");
    assert.match(
      error,
      new RegExp(`is missing, and the Raft state .* of node ${saved.nodeId}\\. `),
    );
    assert.deepEqual(certified(), []);
    await stop();

    await writeFile(join(dir, "node.json"), JSON.stringify(saved));
    await cp(join(dir, "raft"), join(dir, "kept"), { recursive: true });
    await rm(join(dir, "raft"), { recursive: true });
    const again = await start();
    assert.match(
      again.node.localState().error,
      /Raft state .* is missing\. Run 'swarm leave --force'/,
    );
    await api("POST", "/swarm/leave?force=1");
    assert.equal(again.node.localState().state, "inactive");
  });
});
