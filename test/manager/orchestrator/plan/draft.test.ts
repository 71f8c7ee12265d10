import assert from "node:assert/strict";
import { Draft } from "../../../../manager/orchestrator/plan/draft.ts";
import { emptySlot } from "../../../../manager/orchestrator/plan/slot.ts";
import { make } from "../../../../proto/codec.ts";
import { TaskState } from "../../../../proto/generated.ts";

describe("the draft of a transaction", () => {
  it("omits a task that is both created and ended in it", () => {
    const draft = new Draft();
    const slot = emptySlot({ slot: 1, nodeId: "" });
    const task = make("Task", { slot: 1, desiredState: TaskState.RUNNING });
    draft.create(slot, task);
    draft.end(slot, task, TaskState.SHUTDOWN);
    assert.equal(draft.size, 0);
    assert.deepEqual([slot.wanted, slot.past], [[], []]);
  });
});
