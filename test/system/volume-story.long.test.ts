import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { useCluster } from "./cluster.ts";

describe("a volume on real nodes", () => {
  const cluster = useCluster(0, 0);

  before(function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    skipWhere(this, spawnSync("rsync", ["--version"]).status === 0 ? "" : "rsync is not installed");
  });

  it("is moved with rsync, backed up with tar, and restored", async () => {
    const [mounted, archive] = [path.join(cluster.root, "mnt"), path.join(cluster.root, "db.tar")];
    async function swarm(line: string, ...more: readonly string[]): Promise<string> {
      const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "), ...more);
      assert.equal(code, 0, err);
      return out + err;
    }
    const append = (row: string): Promise<string> =>
      swarm("service exec db sh -ec", `cd ${mounted}; echo ${row} >>rows; cat rows`);
    fs.mkdirSync(mounted);
    await cluster.init(await cluster.add("m1"));
    await cluster.create("db", {
      script: "exec sleep 3600",
      container: { Mounts: [{ Type: "volume", Source: "data", Target: mounted }] },
      spec: { Labels: { "skep.runtime": "process" } },
    });
    await cluster.running("db", 1);
    await cluster.join(await cluster.add("w1"), "Worker");
    await cluster.allReady();
    await append("1");

    assert.match(await swarm("service move db --to w1"), /db\.1 runs on w1\./);
    await swarm("backup volume save data", archive);
    assert.equal(await append("2"), "1\n2\n");
    await swarm("backup volume restore --stop --overwrite data", archive);
    assert.equal(await append("3"), "1\n3\n");
  });
});
