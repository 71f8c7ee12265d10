import assert from "node:assert/strict";
import { FindingLevel, type NetworkFinding, type NetworkReport } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture } from "./fixture.ts";
import { assertMentions } from "../../assert-error.ts";

/** The data planes repair nothing by themselves during the tests. */
const NEVER_MS = 3_600_000;
const HOSTS = [0, 1];
const VXLAN_IN = ["INPUT", "-p", "udp", "-m", "udp", "--dport", "4789", "-j", "DROP"];

describe("a node's network doctor, on two hosts", () => {
  let fixture: NetworkFixture;
  const red = new WrittenOverlay(1);

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length, NEVER_MS);
    for (const node of HOSTS) {
      red.node(node, fixture.host(node).address);
      red.task(`task${node}`, { node, address: 20 + node });
    }
    await fixture.tell(red);
    await Promise.all(HOSTS.map((node) => fixture.start(`task${node}`, red)));
  });

  after(() => fixture?.close());

  const examine = (host: number, isRepair = false): Promise<NetworkReport> =>
    fixture.host(host).plane.call("examine", { isRepair });
  const on = (host: number, ...command: readonly string[]): Promise<string> =>
    fixture.run(fixture.host(host).namespace, ...command);
  /** Runs the command that a finding names. */
  const follow = ({ next }: NetworkFinding): Promise<string> => on(0, "sh", "-c", next);
  const isWell = async (host: number): Promise<void> => {
    const { findings, peers } = await examine(host);
    assert.deepEqual(findings, []);
    assert.deepEqual(
      peers.map(({ nodeId, lost, mtu, mtuExpected }) => [nodeId, lost, mtu === mtuExpected]),
      [[`n${1 - host}`, 0, true]],
    );
  };

  it("finds no problems on a healthy network, and measures the path to the other node", async () => {
    for (const host of HOSTS) await isWell(host);
  });

  it("reports a hung fabric process as a failure of DNS", async function () {
    this.timeout(90_000);
    const { pid } = await fixture.host(0).plane.call("fabric", undefined);
    process.kill(pid, "SIGSTOP");
    const { findings } = await examine(0).finally(() => process.kill(pid, "SIGCONT"));
    assert.deepEqual(
      findings.map(({ reason }) => reason),
      ["dns-down"],
    );
    await isWell(0);
  });

  it("counts replies that arrived while it was stalled", async () => {
    const probes = { address: "10.0.1.2", times: 50 };
    assert.equal(await fixture.host(0).plane.call("probeWhileBlocked", probes), probes.times);
  });

  for (const [what, where, command, cause, evidence] of [
    [
      "a deleted neighbour",
      "fabric",
      "ip neigh del 10.0.1.21 dev ovvx4097",
      /^the neighbour entry 10.0.1.21 dev ovvx4097 is missing: /,
      "found nothing, expected 02:42:0a:00:01:02",
    ],
    [
      "an interface that is down",
      "fabric",
      "ip link set ovvx4097 down",
      /interface ovvx4097 was changed/,
      /^found type vxlan id 4097 .* down, expected type vxlan id 4097 .* up$/,
    ],
    [
      "a foreign rule among those of the overlays",
      "fabric",
      "nft insert rule ip skep filter-forward drop",
      /chain filter-forward was changed/,
      /^found filter forward 0 accept .*"drop"/,
    ],
    [
      "a link to the overlays that is down",
      "host",
      "ip link set skep0 down",
      /^the address 169.254.83.1 dev skep0 is missing: /,
      "found nothing, expected address 169.254.83.1 dev skep0",
    ],
    [
      "a foreign rule among the node's own",
      "host",
      "nft insert rule ip skep filter-forward drop",
      /chain filter-forward was changed/,
      /^found filter forward -5 accept .*"drop"/,
    ],
    [
      "a FORWARD chain that drops what nobody accepts",
      "host",
      "iptables -P FORWARD DROP",
      /FORWARD -i skep0 -j ACCEPT is missing/,
      "found nothing, expected -i skep0 -j ACCEPT",
    ],
  ] as const)
    it(`finds ${what}, and repairs it on request`, async () => {
      await (where === "host"
        ? on(0, "sh", "-c", command)
        : fixture.inFabric(0, "sh", "-c", command));
      const { findings } = await examine(0);
      const found = findings.find((one) => cause.test(one.cause));
      assert.ok(found, JSON.stringify(findings));
      assert.equal(found.level, FindingLevel.BROKEN);
      if (typeof evidence === "string") assert.equal(found.evidence, evidence);
      else assert.match(found.evidence, evidence);
      assert.equal(found.next, "swarm network doctor n0 --fix");
      const repaired = await examine(0, true);
      assert.ok(repaired.findings.some((one) => cause.test(one.cause)));
      assert.ok(repaired.findings.every(({ level }) => level === FindingLevel.MENDED));
      await isWell(0);
      assert.ok(await fixture.pings("task0", red.address(21)));
    });

  it("reports a service task that has lost its address, but not a stopped container", async () => {
    red.task("stopped", { node: 0, address: 31 });
    red.service("web", {}).task("lost", { node: 0, address: 30, serviceId: "web" });
    await fixture.tell(red);
    const causes = (await examine(0)).findings.map(({ cause }) => cause);
    assert.deepEqual(causes, ["task lost is not on network net1, although it runs"]);
    for (const id of ["lost", "stopped"]) red.tasks.delete(id);
    await fixture.tell(red);
  });

  it("ignores a firewall that blocks forwarding, because task traffic bypasses it", async () => {
    const chain = "chain forward { type filter hook forward priority -10; policy drop; }";
    await on(0, "nft", `table inet wall { ${chain}; }`);
    assert.ok(await fixture.pings("task0", red.address(21)));
    await isWell(0);
    await on(0, "nft", "delete table inet wall");
  });

  it("detects a one-way VXLAN block from both ends", async () => {
    for (const host of HOSTS) await fixture.host(host).plane.call("watch", undefined);
    await on(0, "iptables", "-A", ...VXLAN_IN);
    const silent = (host: number) => fixture.host(host).plane.call("silentPeers", undefined);
    await eventually("both nodes have noticed", async () => {
      const told = await Promise.all(HOSTS.map(silent));
      return told.every(({ length }) => length === 1) && told[1]?.[0]?.heard;
    });
    assert.deepEqual(await silent(1), [{ nodeId: "n0", heard: true }]);
    // The rounds of a test are so short that a busy node may miss two, and is not heard meanwhile.
    const there = await eventually("the examination has heard the other node", async () => {
      const [first] = (await examine(1)).findings;
      return first?.evidence.includes("its own packets arrive") && first;
    });
    assert.equal(there.cause, "node n0 does not answer over network net1");
    assert.equal(there.next, "swarm network doctor n0");
    const { findings } = await examine(0);
    const [found] = findings;
    assert.equal(findings.length, 1);
    assert.equal(found?.cause, "node n1 does not answer over network net1");
    assertMentions(found.evidence, "nothing arrives", "4789/udp");
    assert.equal(found.next, "ufw allow 4789/udp");
    await on(0, "iptables", "-D", ...VXLAN_IN);
    for (const host of HOSTS) await isWell(host);
  });

  it("repairs changes in its periodic examination, which replaces a comparison", async () => {
    const { plane } = fixture.host(0);
    const before = await plane.call("repaired", undefined);
    await fixture.inFabric(0, "ip", "rule", "del", "pref", "10");
    // This data plane never compares by itself.
    await plane.call("watch", undefined);
    await eventually(
      "it is repaired",
      async () => (await plane.call("repaired", undefined)) > before,
    );
    await isWell(0);
  });

  it("finds the path MTU over a narrower link, and suggests the command to adapt to it", async () => {
    // The port also takes a VLAN tag of four bytes. A switch that filters packets would fragment them.
    const filter = "/proc/sys/net/bridge/bridge-nf-call-iptables";
    const narrow = `ip link set port1 mtu 1396; test ! -e ${filter} || echo 0 > ${filter}`;
    await fixture.run(fixture.lan.switch, "sh", "-c", narrow);
    const { findings, peers } = await examine(0);
    assert.equal(peers[0]?.mtu, 1_350);
    const [found] = findings;
    assert.equal(found?.reason, "mtu-too-large");
    assertMentions(found?.cause, "node n1");
    assert.equal(found?.next, "ip link set dev eth0 mtu 1400");
    await follow(found);
    await examine(0, true);
    await isWell(0);
  });
});
