import assert from "node:assert/strict";
import type { Fault } from "../../fakes/csi-storage.ts";
import { life } from "./volume-life.ts";
import { VolumeWorld, type Way } from "./volume-world.ts";

/** Number of calls to the driver in a {@link life} without faults. */
const CALLS = 14;

const WAYS: readonly { readonly way: Way; readonly kinds: readonly Fault["kind"][] }[] = [
  { way: "driver", kinds: ["fails", "dies"] },
  { way: "plugin", kinds: ["fails", "dies", "crashes"] },
];

for (const { way, kinds } of WAYS)
  describe(`a cluster volume with a faulty driver (${way})`, () => {
    for (const kind of kinds)
      for (const when of ["before", "after"] as const)
        it(`reaches the same final state whichever call ${kind} ${when} its effect`, async () => {
          for (let at = 1; at <= CALLS; at++) {
            const world = await VolumeWorld.open(way);
            try {
              world.storage.fault = { at, kind, when };
              await life(world);
              assert.ok(world.storage.calls.length > CALLS, `call ${at} was made again`);
            } finally {
              await world.close();
            }
          }
        });
  });
