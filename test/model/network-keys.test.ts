import assert from "node:assert/strict";
import { KEY_PERIOD_MS, sendingKey, untilNextKey, withKey } from "../../model/network-keys.ts";
import { make } from "../../proto/codec.ts";
import type { EncryptionKey } from "../../proto/generated.ts";

const key = (lamportTime: number): EncryptionKey => make("EncryptionKey", { lamportTime });

/** The keys after `count` periods. */
function ring(count: number): readonly EncryptionKey[] {
  let keys: readonly EncryptionKey[] = [];
  for (let at = 1; at <= count; at++) keys = withKey(keys, key(at));
  return keys;
}

describe("keys of encrypted overlays", () => {
  it("are accepted by every node before any node sends with them, and for a period afterwards", () => {
    for (let count = 1; count < 9; count++) {
      const [before, after] = [ring(count), ring(count + 1)];
      // During a change some nodes have the old keys and some the new ones.
      assert.ok(after.includes(after.find(({ lamportTime }) => lamportTime === count)!));
      const times = (keys: readonly EncryptionKey[]) => keys.map(({ lamportTime }) => lamportTime);
      assert.ok(times(after).includes(sendingKey(before)!.lamportTime), `old sender, ${count}`);
      assert.ok(times(before).includes(sendingKey(after)!.lamportTime), `new sender, ${count}`);
    }
    assert.equal(ring(9).length, 3);
    assert.equal(sendingKey([]), undefined);
  });

  it("are due every twelve hours, and not much later when the clock is set back", () => {
    assert.equal(untilNextKey([], 5), 0);
    assert.equal(untilNextKey([key(1_000)], 1_000), KEY_PERIOD_MS);
    assert.equal(untilNextKey([key(1_000)], KEY_PERIOD_MS), 1_000);
    assert.equal(untilNextKey([key(1_000)], 3 * KEY_PERIOD_MS), 0);
    assert.equal(untilNextKey([key(9 * KEY_PERIOD_MS)], 0), KEY_PERIOD_MS);
  });
});
