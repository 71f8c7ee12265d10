import assert from "node:assert/strict";
import { writesData } from "../../contract/bind-mount.ts";

describe("mounts that a service writes data to", () => {
  const logs = { Type: "bind", Source: "/srv/kafka", Target: "/kafka/logs" };

  it("are named volumes, and bind mounts whose paths suggest it", () => {
    assert.equal(writesData({ Type: "volume", Source: "logs", Target: "/logs" }, {}), true);
    assert.equal(writesData({ ...logs, Target: "/kafka/data" }, undefined), true);
    assert.equal(writesData({ Type: "volume", Target: "/data" }, {}), false);
    assert.equal(writesData(logs, {}), false);
  });

  it("include the targets of skep.data, however they are spelled", () => {
    assert.equal(writesData(logs, { "skep.data": "/other, /kafka/logs/" }), true);
    assert.equal(writesData(logs, { "skep.data": "/kafka" }), false);
    assert.equal(writesData({ ...logs, ReadOnly: true }, { "skep.data": "/kafka/logs" }), false);
  });
});
