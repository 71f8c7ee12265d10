import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import type { Notification } from "../../contract/api/notify-types.ts";
import { NOTIFICATIONS_FILE } from "../../node/state-dir.ts";
import { blocksOf } from "../docs/blocks.ts";
import { FakeWebhook } from "../fakes/webhook.ts";
import { until, useCluster } from "./cluster.ts";
import { SWARM } from "./swarm-process.ts";
import { assertMentions } from "../assert-error.ts";

const LIMIT_MS = 180_000;

describe("notifications of real managers", function () {
  this.timeout(400_000);
  const cluster = useCluster(3, 0);
  const [hook, heart] = [new FakeWebhook(), new FakeWebhook()];
  const swarm = (...args: readonly string[]) => cluster.node("m1").swarm(...args);
  const accepted = (): readonly (readonly string[])[] =>
    hook.requests
      .filter(({ status }) => status === 200)
      .map(({ body }) =>
        (JSON.parse(body) as Notification).Findings.map(({ State, Code }) => `${State} ${Code}`),
      );
  const receives = async (...expected: readonly string[]): Promise<void> => {
    await until("a message is accepted", async () => accepted().length > 0 || undefined, LIMIT_MS);
    assert.deepEqual(accepted(), [expected]);
    hook.requests.length = 0;
  };

  before(() => Promise.all([hook.listen(), heart.listen()]));
  after(() => {
    hook.close();
    heart.close();
  });

  it("are set up as docs/monitoring.md says", async () => {
    writeFileSync(join(cluster.root, "webhook-url.txt"), `${hook.url}\n`);
    writeFileSync(join(cluster.root, "heartbeat-url.txt"), heart.url);
    const define = `swarm() { "${process.execPath}" "${SWARM}" -H "unix://${cluster.node("m2").socket}" "$@"; }`;
    const script = [
      define,
      ...blocksOf("docs/monitoring.md#get-notified-in-a-chat").map(({ text }) => text),
    ].join("\n");
    const { stdout } = await promisify(execFile)("sh", ["-ec", script], { cwd: cluster.root });
    assert.match(
      stdout,
      /chat: accepted\n.*LAST RESULT.*\n\w+ +chat +webhook +127\.0\.0\.1:\d+ +ok /,
    );
    assert.match((await swarm("notify", "ls")).out, /web-chat .* nothing sent yet/);
    assert.equal((await swarm("team", "rm", "web")).code, 0);
    await receives();
    hook.statuses = [404];
    const { code, err } = await swarm("notify", "test", "chat");
    assert.equal(code, 1);
    assertMentions(err, "status 404");
    assert.match((await swarm("notify", "ls")).out, /failed: status 404/);
  });

  it("report a crash loop once, also after a 500", async () => {
    hook.statuses = [500];
    const startMs = performance.now();
    const template = { RestartPolicy: { Condition: "any", Delay: 5e9 } };
    await cluster.create("web", { script: "exit 3", template });
    await receives("new tasks-failing");
    process.stdout.write(`      accepted after ${Math.round(performance.now() - startMs)} ms\n`);
    assert.equal(heart.requests[0]?.method, "GET");
  });

  it("report the end of a crash loop under a new leader, but not the restart or a rolling update", async () => {
    const leader = await cluster.leader();
    await leader.stop("SIGTERM");
    await sleep(50_000);
    leader.start();
    await cluster.allReady();
    await cluster.update("web", { script: "exec sleep 86400", replicas: 4 });
    await receives("resolved tasks-failing");
    const script = "trap 'sleep 1.5; exit' TERM; while :; do sleep 0.2; done";
    for (const endMs = performance.now() + 60_000; performance.now() < endMs; await sleep(5_000))
      await cluster.update("web", { script, replicas: 4, env: [`AT=${performance.now()}`] });
    assert.deepEqual(hook.requests, []);
  });

  it("report a lost quorum after the remaining manager restarts, and its end after another restart", async () => {
    hook.statuses = [500];
    await Promise.all(cluster.nodes.map((node) => node.stop("SIGKILL")));
    cluster.node("m1").start();
    await receives("new quorum-lost");
    // A kill before the delivery is recorded would repeat it.
    await until("the delivery is recorded", async () => {
      const file = join(cluster.node("m1").dir, NOTIFICATIONS_FILE);
      return readFileSync(file, "utf8").includes('"queue":[]') || undefined;
    });
    await cluster.node("m1").stop("SIGKILL");
    for (const node of cluster.nodes) node.start();
    await receives("resolved quorum-lost");
  });

  it("report a quorum that the running leader loses, and its end", async () => {
    const leader = await cluster.leader();
    const others = cluster.nodes.filter((node) => node !== leader);
    for (const node of others) await node.stop("SIGTERM");
    await receives("new quorum-lost");
    const listed = await leader.swarm("service", "ls");
    assert.match(listed.err, /^WARNING: .*no leader/);
    for (const node of others) node.start();
    await receives("resolved quorum-lost");
  });

  it("never show the URL", async () => {
    const { out } = await swarm("history", "--kind", "receiver");
    assert.match(out, /create +receiver +chat/);
    const listed = await swarm("notify", "ls", "--format", "json");
    assert.doesNotMatch(
      [out, listed.out, ...cluster.nodes.map((node) => node.log())].join(""),
      /s3cr3t/,
    );
    assert.equal((await swarm("notify", "rm", "chat", "alive")).code, 0);
    assert.match((await swarm("notify", "test")).err, /there are no receivers/);
  });
});
