import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { join } from "node:path";
import tls from "node:tls";
import { createCsr } from "../../../ca/csr.ts";
import { openIssuer, signLeaf } from "../../../ca/leaf.ts";
import { createRoot } from "../../../ca/root.ts";
import { systemClock } from "../../../lib/clock.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { CHALLENGE_PATH } from "../../../manager/sites/caddy/challenge.ts";
import {
  TEMPORARY_FILE,
  temporaryCertificate,
} from "../../../manager/sites/temporary-certificate.ts";
import { make } from "../../../proto/codec.ts";
import { skipWhere } from "../../skip-where.ts";
import {
  hostWith,
  MISSING_CADDY,
  NAME,
  routeTo,
  startCaddy,
  THUMBPRINT,
  type Visit,
} from "./real-caddy.ts";

const TRUSTED = "127.0.0.2";
const STRANGER = "127.0.0.3";
const VISITOR = "198.51.100.7";
const FRONTED = "front.example.com";
const SECURE = { "X-Forwarded-Proto": "https" };

describe("real Caddy behind a CDN or balancer", function () {
  this.timeout(60_000);
  let caddy: Awaited<ReturnType<typeof startCaddy>>;
  const modules = { clock: systemClock, random: new SeededRandom("front") };
  const service = createServer(({ headers }, response) =>
    response.end(["for", "proto", "host"].map((one) => headers[`x-forwarded-${one}`]).join(" ")),
  );

  /** What the service has seen, or where the proxy has sent the client. */
  async function from(localAddress: string, headers: Visit["headers"], more: Visit = {}) {
    const answer = await caddy.visit("/a", { localAddress, headers, ...more });
    return answer.headers.location ?? answer.text;
  }

  /** The whole answer to a request that follows a header of the PROXY protocol. */
  async function afterHeader(localAddress: string, port: number, more = ""): Promise<string> {
    const plain = connect({ host: "127.0.0.1", port, localAddress });
    await once(plain, "connect");
    await new Promise((done) => plain.write(`PROXY TCP4 ${VISITOR} 192.0.2.1 4000 443\r\n`, done));
    const socket =
      port === caddy.ports.http
        ? plain
        : tls.connect({ socket: plain, servername: NAME, rejectUnauthorized: false });
    socket.write(`GET /a HTTP/1.1\r\nHost: ${NAME}\r\nConnection: close\r\n${more}\r\n`);
    return (await socket.toArray()).join("");
  }

  before(async function () {
    skipWhere(this, MISSING_CADDY);
    await once(service.listen(0, "127.0.0.1"), "listening");
    const { port } = service.address() as AddressInfo;
    const fronted = hostWith(routeTo(port, { leavesTls: true }, { name: FRONTED }));
    const hosts = [hostWith(routeTo(port)), { ...fronted, leavesTls: true }];
    const trustedProxies = [`${TRUSTED}/32`, "203.0.113.0/24", "2001:db8::/32"];
    caddy = await startCaddy(hosts, { trustedProxies, acceptsProxyProtocol: true });
  });
  after(async () => {
    service.close();
    await caddy?.stop();
  });

  it("gives the service the last address that is no trusted proxy's, and nothing that a visitor has made up", async () => {
    const headers = {
      "X-Forwarded-For": `192.0.2.66, ${VISITOR}, 203.0.113.9`,
      "X-Forwarded-Host": "other.example.com",
    };
    assert.equal(await from(TRUSTED, headers), `${VISITOR} https ${NAME}`);
    assert.equal(await from(TRUSTED, {}), `${TRUSTED} https ${NAME}`);
    assert.equal(
      await from(STRANGER, { ...headers, "X-Forwarded-Proto": "http" }),
      `${STRANGER} https ${NAME}`,
    );
  });

  it("serves plain HTTP only to a trusted proxy that has ended TLS", async () => {
    const plain = { isPlain: true };
    const headers = { ...SECURE, "X-Forwarded-For": VISITOR };
    assert.equal(await from(TRUSTED, headers, plain), `${VISITOR} https ${NAME}`);
    assert.equal(await from(STRANGER, headers, plain), `https://${NAME}/a`);
    for (const scheme of [[], ["http"], ["https", "http"]])
      assert.equal(
        await from(TRUSTED, { "X-Forwarded-Proto": scheme }, plain),
        `https://${NAME}/a`,
      );
  });

  it("needs no word on the scheme for a site that leaves TLS to a trusted proxy", async () => {
    const plain = { isPlain: true, name: FRONTED };
    for (const headers of [{}, SECURE]) {
      assert.equal(await from(TRUSTED, headers, plain), `${TRUSTED} https ${FRONTED}`);
      assert.equal(await from(STRANGER, headers, plain), `https://${FRONTED}/a`);
    }
    assert.equal(
      await from(TRUSTED, { "X-Forwarded-Proto": "http" }, plain),
      `https://${FRONTED}/a`,
    );
  });

  it("takes the PROXY protocol from trusted proxies only, and no headers from their clients", async () => {
    const forged = "X-Forwarded-For: 192.0.2.66\r\nX-Forwarded-Proto: https\r\n";
    const answer = await afterHeader(TRUSTED, caddy.ports.https, forged);
    assert.ok(answer.endsWith(`\n${VISITOR} https ${NAME}`), answer);
    assert.match(await afterHeader(TRUSTED, caddy.ports.http, forged), /^HTTP\/1.1 308/);
    for (const port of Object.values(caddy.ports))
      assert.equal(await afterHeader(STRANGER, port).catch(() => ""), "");
    assert.equal(await from(STRANGER, {}, { method: "POST", isPlain: true }), `https://${NAME}/a`);
  });

  it("answers a challenge on both ports, also without a certificate or with an expired one", async () => {
    const assertAnswers = async (more: Visit = {}) =>
      assert.equal((await caddy.visit(`${CHALLENGE_PATH}t`, more)).text, `t.${THUMBPRINT}`);
    const shownFor = async (servername: string) => {
      const { https: port } = caddy.ports;
      const socket = tls.connect({
        host: "127.0.0.1",
        port,
        servername,
        rejectUnauthorized: false,
      });
      await once(socket, "secureConnect");
      const { subjectaltname } = socket.getPeerCertificate();
      socket.destroy();
      return subjectaltname;
    };
    const root = await createRoot(modules);
    const proxy = make("Proxy", { caCertificate: root.certificate, caKey: root.key });
    fs.writeFileSync(join(caddy.dir, TEMPORARY_FILE), await temporaryCertificate(proxy, modules));
    fs.rmSync(join(caddy.dir, NAME));
    await assertAnswers();
    await assertAnswers({ isPlain: true, localAddress: TRUSTED, headers: SECURE });
    assert.equal(await shownFor(NAME), "DNS:no-certificate.invalid");
    await assert.rejects(shownFor("unknown.example.com"));

    const { key, csr } = await createCsr();
    const issuer = openIssuer({ ...root, intermediates: "" });
    const expired = await signLeaf(csr, { hosts: [NAME] }, issuer, -60_000, modules);
    fs.writeFileSync(join(caddy.dir, NAME), expired + key);
    await assertAnswers();
    assert.equal(await shownFor(NAME), `DNS:${NAME}`);
  });
});
