import assert from "node:assert/strict";
import { until, useCluster } from "./cluster.ts";

const SCRIPT = 'echo "hello from $VERSION"; exec sleep 3600';
const FAST = { Parallelism: 0, Monitor: 1e6 };

describe("the everyday commands", function () {
  const cluster = useCluster(1, 2);
  const swarm = async (line: string): Promise<string> => {
    const { code, out, err } = await (await cluster.manager()).swarm(...line.split(" "));
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out;
  };
  const create = (version: string) => ({
    script: SCRIPT,
    replicas: 2,
    env: [`VERSION=${version}`],
    spec: { UpdateConfig: FAST, RollbackConfig: FAST },
  });
  const versionOf = () => swarm("service inspect -f {{.Spec.TaskTemplate.ContainerSpec.Env}} web");

  it("restart a service and keep its rollback target", async () => {
    await cluster.create("web", create("one"));
    await swarm("service wait --timeout 2m web");
    await cluster.update("web", create("two"));
    await swarm("service wait web");
    const before = await cluster.running("web", 2);
    for (let times = 0; times < 2; times++) await swarm("service restart web");
    const after = await cluster.running("web", 2);
    const ids = new Set(before.map(({ ID }) => ID));
    assert.ok(after.every(({ ID }) => !ids.has(ID)));
    assert.match(await versionOf(), /VERSION=two/);
    await swarm("service rollback web");
    assert.match(await versionOf(), /VERSION=one/);
    await swarm("service wait web");
  });

  it("show a service's tasks, output and events", async () => {
    assert.match(await swarm("ps -f desired-state=running"), /web\.1 .*Running/);
    assert.match(await swarm("logs web"), /web\.1\..*\| hello from one/);
    assert.match(await swarm("events --since 10m --until 0s -f type=service"), / service create /);
    assert.match(await swarm("version"), /^Server: Skep /m);
  });

  it("drain a node and wait until it is empty", async () => {
    const w1 = cluster.node("w1");
    const nodeTasks = async () =>
      (await cluster.running("web", 2)).filter(({ NodeID }) => NodeID === w1Id);
    const w1Id = (await cluster.object(w1)).ID;
    const out = await swarm("node drain --wait w1");
    assert.match(out, /w1: no tasks left\n$/);
    assert.deepEqual(await nodeTasks(), []);
    assert.equal((await cluster.object(w1)).Spec.Availability, "drain");
    await swarm("node activate w1");
    assert.equal((await cluster.object(w1)).Spec.Availability, "active");
  });

  it("report what keeps a drained node from being empty", async () => {
    const [task] = await cluster.running("web", 2);
    const node = cluster.nodes[0]!;
    assert.ok(task);
    const pinned = `node.hostname==${node.name}`;
    await cluster.create("pinned", {
      script: SCRIPT,
      template: { Placement: { Constraints: [pinned] } },
    });
    await cluster.running("pinned", 1);
    const drain = node.follow("node", "drain", "--wait", node.name);
    await until("the command gives the reason", async () =>
      /pinned\.1: .*successor.*no suitable node/.test(drain.text()) ? true : undefined,
    );
    await drain.stop();
    const late = await node.swarm("node", "drain", "--deadline", "1ms", node.name);
    assert.equal(late.code, 1);
    assert.match(late.err, /timed out/);
    await swarm(`node activate ${node.name}`);
  });

  it("tell a script that a service failed", async () => {
    const template = { RestartPolicy: { Condition: "none" } };
    await cluster.create("bad", { script: "exit 3", template });
    const { code, out, err } = await (
      await cluster.manager()
    ).swarm("service", "wait", "web", "bad");
    assert.equal(code, 1, err);
    assert.match(err, /swarm: bad: 1 of 1 tasks failed/);
    assert.match(out, /web: verify: Service web converged/);
  });
});
