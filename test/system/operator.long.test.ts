import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { assertMentions } from "../assert-error.ts";
import { OWN_ADDRESS } from "../fakes/loopback.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { until, useCluster } from "./cluster.ts";
import { SWARM, type SwarmProcess } from "./swarm-process.ts";

const SLEEP = "exec sleep 3600";

async function output(node: SwarmProcess, ...args: readonly string[]): Promise<string> {
  const { code, out, err } = await node.swarm(...args);
  assert.equal(code, 0, err);
  return out;
}

describe("an operator's commands, on a manager and a worker", function () {
  this.timeout(180_000);
  const cluster = useCluster(1, 1);
  const swarm = (...args: readonly string[]) => output(cluster.node("m1"), ...args);

  it("switch metrics on and off on every node, for the allowed addresses only", async () => {
    const port = String(await reservePort());
    const scrape = () => fetch(`http://${OWN_ADDRESS}:${port}/metrics`);
    const status = async () => (await scrape().catch(() => undefined))?.status ?? 0;
    assert.equal((await cluster.node("m1").swarm("update", "--metrics-port", port)).code, 1);
    const taken = ["--metrics-allow", "192.0.2.1", "--metrics-port", cluster.addr.split(":")[1]!];
    assertMentions((await cluster.node("m1").swarm("update", ...taken)).err, "the swarm uses it");
    const w1 = cluster.node("w1");
    const workerId = (await cluster.object(w1)).ID;

    // Both nodes have the same address, so the manager gets the port first, and the worker must report that.
    w1.freeze();
    await swarm("update", "--metrics-allow", "192.0.2.1", "--metrics-port", port);
    await until("strangers are refused", async () => (await status()) === 403 || undefined);
    w1.thaw();
    await swarm("update", "--metrics-allow", "127.0.0.0/8");
    assertMentions(await (await scrape()).text(), "swarm_manager_nodes");
    await until("the worker reports the port", async () => {
      assertMentions((await cluster.node("m1").swarm("doctor")).out, "w1", "port for metrics");
      return true;
    });
    const published = ["service", "create", "-d", "--publish", `${port}:80`, "nginx"];
    assertMentions((await cluster.node("m1").swarm(...published)).err, "metrics");

    await cluster.node("m1").stop("SIGTERM");
    await until("the worker serves", async () => {
      assertMentions(await (await scrape()).text(), workerId);
      return true;
    });
    cluster.node("m1").start();
    await cluster.answering(cluster.node("m1"));
    await cluster.allReady();
    await swarm("update", "--metrics-allow", "");
    await until("the port is closed", async () => (await status()) === 0 || undefined);
  });

  it("pass signals to a one-off command", async () => {
    await cluster.create("app", { script: SLEEP });
    await cluster.running("app", 1);
    const names = ["HUP", "QUIT", "USR1", "USR2"] as const;
    const traps = names.map((name) => `trap 'echo got ${name}' ${name}`).join("; ");
    const script = `${traps}; trap 'exit 7' TERM; echo ready; while :; do sleep 1 & wait; done`;
    const host = `unix://${cluster.node("m1").socket}`;
    const child = spawn(process.execPath, [SWARM, "-H", host, "run", "app", "sh", "-c", script]);
    let out = "";
    child.stdout.on("data", (chunk: Buffer) => (out += String(chunk)));
    const prints = (text: string) => until(text, async () => out.includes(text) || undefined);
    try {
      await prints("ready");
      for (const name of names) {
        child.kill(`SIG${name}`);
        await prints(`got ${name}`);
      }
      child.kill("SIGTERM");
      assert.deepEqual(await once(child, "exit"), [7, null]);
    } finally {
      child.kill("SIGKILL");
    }
  });

  it("explain a paused update", async () => {
    const UpdateConfig = { Parallelism: 1, Order: "start-first", FailureAction: "pause" };
    const shape = { replicas: 2, spec: { UpdateConfig: { ...UpdateConfig, Monitor: 30e9 } } };
    await cluster.create("web", { ...shape, script: SLEEP });
    await cluster.running("web", 2);
    await cluster.update("web", { ...shape, script: "echo broken release; exit 3" });
    const why = await until("the update is paused", async () => {
      const text = await swarm("task", "why", "web");
      assertMentions(text, "is paused", "broken release", "--abort web", "--continue web");
      return text;
    });
    assert.doesNotMatch(why, /^running/m);
    await swarm("service", "update", "--abort", "web");

    const unrepeated = { ...shape, template: { RestartPolicy: { Condition: "none" } } };
    await cluster.update("web", { ...unrepeated, script: "echo second try; exit 3" });
    await until("the failure is shown although all replicas run", async () => {
      assertMentions(await swarm("task", "why", "web"), "is paused", "second try");
      return true;
    });
  });
});

describe("after swarm recover", function () {
  this.timeout(180_000);
  const cluster = useCluster(2, 0);

  it("the commands name what is down, and their advice brings it back", async () => {
    const [m1, m2] = [cluster.node("m1"), cluster.node("m2")];
    await cluster.changeNode(m1, { Availability: "pause" });
    await cluster.create("site", { script: SLEEP, replicas: 2 });
    await cluster.running("site", 2);
    await cluster.changeNode(m1, { Availability: "active" });
    await m2.stop("SIGKILL");
    cluster.killTasks();
    const said = await until("the swarm is recovered", () => output(m1, "recover", "--yes"));
    assertMentions(said, "site is down", "swarm node evict m2");
    await until("the task is not said to run", async () => {
      const why = await output(m1, "task", "why", "site");
      assert.match(why, /^unknown: its node m2 /);
      assertMentions(why, "swarm node evict m2");
      return true;
    });
    await output(m1, "node", "evict", "m2");
    await cluster.processCount(2);
  });
});
