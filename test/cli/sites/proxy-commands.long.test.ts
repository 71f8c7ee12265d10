import assert from "node:assert/strict";
import { CADDY_IMAGE } from "../../../contract/sites/caddy-image.ts";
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
  const ID = "p1".padEnd(25, "0");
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

  const crashAt = (hour: string): Json =>
    task(`t${hour}`, PLACE, "failed", {
      CreatedAt: `2026-11-20T${hour}:00:00Z`,
      DesiredState: "shutdown",
    });
  const crashes = [crashAt("07"), crashAt("08")];

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.script(({ path }) => {
      if (path === "/skep/v1/proxy") return { json: { ServiceID: ID } };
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
    const Trouble = { Kind: "fails", TaskID: "t08", Text: "skep-proxy.1 failed 2 times: exit 1" };
    api.rollouts[ID] = { State: "converging", Done: 0, Trouble };
    const { status, err } = await enable();
    assert.equal(status, 1);
    assert.match(err, /failed 2 times: .*\n.*--image IMAGE\n.*swarm service restart skep-proxy\n$/);
  });

  for (const [what, State, cause] of [
    ["is never ready", "failed", /swarm: it is stuck\n.*--image IMAGE/],
    ["fits on no node", "unplaceable", /swarm: it is stuck\n.*by itself/],
  ] as const)
    it(`gives up when a deployment would, if the proxy ${what}`, async () => {
      proxyHas(OLD, task("t1", PLACE, "pending"));
      api.rollouts[ID] = { State, Done: 0, Reason: "it is stuck", IsRetried: true };
      const { status, out, err } = await enable();
      assert.equal(status, 1);
      assert.match(err, cause);
      assert.doesNotMatch(out, /Next:/);
    });

  it("names no next step after Ctrl-C, because the proxy may not run", async () => {
    proxyHas("own:1", task("t1", PLACE, "preparing"));
    const interrupt = new AbortController();
    api.rollouts[ID] = { State: "converging", Done: 0 };
    api.script(({ query }) => {
      if (query["waited"]) interrupt.abort();
    });
    const { out, err } = await enable("", { signal: interrupt.signal });
    assert.match(err, /Operation continuing in background/);
    assert.doesNotMatch(out, /Certificates come from|Next:/);
  });
});
