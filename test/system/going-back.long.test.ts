import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import { sandboxRefusal } from "../../worker/runtime/process/sandbox.ts";
import { skipWhere } from "../skip-where.ts";
import { until, useCluster } from "./cluster.ts";
import { done } from "./snapshots.ts";

describe("a swarm whose state is restored from before a move", function () {
  this.timeout(240_000);
  const cluster = useCluster(0, 0);
  const at = (name: string): string => path.join(cluster.root, name);

  before(function () {
    // Only root can mount volumes for processes.
    skipWhere(this, sandboxRefusal());
  });

  it("starts the replica on its newest copy, and no prune removes that", async () => {
    await cluster.form(1, 1);
    const m1 = cluster.node("m1");
    fs.mkdirSync(at("data"));
    const add = (row: string) =>
      done(m1, "service exec db sh -c", `echo ${row} >>${at("data/rows")}`);
    const starts = () => fs.readFileSync(at("starts"), "utf8").split("\n").slice(0, -1);
    await done(m1, "node update --availability pause m1");
    await done(
      m1,
      `service create --detach --runtime process --name db --mount source=data,target=${at("data")} -- sh -c`,
      `cd ${cluster.root}; cat data/rows | xargs >>starts; exec sleep 3600`,
    );
    await cluster.running("db", 1);
    await add("monday");
    await done(m1, "node update --availability active m1");
    await done(m1, "service move db.1 --to m1");
    await done(m1, "backup state save", at("nightly"));
    await done(m1, "service move db.1 --to w1");
    await add("tuesday");
    const before = starts().length;

    const addr = (await done(m1, "node inspect m1 --format {{.ManagerStatus.Addr}}")).trim();
    await done(m1, "leave --force");
    await done(
      m1,
      `backup state restore --listen-addr ${addr} --advertise-addr ${addr}`,
      at("nightly"),
    );
    await until("the replica starts again", async () => starts().length > before || undefined);
    assert.deepEqual(starts().slice(before), ["monday tuesday"]);
    await cluster.running("db", 1);
    assert.match(await done(m1, "volume prune --force"), /Nothing to remove/);
  });
});

describe("a manager that is restored on a new machine", function () {
  this.timeout(240_000);
  const cluster = useCluster(0, 0);
  const at = (name: string): string => path.join(cluster.root, name);

  before(function () {
    skipWhere(this, sandboxRefusal());
  });

  it("names the volumes that it lacks, whose replicas wait until they are recovered", async () => {
    await cluster.form(1, 1);
    const m1 = cluster.node("m1");
    fs.mkdirSync(at("data"));
    const starts = () => fs.readFileSync(at("starts"), "utf8").split("\n").slice(0, -1);
    await done(
      m1,
      `service create --detach --runtime process --name db --constraint node.role==manager --label skep.backup.schedule=@yearly --mount source=data,target=${at("data")} -- sh -c`,
      `cd ${cluster.root}; cat data/rows | xargs >>starts; exec sleep 3600`,
    );
    await cluster.running("db", 1);
    await done(m1, "service exec db sh -c", `echo monday >${at("data/rows")}`);
    await done(m1, "backup create db");
    await done(m1, "backup state save", at("nightly"));

    const addr = (await done(m1, "node inspect m1 --format {{.ManagerStatus.Addr}}")).trim();
    await done(m1, "leave --force");
    await m1.stop("SIGTERM");
    fs.rmSync(m1.dir, { recursive: true });
    fs.mkdirSync(m1.dir);
    m1.start();
    await until("it answers", () => m1.get("/info"));
    const advice = await done(
      m1,
      `backup state restore --listen-addr ${addr} --advertise-addr ${addr}`,
      at("nightly"),
    );
    assert.match(advice, /lacks these volumes.*\n\n {4}data \(db\.1\)\n/);
    const [command = ""] = /backup recover \w+/.exec(advice) ?? [];
    await until("the worker is back, and the volume is filled", () => done(m1, command));
    await until("the replica has read its volume", async () => starts().length > 1 || undefined);
    assert.deepEqual(starts(), ["", "monday"]);
  });
});
