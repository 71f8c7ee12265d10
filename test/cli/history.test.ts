import assert from "node:assert/strict";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words, assertEnding } from "./harness.ts";
import { NOW } from "./objects.ts";

const CLOCK: Clock = { ...systemClock, now: () => NOW };
const CHANGE = {
  Version: 12,
  Time: new Date(NOW - 300_000).toISOString(),
  Person: "zoë",
  NodeID: "n1",
  Verb: "POST /services/web/update",
  Action: "update",
  Kind: "service",
  ID: "s1",
  Name: "web",
  Fields: ["task.container.image"],
};
const MISSING = { ...CHANGE, Version: 9, Action: "missing", Person: "", Verb: "", Fields: [] };
const BY_ITSELF = { ...CHANGE, Version: 14, Person: "", Verb: "orchestrator" };
const PROOF = { Lines: 3, FirstVersion: 9, LastVersion: 14, Hash: "ab12", Broken: "" };

describe("history", () => {
  let api: FakeDockerApi;
  let asked: unknown;
  let proof: object | undefined;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    proof = undefined;
    api.script(({ path, query }) => {
      if (path !== "/skep/v1/changes") return undefined;
      asked = query;
      return { json: { Changes: [MISSING, CHANGE, BY_ITSELF], Proof: proof } };
    });
  });
  afterEach(() => api.close());

  const run = (line: string) => runSwarm(words(`history ${line}`), api, { clock: CLOCK });

  it("shows what was changed, and who did it", async () => {
    const { out, status } = await run("--since 1h --kind service --name web");
    assert.equal(status, 0);
    assert.deepEqual(
      out.split("\n").map((line) => line.trimEnd()),
      [
        "VERSION   WHEN            WHO            CHANGE                             FIELDS",
        "9                                        earlier changes are missing here",
        "12        5 minutes ago   zoë            update service web                 task.container.image",
        "14        5 minutes ago   orchestrator   update service web                 task.container.image",
        "",
      ],
    );
    const since = (NOW / 1000 - 3600).toFixed(3);
    assert.deepEqual(asked, { kind: "service", name: "web", since, limit: "100" });
  });

  it("reports whether the record is intact", async () => {
    proof = PROOF;
    const whole = await run("--verify");
    assert.match(
      whole.out,
      /^3 transactions from version 9 to 14 are unchanged\.\nHash of the last one: ab12\n/,
    );
    proof = { ...PROOF, Broken: "the line at the end cannot be read" };
    assertEnding(await run("--verify"), {
      reason: "record-altered",
      mentions: ["the line at the end cannot be read", "swarm -H HOST history"],
    });
  });
});
