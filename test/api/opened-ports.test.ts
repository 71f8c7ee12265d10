import assert from "node:assert/strict";
import { openedPorts } from "../../api/access/opened-ports.ts";
import {
  closesPort,
  closesPortToAll,
  mayClosePort,
  parseFirewall,
} from "../../contract/host-firewall.ts";
import { make } from "../../proto/codec.ts";
import { NodeState, PublishMode } from "../../proto/generated.ts";

const UFW = `-P INPUT DROP
-A INPUT -j ufw-before-input
-A ufw-before-input -i lo -j ACCEPT
-A ufw-before-input -j ufw-not-local
-A ufw-before-input -j ufw-user-input
-A ufw-not-local -m addrtype --dst-type LOCAL -j RETURN
-A ufw-not-local -j DROP
-A ufw-user-input -p tcp -m tcp --dport 8005 -j DROP
-A ufw-user-input -p tcp -m multiport --dports 80,8000:8010 -m comment --comment "a -j b" -j ACCEPT
-A ufw-user-input -s 10.0.0.0/24 -p tcp -m tcp --dport 2377 -j ACCEPT
-A ufw-user-forward -p tcp -m tcp --dport 5432 -j ACCEPT
`;
const FIREWALLD = `-P INPUT ACCEPT
table inet firewalld {
\tchain filter_INPUT {
\t\ttype filter hook input priority 10; policy accept;
\t\tjump filter_INPUT_ZONES
\t\treject with icmpx 3
\t}
\tchain filter_INPUT_ZONES {
\t\tgoto filter_IN_public_allow
\t}
\tchain filter_IN_public_allow {
\t\ttcp dport 80 accept
\t}
}
`;

describe("the rules of a host's firewall", () => {
  const closed = (listing: string): readonly number[] =>
    [80, 2_377, 5_432, 8_004, 8_005].filter((port) =>
      closesPort(parseFirewall(listing), port, "tcp"),
    );

  it("close what no rule of the input chains accepts", () => {
    assert.deepEqual(closed(UFW), [5_432, 8_005]);
    assert.deepEqual(closed(FIREWALLD), [2_377, 5_432, 8_004, 8_005]);
    assert.ok(closesPort(parseFirewall(UFW), 80, "udp"));
  });

  it("close a port to all only if they trust no source or interface", () => {
    const isShut = (listing: string): boolean =>
      closesPortToAll(parseFirewall(listing), 4_789, "udp");
    assert.deepEqual([isShut(UFW), isShut(FIREWALLD)], [true, true]);
    for (const match of ["-s 10.0.0.0/24 -p udp --dport 4789", "-s 10.0.0.0/24", "-i tailscale0"]) {
      const listing = `${UFW}-A ufw-user-input ${match} -j ACCEPT\n`;
      assert.equal(isShut(listing), false, match);
      assert.deepEqual(closed(listing), [5_432, 8_005]);
    }
    const zone = "ip saddr 10.0.0.0/24 goto filter_IN_trusted\n\t\tgoto filter_IN_public_allow";
    assert.equal(isShut(FIREWALLD.replace("goto filter_IN_public_allow", zone)), false);
  });

  it("close only single ports if the rest is accepted", () => {
    assert.deepEqual(closed(UFW.replace("INPUT DROP", "INPUT ACCEPT")), [8_005]);
    assert.deepEqual(closed("-P INPUT ACCEPT\n-A INPUT -s 10.0.0.9/32 -j DROP\n"), []);
    assert.deepEqual(
      closed(FIREWALLD.replace("jump filter_INPUT_ZONES", "goto filter_IN_trusted")),
      [],
    );
  });
});

describe("the ports that a firewall may close", () => {
  const nft = (policy: string, ...rules: readonly string[]): string =>
    `table inet wall {\n\tchain input {\n\t\ttype filter hook input priority 0; policy ${policy};\n\t\t${rules.join("\n\t\t")}\n\t}\n}\n`;
  const zones =
    'iifname "eth0" jump filter_IN_public_allow\n\t\tiifname "eth0" reject\n\t\tjump filter_IN_public_allow';
  const cases: Readonly<Record<string, readonly [string, readonly number[]]>> = {
    "no rules": ["-P INPUT ACCEPT\n", []],
    "one dropped port": [nft("accept", "tcp dport 5432 drop"), [5_432]],
    "a named set": [nft("drop", "tcp dport @open accept"), [80, 5_432]],
    "a logged drop": [
      nft("accept", "ct state 0x1 drop", "tcp dport 80 accept", 'log prefix "no accept " drop'),
      [5_432],
    ],
    "some sources in nftables": [
      nft(
        "drop",
        "ip saddr 10.0.0.0/8 tcp dport 5432 accept",
        "tcp dport { 22, 80 } ct state 0x8 accept",
      ),
      [5_432],
    ],
    "some sources in ufw": [
      `${UFW}-A ufw-user-input -s 10.0.0.0/8 -p tcp --dport 5432 -j ACCEPT\n`,
      [5_432],
    ],
    "an interface": [
      "-A INPUT -i eth0 -j DROP\n-A INPUT -p tcp --dport 80 -j ACCEPT\n",
      [80, 5_432],
    ],
    "IPv6 alone": ["-P INPUT ACCEPT\nipv6 -P INPUT DROP\n", [80, 5_432]],
    "bans for SSH": ["-A INPUT -p tcp --dport 22 -j bans\n-A bans -s 10.0.0.9/32 -j REJECT\n", []],
    "zones of firewalld": [FIREWALLD.replace("jump filter_INPUT_ZONES", zones), [5_432]],
    "Skep's own table": [
      nft("accept", "meta priority 5363:1 drop").replace("wall", "skep-input"),
      [],
    ],
  };
  for (const [name, [listing, expected]] of Object.entries(cases))
    it(`are found with ${name}`, () => {
      const firewall = parseFirewall(listing);
      assert.deepEqual(
        [80, 5_432].filter((port) => mayClosePort(firewall, port, "tcp")),
        expected,
      );
    });
});

describe("the notes on new ports", () => {
  const nodes = Object.entries({ a: "", b: UFW, c: UFW, d: FIREWALLD }).map(([id, listing]) => {
    const networking = make("NodeNetworking", { firewall: parseFirewall(listing) });
    const description = make("NodeDescription", { hostname: id, networking });
    return make("Node", {
      id,
      description,
      status: make("NodeStatus", { state: NodeState.READY }),
    });
  });
  const notes = (numbers: readonly number[], fields = {}, constraints: string[] = []) =>
    openedPorts(
      numbers.map((publishedPort) => make("PortConfig", { publishedPort, ...fields })),
      constraints,
      nodes,
    ).map(({ text }) => text);

  it("count the machines, and name the command for each firewall", () => {
    assert.deepEqual(notes([80, 5_432, 5_433]), [
      "port 80/tcp is opened on 4 machines",
      "port 5432-5433/tcp is opened on 1 of 4 machines, because a firewall closes it. To open it, on b, c: ufw allow 5432:5433/tcp; on d: firewall-cmd --add-port=5432-5433/tcp && firewall-cmd --permanent --add-port=5432-5433/tcp",
    ]);
  });

  it("count nodes that cannot report, and do not call a port in doubt open", () => {
    const port = make("PortConfig", { publishedPort: 2_377 });
    const silent = make("Node", { id: "e", status: nodes[0]!.status });
    assert.deepEqual(
      openedPorts([port], [], [...nodes.slice(0, 2), silent]).map(({ text }) => text),
      ["port 2377/tcp is opened on up to 3 machines (a firewall may close it on 2)"],
    );
  });

  it("say where to find a port that has yet to be chosen", () => {
    assert.match(
      notes([0], { targetPort: 80 })[0]!,
      /find PORT with "swarm service ls", then on b, c: ufw allow PORT\/tcp/,
    );
    assert.match(notes([0], { publishMode: PublishMode.HOST })[0]!, /"swarm service ps SERVICE"/);
  });

  it("leave out nodes that get no task in host mode, and ports on 127.0.0.1", () => {
    assert.deepEqual(notes([5_432], { publishMode: PublishMode.HOST }, ["node.hostname==a"]), [
      "port 5432/tcp is opened on 1 machine",
    ]);
    assert.deepEqual(notes([5_432], { hostAddresses: ["127.0.0.1"] }), []);
  });
});
