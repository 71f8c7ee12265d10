import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { PassThrough } from "node:stream";
import { connect } from "node:tls";
import { parseAddress } from "../../../../lib/subnet.ts";
import { secureContextOf, type TlsMaterial } from "../../../../proto/node-tls.ts";
import { finish, GSO_HEADER } from "../../../../worker/network/kernel/encryption/gso.ts";
import {
  LINK_AGE_MAX_MS,
  type RelayPeer,
} from "../../../../worker/network/kernel/encryption/link.ts";
import { beginnings } from "../../../../worker/network/kernel/encryption/packets.ts";
import { Relay } from "../../../../worker/network/kernel/encryption/relay.ts";
import { createTestCa, type TestCa } from "../../../fakes/certificates.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { largePacket, readSegment } from "./large-packets.ts";
import { reservePort } from "../../../fakes/reserve-port.ts";

const VXLAN_PORT = 4790;
const ONE = { nodeId: "one", address: "127.0.0.2" };
const TWO = { nodeId: "two", address: "127.0.0.3" };

/** A VXLAN packet with a number in it. */
function packet(to: string, number: number, size = 60): Buffer {
  const bytes = Buffer.alloc(size);
  bytes.writeUInt16BE(0x4500, 0);
  bytes.writeUInt16BE(bytes.length, 2);
  bytes.writeUInt16BE(0x4011, 8);
  bytes.writeUInt32BE(parseAddress(to)!, 16);
  bytes.writeUInt16BE(VXLAN_PORT, 22);
  bytes.writeUInt32BE(number, 56);
  return bytes;
}

class Node {
  readonly outbound = new PassThrough();
  readonly inbound = new PassThrough();
  readonly reached: string[] = [];
  readonly relay: Relay;
  #received: Buffer[] = [];

  constructor(host: string, port: number, material: TlsMaterial, clock: SimClock, isLarge = false) {
    this.inbound.on("data", (data: Buffer) => this.#received.push(data));
    this.relay = new Relay(
      { host, port, vxlanPort: VXLAN_PORT, address: host },
      {
        clock,
        material,
        outbound: this.outbound,
        inbound: this.inbound,
        isLarge,
        onReach: ({ nodeId }, reason) => this.reached.push(`${nodeId}: ${reason}`),
      },
    );
  }

  get received(): Buffer {
    return Buffer.concat(this.#received);
  }

  get numbers(): readonly number[] {
    const { received } = this;
    return [...beginnings(received)].map((at) => received.readUInt32BE(at + 56));
  }

  get last(): Buffer {
    return this.received.subarray(-60);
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

  it("carry packets to the node of their address, in its name", async () => {
    one.relay.follow([TWO]);
    two.relay.follow([ONE]);
    for (const number of [1, 2, 3]) one.outbound.write(packet(TWO.address, number));
    one.outbound.write(packet("127.0.0.9", 4));
    await receives(two, 3);
    assert.deepEqual(two.numbers, [1, 2, 3]);
    assert.equal(two.last.readUInt32BE(12), parseAddress(ONE.address));
    two.outbound.write(packet(ONE.address, 5));
    await receives(one, 1);
  });

  it("change to another connection, with other keys, without losing a packet", async () => {
    one.relay.follow([TWO]);
    two.relay.follow([ONE]);
    let sent = 0;
    const send = async (): Promise<void> => {
      for (let at = 0; at < 100; at++) one.outbound.write(packet(TWO.address, sent++));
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

  it("take nothing from other nodes, of this cluster or another", async () => {
    one.relay.follow([TWO]);
    one.outbound.write(packet(TWO.address, 1));
    await eventually("it is refused", () => one.reached.length > 0);
    assert.match(one.reached[0]!, /^two: /);
    two.relay.follow([ONE]);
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
      socket.write(packet(TWO.address, 2));
      await once(socket, "close");
    }
    assert.deepEqual(two.numbers, []);
  });

  it("send nothing to a node that is not the one they mean", async () => {
    const other = { nodeId: "other", address: TWO.address };
    one.relay.follow([other]);
    two.relay.follow([ONE]);
    one.outbound.write(packet(TWO.address, 1));
    await eventually("it is noticed", () => one.reached.length > 0);
    assert.deepEqual(one.reached, ["other: node two answers there"]);
    assert.deepEqual(two.numbers, []);
  });

  it("carry large packets as they are, and cut them for a node that cannot take them", async () => {
    const [other, another] = [
      { nodeId: "other", address: "127.0.0.4" },
      { nodeId: "another", address: "127.0.0.5" },
    ];
    const nodes: Node[] = [];
    for (const own of [other, another]) {
      const node = new Node(own.address, port, await ca.issue(own), clock, true);
      await node.relay.listen();
      node.relay.follow([ONE, other, another]);
      nodes.push(node);
    }
    const [from, to] = nodes as [Node, Node];
    one.relay.follow([other]);
    const payload = Buffer.from(Array.from({ length: 60_000 }, (_, at) => at % 251));
    const sent = ({ address }: RelayPeer): Buffer =>
      largePacket({ payload, size: 1_348, to: parseAddress(address)! });
    try {
      from.outbound.write(Buffer.concat([sent(another), sent(ONE)]));
      const whole = sent(another).length;
      await eventually("it arrives whole", () => to.received.length === whole);
      const all = finish(sent(ONE)).length;
      await eventually("its parts arrive", () => one.received.length === all);
      assert.deepEqual(
        to.received.subarray(GSO_HEADER + 20),
        sent(another).subarray(GSO_HEADER + 20),
      );
      const cut = [...beginnings(one.received)].map((at) =>
        readSegment(one.received.subarray(at, at + one.received.readUInt16BE(at + 2))),
      );
      assert.deepEqual(Buffer.concat(cut.map((segment) => segment.payload)), payload);
      one.outbound.write(packet(other.address, 7));
      await eventually("it answers", () => from.received.length === GSO_HEADER + 60);
      assert.equal(from.received.readUInt32BE(GSO_HEADER + 56), 7);
    } finally {
      for (const { relay } of nodes) relay.close();
    }
  });

  it("drop whole packets, and keep few, while a node takes none", async () => {
    const [size, count, waitingMax] = [50_000, 2_000, 2 * 2 ** 20];
    one.relay.follow([TWO]);
    two.relay.follow([ONE]);
    one.outbound.write(packet(TWO.address, 0));
    await receives(two, 1);
    two.inbound.pause();
    for (let number = 1; number <= count; number++)
      if (!one.outbound.write(packet(TWO.address, number, size))) await once(one.outbound, "drain");
    assert.ok(two.inbound.writableLength < waitingMax);
    two.inbound.resume();
    const end = count + 1;
    await eventually("it takes packets again", () => {
      one.outbound.write(packet(TWO.address, end));
      return two.numbers.at(-1) === end;
    });
    const { numbers } = two;
    assert.deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
    );
    assert.ok(numbers.length < count / 2);
  });

  it("find a node again that was restarted", async () => {
    one.relay.follow([TWO]);
    two.relay.follow([ONE]);
    one.outbound.write(packet(TWO.address, 1));
    await receives(two, 1);
    two.relay.close();
    two = new Node(TWO.address, port, await ca.issue(TWO), clock);
    await two.relay.listen();
    two.relay.follow([ONE]);
    await eventually("it answers", async () => {
      await clock.advance(1_000);
      one.outbound.write(packet(TWO.address, 2));
      return two.numbers.length > 0;
    });
  });
});
