import assert from "node:assert/strict";
import { networkReportJson } from "../../../api/translate/network-report.ts";
import type { Api, Call } from "../../../client/api.ts";
import { checkOverlays } from "../../../client/hosts/overlay-check.ts";
import { diagnoseNetworks, type NetworkFacts } from "../../../worker/network/doctor/diagnose.ts";
import { node } from "../../cli/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { assertMentions } from "../../assert-error.ts";

const idOf = (name: string): string => name.padEnd(25, "0");

/** What a new node reports if it probes `peers` over the ingress network. */
function reportOn(peers: readonly string[], silent: readonly string[]): unknown {
  const measured = peers.map((name) => {
    const isSilent = silent.includes(name);
    const path = { nodeId: idOf(name), network: "ingress", address: "10.0.0.9", mtu: 1450 };
    return {
      path,
      isSilent,
      sent: 3,
      lost: isSilent ? 3 : 0,
      latencyMs: 0,
      mtu: isSilent ? 0 : 1450,
    };
  });
  const facts = {
    overlays: [],
    inspection: { found: [], left: [], hosts: [], lostTasks: [], recentRepairs: [] },
    measured,
    isHeard: () => false,
    portTroubles: [],
  };
  return networkReportJson(diagnoseNetworks(facts as unknown as NetworkFacts));
}

/** Tests the node `new` beside `leader` and nodes in the given states. `failing` stops being ready after the first report. */
async function check(states: Record<string, string>, silent: readonly string[], failing = "") {
  const now: Record<string, string> = { ...states, leader: "ready", new: "ready" };
  const warnings: string[] = [];
  let slots: readonly string[] = [];
  const answer = ({ method, path, body }: Call): unknown => {
    if (path === "/services/create")
      slots = (body as { Imported: { SlotNodes: string[] } }).Imported.SlotNodes;
    if (method !== "GET") return {};
    if (path === "/tasks") return slots.map(() => ({ Status: { State: "running" } }));
    if (path === "/nodes")
      return Object.entries(now).map(([name, State]) =>
        node(name, name, { Status: { State }, ManagerStatus: { Leader: name === "leader" } }),
      );
    if (failing !== "") now[failing] = "disconnected";
    return reportOn([...Object.keys(states), "leader"], silent);
  };
  const api = { request: (call: Call) => Promise.resolve(answer(call)) } as Api;
  const clock = new SimClock();
  const { signal } = new AbortController();
  const work = {
    clock,
    signal,
    onStep: () => {},
    onWarning: (text: string) => warnings.push(text),
  };
  const checked = checkOverlays(work, api, [idOf("new")]).then(() => "", String);
  await clock.advance(60_000);
  return { failure: await checked, warnings, slots };
}

describe("the test of a new node's overlays", () => {
  const many = Object.fromEntries("abcdefghijkl".split("").map((name) => [name, "unknown"]));

  it("passes silently if all nodes answer", async () => {
    const { failure, warnings } = await check({ old: "ready" }, []);
    assert.deepEqual([failure, warnings], ["", []]);
  });

  for (const state of ["unknown", "disconnected", "down"])
    it(`only warns of a silent node that is ${state}`, async () => {
      const { failure, warnings } = await check({ old: state }, ["old"]);
      assert.equal(failure, "");
      assert.deepEqual(warnings, ["overlays were not tested with nodes that are not ready: old"]);
    });

  it("does not depend on a node whose failure is noticed only meanwhile", async () => {
    const { failure, slots } = await check({ old: "ready" }, ["old"], "old");
    assert.deepEqual([failure, slots], ["", [idOf("new"), idOf("leader")]]);
  });

  it("passes with more lost nodes than a report lists", async () => {
    assert.equal((await check(many, Object.keys(many))).failure, "");
  });

  it("fails if a ready node is silent too", async () => {
    const one = await check({ old: "unknown" }, ["old", "leader"]);
    assertMentions(one.failure, "node leader", "network ingress");
    const hidden = await check(many, [...Object.keys(many), "leader"]);
    assert.match(hidden.failure, /3 more like these/);
  });
});
