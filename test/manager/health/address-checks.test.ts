import assert from "node:assert/strict";
import { knownManagers, ownAddresses } from "../../../manager/health/address-checks.ts";
import type { Check } from "../../../manager/health/check.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { nodesUp } from "../../../manager/health/node-checks.ts";

const LOST = { Use: "advertise", Address: "192.0.2.2", Interface: "wg0" };
const node = (ID: string, Status: object): object => ({
  ID,
  Spec: { Role: "worker" },
  Description: { Hostname: ID },
  Status: { State: "ready", ...Status },
});
const next = (check: Check, facts: object): readonly string[] | undefined =>
  check({ nowMs: 0, swarm: { NodeID: "m1" }, failures: {}, ...facts } as Facts)?.findings.map(
    ({ Level, Next }) => `${Level}: ${Next}`,
  );

describe("the checks of addresses", () => {
  it("name the command that moves this node or another one", () => {
    const nodes = [node("m1", {}), node("w1", { LostAddresses: [{ ...LOST, Successor: "wg0" }] })];
    assert.deepEqual(next(ownAddresses, { host: { LostAddresses: [LOST] }, nodes }), [
      "broken: give wg0 the address 192.0.2.2 again, or swarm rejoin --advertise-addr ADDRESS",
      "broken: on w1: swarm rejoin --advertise-addr wg0",
    ]);
  });

  it("tell a worker without a reachable manager how to specify one", () => {
    const silent = { NodeID: "", Addr: "192.0.2.1:2377", Error: "timeout" };
    assert.match(next(knownManagers, { managers: [silent] })?.[0] ?? "", /swarm rejoin HOST:PORT$/);
    const answers = { NodeID: "", Addr: "192.0.2.3:2377" };
    assert.equal(next(knownManagers, { managers: [silent, answers] }), undefined);
  });

  it("suggest a moved manager's address only for workers that went silent around the move", () => {
    const Move = { From: "192.0.2.1:2377", To: "192.0.2.11:2377", At: "2026-01-01T10:00:00Z" };
    const nodes = ["w1", "w2"].map((id) => node(id, { State: "down" }));
    const times = [
      { ID: "w1", StateSince: "2026-01-01T09:00:00Z" },
      { ID: "w2", StateSince: "2026-01-02T09:00:00Z" },
    ];
    const [early = "", late = ""] = next(nodesUp, { host: { Move }, nodes, times }) ?? [];
    assert.match(early, /^warning: on w1: swarm rejoin 192\.0\.2\.11:2377 /);
    assert.match(late, /^warning: start the machine/);
  });
});
