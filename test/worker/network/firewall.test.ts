import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { IPV6 } from "../../../worker/network/kernel/family.ts";
import { blockedTraffic } from "../../../worker/network/kernel/firewall/blocked-traffic.ts";
import type { FilterTable } from "../../../worker/network/kernel/firewall/packet-filter.ts";
import { readIptables } from "../../../worker/network/kernel/firewall/read-iptables.ts";
import { readNftTable } from "../../../worker/network/kernel/firewall/read-nft.ts";
import { localOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

/** The rules of real firewalls as `iptables -S` and `nft -j` list them. */
const LISTINGS = join(import.meta.dirname, "firewalls");
const OPEN = ["-P INPUT ACCEPT", "-P FORWARD ACCEPT", "-P OUTPUT ACCEPT"];
const OWN_RULES = [
  "-i ovbr+ -o ovbr+ -j ACCEPT",
  "-m connmark --mark 0x53570000/0xffff0000 -j ACCEPT",
  "-m connmark --mark 0x53580000/0xffff0000 -j ACCEPT",
];

function read(name: string): string {
  return readFileSync(join(LISTINGS, name), "utf8").trimEnd();
}

function iptables(...lines: readonly string[]): FilterTable {
  return readIptables(lines.join("\n")) ?? assert.fail();
}

/** A table as `nft -j` lists it. */
function nft(name: string, ...items: readonly object[]): FilterTable {
  return readNftTable(name, JSON.stringify({ nftables: items }));
}

/** What is dropped of the traffic of an overlay: `what: command`. */
function blocked(...tables: readonly FilterTable[]): readonly string[] {
  const overlay = new WrittenOverlay(1, { ingress: true });
  const local = localOverlay(overlay.node(0, "192.168.0.10").node(1, "192.168.0.11"), "n0");
  assert.ok(local);
  return blockedTraffic([local], "eth0", tables).map(({ what, open }) => `${what}: ${open}`);
}

describe("what a host's firewall does to overlays", () => {
  it("is nothing where all is let through", () => {
    assert.deepEqual(blocked(iptables(...OPEN)), []);
    assert.deepEqual(blocked(), []);
  });

  it("is told for ufw in its own words, with what the node itself cannot open", () => {
    const ufw = read("ufw.txt");
    const names = "-A INPUT -i ovbr+ -p udp -m udp --dport 53 -j ACCEPT";
    const opened = [ufw, ...OWN_RULES.map((rule) => `-A FORWARD ${rule}`), names];
    const vxlan = "VXLAN packets of other nodes: ufw allow 4789/udp";
    assert.deepEqual(blocked(iptables(...opened)), [vxlan]);
    assert.equal(blocked(iptables(ufw)).length, 5);
    const allowed = "-A ufw-user-input -p udp -m udp --dport 4789 -j ACCEPT";
    assert.deepEqual(blocked(iptables(...opened, allowed)), []);
  });

  it("is told for firewalld, whose rules no other table can overrule", () => {
    const lines = read("firewalld.jsonl").split("\n");
    const firewalld = lines.map((line): object => JSON.parse(line));
    const trust =
      "firewall-cmd --permanent --zone=trusted --add-interface=ovbr+ && firewall-cmd --reload";
    assert.deepEqual(blocked(nft("inet firewalld", ...firewalld)), [
      "VXLAN packets of other nodes: firewall-cmd --permanent --add-port=4789/udp && firewall-cmd --reload",
      `packets between tasks: ${trust}`,
      `packets of tasks to the world: ${trust}`,
      `the tasks' questions for names: ${trust}`,
    ]);
  });

  for (const [rule, command] of [
    ["-A INPUT -p udp -m udp --dport 4789 -j DROP", "iptables -D INPUT"],
    ["-A INPUT -s 192.168.0.0/24 -i eth0 -j REJECT --reject-with icmp-x", "iptables -D INPUT"],
    ["-A INPUT ! -i lo -p udp -m multiport --dports 1:99,4789 -j DROP", "iptables -D INPUT"],
  ] as const)
    it(`names the rule that was written against it: ${rule}`, () => {
      const [, , text] = /^(-A INPUT) (.*)$/.exec(rule) ?? [];
      assert.ok(
        blocked(iptables(...OPEN, rule)).includes(
          `VXLAN packets of other nodes: ${command} ${text}`,
        ),
      );
    });

  it("opens a closed chain with a rule for just this traffic", () => {
    const closed = ["-P INPUT DROP", "-A INPUT -i ovbr+ -j ACCEPT"];
    assert.deepEqual(blocked(iptables(...closed)), [
      "VXLAN packets of other nodes: iptables -I INPUT -p udp --dport 4789 -j ACCEPT",
    ]);
    const chain = { name: "in", type: "filter", hook: "input", policy: "drop" };
    const match = { op: "==", left: { meta: { key: "iifname" } }, right: "ovbr*" };
    const rule = { chain: "in", handle: 4, expr: [{ match }, { accept: null }] };
    assert.deepEqual(blocked(nft("inet host", { chain }, { rule })), [
      "VXLAN packets of other nodes: nft insert rule inet host in udp dport 4789 accept",
    ]);
  });

  describe("that are encrypted, or between IPv6 addresses,", () => {
    const CLOSED = ["-P INPUT DROP", "-A INPUT -i ovbr+ -j ACCEPT"];
    function commands(prefix: string, esp: string, table: FilterTable): readonly string[] {
      const overlay = new WrittenOverlay(1, { options: { encrypted: "" } });
      overlay.node(0, `${prefix}10`, { esp }).node(1, `${prefix}11`, { esp });
      return blockedTraffic([localOverlay(overlay, "n0", true)!], "eth0", [table])
        .filter(({ isBetweenNodes }) => isBetweenNodes)
        .map(({ open }) => open);
    }

    it("includes what carries them: the relay or ESP", () => {
      const ufw = iptables(read("ufw.txt"));
      assert.deepEqual(commands("10.1.0.", "", ufw), ["ufw allow 4790/tcp"]);
      assert.deepEqual(commands("10.1.0.", "boot", iptables(...CLOSED)), [
        "iptables -I INPUT -p esp -j ACCEPT",
        "iptables -I INPUT -p udp --dport 4790 -j ACCEPT",
      ]);
      const opened = ["-A INPUT -p tcp -m tcp --dport 4790 -j ACCEPT"];
      assert.deepEqual(commands("10.1.0.", "", iptables(...CLOSED, ...opened)), []);
    });

    it("is judged by the rules of their own IP version", () => {
      const ip6tables = readIptables(CLOSED.join("\n"), IPV6)!;
      assert.deepEqual(commands("fd00::", "", iptables(...CLOSED)), []);
      assert.deepEqual(commands("10.1.0.", "", ip6tables), []);
      assert.deepEqual(commands("fd00::", "", ip6tables), [
        "ip6tables -I INPUT -p tcp --dport 4790 -j ACCEPT",
      ]);
      const chain = { name: "in", type: "filter", hook: "input", policy: "drop" };
      const left = { payload: { protocol: "ip6", field: "saddr" } };
      const match = { op: "==", left, right: { prefix: { addr: "fd00::", len: 64 } } };
      const rule = { chain: "in", handle: 4, expr: [{ match }, { accept: null }] };
      const host = nft("inet host", { chain }, { rule });
      assert.deepEqual(commands("fd00::", "", host), []);
      assert.equal(commands("fd01::", "", host).length, 1);
    });
  });

  it("is not guessed where a rule cannot be judged", () => {
    const unclear = ["-m string --string x -j ACCEPT", "-m recent --name y --set -j ACCEPT"];
    for (const rule of unclear)
      assert.deepEqual(blocked(iptables("-P INPUT DROP", `-A INPUT ${rule}`)), []);
    assert.deepEqual(blocked(iptables(...OPEN, "-A INPUT -m string --string x -j DROP")), []);
    const chain = { name: "in", type: "filter", hook: "input", policy: "drop" };
    const match = { op: "==", left: { payload: { protocol: "ip", field: "saddr" } }, right: "@ok" };
    const rule = { chain: "in", handle: 4, expr: [{ match }, { accept: null }] };
    assert.deepEqual(blocked(nft("ip host", { chain }, { rule })), []);
  });

  it("follows jumps, returns and verdict maps, and ends in a loop of chains", () => {
    const lines = ["-P INPUT DROP", "-N A", "-N B", "-A INPUT -j A", "-A A -j B", "-A B -j RETURN"];
    const accept = "-A A -m conntrack --ctstate NEW,ESTABLISHED -j ACCEPT";
    assert.deepEqual(blocked(iptables(...lines, accept)), []);
    assert.equal(blocked(iptables(...lines, "-A A -j A")).length, 2);
    const chain = { name: "in", type: "filter", hook: "input", policy: "accept" };
    const data = { set: [[{ range: [4_000, 5_000] }, { drop: null }]] };
    const vmap = { key: { payload: { protocol: "udp", field: "dport" } }, data };
    const rule = { chain: "in", handle: 4, expr: [{ vmap }] };
    assert.equal(blocked(nft("inet host", { chain }, { rule })).length, 1);
  });
});
