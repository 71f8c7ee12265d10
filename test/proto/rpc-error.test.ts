import assert from "node:assert/strict";
import { status } from "@grpc/grpc-js";
import { SwarmError } from "../../lib/errors.ts";
import { fromLeaderStatus, toStatus } from "../../proto/rpc-error.ts";

describe("the error of a forwarded request", () => {
  it("says that the result is unknown if the connection broke", () => {
    const error = fromLeaderStatus({ code: status.UNAVAILABLE, details: "Connection dropped" });
    assert.equal(error.code, "unavailable");
    assert.equal(error.details.reason, "outcome-unknown");
  });

  it("is unchanged if the leader has sent it, or was never reached", () => {
    const sent = toStatus(new SwarmError("unavailable", "node a is down"));
    assert.equal(fromLeaderStatus(sent).message, "node a is down");
    const details = "No connection established. Last error: null. Resolution note: ";
    assert.equal(
      fromLeaderStatus({ code: status.UNAVAILABLE, details }).message,
      "no connection: no answer",
    );
  });
});
