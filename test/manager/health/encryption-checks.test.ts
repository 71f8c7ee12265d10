import assert from "node:assert/strict";
import type { Checked } from "../../../manager/health/check.ts";
import { encryption } from "../../../manager/health/encryption-checks.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { overlays } from "../../../manager/health/network-checks.ts";

const LACKING = { LacksEncryption: "apt install wireguard-tools" };

function factsOf(
  OverlayEncryption: string,
  statuses: Record<string, object>,
  nodesOnEncrypted: readonly string[] = [],
): Facts {
  const nodes = Object.entries(statuses).map(([ID, Status]) => ({
    ID,
    Spec: {},
    Description: { Hostname: ID },
    Status: { State: "ready", ...Status },
  }));
  const swarm = { OverlayEncryption, Cluster: { DataPathPort: 7000 } };
  const services = [{ Endpoint: { VirtualIPs: [{}] } }];
  return { nowMs: 0, swarm, nodes, services, nodesOnEncrypted, failures: {} } as unknown as Facts;
}

const check = (...args: Parameters<typeof factsOf>): Checked | undefined =>
  encryption(factsOf(...args));

const cures = (...args: Parameters<typeof check>): readonly string[] =>
  check(...args)?.findings.map(({ Level, Next }) => `${Level}: ${Next}`) ?? [];

describe("the check of encryption", () => {
  it("finds a node that is cut off, unless it is the only one", () => {
    assert.deepEqual(cures("on", { a: {}, b: LACKING }), [
      "broken: on b: apt install wireguard-tools",
    ]);
    assert.deepEqual(cures("on", { b: LACKING }), []);
  });

  it("finds a node that is cut off from an encrypted overlay in every state, and offers no opt-out", () => {
    for (const state of ["on", "off", "switching", "waiting"]) {
      const facts = factsOf(state, { a: {}, b: LACKING }, ["b"]);
      const { Code, Level, Evidence } = encryption(facts)?.findings[0] ?? assert.fail(state);
      assert.deepEqual(
        [Code, Level, overlays(facts)?.passed],
        ["node-cannot-encrypt", "broken", ""],
      );
      assert.doesNotMatch(Evidence, /trusted network/);
    }
  });

  it("names the ports that an unreachable node needs", () => {
    const evidence = (state: string, onEncrypted: readonly string[] = []): string | undefined =>
      overlays(factsOf(state, { a: {}, b: { UnreachableFrom: ["a"] } }, onEncrypted))?.findings[0]
        ?.Evidence;
    assert.equal(evidence("on"), "firewalls must allow 7001/udp");
    assert.equal(evidence("off"), "firewalls must allow 7000/udp");
    for (const both of [evidence("switching"), evidence("off", ["b"])])
      assert.equal(both, "firewalls must allow 7000/udp and 7001/udp");
  });

  it("leaves an encrypted overlay to a node of 0.6.0, and plain overlays to any", () => {
    const old = { LacksEncryption: "upgrade its swarmd" };
    const facts = factsOf("off", { a: LACKING, b: old }, ["b"]);
    assert.deepEqual([encryption(facts)?.findings, overlays(facts)?.passed], [[], "overlays"]);
  });

  it("only says so if it is switched off", () => {
    assert.deepEqual(check("off", { a: { PlainPeers: ["b"] }, b: LACKING }), {
      passed: "overlay encryption (switched off)",
      findings: [],
    });
  });

  it("names the nodes that keep an upgraded swarm plain, and blames no port for them", () => {
    const old = { State: "down", LacksEncryption: "upgrade its swarmd" };
    assert.deepEqual(cures("switching", { a: { PlainPeers: ["b"] }, b: LACKING, c: old }), [
      "warning: on b: apt install wireguard-tools; on c: upgrade its swarmd",
    ]);
    assert.deepEqual(cures("switching", { a: {}, b: {} }), []);
  });

  it("names the port of a node without handshakes, once the managers are upgraded", () => {
    const toC = { PlainPeers: ["c"] };
    const nodes = { a: toC, b: toC, c: { PlainPeers: ["a", "b"] } };
    assert.match(cures("switching", nodes).join(), /^warning: on c: open port 7001\/udp/);
    assert.deepEqual(cures("waiting", nodes), ["warning: swarm upgrade"]);
  });
});
