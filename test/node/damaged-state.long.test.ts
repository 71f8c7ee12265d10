import assert from "node:assert/strict";
import { cp, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { call } from "../../tools/demo/api.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { isLocked } from "../raft/shell/keys/is-locked.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

const { signal } = new AbortController();
/** Time limit for a call; the machine may be busy. */
const CALL_LIMIT_MS = 100_000;
/** The file with the entries of the Raft log. */
const LOG = ["log", "journal"];

describe("a locked manager whose state is damaged", () => {
  let dir: string;
  let swarmd: Swarmd | undefined;
  const raft = (...names: string[]): string => join(dir, "raft", ...names);
  const api = <T>(method: "GET" | "POST", path: string, body?: unknown): Promise<T> =>
    call<T>(join(dir, "swarm.sock"), method, path, body, CALL_LIMIT_MS);

  async function start(): Promise<Swarmd> {
    swarmd = await openLocalSwarmd(dir);
    await swarmd.node.resume(signal);
    return swarmd;
  }

  async function stop(): Promise<void> {
    await swarmd?.stop();
    swarmd = undefined;
  }

  /** Starts the manager, writes something, and stops it. */
  async function goOn(key: object): Promise<void> {
    await start();
    await api("POST", "/swarm/unlock", key);
    await eventually("it leads", () => swarmd?.node.localState().error === "");
    await stop();
  }

  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-damaged-"));
  });

  afterEach(async () => {
    await stop();
    await rm(dir, { recursive: true });
  });

  it("forces a new cluster from the remaining state, using the unlock key given earlier", async () => {
    const first = await start();
    await api("POST", "/swarm/init", AT_OWN_ADDRESS);
    const { nodeId } = first.node.localState();
    const { Version, Spec } = await api<{ Version: { Index: number }; Spec: object }>(
      "GET",
      "/swarm",
    );
    const EncryptionConfig = { AutoLockManagers: true };
    await api("POST", `/swarm/update?version=${Version.Index}`, { ...Spec, EncryptionConfig });
    const key = await api<{ UnlockKey: string }>("GET", "/swarm/unlockkey");
    await eventually("it is locked", () => isLocked(raft()));
    await stop();
    // This removes the keys from before the lock.
    await goOn(key);
    for (const part of LOG) await cp(raft(part), join(dir, "kept", part), { recursive: true });
    await goOn(key);
    for (const part of LOG) {
      await rm(raft(part), { recursive: true });
      await cp(join(dir, "kept", part), raft(part), { recursive: true });
    }

    const { node } = await start();
    assert.equal(node.localState().state, "locked");
    await assert.rejects(api("POST", "/swarm/unlock", key), /is damaged/);
    assert.equal(node.localState().state, "error");
    await api("POST", "/swarm/init", { ...AT_OWN_ADDRESS, ForceNewCluster: true });
    assert.deepEqual([node.localState().state, node.localState().nodeId], ["active", nodeId]);
    assert.ok(isLocked(raft()), "what it keeps is locked as before");
  });
});
