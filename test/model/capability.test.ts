import assert from "node:assert/strict";
import {
  builderOf,
  capabilityVersionOf,
  isSupported,
  ownCapabilities,
} from "../../model/capability.ts";
import { make } from "../../proto/codec.ts";

describe("the capability version of a node", () => {
  const own = ownCapabilities();
  const { features } = own;

  it("is the reported number, or else follows from the names that 0.6.0 reports", () => {
    const reports = [
      { capabilityVersion: 9, features: [] },
      { capabilityVersion: 0, features },
      { capabilityVersion: 0, features: features.slice(0, features.indexOf("project-files")) },
      { capabilityVersion: 0, features: [] },
    ];
    assert.deepEqual(reports.map(capabilityVersionOf), [9, 1, 0, 0]);
    assert.deepEqual([own, ...reports].map(isSupported), [true, true, true, false, false]);
  });

  it("comes with the builder of its engine, if it has one", () => {
    for (const builder of ["buildkit", "legacy-builder", undefined] as const) {
      const description = make("NodeDescription", ownCapabilities(builder));
      assert.equal(builderOf(make("Node", { description })), builder);
    }
  });
});
