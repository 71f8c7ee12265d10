import assert from "node:assert/strict";
import ipaddr from "ipaddr.js";
import { parseAddress } from "../../../lib/subnet.ts";
import {
  LOCAL_PORT,
  loopbackOf,
  sinkOf,
  socketAddressOf,
} from "../../../worker/network/kernel/encryption/relay-path.ts";
import { IPV4, IPV6 } from "../../../worker/network/kernel/family.ts";
import { macOf } from "../../../worker/network/kernel/names.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import type { LanFamilies } from "../../lab/lan.ts";
import { capture } from "./capture.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const HOSTS = [0, 1];
/** A node of the maps without a data plane: the test sends its packets by hand. */
const BY_HAND = 2;
/** UDP port of VXLAN on encrypted overlays, and TCP port of the relays. */
const PORT = 4790;
const UDP = 17;
const TCP = 6;
const ICMP = 1;
const ESP = 50;
/** Offsets of a frame's protocol and port, by its type: IPv4, IPv6. */
const PLACES: Readonly<Record<number, readonly [number, number]>> = {
  0x0800: [23, 36],
  0x86dd: [20, 56],
};
/** Port on which a task returns what it is sent. */
const ECHO_PORT = 81;
/** Data that takes many packets, and several large ones. */
const MUCH = 4 * 2 ** 20;
const NOBODY = 65_534;
/** Sends a UDP packet as a user, from an address and port to another pair. A rule may refuse it. */
const SEND = `
import os, socket, sys
_, uid, source, source_port, address, port, data = sys.argv
family = socket.AF_INET6 if ":" in source else socket.AF_INET
os.setuid(int(uid))
sender = socket.socket(family, socket.SOCK_DGRAM)
sender.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
sender.bind((source.encode(), int(source_port)))
try:
    sender.sendto(bytes.fromhex(data), (address.encode(), int(port)))
except PermissionError:
    pass
`;

/** Frames of IP packets with this protocol and, if there is one, destination port. */
function to(frames: readonly Buffer[], protocol: number, port?: number): readonly Buffer[] {
  return frames.filter((frame) => {
    const [protocolAt, portAt] = PLACES[frame.readUInt16BE(12)] ?? [0, Infinity];
    if (frame.length < portAt + 2 || frame[protocolAt] !== protocol) return false;
    return port === undefined || frame.readUInt16BE(portAt) === port;
  });
}

/** The requirements for an encrypted overlay, whichever way its packets are encrypted. */
export function encryptedOverlaySuite(way: "relay" | "esp", families: LanFamilies): void {
  let fixture: NetworkFixture;
  const secret = new WrittenOverlay(5, {
    options: { encrypted: "" },
    subnets: ["10.0.5.0/24", "fd00:5::/64"],
  });
  const plain = new WrittenOverlay(6);
  const tasks = new Map<string, Peer>();

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length, undefined, families);
    for (const { plane } of fixture.hosts) await plane.call("useKeys", [1]);
    for (const [name, overlay] of [["secret", secret] as const, ["plain", plain] as const]) {
      overlay.node(BY_HAND, fixture.lan.gateway);
      for (const node of HOSTS) {
        overlay.node(node, fixture.host(node).address, { esp: way === "esp" ? `boot${node}` : "" });
        overlay.task(`${name}${node}`, { node, address: 20 + node });
      }
    }
    await fixture.tell(secret, plain);
    for (const node of HOSTS) {
      tasks.set(`secret${node}`, await fixture.start(`secret${node}`, secret));
      tasks.set(`plain${node}`, await fixture.start(`plain${node}`, plain));
    }
  });

  after(() => fixture?.close());

  /** Asks the task on the other host for its name. */
  const ask = async (overlay: WrittenOverlay, name: string): Promise<void> => {
    const target = { protocol: "tcp", address: overlay.address(21), port: TASK_PORT } as const;
    const answers = await tasks.get(`${name}0`)!.call("ask", { ...target, times: 20, parallel: 2 });
    assert.deepEqual(answers, { [`${name}1`]: 20 });
  };

  it("carries connections and pings without plain text on the wire", async () => {
    const seen = async (overlay: WrittenOverlay, name: string): Promise<readonly Buffer[]> => {
      const frames = await capture(fixture.lan.switch, async () => {
        await ask(overlay, name);
        assert.ok(await fixture.pings(`${name}0`, overlay.address(21)));
      });
      const encrypted = way === "esp" ? to(frames, ESP) : to(frames, TCP, PORT);
      assert.ok((name === "secret" ? encrypted : to(frames, UDP, 4789)).length > 0);
      return frames.filter((frame) => frame.includes(`${name}1`));
    };
    assert.ok((await seen(plain, "plain")).length > 0, "the capture sees what is not encrypted");
    assert.deepEqual(await seen(secret, "secret"), []);
  });

  it("carries bulk data intact over IPv4 and IPv6, also with packet loss between nodes", async () => {
    await tasks.get("secret1")!.call("serve", { port: ECHO_PORT, echoes: true });
    const exchange = async (address: string): Promise<void> => {
      const target = { protocol: "tcp", address, port: ECHO_PORT, bytes: MUCH } as const;
      assert.ok(await tasks.get("secret0")!.call("exchange", target));
    };
    await exchange(secret.address(21));
    await exchange(secret.ipv6(21));
    await fixture.lan.loseSome(1);
    await exchange(secret.address(21));
    await fixture.lan.hearAgain(1);
  });

  it("carries connectionless packets of any size", async () => {
    for (const size of [0, 1, 1_000, 1_400, 9_000, 60_000])
      assert.ok(await fixture.pings("secret0", secret.address(21), size), `${size} bytes`);
  });

  it("sends no plain text when its interfaces are changed externally", async () => {
    const { namespace } = fixture.host(0);
    const vxlan = `ovvx${secret.network.vni}`;
    const mac = macOf(secret.address(2));
    const direct = ["self", "dst", fixture.host(1).address, "permanent"];
    const frames = await capture(fixture.lan.switch, async () => {
      await fixture.inFabric(0, "bridge", "fdb", "replace", mac, "dev", vxlan, ...direct);
      if (way === "esp") await fixture.run(namespace, "ip", "xfrm", "policy", "flush");
      await fixture.pings("secret0", secret.address(21));
    });
    assert.deepEqual(to(frames, UDP, PORT), []);
    await eventually("it works again", () => fixture.pings("secret0", secret.address(21)));
  });

  it("rejects unencrypted packets, even from its own nodes", async () => {
    const from = (...command: readonly string[]): Promise<string> =>
      fixture.run(fixture.lan.switch, ...command);
    /** Whether a packet that the test wraps in VXLAN itself gets to the task's interfaces. */
    const arrives = async (overlay: WrittenOverlay, port: number): Promise<boolean> => {
      const task = overlay.address(21);
      const ends = ["local", fixture.lan.gateway, "remote", fixture.host(1).address];
      const vxlan = [
        "type",
        "vxlan",
        "id",
        `${overlay.network.vni}`,
        ...ends,
        "dstport",
        `${port}`,
      ];
      const own = overlay.address(BY_HAND + 1);
      await from("ip", "link", "add", "hand", "address", macOf(own), ...vxlan);
      await from("ip", "address", "add", `${own}/24`, "dev", "hand");
      await from("ip", "link", "set", "hand", "up");
      await from("ip", "neigh", "add", task, "lladdr", macOf(overlay.address(2)), "dev", "hand");
      const frames = await capture(await fixture.fabricOf(1), () =>
        from("busybox", "ping", "-c", "1", "-W", "1", task).catch(() => {}),
      );
      await from("ip", "link", "del", "hand");
      return frames.some(
        (frame) => frame[23] === ICMP && frame.readUInt32BE(30) === parseAddress(task),
      );
    };
    assert.ok(await arrives(plain, 4789), "the test's packets are right");
    assert.ok(!(await arrives(secret, PORT)));
  });

  it("makes no repairs unless it is changed externally", async () => {
    const { plane } = fixture.host(1);
    await plane.call("examine", { isRepair: true });
    assert.equal(await plane.call("mended", undefined), 0);
  });

  if (way === "esp")
    it("loses no packets during node-by-node key rotation", async () => {
      const states = (node: number): Promise<string> =>
        fixture.run(
          fixture.host(node).namespace,
          "sh",
          "-c",
          "ip xfrm state | grep -o 'spi 0x[0-9a-f]*' | sort",
        );
      const first = (await states(0)).trim().split("\n");
      for (const ring of [
        [1, 2],
        [1, 2, 3],
        [2, 3, 4],
      ])
        for (const node of HOSTS) {
          const before = await states(node);
          await fixture.host(node).plane.call("useKeys", ring);
          do assert.ok(await fixture.pings("secret0", secret.address(21)));
          while ((await states(node)) === before);
        }
      await ask(secret, "secret");
      await eventually("the first key is gone", async () => {
        const now = await states(0);
        return first.every((spi) => !now.includes(spi));
      });
    });

  if (way === "relay") relayTests();

  function relayTests(): void {
    const family = families.ipv4 ? IPV4 : IPV6;
    const [sink, loopback] = [sinkOf(family), loopbackOf(family)];
    const socket = socketAddressOf(family);
    const on = (node: number, script: string): Promise<string> =>
      fixture.run(fixture.host(node).namespace, "sh", "-ec", script);
    const answers = (): Promise<unknown> =>
      eventually("it answers", () => fixture.pings("secret0", secret.address(21)));
    /** The process of a host's relay, and that of its data plane. */
    const processesOf = async (node: number): Promise<readonly [number, number]> => {
      const pids = `$(ip netns pids ${fixture.host(node).namespace})`;
      const shown = await on(node, `ps -o pid=,ppid=,comm= ${pids} | grep skep-relay`);
      const [relay, plane] = shown.trim().split(/\s+/).map(Number);
      assert.ok(relay && plane);
      return [relay, plane];
    };
    /** Runs `act` while the data plane of host 0 repairs nothing. */
    const unattended = async (act: (relay: number) => Promise<void>): Promise<void> => {
      const [relay, plane] = await processesOf(0);
      process.kill(plane, "SIGSTOP");
      await act(relay).finally(() => process.kill(plane, "SIGCONT"));
      await answers();
    };

    for (const harm of [
      "nft flush chain inet skep-relay sent",
      "nft delete table inet skep-relay",
      ...(families.ipv4
        ? []
        : [
            "ip link set ovsink0 down",
            "ip link set ovsink1 down",
            "ip link del ovsink0",
            `ip -6 route del blackhole ${sink} table local`,
          ]),
    ])
      it(`works again after ${harm}`, async () => {
        const { plane } = fixture.host(0);
        const before = await plane.call("mended", undefined);
        await on(0, harm);
        await eventually(
          "it is repaired",
          async () => (await plane.call("mended", undefined)) > before,
        );
        await answers();
      });

    it("sends no plain text when its rules are deleted, or its interface as well", () =>
      unattended(async () => {
        for (const harm of [
          "nft flush ruleset",
          ...(families.ipv4 ? [] : ["ip link del ovsink0"]),
        ]) {
          await on(0, harm);
          const frames = await capture(fixture.lan.switch, async () =>
            assert.equal(await fixture.pings("secret0", secret.address(21)), families.ipv4),
          );
          assert.deepEqual([...to(frames, UDP, LOCAL_PORT), ...to(frames, UDP, PORT)], [], harm);
        }
      }));

    it("resumes carrying packets that another firewall tracked while its table was missing", async () => {
      await unattended(async () => {
        const chain = "chain out { type nat hook output priority 0; tcp dport 9 redirect; }";
        await on(0, `nft flush ruleset; conntrack -F; nft 'table inet other { ${chain}; }'`);
        await fixture.pings("secret0", secret.address(21));
        // Their entries must not simply expire.
        await on(0, "conntrack -U -p udp -t 3600 -f ipv6 || true");
      });
      await on(0, "nft delete table inet other");
    });

    it("rejects packets from other users of a node, even if they may bind privileged ports", async () => {
      /** Whether a frame for `node`, which a user of host 0 sends, gets to that node's VXLAN interface. */
      const arrives = async (
        uid: number,
        node: number,
        [address, port, from]: readonly [string, number, number],
      ): Promise<boolean> => {
        const macs = [macOf(secret.address(node + 1)), macOf(secret.address(BY_HAND + 1))];
        const vni = secret.network.vni.toString(16).padStart(6, "0");
        const mark = "written by hand";
        const frame = `${macs.join("").replaceAll(":", "")}88b5${Buffer.from(mark).toString("hex")}`;
        const args = [
          uid,
          fixture.host(0).address,
          from,
          address,
          port,
          `08000000${vni}00${frame}`,
        ];
        const frames = await capture(await fixture.fabricOf(node), async () => {
          const { namespace } = fixture.host(0);
          await fixture.run(namespace, "python3", "-c", SEND, ...args.map(String));
          await answers();
        });
        return frames.some((one) => one.readUInt16BE(12) === 0x88b5 && one.includes(mark));
      };
      await on(0, "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start");
      for (const [node, path, isOpenToRoot] of [
        [1, [sink, LOCAL_PORT, 0], true],
        [1, [loopback, LOCAL_PORT, 0], false],
        [0, [loopback, PORT, LOCAL_PORT], true],
        [0, [loopback, PORT, 0], false],
        [0, [fixture.host(0).address, PORT, LOCAL_PORT], false],
      ] as const) {
        assert.equal(await arrives(0, node, path), isOpenToRoot, `root: ${path.join()}`);
        assert.equal(await arrives(NOBODY, node, path), false, path.join());
      }
    });

    it("routes no packets to the port of a relay that has exited", () =>
      unattended(async (relay) => {
        const isLed = async (): Promise<boolean> => {
          const frames = await capture(fixture.host(0).namespace, () =>
            fixture.pings("secret0", secret.address(21)),
          );
          const address = Buffer.from(ipaddr.parse(socket).toByteArray());
          const at = families.ipv4 ? 30 : 38;
          return to(frames, UDP, LOCAL_PORT).some((frame) => frame.indexOf(address, at) === at);
        };
        assert.ok(await isLed());
        process.kill(relay, "SIGTERM");
        await eventually("its port is free", async () => {
          return (await on(0, `ss -Huan sport = :${LOCAL_PORT}`)) === "";
        });
        assert.ok(!(await isLed()));
      }));

    it("works again after its relay was killed", async () => {
      const [relay] = await processesOf(1);
      process.kill(relay, "SIGKILL");
      await answers();
    });

    it("needs only its TCP port and the loopback interface open in a firewall", async () => {
      const rules =
        `ct state established,related accept; iifname "lo" accept; ` +
        `meta l4proto ipv6-icmp accept; tcp dport ${PORT} accept;`;
      const chain = `chain input { type filter hook input priority 0; policy drop; ${rules} }`;
      for (const node of HOSTS) await on(node, `nft 'table inet wall { ${chain}; }'`);
      await ask(secret, "secret");
      for (const node of HOSTS) await on(node, "nft delete table inet wall");
    });
  }

  it("cleans up when it is no longer used", async () => {
    const show = (node: number, script: string): Promise<string> =>
      fixture.run(fixture.host(node).namespace, "sh", "-c", script);
    await fixture.tell(plain);
    for (const node of HOSTS) {
      const left = await show(
        node,
        "ip link; nft list tables; ss -lpn; ip xfrm state; ip xfrm policy",
      );
      assert.doesNotMatch(left, /ovsink|skep-relay|:4790 |proto esp/);
      const links = await fixture.inFabric(node, "ip", "link");
      assert.deepEqual(links.match(/ovvx\d+/g), ["ovvx4102"]);
    }
    await fixture.tell();
    for (const node of HOSTS)
      assert.doesNotMatch(await show(node, "ip route show table all"), /blackhole/);
  });

  if (way === "relay")
    it("stops its relay with the data plane, and routes nothing to a program that takes the port", async () => {
      const { namespace, plane } = fixture.host(0);
      const show = (...command: readonly string[]): Promise<string> =>
        fixture.run(namespace, ...command);
      const isLed = async (): Promise<boolean> =>
        (await show("nft", "list table inet skep-relay")).includes("accept\n");
      // The data plane of this host logs that its relay does not start.
      await fixture.host(1).peer.call("serve", { name: "other", port: LOCAL_PORT });
      await fixture.tell(secret);
      const refused = await fixture.run(
        fixture.host(1).namespace,
        "nft",
        "list table inet skep-relay",
      );
      assert.match(refused, /skuid/);
      assert.doesNotMatch(refused, /accept\n/);
      assert.ok(await isLed());
      await plane.kill();
      await eventually(
        "it has ended",
        async () => !(await show("ss", "-lpn")).includes("skep-relay"),
      );
      assert.ok(!(await isLed()));
    });
}
