import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words, assertEnding } from "./harness.ts";

const EVENTS = [
  '{"Type":"service","Action":"update","Actor":{"ID":"s1","Attributes":{"replicas.old":"1","name":"web","replicas.new":"3"}},"scope":"swarm","time":1763625600,"timeNano":1763625600123456789}',
  '{"Type":"container","Action":"start","Actor":{"ID":"c1","Attributes":{"title":"a\\u001b[31mb"}},"scope":"local","time":1763625601,"timeNano":1763625601000000001}',
];

describe("swarm events", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    api.script(({ path }) =>
      path === "/events" ? { raw: Buffer.from(`${EVENTS.join("\n")}\n`) } : undefined,
    );
  });
  afterEach(() => api.close());

  it("prints a line per event, without the control characters in names", async () => {
    const run = await runSwarm(words("events --until 0s"), api);
    assert.deepEqual([run.status, run.err], [0, ""]);
    const [first = "", second = ""] = run.out.split("\n");
    const [stamp = "", text] = first.split(/ (.*)/s);
    assert.match(stamp, /\.123456789(Z|[+-]\d\d:\d\d)$/);
    assert.equal(Date.parse(stamp), 1_763_625_600_123);
    assert.equal(text, "service update s1 (name=web, replicas.new=3, replicas.old=1)");
    assert.match(second, / container start c1 \(title=a\\u001b\[31mb\)$/);
  });

  it("prints JSON with every digit of the time, and templates with docker's names", async () => {
    for (const format of ["json", "{{json .}}"]) {
      const run = await runSwarm(["events", "--until", "0s", "--format", format], api);
      assert.equal(run.out, `${EVENTS.join("\n")}\n`);
    }
    assert.equal(
      (await runSwarm(words("events --until 0s -o json"), api)).out,
      `${EVENTS.join("\n")}\n`,
    );
    const yaml = (await runSwarm(words("events --until 0s -o yaml"), api)).out;
    assert.match(yaml, /^---\nType: service\nAction: update\n[^]*\n---\nType: container\n/);
    const format = "{{.Scope}} {{.Type}} {{.Actor.Attributes.name}} {{.TimeNano}}";
    const run = await runSwarm(["events", "--until", "0s", "--format", format], api);
    assert.match(run.out, /^swarm service web 1763625600123456789\n/);
  });

  it("sends times and filters as docker does", async () => {
    await runSwarm(words("events --since 100 --until 200 -f type=service -f type=node"), api);
    const query = api.received("GET", "/events")[0]?.query;
    assert.deepEqual([query?.["since"], query?.["until"]], ["100", "200"]);
    assert.deepEqual(JSON.parse(query?.["filters"] ?? ""), { type: { service: true, node: true } });
  });

  it("fails when the stream ends unexpectedly, and explains how to continue", async () => {
    assertEnding(await runSwarm(["events"], api), {
      code: "unavailable",
      mentions: ["swarm events --since 1763625601"],
    });
  });
});
