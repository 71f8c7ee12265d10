import assert from "node:assert/strict";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { until, useCluster } from "./cluster.ts";

describe("a release in steps on a cluster", function () {
  this.timeout(240_000);
  const cluster = useCluster(3, 0);
  let monitoring: http.Server;
  let errors = "0";
  before(async () => {
    monitoring = http.createServer((_, response) => response.end(errors));
    await new Promise<void>((resolve) => monitoring.listen(0, "127.0.0.1", resolve));
  });
  after(() => {
    monitoring.closeAllConnections();
    monitoring.close();
  });

  const script = (version: string): string => `export VERSION=${version}; exec sleep 3600`;
  const versions = async (): Promise<readonly string[]> => {
    const tasks = await cluster.running("web", 4);
    return tasks.map((task) => JSON.stringify(task).match(/VERSION=(\w+)/)?.[1] ?? "").toSorted();
  };
  const swarm = async (...args: readonly string[]) => {
    const run = await (await cluster.manager()).swarm("service", ...args);
    assert.equal(run.code, 0, run.err);
    return run;
  };
  const says = (text: RegExp): Promise<boolean> =>
    until(`the update says ${String(text)}`, async () => {
      const { UpdateStatus } = await cluster.service("web");
      assert.match(UpdateStatus?.Message ?? "", text);
      return true;
    });

  it("checks its gates, waits for a user across a leader failure, and completes or rolls back", async () => {
    const { port } = monitoring.address() as AddressInfo;
    const ready = path.join(cluster.root, "ready");
    const Labels = {
      "skep.runtime": "process",
      "skep.update.steps": "25%, wait",
      "skep.update.gate.command": `test -f ${ready}`,
      "skep.update.gate.metric": `http://127.0.0.1:${port}/errors < 1`,
    };
    const UpdateConfig = { Parallelism: 0, Monitor: 5e8, FailureAction: "rollback" };
    const spec = { Labels, UpdateConfig };
    await cluster.create("web", { script: script("one"), replicas: 4, spec });
    await cluster.running("web", 4);

    fs.writeFileSync(ready, "");
    await cluster.update("web", { script: script("two"), replicas: 4, spec });
    await says(/waits at step 2 of 2/);
    assert.deepEqual(await versions(), ["one", "one", "one", "two"]);
    const leader = await cluster.leader();
    await leader.stop("SIGKILL");
    leader.start();
    await cluster.allReady();
    await says(/waits at step 2 of 2/);
    assert.deepEqual(await versions(), ["one", "one", "one", "two"]);
    const run = await swarm("update", "--continue", "web");
    assert.match(run.out, /Service web converged/);
    assert.deepEqual(await versions(), ["two", "two", "two", "two"]);

    errors = "7";
    await cluster.update("web", { script: script("three"), replicas: 4, spec });
    await says(/metric is 7, not < 1/);
    await until("the last good version is back", async () => {
      const { UpdateStatus } = await cluster.service("web");
      assert.equal(UpdateStatus?.State, "rollback_completed");
      return true;
    });
    assert.deepEqual(await versions(), ["two", "two", "two", "two"]);
  });
});
