import assert from "node:assert/strict";
import type { ReplicaFate } from "../../contract/api/skep-types.ts";
import { assertMentions } from "../assert-error.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";

const STARTS_EMPTY: ReplicaFate = {
  Slot: 1,
  Data: ["rows"],
  Directories: [],
  Stops: true,
  Waits: false,
  IsMovable: false,
  MayWait: false,
};

describe("a command that takes a replica from its data", () => {
  let api: FakeDockerApi;
  let changes: number;
  const TERMINAL = { terminal: { isInputTTY: true }, answer: "n" };

  /** A node in that role, and managers that answer each forecast with `forecast`. */
  function serve(Role: string, forecast: Parameters<FakeDockerApi["script"]>[0]): void {
    const Spec = { Role, Availability: "active", Labels: {} };
    const node = { ID: "n1", Version: {}, Spec, Description: {}, Status: { State: "down" } };
    api.script((request) => {
      const { method, path } = request;
      if (method !== "GET") return (changes++, { json: { Nodes: [] } });
      if (/\/(?:plan|what-if)$/.test(path)) return forecast(request);
      if (path.endsWith("/nodes/times")) return { json: [{ ID: "n1", Held: true }] };
      if (path === "/info") return { json: { Swarm: { NodeID: "n1", LocalNodeState: "active" } } };
      if (path === "/nodes" || path === "/services") return { json: [] };
      return { json: path === "/nodes/n1" ? node : { Volumes: [], Backups: [], SkippedNodes: [] } };
    });
  }

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    changes = 0;
  });
  afterEach(() => api.close());

  for (const line of [
    "node drain n1",
    "node update --availability drain n1",
    "node promote n1",
    "node demote n1",
    "node evict n1",
    "node rm n1",
    "leave",
  ])
    it(`asks only on a terminal, and not with --yes: ${line}`, async () => {
      const Services = [{ Name: "db", Moved: 1, Lost: 0, Replicas: [STARTS_EMPTY] }];
      serve(line.includes("demote") ? "manager" : "worker", () => ({ json: { Services } }));
      const declined = await runSwarm(words(line), api, TERMINAL);
      assert.deepEqual([declined.status, changes], [1, 0]);
      const runs = [
        await runSwarm(words(`${line} --yes`), api, TERMINAL),
        await runSwarm(words(line), api),
      ];
      for (const { out, err } of [declined, ...runs]) {
        assertMentions(err, "db.1", "rows");
        assert.doesNotMatch(out, /db\.1/);
      }
      assert.deepEqual([...runs.map(({ status }) => status), changes], [0, 0, 2]);
    });

  for (const line of ["node evict n1", "node evict --held"])
    it(`names a replica that may still write, and asks: ${line}`, async () => {
      const web = { Name: "web", Moved: 1, Lost: 0 };
      let Services = [web, { ...web, Name: "db", NeedsEviction: true }];
      serve("worker", () => ({ json: { Services } }));
      const { status, err } = await runSwarm(words(line), api, TERMINAL);
      assertMentions(err, "db there may still write", "unless that machine is off");
      assert.doesNotMatch(err, /web/);
      assert.deepEqual([status, changes], [1, 0]);
      Services = [web];
      assert.deepEqual([(await runSwarm(words(line), api, TERMINAL)).status, changes], [0, 1]);
    });

  for (const line of ["node rm n1", "node evict n1"])
    it(`asks without a forecast, because it cannot be undone: ${line}`, async () => {
      serve("worker", () => ({ status: 500, json: { message: "broken" } }));
      const { status, err } = await runSwarm(words(line), api, TERMINAL);
      assertMentions(err, "not known", "n1 was not");
      assert.deepEqual([status, changes], [1, 0]);
      await runSwarm(words(line), api, { ...TERMINAL, answer: "y" });
      await runSwarm(words(`${line} --yes`), api, TERMINAL);
      await runSwarm(words(line), api);
      assert.equal(changes, 3);
    });

  it("goes on without a forecast, and says that it has none", async () => {
    serve("worker", () => ({ status: 404, json: { message: "page not found" } }));
    const { status, err } = await runSwarm(words("node promote n1"), api, TERMINAL);
    assertMentions(err, "not known", "n1");
    assert.deepEqual([status, changes], [0, 1]);
  });
});
