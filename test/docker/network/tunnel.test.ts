import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import ipaddr from "ipaddr.js";
import { OverlayEncryption } from "../../../proto/generated.ts";
import { macOf } from "../../../worker/network/kernel/names.ts";
import { findMarked } from "../../../worker/runtime/proc.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { capture } from "./capture.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const { OFF, SWITCHING, REQUIRED } = OverlayEncryption;
const ECHO_PORT = 81;
const MUCH = 2 * 2 ** 20;
/** Sends one UDP packet. A rule may refuse it. */
const SEND = `
import socket, sys
_, address, port, data = sys.argv
try:
    socket.socket(socket.AF_INET6 if ":" in address else socket.AF_INET, socket.SOCK_DGRAM).sendto(bytes.fromhex(data), (address, int(port)))
except PermissionError:
    pass
`;

const dual = (number: number, fields: object): WrittenOverlay =>
  new WrittenOverlay(number, {
    subnets: [`10.0.${number}.0/24`, `fd00:${number}::/64`],
    ...fields,
  });

function anyKey(): string {
  const { x = "" } = generateKeyPairSync("x25519").publicKey.export({ format: "jwk" });
  return Buffer.from(x, "base64url").toString("base64");
}

/** Hosts whose tasks answer with their names, which a capture can look for. */
class Swarm {
  fixture!: NetworkFixture;
  readonly tasks = new Map<string, Peer>();

  async add(overlay: WrittenOverlay, hosts: readonly number[]): Promise<void> {
    for (const node of hosts) {
      const wireguardKey = await this.fixture.keyOf(node);
      overlay.node(node, this.fixture.host(node).address, { wireguardKey });
      overlay.task(this.name(overlay, node), { node, address: 20 + node });
    }
  }

  async start(overlay: WrittenOverlay): Promise<void> {
    for (const id of overlay.tasks.keys())
      this.tasks.set(id, await this.fixture.start(id, overlay));
  }

  name({ network }: WrittenOverlay, node: number): string {
    return `task-of-${network.id}-on-${node}`;
  }

  task(overlay: WrittenOverlay, node: number): Peer {
    return this.tasks.get(this.name(overlay, node))!;
  }

  pings(overlay: WrittenOverlay, from: number, to: number, bytes?: number): Promise<boolean> {
    return this.fixture.pings(this.name(overlay, from), overlay.address(20 + to), bytes);
  }

  answers(overlay: WrittenOverlay, from: number, to: number): Promise<unknown> {
    return eventually(`node ${to} answers node ${from}`, () => this.pings(overlay, from, to));
  }

  /** Whether the answers of the task on `to`, over both IP versions, can be read on the switch. */
  async isReadable(overlay: WrittenOverlay, from: number, to: number): Promise<boolean> {
    const name = this.name(overlay, to);
    const frames = await capture(this.fixture.lan.switch, async () => {
      for (const address of [overlay.address(20 + to), overlay.ipv6(20 + to)]) {
        const target = {
          protocol: "tcp",
          address,
          port: TASK_PORT,
          times: 4,
          parallel: 1,
        } as const;
        assert.deepEqual(await this.task(overlay, from).call("ask", target), { [name]: 4 });
      }
    });
    assert.ok(frames.length > 0);
    return frames.some((frame) => frame.includes(name));
  }

  onHost(node: number, script: string): Promise<string> {
    return this.fixture.run(this.fixture.host(node).namespace, "sh", "-ec", script);
  }

  /** Runs `wg` as the host's data plane does, whichever WireGuard the kernel has. */
  wg(node: number, ...args: readonly string[]): Promise<string> {
    const dir = `${this.fixture.host(node).settings.dir}/wireguard`;
    const prefix = [
      "unshare",
      "--mount",
      "sh",
      "-c",
      'mount --bind "$0" /run && exec wg "$@"',
      dir,
    ];
    return this.fixture.inFabric(node, ...prefix, ...args);
  }
}

for (const ipv4 of [true, false])
  describe(`the tunnel between nodes with ${ipv4 ? "IPv4" : "IPv6"} addresses`, () => {
    const swarm = new Swarm();
    // The swarm's encryption is off, so the same nodes have a socket for plain packets.
    const secret = dual(5, { options: { encrypted: "" } });
    const plain = dual(6, {});
    let fixture: NetworkFixture;

    before(async function () {
      await needOverlays(this);
      fixture = swarm.fixture = await NetworkFixture.open(2, undefined, { ipv4, ipv6: !ipv4 });
      for (const overlay of [secret, plain]) await swarm.add(overlay, [0, 1]);
      await fixture.tell(secret, plain);
      for (const overlay of [secret, plain]) await swarm.start(overlay);
      await swarm.answers(secret, 0, 1);
    });

    after(() => fixture?.close());

    it("carries an encrypted overlay without plain text on the wire", async () => {
      assert.equal(await swarm.isReadable(plain, 0, 1), true);
      assert.equal(await swarm.isReadable(secret, 0, 1), false);
    });

    it("carries bulk data and the largest packets although fragments are dropped", async () => {
      const rules = "ip frag-off & 0x3fff != 0 drop; exthdr frag exists drop;";
      const chain = `chain in { type filter hook prerouting priority -500; ${rules} }`;
      await swarm.onHost(1, `nft 'table inet path { ${chain}; }'`);
      await swarm.task(secret, 1).call("serve", { port: ECHO_PORT, echoes: true });
      for (const address of [secret.address(21), secret.ipv6(21)]) {
        const target = { protocol: "tcp", address, port: ECHO_PORT, bytes: MUCH } as const;
        assert.ok(await swarm.task(secret, 0).call("exchange", target));
      }
      const [mtu = 0] = await fixture.mtusOf(swarm.name(secret, 0));
      assert.equal(mtu, ipv4 ? 1_375 : 1_355);
      // WireGuard pads to a multiple of 16 bytes.
      for (let bytes = mtu - 28 - 16; bytes <= mtu - 28; bytes++)
        assert.ok(await swarm.pings(secret, 0, 1, bytes), `${bytes} bytes`);
      await swarm.onHost(1, "nft delete table inet path");
    });

    it("makes no repairs unless it is changed externally", async () => {
      const { plane } = fixture.host(1);
      assert.deepEqual((await plane.call("examine", { isRepair: true })).findings, []);
      assert.equal(await plane.call("repaired", undefined), 0);
    });

    it("accepts the overlay's packets only from the tunnel", async () => {
      const arrives = async (
        overlay: WrittenOverlay,
        from: string,
        to: string,
      ): Promise<boolean> => {
        const macs = [2, 1].map((last) => macOf(overlay.address(last)).replaceAll(":", ""));
        const vni = overlay.network.vni.toString(16).padStart(6, "0");
        const packet = `08000000${vni}00${macs.join("")}88b5${"00".repeat(46)}`;
        const frames = await capture(await fixture.fabricOf(1), async () => {
          await fixture.run(from, "python3", "-c", SEND, to, "4789", packet);
          await swarm.answers(plain, 0, 1);
        });
        return frames.some((frame) => frame.readUInt16BE(12) === 0x88b5);
      };
      const [peer, { address }] = [fixture.host(0).namespace, fixture.host(1)];
      assert.equal(await arrives(plain, peer, address), true, "the test's packets are right");
      assert.equal(await arrives(secret, peer, address), false);
      for (const node of [0, 1]) {
        const task = fixture.namespaceOf(swarm.name(plain, node));
        assert.equal(
          await arrives(secret, task, plain.address(2)),
          false,
          `from a task on ${node}`,
        );
      }
    });

    it("lets no packet of a plain overlay pass for one of an encrypted connection", async () => {
      const [task, peer] = [swarm.name(secret, 1), fixture.host(0).namespace];
      const [own, other] = [secret.ipv6(21), secret.ipv6(20)];
      const hex = (address: string): string =>
        Buffer.from(ipaddr.parse(address).toByteArray()).toString("hex");
      const macs = [2, 1].map((last) => macOf(plain.address(last)).replaceAll(":", "")).join("");
      // A protocol without ports or checksums. IPv6 has no `rp_filter`, so only the fabric's rules can stop it.
      const answer = `08000000${plain.network.vni.toString(16).padStart(6, "0")}00${macs}86dd600000000004fd40${hex(other)}${hex(own)}c0ffee00`;
      const open = `import socket; socket.socket(socket.AF_INET6, socket.SOCK_RAW, 253).sendto(b"open", ("${other}", 0))`;
      await fixture.run(fixture.namespaceOf(task), "python3", "-c", open);
      const frames = await capture(fixture.namespaceOf(task), async () => {
        await fixture.run(peer, "python3", "-c", SEND, fixture.host(1).address, "4789", answer);
        await swarm.answers(secret, 0, 1);
      });
      assert.equal(frames.filter((frame) => frame.includes("c0ffee00", "hex")).length, 0);
    });

    it("needs only its own port in a firewall, which the doctor names", async () => {
      const wall = (rule: string): string =>
        `nft 'table inet wall { chain in { type filter hook input priority 0; policy drop; meta l4proto ipv6-icmp accept; ${rule} }; }'`;
      await swarm.onHost(1, wall("udp dport 4790 accept;"));
      assert.ok(await swarm.pings(secret, 0, 1));
      await swarm.onHost(1, `nft delete table inet wall; ${wall("udp dport 4789 accept;")}`);
      const { findings } = await fixture.host(1).plane.call("examine", { isRepair: false });
      assert.deepEqual(
        findings.map(({ next }) => next),
        ["ufw allow 4790/udp"],
      );
      await swarm.onHost(1, "nft delete table inet wall");
      await swarm.answers(secret, 0, 1);
    });

    if (!ipv4) return;

    for (const harm of ["link del skep-wg", "link set skep-wg down", "link del ovvx4101w"])
      it(`sends no plain text after ip ${harm}, and repairs it`, async () => {
        const target = { protocol: "tcp", address: secret.address(20), port: TASK_PORT } as const;
        const { id } = await swarm.task(secret, 1).call("hold", target);
        await swarm.onHost(0, `ip route replace default via ${fixture.lan.gateway}`);
        // A data plane without maps repairs nothing.
        await fixture.restart(0);
        let said: Promise<string> | undefined;
        const frames = await capture(fixture.lan.switch, async () => {
          await fixture.inFabric(0, "ip", ...harm.split(" "));
          said = swarm.task(secret, 1).call("say", { id });
          assert.equal(await swarm.pings(secret, 0, 1), false);
        });
        const address = Buffer.from(secret.address(21).split(".").map(Number));
        assert.deepEqual(
          frames.filter((frame) => frame.includes(address)).map((one) => one.toString("hex")),
          [],
        );
        await fixture.tell(secret, plain);
        await swarm.answers(secret, 0, 1);
        assert.equal(await said, "still there");
      });

    it("ends its keepalives after the first handshake", () =>
      eventually("there is no keepalive", async () =>
        (await swarm.wg(0, "show", "skep-wg", "persistent-keepalive")).endsWith("\toff\n"),
      ));

    it("replaces a wireguard-go that hangs", async () => {
      const found = await findMarked(`${fixture.host(0).settings.dir}/wireguard`);
      const link = await fixture.inFabric(0, "ip", "-details", "link", "show", "skep-wg");
      assert.equal(found.length, / wireguard /.test(link) ? 0 : 1);
      for (const { pid } of found) process.kill(pid, "SIGSTOP");
      await swarm.answers(secret, 0, 1);
    });

    it("goes on while the data plane restarts, with the same key and session", async () => {
      const state = async (): Promise<readonly string[]> => [
        await fixture.keyOf(0),
        await fixture.inFabric(0, "ip", "link", "show", "skep-wg"),
        (await findMarked(`${fixture.host(0).settings.dir}/wireguard`))
          .map(({ pid }) => pid)
          .join(),
      ];
      const before = await state();
      await fixture.restart(0);
      assert.ok(await swarm.pings(secret, 0, 1));
      await fixture.tell(secret, plain);
      assert.deepEqual(await state(), before);
    });

    it("ends a removed node's access, and takes a new one at its address", async () => {
      const known = secret.nodes.get("n1")!;
      secret.nodes.delete("n1");
      await fixture.host(0).plane.call("follow", {
        maps: new Map([secret, plain].map((one) => [one.network.id, one])),
        deltas: [{ networkId: secret.network.id, isWhole: true, changes: [] }],
      });
      assert.equal(await swarm.pings(secret, 1, 0), false);
      assert.doesNotMatch(await fixture.inFabric(0, "ip", "link"), /skep-wg/);
      // The record of an earlier membership of the same machine.
      secret.node(7, known.underlay, { wireguardKey: anyKey(), down: true }).nodes.set("n1", known);
      await fixture.tell(secret, plain);
      await swarm.answers(secret, 0, 1);
      secret.nodes.delete("n7");
      await fixture.tell(secret, plain);
      assert.equal(await swarm.wg(0, "show", "skep-wg", "peers"), `${known.wireguardKey}\n`);
    });

    it("leaves nothing behind when it is no longer used", async () => {
      await fixture.tell(plain);
      for (const node of [0, 1]) {
        assert.deepEqual((await fixture.inFabric(node, "ip", "link")).match(/ovvx\w+|skep-wg/g), [
          "ovvx4102",
        ]);
        await eventually(
          "the port is free",
          async () => !(await swarm.onHost(node, "ss -lun")).includes(":4790"),
        );
      }
    });
  });

describe("a swarm that switches to the tunnel", () => {
  const swarm = new Swarm();
  const overlay = dual(1, { encryption: OFF });
  let fixture: NetworkFixture;
  let held: number;

  const enter = (encryption: OverlayEncryption): Promise<void> => {
    overlay.network = { ...overlay.network, encryption };
    return fixture.tell(overlay);
  };
  const plainPeers = async (node: number): Promise<string> =>
    (await fixture.host(node).plane.call("describe", undefined)).plainPeers.join();
  const keepsConnection = async (): Promise<void> =>
    assert.equal(await swarm.task(overlay, 0).call("say", { id: held }), "still there");
  const block = (node: number): Promise<string> =>
    swarm.onHost(
      node,
      "nft 'table inet wall { chain in { type filter hook input priority 0; udp dport 4790 drop; }; }'",
    );

  before(async function () {
    await needOverlays(this);
    fixture = swarm.fixture = await NetworkFixture.open(3);
    await swarm.add(overlay, [0, 1, 2]);
    await fixture.tell(overlay);
    await swarm.start(overlay);
    const target = { protocol: "tcp", address: overlay.address(21), port: TASK_PORT } as const;
    ({ id: held } = await swarm.task(overlay, 0).call("hold", target));
  });

  after(() => fixture?.close());

  it("encrypts between two nodes whose handshake works, and keeps the others and all connections", async () => {
    await block(2);
    await enter(SWITCHING);
    for (const node of [0, 1])
      await eventually("two nodes have switched", async () => (await plainPeers(node)) === "n2");
    await eventually("they encrypt", async () => !(await swarm.isReadable(overlay, 0, 1)));
    assert.equal(await swarm.isReadable(overlay, 1, 0), false);
    assert.equal(await swarm.isReadable(overlay, 0, 2), true);
    assert.equal(await plainPeers(2), "n0,n1");
    assert.deepEqual(await fixture.mtusOf(swarm.name(overlay, 0)), [1_375]);
    await keepsConnection();
    assert.equal(await fixture.host(0).plane.call("repaired", undefined), 0);
  });

  it("does not return to plain text after a restart without the tunnel", async () => {
    await block(0);
    await fixture.inFabric(0, "ip", "link", "del", "skep-wg");
    await fixture.restart(0);
    await fixture.tell(overlay);
    assert.equal(await plainPeers(0), "n2");
    assert.equal(await swarm.pings(overlay, 0, 1), false);
    await swarm.onHost(0, "nft delete table inet wall");
    await swarm.answers(overlay, 0, 1);
  });

  it("closes the port for plain packets at the end", async () => {
    await swarm.onHost(2, "nft delete table inet wall");
    for (const node of [0, 1, 2])
      await eventually("all have switched", async () => (await plainPeers(node)) === "");
    await enter(REQUIRED);
    assert.equal(await swarm.isReadable(overlay, 0, 2), false);
    await eventually(
      "the socket is closed",
      async () => !(await swarm.onHost(0, "ss -lun")).includes(":4789"),
    );
    await keepsConnection();
  });

  it("sends nothing to a node without a key", async () => {
    overlay.node(2, fixture.host(2).address);
    await fixture.tell(overlay);
    const frames = await capture(fixture.lan.switch, async () =>
      assert.equal(await swarm.pings(overlay, 0, 2), false),
    );
    const address = Buffer.from(overlay.address(22).split(".").map(Number));
    assert.deepEqual(
      frames.filter((frame) => frame.includes(address)).map((one) => one.toString("hex")),
      [],
    );
  });

  it("returns to plain text only when the swarm says so", async () => {
    await enter(OFF);
    assert.equal(await swarm.isReadable(overlay, 0, 1), true);
    assert.deepEqual(await fixture.mtusOf(swarm.name(overlay, 0)), [1_450]);
    await keepsConnection();
  });
});

describe("the tunnel of a node with 1,000 peers", () => {
  const swarm = new Swarm();
  const overlay = new WrittenOverlay(0, { subnets: ["10.0.0.0/16"], encryption: REQUIRED });
  /** Only the two hosts exist. The other peers are at their loopback addresses, and never answer. */
  const addPeer = (number: number): void => {
    const end = `${1 + (number >> 7)}.${1 + (number & 127)}`;
    const fields = { address: `10.0.${end}/16`, wireguardKey: anyKey() };
    overlay.node(100 + number, `127.1.${end}`, fields);
  };
  /**
   * WireGuard listens on all loopback addresses, so a host would get its own 1,000 handshakes at once, every five seconds.
   * On a busy machine they fill the socket's buffer, and the kernel drops the packets of the real peer.
   */
  const DROP_FOR_ABSENT_PEERS = `nft 'table ip absent {
    chain input { type filter hook input priority 0; ip daddr 127.1.0.0/16 drop; }
  }'`;

  before(async function () {
    await needOverlays(this);
    swarm.fixture = await NetworkFixture.open(2);
    for (const node of [0, 1]) await swarm.onHost(node, DROP_FOR_ABSENT_PEERS);
    await swarm.add(overlay, [0, 1]);
    for (let number = 1; number < 1_000; number++) addPeer(number);
    await swarm.fixture.tell(overlay);
    await swarm.start(overlay);
    await swarm.answers(overlay, 0, 1);
  });

  after(() => swarm.fixture?.close());

  it("gets one more, and loses no packet meanwhile", async () => {
    const { fixture } = swarm;
    const peers = async (): Promise<Set<string>> =>
      new Set((await swarm.wg(0, "show", "skep-wg", "allowed-ips")).trim().split("\n"));
    const before = await peers();
    const ping = ["busybox", "ping", "-q", "-c", "500", "-i", "0.01", overlay.address(21)];
    const pinged = fixture.run(fixture.namespaceOf(swarm.name(overlay, 0)), ...ping);
    addPeer(1_000);
    await fixture.tell(overlay);
    assert.match(await pinged, /500 packets received/);
    const after = await peers();
    assert.deepEqual([before.size, after.size, after.difference(before).size], [1_000, 1_001, 1]);
  });
});
