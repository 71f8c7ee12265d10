import assert from "node:assert/strict";
import * as fc from "fast-check";
import ipaddr from "ipaddr.js";
import {
  addressText,
  blockOf,
  blocksAround,
  ipv6At,
  ipv6Number,
  parseAddress,
  parseSubnet,
} from "../../lib/subnet.ts";

describe("an IPv4 address", () => {
  it("is parsed exactly when ipaddr.js accepts it as four decimal parts", async () => {
    const odd = fc.constantFrom("", "256", "1000", "01", "00", "0x1", "-1", " 1", "1\n", "1e1");
    const part = fc.oneof(
      { arbitrary: fc.nat(255).map(String), weight: 12 },
      { arbitrary: odd, weight: 1 },
    );
    const parts = fc.array(part, { minLength: 3, maxLength: 5 });
    await fc.assert(
      fc.property(parts, fc.constantFrom("", "/24", "/"), (octets, length) => {
        const text = octets.join(".");
        const read = parseAddress(text + length);
        const expected = ipaddr.IPv4.isValidFourPartDecimal(text) ? text : undefined;
        assert.equal(read === undefined ? undefined : addressText(read), expected);
      }),
      { numRuns: 2_000 },
    );
  });
});

describe("an address of an IPv6 block", () => {
  it("converts to its index in the block and back", async () => {
    const blocks = fc.constantFrom(
      "fd00:5::/64",
      "2001:db8:0:ff00::/56",
      "fd00::ffff:0/96",
      "::/0",
    );
    await fc.assert(
      fc.property(blocks, fc.nat({ max: 2 ** 32 - 1 }), (block, at) => {
        assert.equal(ipv6Number(block, ipv6At(block, at)), at);
      }),
    );
    assert.equal(ipv6At("fd00:5::/64", 258), "fd00:5::102");
  });

  it("has no index if it is outside the block", () => {
    for (const address of ["fd00:6::1", "10.0.0.1", "", "fd00:5::1/64"])
      assert.equal(ipv6Number("fd00:5::/64", address), undefined, address);
  });
});

describe("a block", () => {
  it("is parsed as ipaddr.js does, whose results the stored leases have", async () => {
    const odd = [
      "",
      "00",
      "01",
      "024",
      "0x1",
      "33",
      "256",
      "1000",
      "-1",
      "1/8",
      "1.1",
      "8 ",
      "8\n",
    ];
    const part = fc.oneof({ arbitrary: fc.nat(32), weight: 8 }, fc.constantFrom(...odd));
    await fc.assert(
      fc.property(fc.array(part, { minLength: 4, maxLength: 4 }), part, (octets, length) => {
        const address = octets.join(".");
        const cidr = `${address}/${length}`;
        const isValid = ipaddr.IPv4.isValidCIDRFourPartDecimal(cidr);
        assert.equal(parseSubnet(cidr) !== undefined, isValid, cidr);
        if (!isValid) return;
        const around = Array.from(
          { length: Number(length) + 1 },
          (_, bits) =>
            `${ipaddr.IPv4.networkAddressFromCIDR(`${address}/${bits}`).toString()}/${bits}`,
        );
        assert.deepEqual(blocksAround(cidr), around);
      }),
    );
  });

  it("is written like the smallest of the blocks around it", async () => {
    await fc.assert(
      fc.property(fc.oneof(fc.ipV4(), fc.ipV6()), fc.nat(130), (address, bits) => {
        fc.pre(!/^::ffff:/i.test(address));
        const cidr = `${address}/${bits}`;
        assert.equal(blockOf(cidr), blocksAround(cidr).at(-1));
      }),
    );
  });
});
