import assert from "node:assert/strict";
import { withoutNewEmptySections } from "../../model/empty-sections.ts";
import { make } from "../../proto/codec.ts";
import type { Resources } from "../../proto/generated.ts";

describe("the empty sections of an update", () => {
  const none = make("Resources", {});
  const some = make("Resources", { memoryBytes: 2 ** 26 });
  const bare = make("ServiceSpec", { task: make("TaskSpec", {}) });
  const spec = (limits: Resources) => {
    const resources = make("ResourceRequirements", { limits, reservations: none });
    const task = make("TaskSpec", { resources, placement: make("Placement", {}) });
    return make("ServiceSpec", { task });
  };

  it("stay absent if they were absent before", () => {
    assert.deepEqual(withoutNewEmptySections(spec(none), bare), bare);
    const { limits, reservations } = withoutNewEmptySections(spec(some), bare).task!.resources!;
    assert.deepEqual([limits, reservations], [some, null]);
  });

  it("replace existing sections", () => {
    assert.deepEqual(withoutNewEmptySections(spec(none), spec(some)), spec(none));
  });
});
