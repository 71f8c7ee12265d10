import assert from "node:assert/strict";
import * as fc from "fast-check";
import { addressText, overlap, parseSubnet, subnetText } from "../../../lib/subnet.ts";
import { AddressRange } from "../../../manager/allocator/address-range.ts";
import { planNetwork } from "../../../manager/allocator/plan-network.ts";
import { addressSpace, isGiven } from "../../../model/address-space.ts";
import { userOf } from "../../../model/used-subnets.ts";
import { make } from "../../../proto/codec.ts";
import { aNetwork } from "./harness.ts";

const FIRST = parseSubnet("10.5.0.0/16")!.first;

/** A subnet of any size with a random range, gateway and reserved addresses. */
const configs = fc
  .record({
    bits: fc.integer({ min: 20, max: 30 }),
    narrower: fc.integer({ min: 0, max: 4 }),
    places: fc.array(fc.double({ min: 0, max: 1, noNaN: true }), { maxLength: 4 }),
  })
  .map(({ bits, narrower, places }) => {
    const at = (place: number): string =>
      addressText(FIRST + Math.floor(place * (2 ** (32 - bits) - 1)));
    const [range = 0, gateway = 0, ...reserved] = places;
    const rangeBits = Math.min(30, bits + narrower);
    return make("IpamConfig", {
      subnet: `10.5.0.0/${bits}`,
      range: narrower === 0 ? "" : `${at(range)}/${rangeBits}`,
      gateway: at(gateway),
      reserved: Object.fromEntries(reserved.map((place, i) => [`r${i}`, at(place)])),
    });
  });

describe("an address range", () => {
  it("allocates exactly the free addresses, in order", async () => {
    const steps = fc.array(fc.integer({ min: -1, max: 40 }), { maxLength: 300 });
    await fc.assert(
      fc.property(configs, steps, (config, moves) => {
        const range = new AddressRange(addressSpace(config)!);
        const held: number[] = [];
        for (const move of moves) {
          const given = held[move];
          if (given !== undefined) {
            held.splice(move, 1);
            range.release(given, "a");
            continue;
          }
          const next = range.next();
          assert.equal(next === undefined, held.length === range.capacity);
          if (next === undefined) continue;
          assert.ok(isGiven(range.space, next) && !held.includes(next));
          range.hold(next, "a");
          held.push(next);
          assert.equal(range.inUse, held.length);
        }
      }),
    );
  });

  it("finds the last free address of a large subnet", () => {
    const subnet = "10.0.0.0/16";
    const range = new AddressRange(addressSpace(make("IpamConfig", { subnet }))!);
    const free = range.space.first + 40_000;
    for (let at = range.space.first; at <= range.space.last; at++)
      if (at !== free) range.hold(at, "a");
    assert.equal(range.next(), free);
    range.hold(free, "b");
    assert.equal(range.next(), undefined);
    range.release(free, "a");
    assert.equal(range.next(), undefined, "it is not theirs to give back");
  });
});

describe("the plan of a network", () => {
  it("picks an unused subnet as long as one exists", async () => {
    const subnet = fc
      .record({ at: fc.integer({ min: 0, max: 63 }), bits: fc.integer({ min: 24, max: 32 }) })
      .map(({ at, bits }) => parseSubnet(`10.5.0.${at * 4}/${bits}`)!);
    await fc.assert(
      fc.property(fc.array(subnet, { maxLength: 12 }), (taken) => {
        const nodes = taken.map((each) => ({ subnet: each, user: "eth0 on node n1" }));
        const cluster = make("Cluster", { defaultAddressPool: ["10.5.0.0/24"], subnetSize: 28 });
        const plan = planNetwork(aNetwork("n"), {
          cluster,
          older: [],
          networks: [],
          left: [],
          nodes,
          vxlanIds: new Set(),
          lastVxlanId: 0,
        });
        const all = Array.from({ length: 16 }, (_, i) => parseSubnet(`10.5.0.${i * 16}/28`)!);
        const free = all.filter((each) => !taken.some((other) => overlap(each, other)));
        if ("reason" in plan) assert.deepEqual(free, []);
        else assert.equal(plan.ipam.configs[0]?.subnet, subnetText(free[0]!));
        assert.equal(userOf(all[0]!, nodes) === undefined, free.includes(all[0]!));
      }),
    );
  });
});
