import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { closedFilesOf } from "../../../manager/sites/closed-sites.ts";
import type { Route } from "../../../manager/sites/site-lookup.ts";
import { unpooledFilesOf } from "../../../manager/sites/unpooled-sites.ts";
import { make } from "../../../proto/codec.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { hostWith, MISSING_CADDY, NAME, routeTo, startCaddy, THUMBPRINT } from "./real-caddy.ts";

describe("Caddy on other published ports", function () {
  this.timeout(30_000);
  before(function () {
    skipWhere(this, MISSING_CADDY);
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

describe("the proxy's own pages", function () {
  this.timeout(30_000);
  let caddy: Awaited<ReturnType<typeof startCaddy>>;
  let site: Route;
  let guarded: Route;
  let received = 0;
  const service = http.createServer((request, response) => {
    received++;
    if (request.url === "/crash") request.socket.destroy();
    else response.writeHead(Number(request.url!.slice(-3)) || 200).end("own");
  });

  before(async function () {
    skipWhere(this, MISSING_CADDY);
    await once(service.listen(0, "127.0.0.1"), "listening");
    const { port } = service.address() as AddressInfo;
    site = routeTo(port);
    guarded = { ...site, path: "/admin", guard: { allow: ["192.0.2.0/24"] } };
    const others = [
      routeTo(await reservePort(), {}, { path: "/down" }),
      routeTo(port, {}, { path: "/new", address: "" }),
      routeTo(port, {}, { path: "/api" }),
      guarded,
    ];
    caddy = await startCaddy([hostWith(...others, site)], {}, (config) =>
      config.replaceAll('"try_duration":"10s"', '"try_duration":"300ms"'),
    );
  });
  after(async () => {
    service.close();
    await caddy?.stop();
  });

  /** The status and the kind of page. A page of the proxy has a text, and is not cached. */
  async function seen(path: string, method = "GET"): Promise<string> {
    const { status, headers, text } = await caddy.visit(path, { method });
    const kind = headers["skep-proxy"];
    assert.equal(headers["cache-control"], kind && "no-store");
    assert.match(text, kind ? /^This site/ : /^own$/);
    return `${status} ${String(kind ?? "own")}`;
  }

  async function whileClosed(route: Route, check: () => Promise<void>): Promise<void> {
    const hosts = [hostWith(route)];
    const files = [...closedFilesOf(hosts), ...unpooledFilesOf(hosts)].map((name) =>
      join(caddy.dir, name),
    );
    for (const file of files) fs.writeFileSync(file, "");
    try {
      await check();
    } finally {
      for (const file of files) fs.rmSync(file);
    }
    assert.equal(await seen("/"), "200 own");
  }

  it("tell a service that is down from a replica that has not answered", async () => {
    assert.equal(await seen("/down"), "503 down");
    assert.equal(await seen("/down", "POST"), "503 down");
    assert.equal(await seen("/new"), "503 down");
    received = 0;
    for (const method of ["GET", "POST"]) assert.equal(await seen("/crash", method), "502 failed");
    assert.equal(received, 2);
    await until(
      "the cause is logged",
      async () => /connection refused/.test(caddy.log()) || undefined,
    );
  });

  it("leave the service's own errors alone", async () => {
    for (const status of [404, 500, 502, 503])
      assert.equal(await seen(`/${status}`), `${status} own`);
  });

  it("answer for a stopped service without calling it", async () => {
    const stopped = make("Service", { spec: make("ServiceSpec", { stopped: true }) });
    await whileClosed({ ...site, service: stopped }, async () => {
      assert.equal(await seen("/"), "503 down");
    });
  });

  it("come after a site's guard", async () => {
    await whileClosed({ ...guarded, maintenance: make("SiteMaintenance") }, async () => {
      assert.equal((await caddy.visit("/admin")).status, 403);
    });
  });

  it("close one site for maintenance, and neither its neighbour nor challenges", async () => {
    await whileClosed({ ...site, maintenance: make("SiteMaintenance") }, async () => {
      received = 0;
      for (const path of ["/", "/a/", "/api/../x", "/*", "/{http.vars.root}"])
        for (const method of ["GET", "POST"])
          assert.equal(await seen(path, method), "503 maintenance", path);
      assert.equal(received, 0);
      assert.equal(await seen("/api"), "200 own");
      const { text } = await caddy.visit("/.well-known/acme-challenge/t", { isPlain: true });
      assert.equal(text, `t.${THUMBPRINT}`);
    });
  });
});
