import assert from "node:assert/strict";
import { writesData } from "../../contract/bind-mount.ts";

describe("mounts that a service writes data to", () => {
  const logs = { Type: "bind", Source: "/srv/kafka", Target: "/var/log/kafka" };

  it("are named volumes, and bind mounts outside the directories for temporary files and logs", () => {
    assert.equal(writesData({ Type: "volume", Source: "logs", Target: "/logs" }, {}), true);
    assert.equal(writesData({ ...logs, Target: "/kafka/logs" }, undefined), true);
    assert.equal(writesData({ Type: "volume", Target: "/data" }, {}), false);
    assert.equal(writesData(logs, {}), false);
  });

  it("include the targets of skep.data, however they are spelled", () => {
    assert.equal(writesData(logs, { "skep.data": "/other, /var/log/kafka/" }), true);
    assert.equal(writesData(logs, { "skep.data": "/var/log" }), false);
    assert.equal(writesData({ ...logs, ReadOnly: true }, { "skep.data": "/var/log/kafka" }), false);
  });
});
