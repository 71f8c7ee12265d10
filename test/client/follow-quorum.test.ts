import assert from "node:assert/strict";
import { PassThrough } from "node:stream";
import type { Call } from "../../client/api.ts";
import { followSwarm, type Followed } from "../../client/follow/follow.ts";
import { sleep } from "../../lib/clock.ts";
import type { Node } from "../../contract/api/types.ts";
import { node, SECOND } from "../fakes/lists.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const manager = (name: string, Reachability: string, Leader = false): Node =>
  node(name, "ready", { Reachability, Leader, Addr: name });

const LED = [manager("m1", "reachable", true), manager("m2", "reachable")];
const UNLED = [manager("m1", "reachable"), manager("m2", "unreachable")];

describe("a followed swarm whose manager sends no events", () => {
  let clock: SimClock;
  let life: AbortController;
  let known: Followed;
  let server: { nodes: readonly Node[]; codes: readonly string[]; healthMs: number };
  let paths: string[];

  async function request<T>({ path }: Call): Promise<T> {
    paths.push(path);
    if (path !== "/skep/v1/health") return (path === "/nodes" ? server.nodes : []) as T;
    const Findings = server.codes.map((Code) => ({
      Code,
      Level: "broken",
      Evidence: "",
      Next: "",
    }));
    await sleep(clock, server.healthMs, life.signal);
    return { Findings } as T;
  }

  function follow(start: Partial<typeof server> = {}): void {
    clock = new SimClock();
    life = new AbortController();
    paths = [];
    server = { nodes: LED, codes: [], healthMs: 0, ...start };
    const api = { request, stream: async () => new PassThrough() };
    followSwarm({ api, clock, signal: life.signal }, (next) => (known = next));
  }

  afterEach(() => life.abort());

  it("is not current from the loss of the quorum until its return", async () => {
    follow();
    await clock.advance(SECOND);
    assert.equal(known.error, undefined);
    server.nodes = UNLED;
    await clock.advance(11 * SECOND);
    assert.match(known.error ?? "", /has no leader/);
    assert.deepEqual(known.swarm?.nodes, UNLED);
    server.nodes = LED;
    await clock.advance(11 * SECOND);
    assert.equal(known.error, undefined);
  });

  it("soon replaces the findings of a manager that was starting, and is not current until then", async () => {
    follow({ codes: ["no-leader"], healthMs: 14 * SECOND });
    await clock.advance(15 * SECOND);
    assert.match(known.error ?? "", /has no leader/);
    server = { nodes: LED, codes: [], healthMs: 0 };
    await clock.advance(16 * SECOND);
    assert.deepEqual(known.findings, []);
    assert.equal(known.error, undefined);
  });

  it("reads only the managers while they stay as they are", async () => {
    follow();
    await clock.advance(SECOND);
    paths = [];
    await clock.advance(35 * SECOND);
    assert.deepEqual(paths, ["/nodes", "/nodes", "/nodes"]);
  });
});
