/** What the options of sites do to requests, from the store to real Caddy. */
import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import type { AddressInfo } from "node:net";
import tls from "node:tls";
import { gunzipSync } from "node:zlib";
import { hashSync } from "bcryptjs";
import { parseSite } from "../../../contract/sites/site-option.ts";
import { withOwnRequests } from "../../../manager/logs/requests.ts";
import { hostsOf } from "../../../manager/sites/site-lookup.ts";
import type { StoreView } from "../../../manager/store/tables.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { LogStream, type Https } from "../../../proto/generated.ts";
import { until } from "../../system/until.ts";
import { MISSING_CADDY, startCaddy, THUMBPRINT, type Visit } from "./real-caddy.ts";

const USERS = {
  ann: "{env.HOME} $x:y",
  bo: "grüezi",
  "c+d>": "~?~",
  jörg: "hashed",
};
const SECRET = `\uFEFF# staff\r\nann:${USERS.ann}\r\nbo:grüezi\r\n\r\nc+d>:~?~\r\njörg:${hashSync("hashed", 4).replace("$2b", "$2y")}\r\n`;
const LOCKED = { password: "users", passwordId: "users" };
const FRONT = "127.0.0.9";
const PAGE = "a page ".repeat(500);

const login = (user: string, password: string) => ({
  Authorization: `Basic ${Buffer.from(`${user}:${password}`).toString("base64")}`,
});

(MISSING_CADDY ? describe.skip : describe)("the options of sites, in real Caddy", function () {
  this.timeout(30_000);
  let caddy: Awaited<ReturnType<typeof startCaddy>>;
  const servers: http.Server[] = [];
  let events: http.ServerResponse | undefined;

  /** A service whose server answers with its name. */
  async function service(id: string, site: string, options: Fields<Https> = {}) {
    const server = http.createServer((request, response) => {
      if (request.url === "/events") {
        events = response.writeHead(200, { "Content-Type": "text/event-stream" });
        return events.flushHeaders();
      }
      response.writeHead(200, {
        "Content-Type": "text/html; charset=utf-8",
        "Set-Cookie": "session=private",
        "Got-Authorization": request.headers.authorization ?? "none",
      });
      response.end(request.url === "/page" ? PAGE : id);
    });
    servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    const sites = [parseSite(`${site}:${(server.address() as AddressInfo).port}`)];
    return make("Service", {
      id,
      spec: make("ServiceSpec", { https: make("Https", { ...options, sites }) }),
      endpoint: make("Endpoint", { virtualIps: [make("VirtualIp", { addr: "127.0.0.1/8" })] }),
    });
  }

  /** A handover of the service's site, which it had with `options`. */
  async function handoverOf(site: string, options: Fields<Https>) {
    const { id, spec, endpoint } = await service(`old ${site}`, site, options);
    const passages = [make("Passage", { entrance: "site", site: spec!.https!.sites[0]! })];
    return make("Handover", {
      id,
      passages,
      https: spec!.https,
      virtualIp: endpoint!.virtualIps[0]!,
    });
  }

  before(async () => {
    const services = [
      await service("locked", "locked.test", { ...LOCKED, redirectsWww: true, logs: true }),
      await service("below", "locked.test/api"),
      await service("below-www", "www.locked.test/api"),
      await service("lost", "lost.test", { password: "gone", passwordId: "gone" }),
      await service("office", "office.test", {
        allow: ["127.0.0.2/32", "2001:db8::/32"],
        redirectsWww: true,
      }),
      await service("office-api", "office.test/api", LOCKED),
      await service("lan", "lan.test", { allow: ["127.0.0.0/8"] }),
      await service("nobody", "nobody.test", { allow: ["127.0.1.0/24"] }),
      await service("open", "open.test", { compresses: true }),
      await service("admin", "open.test/admin", { ...LOCKED, logs: true }),
      await service("any", "*.wild.test"),
      await service("exact", "exact.wild.test/api", LOCKED),
      await service("receiver", "moving.test"),
    ];
    const handovers = [
      await handoverOf("moving.test", LOCKED),
      await handoverOf("orphan.test", LOCKED),
    ];
    const users = make("Secret", {
      id: "users",
      spec: make("SecretSpec", { data: Buffer.from(SECRET) }),
    });
    const ipam = make("IpamOptions", { configs: [make("IpamConfig", { subnet: "127.0.1.0/24" })] });
    const ingress = make("Network", { ipam, spec: make("NetworkSpec", { ingress: true }) });
    const view = {
      service: { by: () => services },
      handover: { all: () => handovers, get: () => undefined },
      secret: new Map([["users", users]]),
      network: { all: () => [ingress] },
      siteCertificate: new Map(),
    } as unknown as StoreView;
    caddy = await startCaddy(hostsOf(view, make("Proxy")), { trustedProxies: [`${FRONT}/32`] });
  });
  after(async () => {
    await caddy?.stop();
    for (const server of servers) server.close().closeAllConnections();
  });

  /** The service that answers, or else the status. */
  async function answerTo(url: string, more: Visit = {}) {
    const [, name, path] = /^([^/]*)(.*)$/.exec(url)!;
    const { status, text } = await caddy.visit(path || "/", { name: name!, ...more });
    return status === 200 ? text : status;
  }
  const bo = { headers: login("bo", USERS.bo) };

  it("let in each user of the secret, and keep the password from the service", async () => {
    for (const [user, password] of Object.entries(USERS)) {
      const { status, headers } = await caddy.visit("/", {
        name: "locked.test",
        headers: login(user, password),
      });
      assert.deepEqual([user, status, headers["got-authorization"]], [user, 200, "none"]);
    }
  });

  it("ask all others for a password", async () => {
    for (const headers of [
      {},
      login("bo", "wrong"),
      login("bo", ""),
      login("bob", USERS.bo),
      login("jörg", "x"),
    ]) {
      const reply = await caddy.visit("/", { name: "locked.test", headers });
      assert.equal(reply.status, 401);
      assert.match(reply.headers["www-authenticate"]!, /^Basic/);
    }
  });

  it("let nobody in if the secret is gone", async () => {
    assert.deepEqual([await answerTo("lost.test"), await answerTo("lost.test", bo)], [503, 503]);
  });

  it("admit only the allowed addresses, whatever a header claims", async () => {
    const inside = { localAddress: "127.0.0.2" };
    assert.equal(await answerTo("office.test", inside), "office");
    for (const url of ["office.test", "www.office.test", "office.test/api"])
      assert.equal(
        await answerTo(url, { headers: { "X-Forwarded-For": "127.0.0.2", ...bo.headers } }),
        403,
      );
    assert.equal(await answerTo("office.test/api", inside), 401);
    assert.equal(await answerTo("office.test/api", { ...inside, ...bo }), "office-api");
  });

  it("admit no address of the ingress network, which may stand for anybody", async () => {
    const relayed = { localAddress: "127.0.1.2" };
    assert.deepEqual(
      [await answerTo("lan.test"), await answerTo("lan.test", relayed)],
      ["lan", 403],
    );
    assert.deepEqual(
      [await answerTo("nobody.test"), await answerTo("nobody.test", relayed)],
      [403, 403],
    );
  });

  it("take the client's address from a trusted proxy, on both ports", async () => {
    const through = (client: string, isPlain: boolean): Visit => ({
      isPlain,
      localAddress: FRONT,
      headers: { "X-Forwarded-For": client, "X-Forwarded-Proto": "https" },
    });
    for (const isPlain of [true, false]) {
      assert.equal(await answerTo("office.test", through("2001:db8::1", isPlain)), "office");
      assert.equal(await answerTo("office.test", through("2001:db8::1, 192.0.2.1", isPlain)), 403);
      assert.equal(await answerTo("locked.test", through("192.0.2.1", isPlain)), 401);
    }
  });

  it("admit nobody by the address of a trusted proxy that hides its visitor", async () => {
    for (const isPlain of [true, false]) {
      const through = (more = {}): Visit => ({
        isPlain,
        localAddress: FRONT,
        headers: { "X-Forwarded-Proto": "https", ...more },
      });
      for (const more of [{}, { "X-Forwarded-For": "unknown" }, { "X-Forwarded-For": FRONT }]) {
        const { status, text } = await caddy.visit("/", { name: "lan.test", ...through(more) });
        assert.equal(status, 403);
        assert.match(text, /trusted proxy that has named no visitor/);
      }
      assert.equal(await answerTo("lan.test", through({ "X-Forwarded-For": "127.0.0.2" })), "lan");
      assert.equal(await answerTo("open.test", through()), "open");
    }
  });

  it("answer 404 on port 80 to a request that no site takes", async () => {
    const headers = { "X-Forwarded-Proto": "https" };
    for (const localAddress of [FRONT, "127.0.0.2"])
      assert.equal(await answerTo("unknown.test", { isPlain: true, localAddress, headers }), 404);
    const fronted = { isPlain: true, localAddress: FRONT, headers };
    assert.equal(await answerTo("exact.wild.test/other", fronted), 404);
  });

  it("keep the answers of a protected site out of shared caches", async () => {
    const cached = async (name: string) =>
      (await caddy.visit("/", { name, ...bo })).headers["cache-control"];
    assert.deepEqual(
      [await cached("lan.test"), await cached("locked.test"), await cached("open.test")],
      ["private", "private", undefined],
    );
  });

  it("leave challenges open", async () => {
    for (const name of ["office.test", "locked.test"])
      for (const isPlain of [true, false])
        assert.equal(
          await answerTo(`${name}/.well-known/acme-challenge/t`, { isPlain }),
          `t.${THUMBPRINT}`,
        );
  });

  it("protect the paths of other services below a site, also at its www", async () => {
    for (const url of [
      "locked.test/api",
      "locked.test/api/../x",
      "www.locked.test/api",
      "LOCKED.test",
    ])
      assert.equal(await answerTo(url), 401, url);
    assert.equal(await answerTo("locked.test/api", bo), "below");
    assert.equal(await answerTo("www.locked.test"), 308);
  });

  it("protect a path in every spelling, and not the site above it", async () => {
    for (const path of String.raw`/admin /ADMIN/ //admin /%61dmin /x/../admin /x/%2e%2e/admin /./admin /admin%2fx /admin;x /admin\x /admin?x`.split(
      " ",
    ))
      assert.equal(await answerTo(`open.test${path}`), 401, path);
    assert.equal(await answerTo("open.test/administer"), "open");
  });

  it("protect a site that its former service still serves", async () => {
    for (const name of ["moving.test", "orphan.test"])
      assert.deepEqual([await answerTo(name), await answerTo(name, bo)], [401, `old ${name}`]);
  });

  it("give a wildcard one label, and none of the requests for an exact name", async () => {
    assert.equal(await answerTo("A.wild.test"), "any");
    assert.equal(await answerTo("exact.wild.test/api"), 401);
    assert.equal(await answerTo("exact.wild.test/other"), 404);
    assert.equal(await answerTo("a.wild.test", { headers: { Host: "a.b.wild.test" } }), 404);
    for (const [servername, expected] of [
      ["a.wild.test", "*.wild.test"],
      ["exact.wild.test", "exact.wild.test"],
    ]) {
      const socket = tls.connect({
        host: "127.0.0.1",
        port: caddy.ports.https,
        servername,
        rejectUnauthorized: false,
      });
      await once(socket, "secureConnect");
      const { subjectaltname } = socket.getPeerCertificate();
      socket.destroy();
      assert.equal(subjectaltname, `DNS:${expected}`);
    }
  });

  it("compress the texts of a site that asks for it", async () => {
    const headers = { "Accept-Encoding": "gzip" };
    assert.equal(
      gunzipSync((await caddy.visit("/page", { name: "open.test", headers })).bytes).toString(),
      PAGE,
    );
    assert.equal(await answerTo("a.wild.test/page", { headers }), PAGE);
  });

  for (const accept of ["text/event-stream", "*/*"])
    it(`pass on each event at once to a client that accepts ${accept}`, async () => {
      events = undefined;
      const request = https.get({
        host: "127.0.0.1",
        port: caddy.ports.https,
        path: "/events",
        rejectUnauthorized: false,
        headers: { Host: "open.test", Accept: accept, "Accept-Encoding": "gzip" },
      });
      const replied = once(request, "response") as Promise<[http.IncomingMessage]>;
      const source = await until("the service is asked", async () => events);
      // An EventSource is open before its first event.
      if (accept !== "*/*") await replied;
      for (const event of [`data: ${PAGE}\n\n`, "data: 2\n\n"]) {
        source.write(event);
        const [reply] = await replied;
        let text = "";
        await until(
          "the event arrives",
          async () => (text += reply.read() ?? "") === event || undefined,
        );
      }
      request.destroy();
    });

  it("log a request for its own service only, briefly and without credentials", async () => {
    const headers = { ...bo.headers, Cookie: "session=private", "X-Api-Key": "private" };
    await answerTo("open.test/unlogged");
    await answerTo(`open.test/admin/${"x".repeat(9_000)}`, { headers });
    await answerTo("locked.test/seen?token=private", { headers });
    await until("it is logged", async () => /seen.*\n/.test(caddy.log()) || undefined);
    assert.doesNotMatch(caddy.log(), /private|unlogged|Basic |\$2[aby]\$|x{501}/);
    const context = make("LogContext", { serviceId: "proxy" });
    const lines = caddy
      .log()
      .split("\n")
      .map((text) =>
        make("LogMessage", { context, stream: LogStream.STDOUT, data: Buffer.from(text) }),
      );
    const own = withOwnRequests(lines, "proxy", ["locked"]).map(({ data }) => String(data));
    assert.match(own.at(-1)!, /^127.0.0.1 bo GET locked.test\/seen 200 6B \d+ms$/);
    assert.deepEqual(
      own.filter((line) => !/locked\.test/i.test(line)),
      [],
    );
  });
});
