import assert from "node:assert/strict";
import * as fc from "fast-check";
import { overlap, parseSubnet, subnetAround, type Subnet } from "../../lib/subnet.ts";
import { usageOfPools } from "../../model/address-pools.ts";
import { make } from "../../proto/codec.ts";

const POOL = parseSubnet("10.7.0.0/20")!;
const CLUSTER = make("Cluster", { defaultAddressPool: ["10.7.0.0/20"], subnetSize: 24 });

/** Subnets in and around the pool, larger and smaller than those that it is divided into. */
const subnet = fc
  .record({ offset: fc.integer({ min: -4096, max: 8191 }), bits: fc.integer({ min: 18, max: 28 }) })
  .map(({ offset, bits }) => subnetAround(POOL.first + offset, bits));

describe("the usage of an address pool", () => {
  it("counts each overlapped subnet once", async () => {
    await fc.assert(
      fc.property(fc.array(subnet, { maxLength: 12 }), (taken) => {
        const blocks: readonly Subnet[] = Array.from({ length: 16 }, (_, at) => {
          return { first: POOL.first + at * 256, bits: 24 };
        });
        const inUse = blocks.filter((block) => taken.some((one) => overlap(one, block))).length;
        const [usage] = usageOfPools(CLUSTER, taken);
        assert.deepEqual([usage?.inUse, usage?.available], [inUse, 16 - inUse]);
      }),
    );
  });
});
