import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import type { Context } from "../../cli/context.ts";
import { runProgram } from "../../cli/program.ts";
import { openApi } from "../../client/transport/open-api.ts";
import type { NodeVolume } from "../../contract/api/data-types.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { contextOf, runSwarm, type World } from "./harness.ts";

function copy(Name: string, fields: Partial<NodeVolume>): NodeVolume {
  const place = { Name, NodeID: "n1", Runtime: "docker" as const, Labels: {}, IsLocal: true };
  return { ...place, Size: 2048, IsMounted: false, Users: [], State: "current", ...fields };
}

const VOLUMES = [
  copy("gone", { Prune: "unused" }),
  copy("old", { State: "superseded", Prune: "outdated" }),
  copy("db", { IsProtected: true, Users: [{ Service: "db", Slot: 1, TaskID: "" }] }),
];

describe("commands that remove data", () => {
  let api: FakeDockerApi;
  let removed: string[];
  let refused: string;
  const swarm = (line: string, world?: World) => runSwarm(line.split(" "), api, world);
  const answering = (answer: string): World => ({ answer, terminal: { isInputTTY: true } });

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    [removed, refused] = [[], ""];
    api.script(({ method, path, query }) => {
      if (path === "/skep/v1/volumes") return { json: { Volumes: VOLUMES, SkippedNodes: [] } };
      if (method !== "DELETE") return undefined;
      const name = path.split("/").at(-1) ?? "";
      if (name === refused) return { status: 409, json: { message: `${name} has changed` } };
      removed.push(`${name} ${query["prune"] ?? query["force"] ?? ""}`.trim());
      return { json: {} };
    });
  });
  afterEach(() => api.close());

  it("volume prune removes nothing unless that is confirmed", async () => {
    const listed = await swarm("volume prune --dry-run --force");
    assert.match(
      listed.out,
      /^NAME +NODE +STATE +SIZE +LAST CHANGE\nold +n1 +superseded +2KiB +-\n$/,
    );
    const unasked = await swarm("volume prune");
    assert.match(unasked.out, /Nothing was removed/);
    assert.match(unasked.err, /add --force/);
    assert.notEqual(unasked.status, 0);
    assert.match((await swarm("volume prune", answering(""))).out, /Nothing was removed/);
    assert.deepEqual(removed, []);
    assert.equal((await swarm("volume prune", answering("y"))).status, 0);
    assert.deepEqual(removed, ["old outdated"]);
  });

  it("volume prune --all continues after a failure, and exits with an error", async () => {
    refused = "old";
    const run = await swarm("volume prune --all --force");
    assert.deepEqual(removed, ["gone unused"]);
    assert.match(run.err, /old has changed/);
    assert.match(run.out, /Removed 1 copy/);
    assert.notEqual(run.status, 0);
  });

  it("volume rm refuses two different nodes", async () => {
    const run = await swarm("volume rm --node a x --node b y");
    assert.match(run.err, /--node is a already/);
    assert.deepEqual(removed, []);
    await swarm("volume rm --node a x --node a y");
    assert.deepEqual(removed, ["x", "y"]);
  });

  it("backup recover names the node of a volume that it is given instead", async () => {
    const copies = [
      copy("db", { Node: "gamma" }),
      copy("db", { Node: "beta", State: "superseded" }),
    ];
    api.script(({ query }) => ({
      json: { Volumes: copies.filter(({ Name }) => Name === query["name"]) },
    }));
    const refusal = encodeFrame(EXEC_FRAMES.error, Buffer.from("there is no node"));
    const connect: Context["connect"] = async (...args) => ({
      ...(await openApi(...args)),
      upgrade: async () => new PassThrough().end(refusal),
    });
    async function recover(name: string): Promise<string> {
      let text = "";
      const context = contextOf(api, {}, (_, more) => (text += more));
      assert.equal(
        (await runProgram(["backup", "recover", name], { ...context, connect })).status,
        1,
      );
      return text;
    }
    assert.match(
      await recover("db"),
      /\ndb is a volume on gamma\. .*: swarm backup recover gamma\n$/,
    );
    assert.equal(await recover("nope"), "swarm: there is no node\n");
  });

  it("backup recover fails if a global service's volume of the removed node is on no node", async () => {
    const Users = [{ Service: "agent", Slot: 0, TaskID: "" }];
    const answers: Readonly<Record<string, unknown>> = {
      "/nodes": [],
      "/services": [{ Spec: { Name: "agent" }, BackupCoverage: { Schedule: "@daily" } }],
      "/skep/v1/volumes": { Volumes: [copy("own", { Node: "gamma", Users })] },
    };
    api.script(({ path }) => ({ json: answers[path] }));
    const connect: Context["connect"] = async (...args) => ({
      ...(await openApi(...args)),
      upgrade: async () => new PassThrough().end(encodeFrame(EXEC_FRAMES.exit, Buffer.alloc(0))),
    });
    let text = "";
    const context = { ...contextOf(api, {}, (_, more) => (text += more)), connect };
    assert.equal((await runProgram(["backup", "recover", "beta"], context)).status, 0);
    assert.equal((await runProgram(["backup", "recover", "gamma"], context)).status, 1);
    assert.match(text, /not recovered: volume own .* recover gamma --to NODE/);
  });

  /** A manager of release 0.6.0, which forecasts only the loss of the node. */
  const serveNode = (Services: readonly object[]): void =>
    api.script(({ method, path }) => {
      if (path.endsWith("/plan")) return { status: 404, json: { message: "page not found" } };
      if (path === "/skep/v1/nodes/what-if") return { json: { KeepsQuorum: true, Services } };
      const node = { ID: "gamma", Status: { State: "down" } };
      return method === "GET" && path === "/nodes/gamma" ? { json: node } : undefined;
    });

  it("node rm asks on a terminal, also if a manager of 0.6.0 only names the data", async () => {
    serveNode([{ Name: "db", Untouched: 0, Moved: 1, Lost: 0, Volumes: ["rows"] }]);
    const declined = await swarm("node rm gamma", answering("n"));
    assert.match(declined.err, /db .* rows[^]*backup recover gamma/);
    assert.deepEqual([declined.status, removed], [1, []]);
    assert.match((await swarm("node rm gamma")).err, /db .* rows/);
    await swarm("node rm --force gamma", answering("n"));
    assert.deepEqual(removed, ["gamma", "gamma 1"]);
  });

  it("node rm names the data on the node", async () => {
    serveNode([]);
    const run = await swarm("node rm gamma");
    assert.deepEqual([run.status, run.out], [0, "gamma\n"]);
    assert.match(
      run.err,
      /\n {2}db \(current\): db\.1 \(stopped\)\n {2}gone \(current\): no service needs it\nNext: "swarm backup recover gamma"/,
    );
  });
});
