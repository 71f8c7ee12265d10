import assert from "node:assert/strict";
import { interruptionText } from "../../cli/data/move.ts";
import type { LeftData } from "../../contract/api/data-types.ts";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { assertMentions } from "../assert-error.ts";
import { runSwarm, words, type Run, type World } from "./harness.ts";
import { fillSwarm } from "./objects.ts";

describe("commands that may leave data on a node", () => {
  let api: FakeDockerApi;
  const swarm = (line: string, world?: World): Promise<Run> => runSwarm(words(line), api, world);
  const drains = (): number => api.received("POST", "/nodes/").length;
  const bind: LeftData = { Kind: "bind", Name: "/srv", Service: "wiki", Slot: 1, Reason: "" };

  function answer(Left: readonly LeftData[], Moves: readonly object[] = []): void {
    api.script(({ path }) => {
      if (path.endsWith("/whoami")) return { json: { Allowed: ["POST /nodes/:id/update"] } };
      return path.endsWith("-plan") ? { json: { Moves, Left } } : undefined;
    });
  }

  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
  });
  afterEach(() => api.close());

  it("node drain --with-data lists what would stay, and drains only with --leave-data", async () => {
    answer([bind]);
    const refused = await swarm("node drain --with-data gamma");
    assert.match(refused.err, /bind mount \/srv of wiki\.1[^]*--with-data --leave-data gamma/);
    assert.deepEqual([refused.status === 0, drains()], [false, 0]);
    const forced = await swarm("node drain --with-data --leave-data gamma");
    assert.match(forced.err, /bind mount \/srv of wiki\.1/);
    assert.deepEqual([forced.status, drains()], [0, 1]);
  });

  it("node drain --with-data does not move a replica away from a part of its data", async () => {
    const Replicas = [{ Service: "wiki", Slot: 1 }];
    answer([bind], [{ Replicas, Volumes: ["pages"], LeavesData: true }]);
    const { err } = await swarm("node drain --with-data gamma");
    assert.match(err, /volume pages of wiki\.1 cannot be moved[^]*gamma was not drained/);
  });

  it("node drain --with-data moves nothing for someone who may not drain", async () => {
    const Allowed = ["POST /skep/v1/services/:id/move"];
    api.script(({ path }) => (path.endsWith("/whoami") ? { json: { Allowed } } : undefined));
    const { status, err } = await swarm("node drain --with-data gamma");
    assertMentions(err, "admin", "swarm service move");
    assert.deepEqual([status, api.received("POST", "/").length], [1, 0]);
  });

  it("a plain node drain refuses --leave-data", async () => {
    answer([]);
    assert.match((await swarm("node drain --leave-data gamma")).err, /needs --with-data/);
    assert.equal(drains(), 0);
  });

  it("service move asks on a terminal before it leaves a bind mount", async () => {
    answer([bind]);
    const { err } = await swarm("service move wiki", {
      terminal: { isInputTTY: true },
      answer: "n",
    });
    assert.match(err, /bind mount \/srv of wiki\.1[^]*nothing was moved/);
  });

  it("an interrupted move says where the replica will run", () => {
    const steps = [
      { Step: "move", Subject: "db.1", Node: "m1" },
      { Step: "switch", Subject: "", Node: "w1" },
      { Step: "switched", Subject: "", Node: "w1" },
    ].map((step) => ({ ...step, Done: 0, Total: 0, Message: "" }));
    const places = [0, 1, 2, 3].map(
      (count) => /db\.1 will run on ([\w ]+)/.exec(interruptionText(steps.slice(0, count)))?.[1],
    );
    assert.deepEqual(places, [undefined, "m1", "m1 or w1", "w1"]);
  });
});
