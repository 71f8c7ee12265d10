import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import net, { type AddressInfo, type Server } from "node:net";
import { systemClock as clock } from "../../../lib/clock.ts";
import { CHALLENGE_PATH } from "../../../manager/sites/caddy/challenge.ts";
import {
  CHECK_HEADER,
  CHECK_PATH,
  checkKeyOf,
} from "../../../manager/sites/caddy/service-check.ts";
import { nameCaller } from "../../../manager/sites/name-check.ts";
import { SiteCheck } from "../../../manager/sites/checks/site-check.ts";
import { systemWeb, type Web } from "../../../manager/sites/web.ts";
import { make } from "../../../proto/codec.ts";
import { HttpsProtocol } from "../../../proto/generated.ts";
import { skipWhere } from "../../skip-where.ts";
import {
  ACCOUNT_KEY,
  hostWith,
  MISSING_CADDY,
  NAME,
  routeTo,
  selfSigned,
  startCaddy,
  THUMBPRINT,
} from "./real-caddy.ts";

const TLS_HANDSHAKE = 22;

interface Ports {
  readonly http: number;
  readonly https: number;
}

describe("calls of the leader to real Caddy", function () {
  this.timeout(30_000);
  const { signal } = new AbortController();
  const servers: Server[] = [];
  /** What the service of the site /private has received. */
  const received: unknown[] = [];
  let tls: { key: string; cert: string };
  let caddy: Awaited<ReturnType<typeof startCaddy>>;
  let routes: readonly ReturnType<typeof routeTo>[];

  async function listen(server: Server): Promise<number> {
    servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Every name leads to loopback, where `ports` stand for 80 and 443. */
  const webAt = (ports: Ports): Web => ({
    resolve: async () => ["127.0.0.1"],
    send: (request, limit) => {
      const port = { 80: ports.http, 443: ports.https }[request.port] ?? request.port;
      return systemWeb.send({ ...request, port }, limit);
    },
  });

  /** It has a certificate for another name, and redirects HTTP to HTTPS. */
  async function cdn(forwards: "http" | "https"): Promise<Ports> {
    const front = https.createServer(tls, ({ url }, response) => {
      caddy.visit(url!, { isPlain: forwards === "http" }).then(
        ({ status, headers, bytes }) => response.writeHead(status!, headers).end(bytes),
        () => response.writeHead(521).end(),
      );
    });
    const plain = http.createServer(({ url }, response) =>
      response.writeHead(301, { Location: `https://${NAME}${url}` }).end(),
    );
    return { http: await listen(plain), https: await listen(front) };
  }

  async function visit(path: string, ports: Ports = caddy.ports, skipsDns = false) {
    const route = routes.find((one) => one.path === path)!;
    const plan = {
      route,
      checkKey: checkKeyOf(ACCOUNT_KEY, route),
      front: undefined,
      wasReached: false,
      token: "token",
      thumbprint: THUMBPRINT,
      skipsDns,
      publicPorts: [443] as const,
      proxies: [{ address: "127.0.0.1", ports: caddy.ports }],
      nodeAddresses: new Set<string>(),
      silent: [],
      mayFollow: (name: string) => name === NAME,
    };
    const { problem, isBroken } = await new SiteCheck(
      plan,
      { web: webAt(ports), clock },
      signal,
    ).run();
    return [problem?.code, isBroken];
  }
  const WELL = [undefined, false];

  before(async function () {
    skipWhere(this, MISSING_CADDY);
    const pem = selfSigned("cdn.test");
    tls = { key: pem, cert: pem };
    const app = await listen(
      http.createServer(({ url, headers }, response) => {
        if (url === "/insecure") response.writeHead(301, { Location: `http://${NAME}${url}` });
        const canonical = `${NAME}:${caddy.ports.https}`;
        if (url === "/port" && headers.host !== canonical)
          response.writeHead(301, { Location: `https://${canonical}${url}` });
        if (url === "/away") response.writeHead(302, { Location: "/h2" });
        if (url?.endsWith("/picky")) response.writeHead(400);
        if (url === "/error") response.writeHead(502);
        if (url === "/cookie" && headers.cookie !== "seen=1")
          response.writeHead(302, { Location: url, "Set-Cookie": "seen=1; Path=/" });
        if (url === "/go")
          response.writeHead(400).write("Client sent an HTTP request to an HTTPS server.\n");
        if (url === "/stream") response.write("never ends");
        else response.end();
      }),
    );
    const others = {
      "/h2": await listen(http2.createServer()),
      "/tls": await listen(https.createServer(tls, (_, response) => response.end())),
    };
    const grpc = await listen(
      http2.createServer().on("stream", (stream: http2.ServerHttp2Stream, headers) => {
        stream.on("error", () => {});
        if (headers["content-type"] !== "application/grpc") stream.destroy(new Error("no gRPC"));
        else stream.respond({ ":status": 200, "grpc-status": 12 }, { endStream: true });
      }),
    );
    const secretive = await listen(
      http.createServer((request, response) => {
        const { method, url, headers } = request;
        let body = "";
        request
          .on("data", (data) => (body += data))
          .on("end", () => {
            received.push([
              method,
              headers.host?.split(":")[0],
              url,
              headers.cookie,
              headers["skep-check"],
              body,
            ]);
            response.writeEarlyHints({ link: "</secret>; rel=preload" });
            response.writeHead(418, { "X-Secret": "secret" }).end("secret");
          });
      }),
    );
    const refusing = await listen(
      net.createServer((socket) => {
        socket.on("error", () => {});
        socket.once("readable", () => {
          const start = socket.read();
          if (start?.[0] !== TLS_HANDSHAKE) return socket.end("HTTP/1.0 400 Bad Request\r\n\r\n");
          socket.unshift(start);
          return socket
            .pipe(net.connect(others["/tls"], "127.0.0.1").on("error", () => {}))
            .pipe(socket);
        });
      }),
    );
    const secret = make("Secret", { spec: make("SecretSpec", { data: Buffer.from("ann:word") }) });
    const guards = { "/ranges": { allow: ["192.0.2.0/24"] }, "/login": { password: { secret } } };
    const locked = { password: { secret: undefined } };
    const wildcards = [
      routeTo(others["/h2"], {}, { name: "*.example.com", path: "/any-h2" }),
      routeTo(
        others["/h2"],
        {},
        { name: "*.example.com", path: "/any-login", guard: guards["/login"] },
      ),
      routeTo(app, {}, { name: "*.example.com", path: "/any" }),
    ].map((route) => ({ ...route, except: [NAME] }));
    routes = [
      ...Object.entries(guards).flatMap(([start, guard]) => [
        routeTo(app, {}, { path: `${start}/well`, guard }),
        routeTo(app, {}, { path: `${start}/picky`, guard }),
        routeTo(grpc, { protocol: HttpsProtocol.GRPC }, { path: `${start}/grpc`, guard }),
        routeTo(others["/tls"], { protocol: HttpsProtocol.HTTPS }, { path: `${start}/tls`, guard }),
        routeTo(others["/h2"], {}, { path: `${start}/h2`, guard }),
        routeTo(refusing, {}, { path: `${start}/go`, guard }),
      ]),
      routeTo(secretive, {}, { path: "/private", guard: guards["/login"] }),
      routeTo(app, {}, { path: "/locked", guard: locked }),
      routeTo(app, {}, { path: "/locked-ranges", guard: { ...locked, ...guards["/ranges"] } }),
      routeTo(grpc, { protocol: HttpsProtocol.GRPC }, { path: "/grpc" }),
      routeTo(others["/tls"], { protocol: HttpsProtocol.HTTPS }, { path: "/named-tls" }),
      ...Object.entries(others).map(([path, port]) => routeTo(port, {}, { path })),
      ...["/away", "/port", "/insecure", "/error", "/cookie", "/go", "/stream", ""].map((path) =>
        routeTo(app, {}, { path }),
      ),
    ];
    caddy = await startCaddy([hostWith(...wildcards), hostWith(...routes)]);
    routes = [...routes, ...wildcards];
  });
  after(async () => {
    await caddy?.stop();
    for (const server of servers) server.close();
  });

  it("take a page, a stream, the application's error and a test for cookies for answers", async () => {
    for (const path of ["", "/stream", "/error", "/cookie"])
      assert.deepEqual(await visit(path), WELL, path);
    assert.deepEqual(await visit("", await cdn("https")), WELL);
  });

  it("find the loop behind a CDN that forwards plain HTTP, and that of an application", async () => {
    assert.deepEqual(await visit("", await cdn("http")), ["site-redirect-loop", true]);
    assert.deepEqual(await visit("/insecure"), ["site-redirect-loop", true]);
  });

  it("find no loop if an application redirects to the proxy's published port", async () => {
    assert.deepEqual(await visit("/port", caddy.ports, true), WELL);
  });

  it("find a service that speaks only HTTP/2 or TLS, also without DNS", async () => {
    for (const path of ["/h2", "/tls", "/go"])
      for (const skipsDns of [false, true])
        assert.deepEqual(
          await visit(path, caddy.ports, skipsDns),
          ["site-wrong-protocol", true],
          path,
        );
  });

  it("get an answer once the protocol is named", async () => {
    for (const path of ["/grpc", "/named-tls"]) assert.deepEqual(await visit(path), WELL, path);
  });

  it("reach the service behind a password, ranges or a wildcard", async () => {
    const both = (...ends: string[]) => ends.flatMap((end) => [`/ranges${end}`, `/login${end}`]);
    for (const path of ["/any", ...both("/well", "/picky", "/grpc", "/tls")])
      assert.deepEqual(await visit(path), WELL, path);
    for (const path of ["/any-h2", "/any-login", ...both("/h2", "/go")])
      assert.deepEqual(await visit(path), ["site-wrong-protocol", true], path);
  });

  it("name passwords that cannot be read, and a redirect to the proxy's error page", async () => {
    for (const path of ["/locked", "/locked-ranges"])
      assert.deepEqual(await visit(path), ["site-passwords-unreadable", true], path);
    assert.deepEqual(await visit("/away"), ["site-redirect-broken", true]);
  });

  it("have a key with which nobody chooses the request, or sees the answer", async () => {
    const key = checkKeyOf(ACCOUNT_KEY, { name: NAME, path: "/private", port: 0 });
    const withKey = (value: string) => ({ headers: { [CHECK_HEADER]: value, Cookie: "a=b" } });
    for (const wrong of ["*", "a", checkKeyOf("other", { name: NAME, path: "/private", port: 0 })])
      assert.equal((await caddy.visit(CHECK_PATH, withKey(wrong))).status, 404);
    assert.equal((await caddy.visit("/private", withKey(key))).status, 401);
    assert.deepEqual(received, []);
    const sent = https.request({
      host: "127.0.0.1",
      port: caddy.ports.https,
      servername: NAME,
      rejectUnauthorized: false,
      agent: false,
      method: "POST",
      path: `${CHECK_PATH}?delete=all`,
      headers: { ...withKey(key).headers, Host: NAME },
    });
    const hints: unknown[] = [];
    sent.on("information", ({ headers }) => hints.push(headers));
    const [reply] = (await once(sent.end("body"), "response")) as [http.IncomingMessage];
    assert.deepEqual([reply.statusCode, await reply.toArray()], [200, []]);
    assert.doesNotMatch(JSON.stringify([hints, reply.headers]), /secret/);
    assert.deepEqual(received, [["GET", routes[0]!.name, "/private", undefined, undefined, ""]]);
  });

  it("find a foreign server", async () => {
    const port = await listen(https.createServer(tls, (_, response) => response.end("Welcome")));
    assert.deepEqual(await visit("", { http: port, https: port }), ["site-dns-wrong", false]);
  });

  async function challenge(ports: Ports) {
    const callName = nameCaller(webAt(ports), clock, (name) => name === NAME);
    const [answer] = await callName(NAME, `${CHALLENGE_PATH}token`, `token.${THUMBPRINT}`, signal);
    return answer?.result;
  }

  it("follow a CDN's redirect of the challenge, whatever its certificate is", async () => {
    for (const ports of [caddy.ports, await cdn("http"), await cdn("https")])
      assert.equal(await challenge(ports), "expected");
  });

  it("follow no redirect of the challenge to another host or path, and none for ever", async () => {
    let calls = 0;
    const target = await listen(
      https.createServer(tls, (_, response) => response.end(`${++calls}`)),
    );
    const path = `${CHALLENGE_PATH}token`;
    for (const Location of [`https://other.test${path}`, `https://${NAME}/admin`, path]) {
      const port = await listen(
        http.createServer((_, response) => response.writeHead(302, { Location }).end()),
      );
      assert.equal(await challenge({ http: port, https: target }), "other");
    }
    assert.equal(calls, 0);
  });
});
