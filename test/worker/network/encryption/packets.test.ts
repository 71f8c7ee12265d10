import assert from "node:assert/strict";
import * as fc from "fast-check";
import { PacketStream, wrap } from "../../../../worker/network/kernel/encryption/packets.ts";

const PORT = 4790;
const UDP_HEADER = "9cc512b6003e0000";

/** Pings on overlay 4101 as released relays send them, and the outer headers with which they accept them. */
const SAMPLES = [
  {
    isIpv6: false,
    old: `450000525885000040110d660a4d000c0a4d000b${UDP_HEADER}`,
    own: `450000520000000040110000${"00".repeat(8)}12b612b6003e0000`,
    datagram:
      "080000000010050002420a00050102420a000502080045000020513e40003f01cc760a0005150a000514080045e51df7000005cf8e54",
  },
  {
    isIpv6: true,
    old: `60000000003e1140fd770077000000000000000000000012fd770077000000000000000000000011${UDP_HEADER}`,
    own: `60000000003e1140${"00".repeat(32)}12b612b6003e0000`,
    datagram:
      "080000000010050002420a00050102420a000502080045000020b65140003f0167630a0005150a0005140800527c23b90000e8749955",
  },
] as const;

describe("packets between relays", () => {
  it("have the released format", () => {
    for (const { isIpv6, old, own, datagram } of SAMPLES) {
      const carried = [{ datagram: Buffer.from(datagram, "hex"), port: PORT }];
      assert.deepEqual(new PacketStream().add(Buffer.from(old + datagram, "hex")), carried);
      assert.equal(wrap(carried, isIpv6).toString("hex"), own + datagram);
    }
  });

  it("are reassembled from a stream, however it was split", async () => {
    const sizes = fc.array(fc.nat(3_000), { minLength: 1, maxLength: 9 });
    await fc.assert(
      fc.property(sizes, fc.array(fc.nat(9_000)), fc.boolean(), (all, cuts, isIpv6) => {
        const sent = all.map((size) => ({ datagram: Buffer.alloc(size, size), port: size }));
        const bytes = wrap(sent, isIpv6);
        const stream = new PacketStream();
        const ends = [...cuts.toSorted((a, b) => a - b), Infinity];
        const got = ends.flatMap((end, at) => stream.add(bytes.subarray(ends[at - 1] ?? 0, end)));
        assert.deepEqual(got, sent);
      }),
    );
  });

  it("must be IP packets", () => {
    for (const bytes of [
      Buffer.alloc(40, 0x50),
      Buffer.alloc(40).fill(0x45, 0, 1),
      Buffer.from("GET / HTTP/1.1\r\n\r\n  "),
    ])
      assert.throws(() => new PacketStream().add(bytes), /something other than IP/);
  });

  it("are skipped unless they are whole UDP packets", () => {
    const good = { datagram: Buffer.alloc(30), port: PORT };
    const changed = (isIpv6: boolean, at: number, value: number): Buffer =>
      wrap([good], isIpv6).fill(value, at, at + 1);
    for (const [what, bytes] of [
      ["TCP", changed(false, 9, 6)],
      ["a fragment", changed(false, 7, 1)],
      ["the first fragment", changed(false, 6, 0x20)],
      ["a fragment of IPv6", changed(true, 6, 44)],
      ["no UDP header", changed(false, 3, 22).subarray(0, 22)],
    ] as const) {
      const both = Buffer.concat([bytes, wrap([good], false)]);
      assert.deepEqual(new PacketStream().add(both), [good], what);
    }
  });
});
