import assert from "node:assert/strict";
import type { HostAddress, MoveRequest } from "../../api/swarm-node.ts";
import {
  followed,
  lostAddresses,
  movedTo,
  needsDetection,
  withHolders,
} from "../../node/own-addresses.ts";
import type { SavedMembership } from "../../node/state-dir.ts";
import { AddressUse } from "../../proto/generated.ts";

const [OLD, NEW, PUBLIC] = ["192.0.2.2", "192.0.2.12", "203.0.113.2"];
const at = (host: string, port = 2_377) => ({ host, port });
const machine = (name: string, ...addresses: string[]): HostAddress[] =>
  addresses.map((address) => ({ name, address, internal: false }));
const SAME: MoveRequest = {
  listen: undefined,
  advertise: undefined,
  dataPathAddr: "",
  managers: [],
};

/** A worker that has run while eth0 had the old address. */
function member(fields: Partial<SavedMembership> = {}): SavedMembership {
  const ids = { version: 1, nodeId: "n", clusterId: "c", managers: [] } as const;
  const saved = { ...ids, listen: at("0.0.0.0"), advertise: at(OLD), raftPort: 0, ...fields };
  return withHolders(saved, machine("eth0", OLD));
}

describe("a node's own addresses", () => {
  const after = machine("eth0", NEW, "2001:db8::2");

  it("are reported lost if they were local, with the interface's only other address as replacement", () => {
    const lost = { use: AddressUse.ADVERTISE, address: OLD, device: "eth0", successor: NEW };
    assert.deepEqual(lostAddresses(member(), machine("eth0", OLD)), []);
    assert.deepEqual(lostAddresses(withHolders(member(), after), after), [lost]);
    for (const host of [machine("eth1", NEW), machine("eth0", NEW, PUBLIC)])
      assert.deepEqual(lostAddresses(member(), host), [{ ...lost, successor: "" }]);
  });

  it("are not lost behind one-to-one NAT, except the one that a manager listens on", () => {
    const behind = { advertise: at(PUBLIC), listen: at(OLD) };
    assert.deepEqual(lostAddresses(member(behind), after), []);
    assert.deepEqual(lostAddresses(member({ ...behind, raftPort: 2_378 }), after), [
      { use: AddressUse.LISTEN, address: OLD, device: "eth0", successor: NEW },
    ]);
  });

  it("are detected again only on a worker that lost an auto-detected address", () => {
    const detected = { isDetected: true };
    assert.ok(needsDetection(member(detected), after));
    assert.ok(!needsDetection(member(detected), machine("eth0", NEW, OLD)));
    assert.ok(!needsDetection(member({ ...detected, raftPort: 2_378 }), after));
    assert.ok(!needsDetection(member(), after));
    const { advertise, listen } = followed(member({ listen: at(OLD) }), after, NEW);
    assert.deepEqual([advertise, listen], [at(NEW), at(NEW)]);
  });

  it("follow a named interface, unless it still has the old address or has none", () => {
    const worker = member({ interfaces: { advertise: "eth0" } });
    assert.equal(followed(worker, after, "").advertise.host, NEW);
    for (const host of [machine("eth0", NEW, OLD), machine("eth1", NEW)])
      assert.equal(followed(worker, host, ""), worker);
  });

  it("follow an interface only for the data path on a manager", () => {
    const interfaces = { advertise: "eth0", dataPath: "eth0" };
    const manager = member({ raftPort: 2_378, dataPathAddr: OLD, interfaces });
    const moved = followed(manager, after, "");
    assert.deepEqual([moved.advertise.host, moved.dataPathAddr], [OLD, NEW]);
    assert.equal(lostAddresses(moved, after)[0]?.successor, "eth0");
  });

  it("move together, keep their ports, and stop following an interface once set explicitly", () => {
    const before = member({ listen: at(OLD, 9), advertise: at(OLD, 9), isDetected: true });
    const moved = movedTo(before, { ...SAME, advertise: at(NEW, 0) });
    assert.deepEqual([moved.advertise, moved.listen], [at(NEW, 9), at(NEW, 9)]);
    assert.ok(!needsDetection(moved, machine("eth0", OLD)));
    assert.deepEqual(movedTo(before, { ...SAME, listen: at("::", 7) }).advertise, at(OLD, 7));
  });

  it("count as forwarded when a lost one is named again", () => {
    assert.deepEqual(lostAddresses(movedTo(member(), { ...SAME, advertise: at(OLD) }), after), []);
  });
});
