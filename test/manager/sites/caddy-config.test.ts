import assert from "node:assert/strict";
import { configFor } from "./one-site.ts";

describe("the proxy's configuration", () => {
  // caddy.long.test.ts shows what Caddy makes of it.
  it("lets Caddy try to connect again, but repeat no request", () => {
    const [, route] = configFor("10.0.0.2", 80).apps.http.servers.https.routes;
    const [, held, , other] = route.handle.at(-1).routes;
    const retries = { try_interval: "250ms", retry_match: [{ not: [{}] }] };
    assert.deepEqual(held.match[0].file.try_files, ["/hold@10.0.0.2"]);
    assert.deepEqual(held.handle[0].load_balancing, { try_duration: "60s", ...retries });
    assert.deepEqual(other.handle[0].load_balancing, { try_duration: "10s", ...retries });
  });

  it("leaves full duplex off, with which a visitor could crash Caddy", () => {
    assert.doesNotMatch(JSON.stringify(configFor("10.0.0.2", 80)), /full_duplex/);
  });
});
