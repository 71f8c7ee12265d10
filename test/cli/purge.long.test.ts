import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { describeInOwnNetwork } from "../own-network.ts";
import { runSwarm } from "./harness.ts";

describeInOwnNetwork("swarm uninstall --purge", import.meta.url, sandboxRefusal, () => {
  let root: string;
  const sh = (script: string): string =>
    execFileSync("sh", ["-ec", script], { cwd: root, encoding: "utf8" });
  const purge = async (): Promise<string> => {
    const { status, out, err } = await runSwarm(
      ["uninstall", "--purge", "--root", root],
      undefined,
    );
    assert.equal(status, 0, err);
    return out;
  };

  beforeEach(() => {
    root = mkdtempSync(path.join(tmpdir(), "swarm-purge-"));
    sh(`mount -t tmpfs tmpfs ${root}; mkdir -p ${root}/var/lib/skep`);
  });

  afterEach(() => {
    execFileSync("umount", ["--lazy", root]);
    rmdirSync(root);
  });

  it("deletes nothing that is mounted below the state directory", async () => {
    sh(`mkdir data; touch data/mine; cd var/lib/skep
      mkdir -p 'volumes/my db' volumes/other disk; touch node.json volumes/other/file
      mount --bind ${root}/data 'volumes/my db'; mount -t tmpfs tmpfs disk; touch disk/mine`);
    assert.match(await purge(), /^keep .*\/volumes\/my db: is mounted.*umount/m);
    assert.equal(
      sh("cd var/lib/skep; find . -mindepth 1 | LC_ALL=C sort"),
      "./disk\n./disk/mine\n./volumes\n./volumes/my db\n./volumes/my db/mine\n",
    );
  });

  it("empties a state directory that has its own disk", async () => {
    sh("mount -t tmpfs tmpfs var/lib/skep; touch var/lib/skep/node.json");
    await purge();
    assert.equal(sh("ls -A var/lib/skep"), "");
  });
});
