import assert from "node:assert/strict";
import { missingLimit } from "../../../../worker/runtime/docker/log-limit.ts";

const LIMIT = { "max-size": "20m", "max-file": "5" };
const DEFAULT = { Type: "" };
const json = (Config: Record<string, string> = {}) => ({ Type: "json-file", Config });

describe("the limit of a task's log", () => {
  it("is added for json-file, whether the service or the engine chose that driver", () => {
    assert.deepEqual(missingLimit(DEFAULT, json()), LIMIT);
    assert.deepEqual(
      missingLimit(json({ tag: "x" }), { Type: "local", Config: { "max-size": "1g" } }),
      LIMIT,
    );
  });

  it("replaces no option of the service or the engine", () => {
    assert.deepEqual(missingLimit(json({ "max-size": "1g" }), json()), {});
    assert.deepEqual(missingLimit(DEFAULT, json({ "max-size": "1g" })), {});
    assert.deepEqual(missingLimit(json(), json({ "max-size": "1g" })), {});
    assert.deepEqual(missingLimit(DEFAULT, json({ "max-file": "9" })), { "max-size": "20m" });
  });

  it("is not added for other drivers", () => {
    assert.deepEqual(missingLimit(DEFAULT, { Type: "journald" }), {});
    assert.deepEqual(missingLimit({ Type: "syslog" }, json()), {});
  });
});
