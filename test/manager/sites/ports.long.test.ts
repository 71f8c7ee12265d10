import assert from "node:assert/strict";
import { hostWith, MISSING_CADDY, NAME, routeTo, startCaddy } from "./real-caddy.ts";

describe("Caddy on other published ports", function () {
  this.timeout(30_000);
  before(function () {
    if (MISSING_CADDY) this.skip();
  });

  /** Where a visitor of each `Host` is sent. */
  async function redirects(spec: object, isPlain: boolean, ...hosts: readonly string[]) {
    const www = `www.${NAME}`;
    const sites = [hostWith(routeTo(1)), hostWith(routeTo(0, {}, { name: www }))];
    const caddy = await startCaddy(sites, spec);
    try {
      const visits = hosts.map((Host) =>
        caddy.visit("/a?b={c}", { name: Host.split(":")[0]!, isPlain, headers: { Host } }),
      );
      return (await Promise.all(visits)).map(({ headers }) => headers.location);
    } finally {
      await caddy.stop();
    }
  }
  const url = (port = "") => `https://${NAME}${port}/a?b={c}`;

  it("redirects to its port for HTTPS only those who have called its port for HTTP", async () => {
    const both = { httpPort: 8080, httpsPort: 8443 };
    assert.deepEqual(await redirects(both, true, `${NAME}:8080`, NAME, `${NAME}:80`), [
      url(":8443"),
      url(),
      url(),
    ]);
    assert.deepEqual(await redirects({ httpsPort: 8443 }, true, NAME), [url(":8443")]);
    assert.deepEqual(await redirects({ httpPort: 8080 }, true, `${NAME}:8080`), [url()]);
  });

  it("keeps the visitor's port in a redirect from www", async () => {
    assert.deepEqual(await redirects({}, false, `www.${NAME}:8443`, `www.${NAME}`), [
      url(":8443"),
      url(),
    ]);
  });
});
