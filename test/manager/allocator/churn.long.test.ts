import assert from "node:assert/strict";
import { churn } from "./churn.ts";

describe("allocator: task churn with leader changes", () => {
  it("never allocates an address twice or leaks one", async () => {
    const { duplicates, leaks, leaders } = await churn(10_000);
    assert.deepEqual({ duplicates, leaks }, { duplicates: 0, leaks: 0 });
    assert.ok(leaders > 1);
  }).timeout(60_000);
});
