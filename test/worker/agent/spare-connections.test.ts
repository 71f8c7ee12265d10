import assert from "node:assert/strict";
import { SpareConnections } from "../../../worker/agent/spare-connections.ts";

function keeping(isConnected: boolean) {
  const spare = new SpareConnections();
  const connection = {
    isConnected,
    isClosed: false,
    api: () => assert.fail(),
    close: () => void (connection.isClosed = true),
  };
  spare.keep("m1", { connection, atMs: 1_000 });
  return (isNamed: boolean, nowMs: number, connectAllMs = 0) => {
    const isUsed = spare.take("m1", isNamed, nowMs, connectAllMs)?.connection === connection;
    assert.notEqual(isUsed, connection.isClosed);
    return isUsed;
  };
}

describe("an agent's spare connections", () => {
  it("uses a finished handshake", () => {
    assert.equal(keeping(true)(false, 900_000), true);
  });

  it("waits up to a minute for a handshake with the manager that others name as the leader", () => {
    assert.equal(keeping(false)(true, 60_000), true);
    assert.equal(keeping(false)(true, 61_000), false);
  });

  it("waits for any handshake while all nodes of a large swarm may be connecting, up to a minute", () => {
    assert.equal(keeping(false)(false, 20_000, 20_000), true);
    assert.equal(keeping(false)(false, 21_000, 20_000), false);
    assert.equal(keeping(false)(false, 61_000, 100_000), false);
  });

  it("opens a new connection if that manager was not named as the leader", () => {
    assert.equal(keeping(false)(false, 7_000), false);
  });
});
