import assert from "node:assert/strict";
import { OVERLAY_LABEL } from "../../../model/overlay.ts";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  PortProtocol,
  PublishMode,
  type ClientPolicy,
  type OverlayService,
} from "../../../proto/generated.ts";
import { planDevices } from "../../../worker/network/kernel/devices/device-plan.ts";
import { wantedVxlans, type Devices } from "../../../worker/network/kernel/devices/devices.ts";
import { IPV4, IPV6, type Family } from "../../../worker/network/kernel/family.ts";
import { planIptables } from "../../../worker/network/kernel/iptables.ts";
import { taskInterfaces } from "../../../worker/network/kernel/task-interfaces.ts";
import { localOverlay, type LocalOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { planRules } from "../../../worker/network/kernel/nft/rule-plan.ts";
import type { Rules } from "../../../worker/network/kernel/nft/rules.ts";
import { FABRIC_TABLE } from "../../../worker/network/kernel/nft/fabric-table.ts";
import { HOST_TABLE } from "../../../worker/network/kernel/nft/host-table.ts";
import { usedSubnets } from "../../../worker/network/kernel/used-subnets.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

const SELF = "n0";
const UNDERLAY = { device: "eth0", mtu: 1_500, isLocal: true };
const NODE = { nodeId: SELF, fabric: "/run/netns/skep", mtuOf: () => 1_450 };
const NOTHING: Devices = new Map();

/** Two nodes, and a service with a task on each. */
function web(network: ConstructorParameters<typeof WrittenOverlay>[1] = {}): WrittenOverlay {
  return new WrittenOverlay(1, network)
    .node(0, "192.168.0.10")
    .node(1, "192.168.0.11")
    .service("web", { virtualIp: "10.0.1.10" })
    .task("web.1", { node: 0, address: 20, serviceId: "web" })
    .task("web.2", { node: 1, address: 21, serviceId: "web" });
}

function seen(overlay: WrittenOverlay): LocalOverlay {
  const local = localOverlay(overlay, SELF);
  assert.ok(local);
  return local;
}

function overlayRules(overlay: LocalOverlay, family: Family = IPV4): Rules {
  return FABRIC_TABLE.rulesOf(overlay, family);
}

/** The elements of each set. */
function setsOf(rules: Rules | undefined): Readonly<Record<string, readonly string[]>> {
  return Object.fromEntries(
    [...(rules?.elements ?? [])].map(([set, all]) => [set, [...all.keys()]]),
  );
}

function devices(overlay: WrittenOverlay): Devices {
  return wantedVxlans(seen(overlay), UNDERLAY);
}

/** The same with IPv6 addresses, on nodes at IPv6 addresses. */
function dual(): WrittenOverlay {
  return new WrittenOverlay(1, { subnets: ["10.0.1.0/24", "fd00:1::/64"] })
    .node(0, "2001:db8::10")
    .node(1, "2001:db8::11")
    .node(2, "192.168.0.12")
    .service("web", { virtualIp: "10.0.1.10", virtualIpv6: "fd00:1::10" })
    .task("web.1", { node: 0, address: 20, serviceId: "web" })
    .task("web.2", { node: 1, address: 21, serviceId: "web" });
}

describe("the plan of an overlay with IPv6", () => {
  it("reaches nodes over its own IP version, and knows the IPv6 addresses on them", () => {
    const { created, ip, bridge } = planDevices(devices(dual()), NOTHING);
    assert.deepEqual(created, [
      ["ovvx4097", "type vxlan id 4097 local 2001:db8::10 dstport 4789 nolearning noudpcsum"],
    ]);
    assert.deepEqual(ip, [
      "link set ovvx4097 address 02:42:0a:00:01:01 mtu 1430 group 4097 up",
      "address replace 10.0.1.1/24 dev ovvx4097",
      "address replace fd00:1::1/64 dev ovvx4097 nodad",
      "neigh replace 10.0.1.2 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
      "neigh replace fd00:1::2 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
      "neigh replace 10.0.1.21 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
      "neigh replace fd00:1::21 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
    ]);
    assert.deepEqual(bridge, [
      "fdb replace 02:42:0a:00:01:02 dev ovvx4097 self dst 2001:db8::11 permanent",
    ]);
  });

  it("has rules in the IPv4 and IPv6 tables, and no IPv6 rules without an IPv6 address", () => {
    const commands = (overlay: WrittenOverlay, family: Family): string => {
      const after = overlayRules(seen(overlay), family);
      return planRules(undefined, after, family).commands.join("\n");
    };
    assert.match(commands(dual(), IPV4), /mod 2 map \{ 0 : 10\.0\.1\.20, 1 : 10\.0\.1\.21 \}/);
    const ipv6 = commands(dual(), IPV6);
    assert.match(ipv6, /mod 2 map \{ 0 : fd00:1::20, 1 : fd00:1::21 \}/);
    assert.match(ipv6, /services \{ 4097 \. fd00:1::10 : goto service-4097-fd00-1--10 \}/);
    assert.doesNotMatch(ipv6, / ip skep |10\.0\.1/);
    assert.equal(commands(web(), IPV6), "");
  });

  it("lets only nodes of the overlay send to its VXLAN port", () => {
    const sets = (family: Family) => setsOf(HOST_TABLE.commonRules?.([seen(dual())], family));
    assert.deepEqual(sets(IPV6), { "vxlan-ports": ["4789"], peers: ["2001:db8::11"] });
    assert.deepEqual(sets(IPV4), {});
  });
});

describe("the plan of an overlay's interfaces", () => {
  it("creates a VXLAN interface with the paths to other nodes", () => {
    const { created, ip, bridge } = planDevices(devices(web()), NOTHING);
    assert.deepEqual(created, [
      ["ovvx4097", "type vxlan id 4097 local 192.168.0.10 dstport 4789 nolearning noudpcsum"],
    ]);
    assert.deepEqual(ip, [
      "link set ovvx4097 address 02:42:0a:00:01:01 mtu 1450 group 4097 up",
      "address replace 10.0.1.1/24 dev ovvx4097",
      "neigh replace 10.0.1.2 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
      "neigh replace 10.0.1.21 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
    ]);
    assert.deepEqual(bridge, [
      "fdb replace 02:42:0a:00:01:02 dev ovvx4097 self dst 192.168.0.11 permanent",
    ]);
  });

  it("adds a route for an additional subnet", () => {
    const { ip } = planDevices(devices(web().grow(7)), devices(web()));
    assert.deepEqual(ip, ["route replace 10.0.7.0/24 dev ovvx4097 src 10.0.1.1 proto 83"]);
  });

  it("is empty when nothing has changed, and has one line when one task has changed", () => {
    const before = devices(web());
    assert.deepEqual(planDevices(devices(web()), before).ip, []);
    const after = devices(web().task("web.2", { node: 0, address: 21, serviceId: "web" }));
    const { ip, bridge, differences } = planDevices(after, before);
    assert.deepEqual(ip, ["neigh del 10.0.1.21 dev ovvx4097"]);
    assert.deepEqual(bridge, []);
    assert.deepEqual(differences, [
      {
        part: "neighbour",
        name: "neigh 10.0.1.21 dev ovvx4097",
        expected: "",
        actual: "02:42:0a:00:01:02",
      },
    ]);
  });

  it("restores the neighbour entries that reconfiguring an interface deletes", () => {
    const narrow = wantedVxlans(seen(web()), { ...UNDERLAY, mtu: 1_450 });
    const { ip, differences } = planDevices(narrow, devices(web()));
    assert.deepEqual(ip, [
      "link set ovvx4097 address 02:42:0a:00:01:01 mtu 1400 group 4097 up",
      "neigh replace 10.0.1.2 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
      "neigh replace 10.0.1.21 dev ovvx4097 lladdr 02:42:0a:00:01:02 nud permanent",
    ]);
    assert.deepEqual(
      differences.map(({ name }) => name),
      ["ovvx4097"],
    );
  });

  it("recreates an interface whose VXLAN type differs", () => {
    const { deleted, created } = planDevices(devices(web({ vxlanPort: 4_790 })), devices(web()));
    assert.deepEqual(deleted, ["ovvx4097"]);
    assert.deepEqual(created, [
      ["ovvx4097", "type vxlan id 4097 local 192.168.0.10 dstport 4790 nolearning noudpcsum"],
    ]);
  });

  it("removes interfaces with all their entries", () => {
    const { deleted, ip, bridge } = planDevices(NOTHING, devices(web()));
    assert.deepEqual([deleted, ip, bridge], [["ovvx4097"], [], []]);
  });
});

describe("the plan of the fabric's nft table", () => {
  it("leads no connection to a task on a node that the tunnel does not reach", () => {
    const { chains } = overlayRules(seen(web({ options: { encrypted: "" } })));
    assert.deepEqual(chains.get("service-4097-10.0.1.10")?.backends, ["10.0.1.20"]);
  });

  it("routes a virtual address to the serving tasks round-robin", () => {
    assert.deepEqual(planRules(undefined, overlayRules(seen(web()))).commands, [
      "add chain ip skep service-4097-10.0.1.10",
      "add rule ip skep service-4097-10.0.1.10 dnat to numgen inc mod 2 map { 0 : 10.0.1.20, 1 : 10.0.1.21 }",
      "add rule ip skep service-4097-10.0.1.10 dnat to 10.0.1.20",
      "add element ip skep gateways { 4097 . 10.0.1.1 }",
      "add element ip skep all-subnets { 10.0.1.0/24 }",
      "add element ip skep plain-overlays { 4097 }",
      "add element ip skep same-overlay { 4097 . 4097 }",
      "add element ip skep own-overlay { 4097 . 4097 }",
      "add element ip skep subnets { 10.0.1.0/24 : 4097 }",
      "add element ip skep own-tasks { 10.0.1.20 . 10.0.1.20 }",
      "add element ip skep remote { 4097 . 10.0.1.21, 4097 . 10.0.1.2 }",
      "add element ip skep services { 4097 . 10.0.1.10 : goto service-4097-10.0.1.10 }",
      "add element ip skep virtual-addresses { 4097 . 10.0.1.10 }",
    ]);
  });

  it("publishes TCP, UDP and SCTP ports, also of tasks on nodes without overlays", () => {
    const ports = [
      make("PortConfig", { targetPort: 80, publishedPort: 8_080 }),
      make("PortConfig", { targetPort: 53, publishedPort: 53, protocol: PortProtocol.UDP }),
      make("PortConfig", { targetPort: 99, publishedPort: 99, protocol: PortProtocol.SCTP }),
    ];
    const ingress = web({ ingress: true }).service("web", { ports });
    ingress.nodes.set("n9", make("OverlayNode", { nodeId: "n9", underlay: "192.168.0.19" }));
    const nodePorts = [make("PortConfig", { targetPort: 80, publishedPort: 30_001 })];
    ingress.task("web.3", { node: 9, address: 22, serviceId: "web", nodePorts });
    const { commands } = planRules(undefined, overlayRules(seen(ingress)));
    const choice = `dnat ip addr . port to numgen inc`;
    assert.deepEqual(
      commands.filter((line) => /rule|ports/.test(line)),
      [
        `add rule ip skep port-tcp-8080 meta l4proto 6 ${choice} mod 3 map { 0 : 10.0.1.20 . 80, 1 : 10.0.1.21 . 80, 2 : 192.168.0.19 . 30001 }`,
        `add rule ip skep port-tcp-8080 meta l4proto 6 dnat to 10.0.1.20:80`,
        `add rule ip skep port-udp-53 meta l4proto 17 ${choice} mod 2 map { 0 : 10.0.1.20 . 53, 1 : 10.0.1.21 . 53 }`,
        `add rule ip skep port-udp-53 meta l4proto 17 dnat to 10.0.1.20:53`,
        `add rule ip skep port-sctp-99 meta l4proto 132 ${choice} mod 2 map { 0 : 10.0.1.20 . 99, 1 : 10.0.1.21 . 99 }`,
        `add rule ip skep port-sctp-99 meta l4proto 132 dnat to 10.0.1.20:99`,
        "add element ip skep ports { 6 . 8080 : goto port-tcp-8080, 17 . 53 : goto port-udp-53, 132 . 99 : goto port-sctp-99 }",
      ],
    );
  });

  it("routes to local tasks only, by client address or not at all, as the service specifies", () => {
    const ports = [
      make("PortConfig", { targetPort: 80, publishedPort: 8_080 }),
      make("PortConfig", { targetPort: 53, publishedPort: 53, protocol: PortProtocol.UDP }),
    ];
    const rulesFor = (policy: Partial<ClientPolicy>): readonly string[] => {
      const clientPolicy = make("ClientPolicy", policy);
      const ingress = web({ ingress: true }).service("web", { ports, clientPolicy });
      return planRules(undefined, overlayRules(seen(ingress))).commands.filter((line) =>
        /add rule|sees-client/.test(line),
      );
    };
    assert.deepEqual(rulesFor({ externalPolicy: ClientPolicyExternalPolicy.LOCAL }), [
      `add rule ip skep port-tcp-8080 meta l4proto 6 dnat to 10.0.1.20:80`,
      `add rule ip skep port-udp-53 meta l4proto 17 dnat to 10.0.1.20:53`,
      "add element ip skep sees-client { 6 . 10.0.1.20, 132 . 10.0.1.20 }",
    ]);
    const [tcp = "", , , , ...others] = rulesFor({
      sessionAffinity: ClientPolicySessionAffinity.CLIENT_ADDRESS,
    });
    assert.match(tcp, / to jhash ip saddr mod 512 seed 21335 map \{ 0 : 10\.0\.1\.2[01] \. 80, /);
    assert.deepEqual(others, []);
    assert.deepEqual(rulesFor({ proxyProtocol: ClientPolicyProxyProtocol.V2 }), [
      `add rule ip skep port-udp-53 meta l4proto 17 dnat ip addr . port to numgen inc mod 2 map { 0 : 10.0.1.20 . 53, 1 : 10.0.1.21 . 53 }`,
      `add rule ip skep port-udp-53 meta l4proto 17 dnat to 10.0.1.20:53`,
    ]);
  });

  it("changes one chain when one task drains, and empties it when none serves", () => {
    const before = overlayRules(seen(web()));
    const one = web().task("web.2", { node: 1, address: 21, serviceId: "web", serves: false });
    const drained = overlayRules(seen(one));
    assert.deepEqual(planRules(before, drained).commands, [
      "flush chain ip skep service-4097-10.0.1.10",
      "add rule ip skep service-4097-10.0.1.10 dnat to 10.0.1.20",
    ]);
    const none = one.task("web.1", { node: 0, address: 20, serviceId: "web", serves: false });
    assert.deepEqual(planRules(drained, overlayRules(seen(none))).commands, [
      "flush chain ip skep service-4097-10.0.1.10",
    ]);
  });

  it("writes a chain's rules as one block if nft supports that", () => {
    const one = web().task("web.2", { node: 1, address: 21, serviceId: "web", serves: false });
    const [before, after] = [one, web()].map((overlay) => overlayRules(seen(overlay)));
    assert.deepEqual(planRules(before, after, IPV4, "block").commands, [
      "flush chain ip skep service-4097-10.0.1.10",
      `add chain ip skep service-4097-10.0.1.10 { dnat to numgen inc mod 2 map { 0 : 10.0.1.20, 1 : 10.0.1.21 }; dnat to 10.0.1.20; }`,
    ]);
  });

  it("empties the chain of a removed service, to be deleted later", () => {
    const overlay = web();
    const before = overlayRules(seen(overlay));
    overlay.services.clear();
    assert.deepEqual(planRules(before, overlayRules(seen(overlay))), {
      commands: [
        "delete element ip skep services { 4097 . 10.0.1.10 : goto service-4097-10.0.1.10 }",
        "delete element ip skep virtual-addresses { 4097 . 10.0.1.10 }",
        "flush chain ip skep service-4097-10.0.1.10",
      ],
      retired: ["chain service-4097-10.0.1.10"],
    });
  });

  it("counts a service's connections only while that is requested", () => {
    const overlay = web();
    const before = overlayRules(seen(overlay));
    const service = overlay.services.get("web")!;
    const counted = overlayRules(seen(overlay.service("web", { ...service, counted: true })));
    const start = "add rule ip skep service-4097-10.0.1.10";
    const begin = planRules(before, counted);
    assert.equal(begin.commands[0], "add counter ip skep connections-4097-web");
    assert.ok(begin.commands[2]?.startsWith(`${start} counter name "connections-4097-web" dnat`));
    assert.deepEqual(begin.retired, []);
    const end = planRules(counted, before);
    assert.ok(end.commands[1]?.startsWith(`${start} dnat`));
    assert.deepEqual(end.retired, ["counter connections-4097-web"]);
  });

  it("has no virtual addresses on ingress, and lets only nodes send to its tasks", () => {
    const rules = overlayRules(seen(web({ ingress: true })));
    assert.equal(rules.chains.size, 0);
    assert.deepEqual(setsOf(rules), {
      gateways: ["4097 . 10.0.1.1"],
      sources: ["4097"],
      "all-subnets": ["10.0.1.0/24"],
      "plain-overlays": ["4097"],
      "ingress-nodes": ["4097 . 4097 . 10.0.1.2"],
    });
  });

  it("leads all virtual addresses of a service to the same tasks", () => {
    const otherVirtualIps = ["10.0.1.11", "fd00:1::11"];
    const overlay = web().service("web", { virtualIp: "10.0.1.10", otherVirtualIps });
    assert.deepEqual(
      [...(overlayRules(seen(overlay)).elements.get("services") ?? [])],
      ["10", "11"].map((last) => [`4097 . 10.0.1.${last}`, "goto service-4097-10.0.1.10"]),
    );
  });

  it("contains no user-supplied names", () => {
    const name = "x; flush ruleset #";
    const overlay = web({ name }).service("web", { name, aliases: [name], virtualIp: name });
    const text = planRules(undefined, overlayRules(seen(overlay))).commands.join("\n");
    assert.doesNotMatch(text, /flush ruleset/);
  });
});

describe("the plan of the host's nft table", () => {
  const http = make("PortConfig", { targetPort: 80, publishedPort: 8_080 });
  const udp = (publishedPort: number) =>
    make("PortConfig", { targetPort: 53, publishedPort, protocol: PortProtocol.UDP });
  /** @param id `web` has tasks, others have none */
  const setsFor = (id: string, service: Partial<OverlayService>, family: Family = IPV4) => {
    const ingress = web({ ingress: true, subnets: ["10.0.1.0/24", "fd00:1::/64"] });
    return setsOf(HOST_TABLE.rulesOf(seen(ingress.service(id, service)), family));
  };

  it("routes published ports into the fabric, and ignores other overlays", () => {
    const ports = [http, udp(53), { ...udp(54), publishMode: PublishMode.HOST }];
    for (const family of [IPV4, IPV6])
      assert.deepEqual(setsFor("web", { ports }, family), { forwarded: ["6 . 8080", "17 . 53"] });
    assert.deepEqual(setsOf(HOST_TABLE.rulesOf(seen(web().service("web", { ports })), IPV4)), {});
  });

  it("rejects ports without a task, except port 53 and those that swarmd may bind", () => {
    const ports = [http, udp(53), udp(5_353)];
    assert.deepEqual(setsFor("idle", { ports }), { refused: ["6 . 8080", "17 . 5353"] });
    assert.deepEqual(setsFor("idle", { ports }, IPV6), { refused: ["17 . 5353"] });
  });

  it("leaves a port for local tasks to other programs, on a node where none serves", () => {
    const clientPolicy = make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL });
    assert.deepEqual(setsFor("web", { ports: [http], clientPolicy }), { forwarded: ["6 . 8080"] });
    for (const family of [IPV4, IPV6])
      assert.deepEqual(setsFor("idle", { ports: [http, udp(5_353)], clientPolicy }, family), {});
  });

  it("leaves ports with a PROXY header to swarmd", () => {
    const clientPolicy = make("ClientPolicy", { proxyProtocol: ClientPolicyProxyProtocol.V2 });
    assert.deepEqual(setsFor("web", { ports: [http, udp(53)], clientPolicy }), {
      forwarded: ["17 . 53"],
    });
  });

  it("routes a restricted port only at the specified node addresses", () => {
    const at = (...hostAddresses: readonly string[]) => ({ ports: [{ ...http, hostAddresses }] });
    assert.deepEqual(setsFor("web", at("127.0.0.1")), { "forwarded-at": ["127.0.0.1 . 6 . 8080"] });
    assert.deepEqual(setsFor("web", at("127.0.0.1"), IPV6), {});
    assert.deepEqual(setsFor("web", at("no-such-link")), {});
    assert.deepEqual(setsFor("idle", at("127.0.0.1")), {});
  });

  it("is ready for an address that the node does not have yet, but routes it only once it does", () => {
    const hostAddresses = ["198.51.100.7", "2001:DB8:0::7", "203.0.113.0/24"];
    const ports = [{ ...http, hostAddresses }];
    assert.deepEqual(setsFor("web", { ports }), { "forwarded-at": ["198.51.100.7 . 6 . 8080"] });
    assert.deepEqual(setsFor("web", { ports }, IPV6), {
      "forwarded-at": ["2001:db8::7 . 6 . 8080"],
    });
    const rules = [IPV4, IPV6]
      .flatMap((family) => Object.values(HOST_TABLE.chains(family)))
      .flatMap((chain) => chain.rules)
      .filter((rule) => rule.includes("@forwarded-at"));
    assert.deepEqual(
      rules.map((rule) => rule.includes("fib daddr type local")),
      [true, true, true, true, true, true],
    );
  });

  it("accepts unencrypted VXLAN only from the peers of unencrypted overlays", () => {
    const wireguardKey = Buffer.alloc(32, 1).toString("base64");
    const secret = web({ options: { encrypted: "" } })
      .node(0, "192.168.0.10", { wireguardKey })
      .node(2, "192.168.0.12", { wireguardKey });
    assert.deepEqual([...seen(secret).peers.keys()], ["n2"]);
    assert.deepEqual(setsOf(HOST_TABLE.commonRules?.([web(), secret].map(seen), IPV4)), {
      "vxlan-ports": ["4789"],
      peers: ["192.168.0.11"],
    });
  });
});

describe("the plan of a host's iptables rules", () => {
  const own = ["-i skep0 -j ACCEPT", "-o skep0 -j ACCEPT"];
  const text = (lines: readonly string[]): readonly string[] =>
    planIptables(lines.join("\n"), true).map((words) => words.join(" "));

  it("is empty if all traffic is accepted", () => {
    assert.deepEqual(text(["-P INPUT ACCEPT", "-P FORWARD ACCEPT", "-P OUTPUT ACCEPT"]), []);
  });

  it("comes after the administrator's rules and the engine's", () => {
    const engine = ["-P FORWARD DROP", "-N DOCKER-USER", "-A FORWARD -j DOCKER-USER"];
    const user = ["-A DOCKER-USER -i eth1 -j DROP", "-A DOCKER-USER -j RETURN"];
    assert.deepEqual(
      text([...engine, ...user]),
      own.map((rule) => `-A FORWARD ${rule}`),
    );
  });

  it("is the same while the engine moves the jump to the administrator's rules", () => {
    const there = [
      "-P FORWARD DROP",
      "-N DOCKER-USER",
      ...own.map((rule) => `-A FORWARD ${rule}`),
      "-A DOCKER-USER -j RETURN",
    ];
    assert.deepEqual(text(there), []);
    assert.deepEqual(text([...there, "-A FORWARD -j DOCKER-USER"]), []);
  });

  it("uses the forward chain if there is no engine", () => {
    assert.deepEqual(
      text(["-P FORWARD DROP"]),
      own.map((rule) => `-A FORWARD ${rule}`),
    );
  });

  it("is empty if only the INPUT chain drops traffic", () => {
    assert.deepEqual(text(["-P INPUT DROP", "-P FORWARD ACCEPT"]), []);
  });

  const REJECT = "-j REJECT --reject-with icmp-host-prohibited";
  for (const [policy, last] of [
    ["ACCEPT", REJECT],
    ["ACCEPT", "-j DROP"],
    ["DROP", REJECT],
    ["ACCEPT", `-m comment --comment "all \\"others\\"" ${REJECT}`],
  ] as const)
    it(`comes before a final rule that blocks everything: ${policy}, ${last}`, () => {
      const lines = [
        `-P INPUT ${policy}`,
        `-P FORWARD ${policy}`,
        "-A INPUT -i lo -j ACCEPT",
        `-A INPUT ${last}`,
        `-A FORWARD ${last}`,
      ];
      assert.deepEqual(
        text(lines),
        own.map((rule, i) => `-I FORWARD ${i + 1} ${rule}`),
      );
    });

  it("is moved ahead of a final blocking rule, and stays there", () => {
    const behind = [`-A FORWARD ${REJECT}`, ...own.map((rule) => `-A FORWARD ${rule}`)];
    assert.deepEqual(text(["-P FORWARD DROP", ...behind]), [
      ...own.map((rule) => `-D FORWARD ${rule}`),
      ...own.map((rule, i) => `-I FORWARD ${i + 1} ${rule}`),
    ]);
    const before = [...own.map((rule) => `-A FORWARD ${rule}`), `-A FORWARD ${REJECT}`];
    assert.deepEqual(text(["-P FORWARD ACCEPT", ...before]), []);
  });

  it("is empty if a final rule accepts everything", () => {
    assert.deepEqual(text(["-P FORWARD DROP", "-A FORWARD -j ACCEPT"]), []);
  });

  it("is removed when no overlay is left", () => {
    const lines = ["-P FORWARD DROP", ...own.map((rule) => `-A FORWARD ${rule}`)];
    assert.deepEqual(
      planIptables(lines.join("\n"), false).map((words) => words.join(" ")),
      own.map((rule) => `-D FORWARD ${rule}`),
    );
  });
});

describe("a node's network information about itself and its tasks", () => {
  it("lists the address ranges in use with their users, excluding overlays", () => {
    const routes = [
      { dst: "default", dev: "eth0" },
      { dst: "192.168.0.0/24", dev: "eth0" },
      { dst: "172.17.0.0/16", dev: "docker0" },
      { dst: "10.8.0.5", dev: "wg0" },
      { dst: "169.254.83.2", dev: "skep0" },
      // The bridge of a network that the engine has kept for an overlay.
      { dst: "10.0.1.0/24", dev: "ovbr4097" },
      // Routes to whole private ranges, through a router or a VPN, and the wide network of an interface itself.
      { dst: "10.0.0.0/8", dev: "eth0" },
      { dst: "128.0.0.0/1", dev: "tun0" },
      { dst: "172.16.0.0/12", dev: "eth1", protocol: "kernel" },
    ];
    const ipam = (subnet: string) => ({ Config: [{ Subnet: subnet }] });
    const networks = [
      { Name: "bridge", IPAM: ipam("172.17.0.0/16") },
      {
        Name: "red",
        IPAM: ipam("10.0.1.0/24"),
        Labels: { [OVERLAY_LABEL]: "net1" },
        Options: { "com.docker.network.bridge.name": "ovbr4097" },
      },
      { Name: "ingress", Scope: "swarm", IPAM: ipam("10.0.0.0/24") },
      { Name: "host", IPAM: { Config: null } },
    ];
    assert.deepEqual(
      usedSubnets(routes, networks).map(({ subnet, user }) => `${subnet} ${user}`),
      [
        "10.8.0.5/32 wg0",
        "172.16.0.0/12 eth1",
        "172.17.0.0/16 docker network bridge",
        "192.168.0.0/24 eth0",
      ],
    );
    assert.deepEqual(
      usedSubnets(routes.toReversed(), networks.toReversed()),
      usedSubnets(routes, networks),
    );
  });

  it("gives a task its interfaces in the order of its networks", () => {
    const inner = new WrittenOverlay(2, { internal: true }).node(0, "192.168.0.10");
    const maps = new Map([
      ["net1", web()],
      ["net2", inner],
    ]);
    const networks = [
      make("NetworkAttachment", { networkId: "net2", addresses: ["10.0.2.7/24"] }),
      make("NetworkAttachment", { networkId: "host" }),
      make("NetworkAttachment", { networkId: "net1", addresses: ["10.0.1.20/24"] }),
    ];
    const joined = taskInterfaces(make("Task", { networks }), maps, NODE);
    const common = { fabric: NODE.fabric, mtu: 1_450, otherSubnets: [] };
    assert.deepEqual(joined, [
      {
        ...common,
        networkId: "net2",
        networkName: "net2",
        vni: 4_098,
        subnet: "10.0.2.0/24",
        address: "10.0.2.7",
        gateway: "10.0.2.1",
        isInternal: true,
      },
      {
        ...common,
        networkId: "net1",
        networkName: "net1",
        vni: 4_097,
        subnet: "10.0.1.0/24",
        address: "10.0.1.20",
        gateway: "10.0.1.1",
        isInternal: false,
      },
    ]);
  });

  it("puts the ingress interface last, with its published UDP ports", () => {
    const maps = new Map([
      ["net1", web({ ingress: true })],
      ["net2", new WrittenOverlay(2).node(0, "192.168.0.10").grow(7)],
    ]);
    const networks = [
      make("NetworkAttachment", { networkId: "net1", addresses: ["10.0.1.20/24"] }),
      make("NetworkAttachment", { networkId: "net2", addresses: ["10.0.7.7/24"] }),
    ];
    const udp = make("PortConfig", { targetPort: 53, protocol: PortProtocol.UDP });
    const ports = [
      udp,
      { ...udp, targetPort: 54, publishMode: PublishMode.HOST },
      make("PortConfig", { targetPort: 80 }),
    ];
    const task = make("Task", { networks, endpoint: make("Endpoint", { ports }) });
    assert.deepEqual(
      taskInterfaces(task, maps, NODE).map((one) => [
        one.networkName,
        one.furtherGateway,
        one.otherSubnets,
        one.ingress,
      ]),
      [
        ["net2.2", "10.0.7.254", ["10.0.2.0/24"], undefined],
        ["net1", undefined, [], { udpPorts: [53] }],
      ],
    );
  });
});
