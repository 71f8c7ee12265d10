import assert from "node:assert/strict";
import { joinTokenRows } from "../../cli/render/join-token-rows.ts";
import { outageLines } from "../../client/views/node-forecast.ts";
import type { JoinToken, NodeLoss } from "../../contract/api/skep-types.ts";
import { ago } from "../../lib/ago.ts";
import { listedPath } from "../../lib/byte-paths.ts";

const NOW = Date.parse("2027-01-01T00:00:00Z");

describe("the texts of lists", () => {
  it("name a time in the future, unless clocks may differ by that much", () => {
    assert.equal(ago("2029-06-01T00:00:00Z", NOW), "2 years in the future");
    assert.equal(ago("2027-01-01T00:00:05Z", NOW), "Less than a second ago");
  });

  it("give no expiry to a join token that is refused for its date", () => {
    const times = { CreatedAt: "2030-01-01T00:00:00Z", ExpiresAt: "2030-01-02T00:00:00Z" };
    const token = { ...times, Labels: {}, From: [] } as unknown as JoinToken;
    assert.equal(joinTokenRows([token], NOW)[0]?.["Expires"], "not valid: created in the future");
  });

  it("speak of data only if the replica has some", () => {
    const Replicas = [[], ["db"]].map((Data) => ({ Slot: 1, Data, Stops: true, Waits: true }));
    const loss = { Services: [{ Name: "s", Lost: 2, Replicas }] } as unknown as NodeLoss;
    assert.deepEqual(outageLines(loss), [
      "s.1 will be down: it waits for its node",
      "s.1 will be down: it waits for its data in db",
    ]);
  });

  it("quote each path that cannot be printed, so that a shell reads it", () => {
    assert.deepEqual(["it's ü", "a\n'b\\", "\u202e", "men\uEFFC"].map(listedPath), [
      "it's ü",
      String.raw`$'a\x0a\x27b\x5c'`,
      String.raw`$'\xe2\x80\xae'`,
      String.raw`$'men\xfc'`,
    ]);
  });
});
