import assert from "node:assert/strict";
import { fromPortError, toPortError } from "../../../raft/shell/driver/port.ts";

describe("an unexpected error that leaves the Raft thread", () => {
  it("keeps the stack trace of the place where it was thrown", () => {
    const thrown = new TypeError("x is not a function");
    const { code, message, stack } = fromPortError(structuredClone(toPortError(thrown)));
    assert.deepEqual([code, message, stack], ["internal", thrown.message, thrown.stack]);
  });
});
