import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { reservePort } from "./reserve-port.ts";

describe("a reserved port", () => {
  it("is handed out once, and stays locked for other processes", async () => {
    const ports = await Promise.all([reservePort(), reservePort(), reservePort()]);
    assert.equal(new Set(ports).size, 3);
    const rival = createServer().listen(`\0skep-test-port-${ports[0]}`).unref();
    await assert.rejects(once(rival, "listening"), { code: "EADDRINUSE" });
  });
});
