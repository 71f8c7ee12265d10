import assert from "node:assert/strict";
import * as fc from "fast-check";
import { finish } from "../../../../worker/network/kernel/encryption/offloads.ts";

/** Where the IP header begins: after VXLAN and Ethernet. */
const IP = 8 + 14;
const TCP = 6;
const UDP = 17;
const MTU = 1_400;
const SEQUENCE = 0xffff_f000;
/** CWR, ACK, PSH and FIN. */
const FLAGS = 0x99;

/** A kind of packet: the length of its IP headers, of which 48 bytes include options of IPv6, and what follows. */
interface Kind {
  readonly ipBytes: 20 | 40 | 48;
  readonly protocol: typeof TCP | typeof UDP;
}

const KINDS = fc.record<Kind>({
  ipBytes: fc.constantFrom(20, 40, 48),
  protocol: fc.constantFrom(TCP, UDP),
});

const payloadAt = ({ ipBytes, protocol }: Kind): number =>
  IP + ipBytes + (protocol === TCP ? 32 : 8);

/** RFC 1071. */
function sum(...parts: readonly Buffer[]): number {
  let total = 0;
  for (const [at, byte] of Buffer.concat(parts).entries()) total += at % 2 === 0 ? byte << 8 : byte;
  while (total > 0xffff) total = (total % 0x10000) + Math.floor(total / 0x10000);
  return total;
}

function pseudoHeader(datagram: Buffer, { ipBytes, protocol }: Kind): Buffer {
  const rest = Buffer.from([0, protocol, 0, 0]);
  rest.writeUInt16BE(datagram.length - IP - ipBytes, 2);
  const [from, to] = ipBytes === 20 ? [12, 20] : [8, 40];
  return Buffer.concat([datagram.subarray(IP + from, IP + to), rest]);
}

/** A datagram as the kernel hands it to a network card, with offloads still pending. */
function unfinished(kind: Kind, payload: Buffer): Buffer {
  const { ipBytes, protocol } = kind;
  const datagram = Buffer.concat([Buffer.alloc(payloadAt(kind)), payload]);
  const ip = datagram.subarray(IP);
  datagram.writeUInt16BE(ipBytes === 20 ? 0x0800 : 0x86dd, IP - 2);
  if (ipBytes === 20) {
    ip.write("45000000ffff4000400000000a0005140a000515", "hex");
    ip.writeUInt16BE(ip.length, 2);
    ip[9] = protocol;
    ip.writeUInt16BE(~sum(ip.subarray(0, 20)) & 0xffff, 10);
  } else {
    ip.fill(0x60, 0, 1)
      .fill(0xfd, 8, 40)
      .writeUInt16BE(ip.length - 40, 4);
    ip[6] = 60;
    ip[ipBytes === 40 ? 6 : 40] = protocol;
  }
  if (protocol === TCP) {
    ip.writeUInt32BE(SEQUENCE, ipBytes + 4);
    ip.writeUInt16BE(0x8000 | FLAGS, ipBytes + 12);
  }
  ip.writeUInt16BE(sum(pseudoHeader(datagram, kind)), ipBytes + (protocol === TCP ? 16 : 6));
  return datagram;
}

/** Checks lengths and checksums as a receiver does. */
function payloadOf(datagram: Buffer, kind: Kind): Buffer {
  const ip = datagram.subarray(IP);
  assert.equal(kind.ipBytes === 20 ? ip.readUInt16BE(2) : 40 + ip.readUInt16BE(4), ip.length);
  if (kind.ipBytes === 20) assert.equal(sum(ip.subarray(0, 20)), 0xffff);
  assert.equal(sum(pseudoHeader(datagram, kind), ip.subarray(kind.ipBytes)), 0xffff);
  return datagram.subarray(payloadAt(kind));
}

describe("emulation of network card offloads", () => {
  it("completes checksums exactly once", async () => {
    await fc.assert(
      fc.property(KINDS, fc.uint8Array({ maxLength: 99 }), (kind, bytes) => {
        const [done, ...more] = finish(unfinished(kind, Buffer.from(bytes)), MTU);
        assert.deepEqual([payloadOf(done!, kind), more], [Buffer.from(bytes), []]);
        assert.deepEqual(finish(Buffer.from(done!), MTU), [done]);
      }),
    );
  });

  it("segments TCP, but not UDP", () => {
    const payload = Buffer.from(Array.from({ length: 60_001 }, (_, at) => at % 251));
    for (const ipBytes of [20, 40, 48] as const) {
      const kind = { ipBytes, protocol: TCP } as const;
      const parts = finish(unfinished(kind, payload), MTU);
      assert.deepEqual(Buffer.concat(parts.map((part) => payloadOf(part, kind))), payload);
      for (const [at, part] of parts.entries()) {
        const isLast = at === parts.length - 1;
        const offset = at * (IP + MTU - payloadAt(kind));
        assert.ok(isLast ? part.length <= IP + MTU : part.length === IP + MTU);
        assert.equal(part.readUInt32BE(IP + ipBytes + 4), (SEQUENCE + offset) >>> 0);
        assert.equal(part[IP + ipBytes + 13], at === 0 ? 0x90 : isLast ? 0x19 : 0x10);
      }
      assert.equal(finish(unfinished({ ipBytes, protocol: UDP }, payload), MTU).length, 1);
    }
  });

  it("leaves damaged packets and fragments unchanged", () => {
    const kind = { ipBytes: 20, protocol: UDP } as const;
    const [done] = finish(unfinished(kind, Buffer.from("data")), MTU);
    const fragment = unfinished(kind, Buffer.from("data")).fill(0x20, IP + 6, IP + 7);
    for (const datagram of [done!.fill(0, done!.length - 1), fragment])
      assert.deepEqual(finish(Buffer.from(datagram), MTU), [datagram]);
  });

  it("never throws, whatever the headers contain", async () => {
    const changes = fc.array(fc.tuple(fc.nat(100), fc.nat(255)), { maxLength: 6 });
    await fc.assert(
      fc.property(KINDS, changes, fc.nat(200), fc.nat(400), (kind, all, length, mtu) => {
        const datagram = unfinished(kind, Buffer.alloc(length * 3));
        for (const [at, byte] of all) datagram[at] = byte;
        for (const one of [datagram.subarray(0, length), datagram])
          assert.ok(finish(one, mtu).length > 0);
      }),
    );
  });
});
