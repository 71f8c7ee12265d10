import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type IncomingMessage } from "node:http";
import { createServer as createTlsServer, type Server } from "node:https";
import { connect, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { systemClock } from "../../lib/clock.ts";
import { callWebhook, proxyFor } from "../../contract/webhook.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { FakeWebhook } from "../fakes/webhook.ts";

const { signal } = new AbortController();
const call = (url: string, env: NodeJS.ProcessEnv = {}, caCert = "") =>
  callWebhook({ url, caCert }, "{}", systemClock, signal, env);

describe("a request to a webhook", () => {
  let hook: FakeWebhook;
  beforeEach(async () => void (hook = await new FakeWebhook().listen()));
  afterEach(() => hook.close());

  it("names its sender, and tells a refusal from a receiver that is busy", async () => {
    const outcomes = [];
    hook.statuses = [400, 404, 413, 408, 429, 503, 307];
    while (hook.statuses.length > 0) outcomes.push(await call(hook.url));
    assert.deepEqual(
      outcomes.map(({ isRefused }) => isRefused),
      [true, false, true, false, false, false, false],
    );
    assert.equal(outcomes[4]?.retryAfterMs, 7_000);
    assert.equal(hook.requests[0]?.headers["user-agent"], "Skep");
  });

  it("fails with a code if there is no answer", async () => {
    hook.statuses = [0];
    const hasty = { after: (_: number, fire: () => void) => systemClock.after(30, fire) };
    assert.equal((await callWebhook(hook, "{}", hasty, signal)).error, "no reply within 8 s");
    assert.match((await call(hook.url.replace("http:", "https:"))).error, /^no reply \(\w+\)$/);
  });

  it("uses the proxy for HTTPS, except for loopback and what NO_PROXY lists", () => {
    const no_proxy = "Corp.test, .lan,*.home,10.0.0.0/8,fd00::/8,192.0.2.1,web.test:8443";
    const isProxied = (host: string): boolean =>
      proxyFor(new URL(`https://${host}`), { https_proxy: "p", no_proxy }) === "p";
    const listed = ["corp.test", "a.corp.test", "a.lan", "a.home", "web.test:8443"];
    const addresses = ["10.1.2.3", "[fd00::1]", "192.0.2.1", "localhost", "127.0.0.2", "[::1]"];
    assert.deepEqual([...listed, ...addresses].filter(isProxied), []);
    const others = ["xcorp.test", "web.test", "web.test.", "192.0.2.11", "[2001:db8::1]"];
    assert.deepEqual(others.filter(isProxied), others);
    assert.equal(proxyFor(new URL("http://web.test"), { HTTPS_PROXY: "p" }), "");
    assert.equal(proxyFor(new URL("https://web.test"), { HTTPS_PROXY: "p", NO_PROXY: "*" }), "");
  });
});

describe("a webhook with a private CA, behind a proxy", () => {
  const URL = "https://chat/s3cr3t";
  const portOf = (one: { address(): unknown }): number => (one.address() as AddressInfo).port;
  let server: Server;
  let dir: string;
  let ca: string;
  let env: NodeJS.ProcessEnv;
  let asked: IncomingMessage;
  /** It takes every host for the server of this test. */
  const proxy = createServer().on("connect", (request, socket) => {
    asked = request;
    if (request.headers["proxy-authorization"] !== `Basic ${btoa("ada:p@ss")}`)
      return void socket.end("HTTP/1.1 407 Log in\r\n\r\n");
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(portOf(server), "127.0.0.1"), socket, () => {});
  });

  before(async () => {
    const authority = await createTestCa();
    const { certificate: cert, key } = await authority.issue({ nodeId: "chat" });
    ca = authority.root.certificate;
    dir = mkdtempSync(join(tmpdir(), "skep-webhook-"));
    server = createTlsServer({ cert, key }, (_, response) => response.end());
    for (const one of [server, proxy]) await once(one.listen(0, "127.0.0.1"), "listening");
    env = { HTTPS_PROXY: `http://ada:p%40ss@127.0.0.1:${portOf(proxy)}` };
  });
  after(() => {
    server.close();
    proxy.close();
    rmSync(dir, { recursive: true });
  });

  it("is trusted with the given CA, and the proxy sees only its host", async () => {
    assert.deepEqual(await call(URL, env, ca), { error: "" });
    assert.deepEqual([asked.url, asked.headers.host], ["chat:443", "chat:443"]);
  });

  it("is trusted as soon as the machine has its CA, and until then the error says so", async () => {
    const SSL_CERT_FILE = join(dir, "ca.pem");
    assert.match((await call(URL, { ...env, SSL_CERT_FILE })).remedy ?? "", /--ca-file/);
    writeFileSync(SSL_CERT_FILE, ca);
    assert.equal((await call(URL, { ...env, SSL_CERT_FILE })).error, "");
    assert.equal((await call(URL, { ...env, NODE_EXTRA_CA_CERTS: SSL_CERT_FILE })).error, "");
  });

  it("must have a certificate for the host of its URL", async () => {
    for (const host of ["other.test", "192.0.2.1"])
      assert.match((await call(`https://${host}`, env, ca)).error, /ALTNAME_INVALID/);
  });

  it("is not blamed for what the proxy refuses", async () => {
    const outcome = await call(URL, { HTTPS_PROXY: `127.0.0.1:${portOf(proxy)}` }, ca);
    assert.equal(outcome.error, "the proxy fails (status 407)");
    assert.match(outcome.remedy ?? "", /HTTPS_PROXY/);
    assert.equal(outcome.isRefused, undefined);
  });
});
