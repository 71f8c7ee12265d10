import assert from "node:assert/strict";
import { CADDY_IMAGE } from "../../../contract/sites/caddy-image.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { TaskState } from "../../../proto/generated.ts";
import { FakeDockerApi, type Json } from "../../fakes/docker-api.ts";
import { runSwarm, words, type World } from "../harness.ts";
import { fillSwarm, service, task } from "../objects.ts";
import { openReleaseRig, type ReleaseRig } from "../release-rig.ts";

describe("swarm proxy enable, with a broken image", function () {
  this.timeout(30_000);
  let rig: ReleaseRig;

  beforeEach(async () => (rig = await openReleaseRig()));
  afterEach(() => rig.close());

  for (const [how, state] of [
    ["crashes", TaskState.FAILED],
    ["cannot be pulled", TaskState.REJECTED],
  ] as const)
    it(`ends with the cause and a command that repairs the proxy, if it ${how}`, async () => {
      rig.failing.set("broken:1", state);
      await rig.swarm("proxy enable -d --own-ca --image broken:1");
      await rig.swarm("service update -d --restart-delay 10ms --update-monitor 50ms skep-proxy");
      const text = await rig.swarm("proxy enable", 1);
      assert.match(text, /^swarm: skep-proxy\.\w+ failed \d+ times: /m);
      assert.match(text, /broken:1.*swarm proxy enable --image caddy:2\.\d+\.\d+$/m);
      assert.doesNotMatch(text, /service update|Next: swarm up/);
      assert.match(await rig.swarm("proxy enable --image caddy:2"), /Next: swarm up/);
    });
});

describe("a repeated swarm proxy enable", () => {
  const OLD = "caddy:2@sha256:old";
  const PLACE = { service: "p1", slot: 1, node: "aa" };
  let api: FakeDockerApi;
  const enable = (flags = "", world?: World) =>
    runSwarm(words(`proxy enable ${flags}`), api, world);

  function proxyHas(Image: string, ...tasks: readonly Json[]): void {
    const Spec = {
      Name: "skep-proxy",
      TaskTemplate: { ContainerSpec: { Image } },
      Mode: { Replicated: { Replicas: new Set(tasks.map((one) => one["Slot"])).size } },
      UpdateConfig: { Monitor: 1 },
    };
    api.objects.services = [service("p1", "skep-proxy", 1, { Spec })];
    api.objects.tasks = [...tasks];
  }

  const crashAt = (hour: string, place = PLACE): Json =>
    task(`t${hour}`, place, "failed", {
      CreatedAt: `2026-11-20T${hour}:00:00Z`,
      DesiredState: "shutdown",
    });
  const crashes = [crashAt("07"), crashAt("08")];

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.script(({ path }) => {
      if (path === "/skep/v1/proxy") return { json: { ServiceID: "p1".padEnd(25, "0") } };
      if (!path.startsWith("/distribution/")) return undefined;
      return { json: { Descriptor: { digest: "sha256:new" } } };
    });
  });
  afterEach(() => api.close());

  for (const [title, before, state, after] of [
    ["keeps the digest of a proxy that runs", OLD, "running", OLD],
    [
      "looks the default image up again if no proxy runs",
      OLD,
      "failed",
      `${CADDY_IMAGE}@sha256:new`,
    ],
    ["keeps an image that the user has chosen", "own:1@sha256:old", "failed", "own:1@sha256:old"],
  ] as const)
    it(title, async () => {
      proxyHas(before, task("t1", PLACE, state));
      await enable("-d");
      assert.equal((api.received("POST", "/skep/v1/proxy")[0]!.body as Json)["Image"], after);
    });

  for (const [loaded, isSaid] of [
    [CADDY_IMAGE, false],
    ["caddy:2", true],
  ] as const)
    it(`takes ${loaded} if the nodes have only that, and no registry answers`, async () => {
      proxyHas(OLD);
      api.script(({ path, query }) => {
        if (path.startsWith("/distribution/"))
          return { status: 500, json: { message: "no route" } };
        if (path !== "/skep/v1/images") return undefined;
        const Images = query["reference"] === loaded ? [{ Digests: ["caddy@sha256:1"] }] : [];
        return { json: { Images, SkippedNodes: [] } };
      });
      const { err } = await enable("-d");
      assert.equal((api.received("POST", "/skep/v1/proxy")[0]!.body as Json)["Image"], loaded);
      assert.equal(/is tested with caddy:2\.\d.*using caddy:2\. /.test(err), isSaid);
    });

  it("does not wait for the next crash, which the back-off delays", async () => {
    proxyHas(OLD, ...crashes, task("t1", PLACE, "ready", { DesiredState: "ready" }));
    const { status, err } = await enable();
    assert.equal(status, 1);
    assert.match(err, /failed 2 times: .*\n.*--image IMAGE\n.*swarm service restart skep-proxy\n$/);
  });

  it("finds a crash loop beside a proxy that has recovered from more crashes", async () => {
    const other = { ...PLACE, slot: 2, node: "bb" };
    const earlier = ["04", "05", "06"].map((hour) => crashAt(hour, other));
    const restart = task("t1", PLACE, "ready", { DesiredState: "ready" });
    proxyHas(OLD, ...earlier, task("t2", other, "running"), ...crashes, restart);
    const { status, err } = await enable();
    assert.equal(status, 1);
    assert.match(err, /skep-proxy\.1 failed 2 times/);
  });

  it("succeeds if the proxy has recovered from its crashes", async () => {
    proxyHas(OLD, ...crashes, task("t1", PLACE, "running"));
    const { status, out, err } = await enable();
    assert.deepEqual([status, err], [0, ""]);
    assert.doesNotMatch(out, /failed/);
  });

  const unready = task("t1", PLACE, "running", { NotReady: "port 443 is closed" });
  const pending = task("t1", PLACE, "pending", {
    Status: { State: "pending", Err: "port in use" },
  });
  for (const [what, stuck, cause, minutes] of [
    ["is never ready", unready, /no progress: skep-proxy\.1 is not ready: port 443 is closed/, 10],
    ["fits on no node", pending, /swarm: skep-proxy\.1 waits: port in use.*\n.*by itself/, 0.5],
  ] as const)
    it(`gives up when a deployment would, if the proxy ${what}`, async () => {
      proxyHas(OLD, stuck);
      let now = 0;
      const clock: Clock = {
        ...systemClock,
        monotonic: () => now,
        after: (_ms, fire) => systemClock.after(0, fire),
      };
      api.script(({ path }) => {
        if (path === "/nodes") now += 30_000;
      });
      const { status, out, err } = await enable("", { clock });
      assert.equal(status, 1);
      assert.match(err, cause);
      assert.doesNotMatch(out, /Next:/);
      assert.ok(now > minutes * 60_000 && now <= (minutes + 2) * 60_000, `${now} ms`);
    });

  it("names no next step after Ctrl-C, because the proxy may not run", async () => {
    proxyHas("own:1", task("t1", PLACE, "preparing"));
    const interrupt = new AbortController();
    api.script(({ path }) => {
      if (path === "/tasks") interrupt.abort();
    });
    const { out, err } = await enable("", { signal: interrupt.signal });
    assert.match(err, /Operation continuing in background/);
    assert.doesNotMatch(out, /Certificates come from|Next:/);
  });
});
