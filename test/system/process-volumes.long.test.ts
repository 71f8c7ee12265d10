import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";

describe("a mount without a source of a process", function () {
  this.timeout(120_000);
  const cluster = useCluster(0, 0);
  const target = (): string => path.join(cluster.root, "mnt");

  async function swarm(line: string): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...line.split(" "));
    assert.equal(code, 0, err);
    return out;
  }
  async function rows(): Promise<readonly string[]> {
    await cluster.running("db", 1);
    return (await swarm(`service exec db cat ${target()}/rows`)).trim().split("\n");
  }

  before(async function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
    fs.mkdirSync(target());
    await cluster.init(await cluster.add("m1"));
    await cluster.create("db", {
      script: `trap 'echo saved >>${target()}/rows; exit' TERM; sleep 3600 & wait`,
      container: { Mounts: [{ Type: "volume", Target: target() }] },
      spec: { Labels: { "skep.runtime": "process" }, UpdateConfig: { Order: "start-first" } },
    });
    await cluster.running("db", 1);
    await cluster.join(await cluster.add("w1"), "Worker");
    await cluster.allReady();
  });

  it("keeps what the program saves when it stops, despite start-first", async () => {
    await swarm("service restart db");
    assert.deepEqual(await rows(), ["saved"]);
    assert.match(await swarm("volume ls"), /db\.1\.\S+\.skep-image +m1 .* db\.1 +current/);
  });

  it("makes its replica wait for a drained node", async () => {
    await swarm("node update --availability drain m1");
    await until("the replica waits", async () =>
      (await swarm("task why db")).includes("its data on node m1, which is drained"),
    );
    await swarm("node activate m1");
    assert.deepEqual(await rows(), ["saved", "saved"]);
  });

  it("is moved, backed up and restored with its replica", async () => {
    await swarm("service move db.1 --to w1");
    assert.equal((await rows()).length, 3);
    await swarm("backup create db");
    await swarm("service restart db");
    assert.equal((await rows()).length, 4);
    await swarm("backup restore db");
    assert.equal((await rows()).length, 3);
  });
});
