import assert from "node:assert/strict";
import { skipWhere } from "../../skip-where.ts";
import { hostWith, MISSING_CADDY, NAME, routeTo, startCaddy } from "./real-caddy.ts";

describe("the sites of a project that was taken down, in real Caddy", function () {
  this.timeout(30_000);
  before(function () {
    skipWhere(this, MISSING_CADDY);
  });
  const down = (name: string) => ({ ...hostWith(routeTo(1)), name, routes: [] });
  const live = hostWith(routeTo(1, {}, { name: "live.any.test", path: "/api" }));

  for (const [others, hosts] of Object.entries({ alone: [], "beside a site": [live] }))
    it(`show the page with 503, and redirect to it from port 80, ${others}`, async () => {
      const caddy = await startCaddy([...hosts, down(NAME), down("*.any.test")]);
      try {
        for (const name of [NAME, "one.any.test"]) {
          const { status, headers } = await caddy.visit("/cart", { name });
          assert.deepEqual([status, headers["skep-proxy"]], [503, "down"]);
          const plain = await caddy.visit("/cart", { name, isPlain: true });
          assert.equal(plain.headers.location, `https://${name}/cart`);
        }
        const { status } = await caddy.visit("/cart", { name: live.name });
        assert.equal(status, hosts.length > 0 ? 404 : 503);
      } finally {
        await caddy.stop();
      }
    });

  it("do not take the redirect to HTTPS from a site below a wildcard that left TLS to a proxy", async () => {
    const wildcard = { ...down("*.any.test"), leavesTls: true };
    const caddy = await startCaddy([live, wildcard], { trustedProxies: ["127.0.0.1/32"] });
    try {
      const statusOf = async (name: string) =>
        (await caddy.visit("/api", { name, isPlain: true })).status;
      assert.deepEqual([await statusOf(live.name), await statusOf("one.any.test")], [308, 503]);
    } finally {
      await caddy.stop();
    }
  });
});
