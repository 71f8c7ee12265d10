import assert from "node:assert/strict";
import { spawn, spawnSync, type SpawnSyncReturns } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { ROOT } from "../docs/blocks.ts";
import { eventually } from "../fakes/eventually.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

const MAIN = join(ROOT, "dist/node/main.js");

const swarmd = (...args: readonly string[]): SpawnSyncReturns<string> =>
  spawnSync(process.execPath, [MAIN, ...args], { encoding: "utf8" });

describe("settings: the flags of swarmd", () => {
  let dir: string;
  let log = "";
  let description: { Hostname?: string; Engine?: { Labels?: Record<string, string> } } | undefined;

  before(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-settings-"));
    const socketPath = join(dir, "own.sock");
    const flags = `--state-dir ${dir} --host unix://${socketPath} --runtime process --docker-host unix://${dir}/none --data-plane proxy
      --hostname own --label zone=a --log-level warn --log-format json --backup-every 1h`;
    const child = spawn(process.execPath, [MAIN, ...flags.split(/\s+/)]);
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (chunk) => (log += String(chunk)));
    try {
      const docker = new Docker({ socketPath });
      await eventually("swarmd answers", () => docker.ping().catch(() => false));
      await docker.swarmInit({ ...AT_OWN_ADDRESS, AutoLockManagers: true });
      description = (await docker.listNodes())[0]?.Description;
      const call = { method: "GET", path: "/swarm/unlockkey", statusCodes: { 200: true } };
      const reply = await new Promise((resolve) =>
        docker.modem.dial(call, (_, body) => resolve(body)),
      );
      await writeFile(join(dir, "key"), (reply as { UnlockKey: string }).UnlockKey);
    } finally {
      child.kill();
      await once(child, "close");
    }
  });
  after(() => rm(dir, { recursive: true }));

  it("name and label the node", () => {
    assert.deepEqual([description?.Hostname, description?.Engine?.Labels?.["zone"]], ["own", "a"]);
  });

  it("choose the log format, and the log names a flag without effect", () => {
    assert.match(log, /^\{.*"flag":"--backup-every".*\}$/m);
    assert.doesNotMatch(log, /swarmd answers/);
  });

  it("print the version", () => assert.match(swarmd("--version").stdout, /^\d+\.\d+\.\d+/));

  it("give the tools a state directory and its unlock key", () => {
    for (const tool of ["verify", "dump", "force-new-cluster"]) {
      assert.match(swarmd("raft", tool, "--state-dir", dir).stderr, /key/);
      const { status, stderr } = swarmd(
        "raft",
        tool,
        "--state-dir",
        dir,
        "--unlock-key-file",
        join(dir, "key"),
      );
      assert.equal(status, 0, stderr);
    }
    assert.match(
      swarmd("raft", "undo", "--state-dir", dir).stdout,
      new RegExp(`^Restored the state from ${dir}`),
    );
  });
});
