import assert from "node:assert/strict";
import path from "node:path";
import { until, useCluster } from "../system/cluster.ts";

const NO_LEADER = /The swarm does not have a leader/;

describe("a swarm that lost its quorum", function () {
  const cluster = useCluster(3, 1).withRealTimeouts();

  it("answers reads, rejects writes, and keeps its tasks running until the quorum is back", async () => {
    await cluster.create("web", { script: "exec sleep 3600", replicas: 4 });
    const tasks = await cluster.running("web", 4);
    const processes = await cluster.processCount(4);
    const [left, ...stopped] = cluster.nodes.filter((node) => node.name.startsWith("m"));
    assert.ok(left);
    await Promise.all(stopped.map((node) => node.stop("SIGKILL")));

    await until("the manager that is left notices", async () => {
      const { Swarm } = await left.get<{ Swarm: { Error?: string } }>("/info");
      assert.match(Swarm.Error ?? "", NO_LEADER);
      return true;
    });
    const services = await left.get<unknown[]>("/services?consistency=local");
    assert.equal(services.length, 1, "what this manager knows is there to be read");
    const ls = await left.swarm("service", "ls", "-q");
    assert.equal(ls.code, 0, ls.err);
    assert.match(ls.out, /^[a-z0-9]{12}\n$/);
    await assert.rejects(left.get("/services?consistency=linearizable"), NO_LEADER);
    const scaled = await left.swarm("service", "scale", "--detach", "web=9");
    assert.equal(scaled.code, 1);
    assert.match(scaled.err, NO_LEADER);
    const doctor = await left.swarm("doctor");
    assert.equal(doctor.code, 2, doctor.err);
    assert.match(doctor.out, /^broken +the quorum is lost.*: 1 of 3 managers is up, 2 needed\./);
    assert.match(doctor.out, /^warning +manager \w+ does not answer at .*ECONNREFUSED/m);
    const backup = await left.swarm("backup", "state", "save", path.join(cluster.root, "backup"));
    assert.equal(backup.code, 0, backup.err);
    assert.match(backup.out, /^No quorum answered: .* later changes may be missing\.$/m);
    assert.match(backup.out, /^ tasks: 4$/m);
    assert.deepEqual(cluster.processes(), processes, "tasks run on");

    for (const node of stopped) node.start();
    await cluster.allReady(3);
    const after = await cluster.running("web", 4);
    assert.deepEqual(after.map((task) => task.ID).sort(), tasks.map((task) => task.ID).sort());
    assert.deepEqual(cluster.processes(), processes);
    const listed = await left.swarm("service", "ls", "--format", "{{.Name}} {{.Replicas}}");
    assert.equal(listed.out.trim(), "web 4/4");
  });

  it("recovers from one manager, at another address, as soon as its swarmd is started", async () => {
    const [left, ...stopped] = cluster.nodes.filter((node) => node.name.startsWith("m"));
    assert.ok(left);
    await Promise.all([left, ...stopped].map((node) => node.stop("SIGKILL")));
    left.start();
    await cluster.answering(left);
    const forced = await left.swarm("init", "--force-new-cluster", "--advertise-addr", "127.0.0.9");
    assert.equal(forced.code, 0, forced.err);
    assert.match(forced.out, /swarm join --token SWMTKN-\S+ 127\.0\.0\.9:\d+\n/);
    await until("its own agent finds it there", async () => {
      const [self] = await left.get<{ Status: { State: string; Addr?: string } }[]>(
        `/nodes?filters=${encodeURIComponent(JSON.stringify({ name: [left.name] }))}`,
      );
      return self?.Status.State === "ready" && self.Status.Addr === "127.0.0.9" ? true : undefined;
    });
  });
});
