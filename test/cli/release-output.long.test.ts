import assert from "node:assert/strict";
import { join } from "node:path";
import { progressLines, STEPS_TOTAL } from "../../cli/progress/render.ts";
import type { Call } from "../../client/api.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { cancelled } from "../../lib/abort.ts";
import { openComposeRig, type ComposeRig } from "./compose-rig.ts";
import type { World } from "./harness.ts";

describe("the output of a release", function () {
  this.timeout(30_000);
  let rig: ComposeRig;
  beforeEach(async () => (rig = await openComposeRig()));
  afterEach(() => rig.close());

  const QUICK = "update_config: { monitor: 50ms }";
  const shop = (tag: number, mounts = '"./site.conf:/site.conf:ro"') =>
    `  web: { image: "web:${tag}", volumes: [${mounts}], deploy: { replicas: 2, ${QUICK} } }\n` +
    `  db: { image: "db:1", volumes: ["./data:/data"], deploy: { ${QUICK} } }\n`;
  const up = (services: string, flags = "") => {
    rig.write("shop/site.conf", "one");
    rig.project(services);
    return rig.swarm(`up --resolve-image never ${flags} -f ${join(rig.root, rig.file)}`);
  };

  it("has a line for each event, and ends with the result and the time", async () => {
    await up(shop(1));
    const said = await up(shop(2));
    assert.match(said, /^shop_web: 2\/2\nAll 2 services run\.\nDone in \d+\.\d s\.\n/m);
    assert.doesNotMatch(said, / of 2 services|: 0\/|^shop_db:/m);
  });

  it("does not count a migration that has ended among the services that run", async () => {
    const project = (tag: number) =>
      `  migrate: { image: "migrate:${tag}", deploy: { mode: replicated-job } }\n${shop(tag)}`;
    await up(project(1));
    const said = await up(project(2));
    assert.match(said, /^shop_migrate has completed\.\nAll 2 other services run\.$/m);
    assert.doesNotMatch(said, /shop_migrate: 1\/1/);
  });

  it("does not say that it is done if a site fails", async () => {
    const connect: World["connect"] = async (endpoint, signal) => {
      const api = await openApi(endpoint, signal);
      const request = async <T>(call: Call): Promise<T> => {
        if (call.path !== "/skep/v1/sites") return api.request<T>(call);
        const sites = await api.request<readonly object[]>(call);
        return sites.map((site) => ({ ...site, State: "failing", WaitsFor: undefined })) as T;
      };
      return { ...api, request };
    };
    rig.project(
      `  web: { image: "web:1", deploy: { labels: { skep.https: "a.test:80" }, ${QUICK} } }`,
    );
    const line = `up --resolve-image never -f ${join(rig.root, rig.file)}`;
    const said = await rig.swarm(line, 1, { connect });
    assert.match(said, /a\.test failing/);
    assert.doesNotMatch(said, /Done in/);
  });

  it("does not succeed if it is interrupted before the result", async () => {
    const interrupt = new AbortController();
    const connect: World["connect"] = async (endpoint, signal) => {
      const api = await openApi(endpoint, signal);
      let isStored = false;
      const request = <T>(call: Call): Promise<T> => {
        if (isStored && call.path === "/tasks") interrupt.abort(cancelled("interrupted"));
        isStored ||= call.method === "POST" && /stacks\/[^/]+$/.test(call.path);
        return api.request<T>(call);
      };
      return { ...api, request };
    };
    rig.project(`  web: { image: "web:1" }`);
    const line = `up --resolve-image never -f ${join(rig.root, rig.file)}`;
    const said = await rig.swarm(line, 130, { connect, signal: interrupt.signal });
    assert.match(said, /The deployment continues/);
  });

  it("has a note only when that becomes true, or in a plan", async () => {
    const notes = (said: string) => said.match(/\S+ is (sent along|the volume)/g) ?? [];
    const first = ["./site.conf is sent along", "./data is the volume"];
    assert.deepEqual(notes(await up(shop(1), "--no-wait")), first);
    assert.deepEqual(notes(await up(shop(2), "--no-wait")), []);
    assert.deepEqual(notes(await up(shop(2), "--plan")), first);
    await up(shop(2, ""), "--no-wait");
    assert.deepEqual(notes(await up(shop(2), "--no-wait")), ["./site.conf is sent along"]);
  });
});

describe("the bars of services", () => {
  it("begin in one column, after a blank", () => {
    const lines = [
      { id: "db", text: "1/1", step: STEPS_TOTAL },
      { id: "worker", text: "1/1, watched", step: 1 },
    ];
    const drawn = progressLines({ overall: "", lines, note: undefined, verify: undefined }, 80);
    assert.deepEqual(
      drawn.slice(1).map((line) => line.indexOf(" [")),
      [20, 20],
    );
  });
});

describe("the progress of more services than a terminal has lines", () => {
  it("fits, and shows those that are not finished", () => {
    const lines = Array.from({ length: 40 }, (_, n) => ({
      id: `s${n}`,
      text: "",
      step: n === 39 ? 0 : STEPS_TOTAL,
    }));
    const view = { overall: "all", lines, note: undefined, verify: undefined };
    const drawn = progressLines(view, 80, 24);
    assert.ok(drawn.length < 24);
    assert.deepEqual(drawn.slice(-2), ["s39:", "and 22 more"]);
  });
});
