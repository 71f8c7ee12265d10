import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { connect } from "node:tls";
import { secureContextOf, type TlsMaterial } from "../../../../proto/node-tls.ts";
import {
  LINK_AGE_MAX_MS,
  type RelayPeer,
} from "../../../../worker/network/kernel/encryption/link.ts";
import { wrap } from "../../../../worker/network/kernel/encryption/packets.ts";
import { Relay, type RelayedOverlay } from "../../../../worker/network/kernel/encryption/relay.ts";
import { macOf } from "../../../../worker/network/kernel/names.ts";
import { createTestCa, type TestCa } from "../../../fakes/certificates.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { reservePort } from "../../../fakes/reserve-port.ts";

const VXLAN_PORT = 4790;
const ONE = { nodeId: "one", address: "127.0.0.2" };
const TWO = { nodeId: "two", address: "127.0.0.3" };

const VNI = 4101;

/** A datagram with a number in it. In these tests, a node's MAC is that of its address. */
function packet(to: string, number: number, size = 60, vni = VNI): Buffer {
  const bytes = Buffer.alloc(size);
  bytes.writeUIntBE(vni, 4, 3);
  bytes.write(macOf(to).replaceAll(":", ""), 8, "hex");
  bytes.writeUInt32BE(number, 56);
  return bytes;
}

function overlayOf(peers: readonly RelayPeer[], vni = VNI, port = VXLAN_PORT): RelayedOverlay {
  return {
    vni,
    port,
    mtu: 1_400,
    peers: peers.map((one) => ({ ...one, mac: macOf(one.address) })),
  };
}

class Node {
  readonly reached: string[] = [];
  readonly numbers: number[] = [];
  readonly ports: number[] = [];
  readonly relay: Relay;

  constructor(host: string, port: number, material: TlsMaterial, clock: SimClock) {
    this.relay = new Relay(
      { host, port },
      {
        clock,
        material,
        deliver: (datagram, to) => {
          this.numbers.push(datagram.readUInt32BE(56));
          this.ports.push(to);
        },
        onReach: ({ nodeId }, reason) => this.reached.push(`${nodeId}: ${reason}`),
      },
    );
  }
}

/** The client sides of the open connections to a port of this machine. */
async function connectionsTo(port: number): Promise<readonly string[]> {
  const to = `:${port.toString(16).toUpperCase().padStart(4, "0")} 01 `;
  const lines = (await readFile("/proc/net/tcp", "utf8")).split("\n");
  return lines.filter((line) => line.includes(to)).map((line) => line.trim().split(" ")[1] ?? "");
}

describe("relays of encrypted overlays", () => {
  let ca: TestCa;
  let clock: SimClock;
  let port: number;
  let one: Node;
  let two: Node;

  before(async () => {
    ca = await createTestCa();
  });
  beforeEach(async () => {
    clock = new SimClock();
    port = await reservePort();
    one = new Node(ONE.address, port, await ca.issue(ONE), clock);
    two = new Node(TWO.address, port, await ca.issue(TWO), clock);
    for (const { relay } of [one, two]) await relay.listen();
  });
  afterEach(() => {
    for (const { relay } of [one, two]) relay.close();
  });

  const receives = (node: Node, count: number): Promise<boolean> =>
    eventually(`${count} packets`, () => node.numbers.length === count);

  it("deliver packets to the node that owns the destination MAC", async () => {
    one.relay.follow([overlayOf([TWO])]);
    two.relay.follow([overlayOf([ONE])]);
    for (const number of [1, 2, 3]) one.relay.send(packet(TWO.address, number));
    one.relay.send(packet("127.0.0.9", 4));
    await receives(two, 3);
    assert.deepEqual(two.numbers, [1, 2, 3]);
    two.relay.send(packet(ONE.address, 5));
    await receives(one, 1);
  });

  it("switch to a new connection with new keys without losing a packet", async () => {
    one.relay.follow([overlayOf([TWO])]);
    two.relay.follow([overlayOf([ONE])]);
    let sent = 0;
    const send = async (): Promise<void> => {
      for (let at = 0; at < 100; at++) one.relay.send(packet(TWO.address, sent++));
      await receives(two, sent);
    };
    await send();
    await clock.advance(1_000);
    for (let round = 0; round < 3; round++) {
      const [before = ""] = await connectionsTo(port);
      await clock.advance(LINK_AGE_MAX_MS + 1);
      await send();
      await eventually("the old one has ended", async () => {
        const now = await connectionsTo(port);
        return now.length === 1 && now[0] !== before;
      });
      await send();
    }
    assert.deepEqual(
      two.numbers.toSorted((a, b) => a - b),
      Array.from({ length: sent }, (_, at) => at),
    );
  });

  it("reject packets from other nodes, of this cluster or another", async () => {
    one.relay.follow([overlayOf([TWO])]);
    one.relay.send(packet(TWO.address, 1));
    await eventually("it is refused", () => one.reached.length > 0);
    assert.match(one.reached[0]!, /^two: /);
    two.relay.follow([overlayOf([ONE])]);
    const foreign = await (await createTestCa()).issue(ONE);
    for (const material of [foreign, await ca.issue({ nodeId: "three" })]) {
      const host = TWO.address;
      const socket = connect({
        ...secureContextOf(material),
        host,
        port,
        rejectUnauthorized: false,
      });
      socket.on("error", () => {});
      socket.write(wrap([{ datagram: packet(TWO.address, 2), port: VXLAN_PORT }], false));
      await once(socket, "close");
    }
    assert.deepEqual(two.numbers, []);
  });

  it("send nothing to a node with an unexpected identity", async () => {
    const other = { nodeId: "other", address: TWO.address };
    one.relay.follow([overlayOf([other])]);
    two.relay.follow([overlayOf([ONE])]);
    one.relay.send(packet(TWO.address, 1));
    await eventually("it is noticed", () => one.reached.length > 0);
    assert.deepEqual(one.reached, ["other: node two answers there"]);
    assert.deepEqual(two.numbers, []);
  });

  it("reach only the overlays that both nodes share", async () => {
    one.relay.follow([1, 2, 3, 4].map((vni) => overlayOf([TWO], vni, vni === 4 ? 4789 : 4790)));
    two.relay.follow([overlayOf([], 2), overlayOf([ONE], 3, 4789), overlayOf([ONE], 4, 4789)]);
    for (const vni of [1, 2, 3, 4]) one.relay.send(packet(TWO.address, vni, 60, vni));
    await eventually("the last one", () => two.numbers.includes(4));
    assert.deepEqual([two.numbers, two.ports], [[4], [4789]]);
  });

  it("keep working after malformed packets, local or remote", async () => {
    one.relay.follow([overlayOf([TWO])]);
    two.relay.follow([overlayOf([ONE])]);
    const socket = connect({
      ...secureContextOf(await ca.issue(ONE)),
      host: TWO.address,
      port,
      rejectUnauthorized: false,
      // A protocol that the relay does not know.
      ALPNProtocols: ["skep-vxlan-gso"],
    });
    await once(socket, "secureConnect");
    assert.equal(socket.alpnProtocol, false);
    const cut = Array.from({ length: 22 }, (_, size) => packet(TWO.address, 0).subarray(0, size));
    const carried = [...cut, packet(TWO.address, 1)].map((datagram) => {
      return { datagram, port: VXLAN_PORT };
    });
    socket.on("error", () => {}).write(wrap(carried, false));
    await receives(two, 1);
    socket.resume().write(Buffer.alloc(40));
    await once(socket, "close");
    for (const datagram of [...cut, packet(TWO.address, 2)]) one.relay.send(datagram);
    await receives(two, 2);
    assert.deepEqual(two.numbers, [1, 2]);
  });

  it("drop whole packets and buffer few while a node is not reading", async () => {
    const [size, count] = [50_000, 500];
    one.relay.follow([overlayOf([TWO])]);
    two.relay.follow([overlayOf([ONE])]);
    one.relay.send(packet(TWO.address, 0));
    await receives(two, 1);
    // Nothing is read during one turn of the event loop.
    for (let number = 1; number <= count; number++)
      one.relay.send(packet(TWO.address, number, size));
    const end = count + 1;
    await eventually("it takes packets again", () => {
      one.relay.send(packet(TWO.address, end));
      return two.numbers.at(-1) === end;
    });
    const { numbers } = two;
    assert.deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
    );
    assert.ok(numbers.length < count / 2);
  });

  it("reconnect to a restarted node", async () => {
    one.relay.follow([overlayOf([TWO])]);
    two.relay.follow([overlayOf([ONE])]);
    one.relay.send(packet(TWO.address, 1));
    await receives(two, 1);
    two.relay.close();
    two = new Node(TWO.address, port, await ca.issue(TWO), clock);
    await two.relay.listen();
    two.relay.follow([overlayOf([ONE])]);
    await eventually("it answers", async () => {
      await clock.advance(1_000);
      one.relay.send(packet(TWO.address, 2));
      return two.numbers.length > 0;
    });
  });
});
