import assert from "node:assert/strict";
import { withServiceOptions } from "../../cli/flags/skep-options.ts";

describe("an option that is given as a flag and as a label", () => {
  it("is refused unless both agree", () => {
    for (const key of ["label", "labelAdd"]) {
      const apply = (strategy: string) =>
        withServiceOptions({}, { strategy, [key]: ["skep.strategy=spread"] });
      assert.throws(() => apply("random"), /contradicts a flag/);
      assert.deepEqual(apply("spread"), { "skep.strategy": "spread" });
    }
  });
});
