import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { FindingLevel } from "../../../proto/generated.ts";
import {
  NOTHING_FOUND,
  type Inspection,
  type OverlayPaths,
} from "../../../worker/network/data-plane.ts";
import { diagnoseNetworks, type NetworkFacts } from "../../../worker/network/doctor/diagnose.ts";
import type { MeasuredPath } from "../../../worker/network/doctor/measure-paths.ts";
import { pathTo } from "../../../worker/network/doctor/path-watch.ts";
import type { Difference } from "../../../worker/network/kernel/difference.ts";

const NOW = Date.parse("2026-12-24T18:00:00Z");
const MINUTE_MS = 60_000;
const RED: OverlayPaths = {
  networkId: "net1",
  network: "red",
  address: "10.0.1.1",
  mtu: 1_450,
  overhead: 50,
  device: "eth0",
  needs: ["4789/udp"],
  peers: new Map([["n1", { address: "10.0.1.2", underlay: "192.168.0.11" }]]),
};
const NEIGHBOUR: Difference = {
  part: "neighbour",
  name: "neigh 10.0.1.2 dev ovvx4097",
  expected: "02:42:0a:00:01:02",
  actual: "",
};

function measured(fields: Partial<MeasuredPath> = {}): MeasuredPath {
  const path = pathTo("n1", RED) ?? assert.fail();
  return { path, isSilent: false, sent: 5, lost: 0, latencyMs: 0.4, mtu: 1_450, ...fields };
}

const SILENT = measured({ isSilent: true, lost: 5, latencyMs: 0, mtu: 0 });

function diagnose(inspection: Partial<Inspection>, facts: Partial<NetworkFacts> = {}) {
  return diagnoseNetworks({
    nowMs: NOW,
    node: "n0",
    overlays: [RED],
    inspection: { ...NOTHING_FOUND, ...inspection },
    mute: new Set(),
    measured: [measured()],
    isHeard: () => false,
    isLongSilent: () => false,
    portTroubles: [],
    ...facts,
  });
}

/** `level cause: next` of each finding. */
function found(...args: Parameters<typeof diagnose>): readonly string[] {
  return diagnose(...args).findings.map(({ level, cause, next }) => `${level} ${cause}: ${next}`);
}

describe("the diagnosis of a node's networks", () => {
  it("lists the checks performed when nothing is wrong", () => {
    const { findings, passed, peers } = diagnose({});
    assert.deepEqual(findings, []);
    assert.deepEqual(passed, [
      "links, addresses, entries and rules",
      "the engine's firewall rules, connection tracking",
      "names",
      "addresses of tasks",
      "paths to other nodes (1, up to 0.4 ms)",
      "published ports",
    ]);
    assert.deepEqual(peers[0], {
      nodeId: "n1",
      network: "red",
      address: "10.0.1.2",
      sent: 5,
      lost: 0,
      latencyUs: 400,
      mtu: 1_450,
      mtuExpected: 1_450,
    });
  });

  it("reports only the reason when a node has no overlays", () => {
    const nowhere = { overlays: [], measured: [] };
    assert.deepEqual(diagnose({}, nowhere).passed, ["no overlay is in use here"]);
    const lacks = { lacks: "install nftables" };
    assert.deepEqual(diagnose(lacks, nowhere).passed, ["no overlays here: install nftables"]);
  });

  it("distinguishes remaining problems from repaired ones", () => {
    const cause =
      "the neighbour entry 10.0.1.2 dev ovvx4097 is missing: this node and its tasks do not reach that address";
    const next = "swarm network doctor n0 --fix";
    assert.deepEqual(found({ found: [NEIGHBOUR], left: [NEIGHBOUR] }), [`0 ${cause}: ${next}`]);
    const { findings, passed } = diagnose({ found: [NEIGHBOUR], left: [] });
    assert.deepEqual([findings[0]?.level, findings[0]?.next], [FindingLevel.MENDED, ""]);
    assert.ok(passed.includes("links, addresses, entries and rules"));
    const failing = { found: [NEIGHBOUR], left: [NEIGHBOUR], failure: "RTNETLINK: no" };
    assert.match(
      diagnose(failing).findings[0]?.evidence ?? "",
      /repairing it fails: RTNETLINK: no/,
    );
  });

  it("reports a failure that lasts, also without a difference or an overlay", () => {
    assert.deepEqual(found({ failure: "no tc" }), []);
    for (const overlays of [[RED], []]) {
      const { findings, passed } = diagnose({}, { overlays, lastingFailure: "no tc" });
      assert.deepEqual(
        findings.map(({ level, reason, evidence }) => [level, reason, evidence]),
        [[FindingLevel.BROKEN, "network-misconfigured", "no tc"]],
      );
      assert.ok(!passed.includes("published ports"));
    }
  });

  it("lists a limited number of findings, and counts the others", () => {
    const many = Array.from({ length: 500 }, (_, at) => ({ ...NEIGHBOUR, name: `neigh ${at}` }));
    const lines = found({ found: many, left: many });
    assert.equal(lines.length, 11);
    assert.match(lines[10] ?? "", /^0 490 more like these/);
  });

  it("names the program that keeps changing an entry, but not after a single change", () => {
    const repair = (minutes: number) => {
      return { atMs: NOW - minutes * MINUTE_MS, names: [NEIGHBOUR.name] };
    };
    const once = diagnose({ recentRepairs: [repair(5), repair(90), repair(100)] });
    assert.deepEqual(once.findings, []);
    assert.match(once.passed.join(), /changes by others \(repairs within an hour: 1\)/);
    const often = diagnose({ recentRepairs: [1, 2, 3].map(repair) }).findings;
    assert.equal(often[0]?.cause, "another program keeps changing neigh 10.0.1.2 dev ovvx4097");
    assert.equal(often[0].level, FindingLevel.WARNING);
  });

  it("takes no direction from packets that may have arrived before the fault", () => {
    const [found] = diagnose({}, { measured: [SILENT], isHeard: () => true }).findings;
    assert.match(found?.evidence ?? "", /the direction is not yet known/);
    assert.equal(found?.next, "ufw allow 4789/udp");
  });

  it("distinguishes outbound from inbound packet loss to a node", () => {
    const isLongSilent = () => true;
    const [deaf] = diagnose({}, { measured: [SILENT], isHeard: () => true, isLongSilent }).findings;
    assert.match(deaf?.evidence ?? "", /its own packets arrive, so those sent to it are lost/);
    assert.equal(deaf?.next, "swarm network doctor n1");
    const [silent] = diagnose({}, { measured: [SILENT], isLongSilent }).findings;
    assert.match(silent?.evidence ?? "", /nothing arrives from it; firewalls must allow 4789\/udp/);
    assert.equal(silent?.next, "ufw allow 4789/udp");
  });

  it("reports an unreachable node once, with the affected networks", () => {
    const blue = { ...SILENT, path: { ...SILENT.path, network: "blue" } };
    const { findings, passed } = diagnose({}, { measured: [SILENT, blue] });
    assert.deepEqual(
      findings.map(({ cause }) => cause),
      ["node n1 does not answer over networks red, blue"],
    );
    assert.ok(!passed.join().includes("paths to other nodes"));
  });

  it("lists the firewall rules needed for the networks on which a node is unreachable", () => {
    const blue = { ...RED, network: "blue", needs: ["4790/udp", "4789/udp"] };
    const silent = { ...SILENT, path: { ...SILENT.path, network: "blue" } };
    const { findings } = diagnose({}, { overlays: [RED, blue], measured: [measured(), silent] });
    assert.equal(findings.length, 1);
    assert.match(findings[0]?.evidence ?? "", /must allow 4790\/udp, 4789\/udp$/);
    assert.equal(findings[0]?.next, "ufw allow 4790/udp && ufw allow 4789/udp");
  });

  it("names the commands of firewalld on a host that has it", () => {
    const overlays = [{ ...RED, needs: ["4790/udp", "4789/udp"] }];
    const { findings } = diagnose({}, { overlays, measured: [SILENT], hasFirewalld: true });
    assert.equal(
      findings[0]?.next,
      "firewall-cmd --add-port=4790/udp && firewall-cmd --permanent --add-port=4790/udp && " +
        "firewall-cmd --add-port=4789/udp && firewall-cmd --permanent --add-port=4789/udp",
    );
  });

  it("finds small MTUs, packet loss, unresponsive name servers and faulty ports", () => {
    assert.deepEqual(found({}, { measured: [measured({ mtu: 1_350 })] }), [
      "0 large packets to node n1 are lost: a link has a smaller MTU than this node's: ip link set dev eth0 mtu 1400",
    ]);
    assert.deepEqual(found({}, { measured: [measured({ lost: 2 })] }), [
      "1 packets to node n1 are lost: ping -i 0.2 -c 50 -s 1472 192.168.0.11",
    ]);
    assert.deepEqual(found({}, { mute: new Set(["10.0.1.1"]) }), [
      "0 tasks on network red cannot resolve DNS names: journalctl -u skep-fabric -u swarmd",
    ]);
    const lostTasks = [{ taskId: "t1", network: "red", address: "10.0.1.20" }];
    assert.deepEqual(found({ lostTasks }), [
      "0 task t1 is not on network red, although it runs: swarm task inspect t1",
    ]);
    const portTroubles = [make("PortTrouble", { port: "5353/udp", reason: "taken" })];
    assert.deepEqual(found({}, { portTroubles }), [
      "1 published port 5353/udp has a fault: ss -Hlnup sport = :5353",
    ]);
  });
});
