import assert from "node:assert/strict";
import { lateError } from "../../api/request-error.ts";
import { refused } from "../../client/transport/errors.ts";

const body = (message: string): string => JSON.stringify({ message });

describe("the error for a refused request", () => {
  it("takes its code and reason from the header, whatever the message says", () => {
    assert.equal(refused(500, body("reworded"), "code=out-of-sequence").code, "out-of-sequence");
    const named = body("service does not have a leader not found");
    assert.equal(refused(404, named, "code=not-found").code, "not-found");
    const error = refused(400, body("reworded"), "code=failed-precondition&reason=node-not-down");
    assert.deepEqual(
      [error.code, error.details.reason, error.message],
      ["invalid", "node-not-down", "reworded: stop it first, or use --force"],
    );
  });

  it("does not take a path or value that a message quotes for Docker's own words", () => {
    const quoted = ["update out of sequence", "context deadline exceeded", "needs to be unlocked"];
    for (const words of quoted) {
      const { code, details } = refused(400, body(`invalid mount /srv/${words}: not a directory`));
      assert.deepEqual([code, details], ["invalid", {}]);
    }
  });

  it("names swarm's own command for a join that continues", () => {
    const late = lateError("POST /swarm/join").message;
    assert.match(refused(503, body(late)).message, /Use the "swarm info" command/);
  });

  it("asks for the upgrade of a swarmd that lacks a route, but not for that of Docker", () => {
    const missing = body("page not found");
    const error = refused(404, missing, "reason=unknown-request");
    assert.deepEqual([error.code, error.details.reason], ["not-found", "unknown-request"]);
    assert.match(error.message, /Next: swarm upgrade$/);
    assert.equal(refused(404, missing).message, "page not found");
  });

  it("reads the message of Docker, which sends no header", () => {
    const stale = body("rpc error: code = Unknown desc = update out of sequence");
    assert.equal(refused(500, stale).code, "out-of-sequence");
    assert.equal(refused(404, body("page not found")).details.reason, "unknown-request");
    assert.deepEqual(refused(404, body("join token ci not found")).details, {
      reason: "no-such-object",
      kind: "join token",
      name: "ci",
    });
  });
});
