import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import https from "node:https";
import net, { type AddressInfo, type Server } from "node:net";
import { systemClock as clock } from "../../../lib/clock.ts";
import { checkKeyOf } from "../../../manager/sites/caddy/service-check.ts";
import { SiteCheck } from "../../../manager/sites/checks/site-check.ts";
import { systemWeb } from "../../../manager/sites/web.ts";
import { skipWhere } from "../../skip-where.ts";
import {
  ACCOUNT_KEY,
  hostWith,
  MISSING_CADDY,
  routeTo,
  selfSigned,
  startCaddy,
  THUMBPRINT,
} from "./real-caddy.ts";

const [LEADER, BALANCER, ALL] = ["127.0.0.1", "127.0.0.2", "127.0.0.0/8"];
const WARNED = ["site-visitors-unknown", false];
const WELL = [undefined, false];
const REFUSED = ["site-visitors-unknown", true];

type Caddy = Awaited<ReturnType<typeof startCaddy>>;
/** Makes the server that DNS leads to. */
type Front = (caddy: Caddy) => Server;

function tcp({ from = BALANCER, hasHeader = false } = {}): Front {
  return ({ ports }) =>
    net.createServer((socket) => {
      const onward = net.connect({ host: LEADER, port: ports.https, localAddress: from });
      const ends = `${socket.remoteAddress} ${LEADER} ${socket.remotePort} 443`;
      if (hasHeader) onward.write(`PROXY TCP4 ${ends}\r\n`);
      for (const one of [socket, onward]) one.on("error", () => {});
      socket.pipe(onward).pipe(socket);
    });
}

/** @param cdn a hop before this server */
function ending({ namesClient = true, cdn = "" } = {}): Front {
  const pem = selfSigned("cdn.test");
  return (caddy) =>
    https.createServer({ key: pem, cert: pem }, ({ url, socket, headers: got }, response) => {
      const hops = [socket.remoteAddress, cdn].filter(Boolean).join(", ");
      const sent = { ...got, ...(namesClient && { "X-Forwarded-For": hops }) };
      caddy.visit(url!, { headers: sent, localAddress: BALANCER }).then(
        ({ status, headers, bytes }) => response.writeHead(status!, headers).end(bytes),
        () => response.destroy(),
      );
    });
}

describe("the leader's check of a site with ranges, in real Caddy", function () {
  this.timeout(30_000);
  before(function () {
    skipWhere(this, MISSING_CADDY);
  });

  async function verdict(
    front: Front | undefined,
    trusted: string,
    { acceptsProxyProtocol = false, allow = "192.0.2.0/24" } = {},
  ) {
    const portOf = async (server: Server) => {
      await once(server.listen(0, LEADER), "listening");
      return (server.address() as AddressInfo).port;
    };
    const app = http.createServer((_, response) => response.end());
    const route = routeTo(await portOf(app), {}, { guard: { allow: [allow] } });
    const trustedProxies = trusted.split(" ").filter(Boolean);
    const caddy = await startCaddy([hostWith(route)], { trustedProxies, acceptsProxyProtocol });
    const server = front?.(caddy);
    try {
      const plan = {
        route,
        checkKey: checkKeyOf(ACCOUNT_KEY, route),
        front: undefined,
        wasReached: false,
        token: "token",
        thumbprint: THUMBPRINT,
        skipsDns: false,
        publicPorts: [server ? await portOf(server) : caddy.ports.https] as const,
        proxies: [{ address: LEADER, ports: caddy.ports }],
        nodeAddresses: new Set([LEADER]),
        silent: [],
        mayFollow: () => false,
      };
      const web = { ...systemWeb, resolve: async () => [LEADER] };
      const visit = new SiteCheck(plan, { web, clock }, new AbortController().signal);
      const { problem, isBroken } = await visit.run();
      return [problem?.code, isBroken];
    } finally {
      await caddy.stop();
      app.close();
      server?.close();
    }
  }

  it("finds a trusted TCP balancer without the PROXY protocol, also if the leader is trusted too", async () => {
    for (const trusted of [`${BALANCER}/32`, ALL])
      for (const acceptsProxyProtocol of [false, true])
        assert.deepEqual(await verdict(tcp(), trusted, { acceptsProxyProtocol }), REFUSED);
  });

  it("finds one on the leader's own node", async () => {
    for (const acceptsProxyProtocol of [false, true])
      assert.deepEqual(
        await verdict(tcp({ from: LEADER }), `${LEADER}/32`, { acceptsProxyProtocol }),
        REFUSED,
      );
  });

  it("finds a CDN that names no visitor, and one that is not trusted", async () => {
    assert.deepEqual(await verdict(ending({ namesClient: false }), ALL), REFUSED);
    assert.deepEqual(await verdict(ending(), ""), REFUSED);
    assert.deepEqual(await verdict(ending(), "198.51.100.0/24"), REFUSED);
  });

  it("finds a CDN that is not trusted before a balancer that is", async () => {
    const both = ending({ cdn: "198.51.100.7" });
    assert.deepEqual(await verdict(both, `${BALANCER}/32`), REFUSED);
    assert.deepEqual(await verdict(both, `${BALANCER}/32 198.51.100.0/24`), WELL);
  });

  it("takes its own refusal for an answer if its address has arrived, trusted or not", async () => {
    for (const trusted of [`${BALANCER}/32`, ALL]) {
      assert.deepEqual(await verdict(undefined, trusted), WELL);
      assert.deepEqual(await verdict(ending(), trusted), WELL);
      const withHeader = tcp({ hasHeader: true });
      assert.deepEqual(await verdict(withHeader, trusted, { acceptsProxyProtocol: true }), WELL);
    }
  });

  it("warns of a TCP balancer that is not trusted", async () => {
    assert.deepEqual(await verdict(tcp(), ""), WARNED);
  });

  it("warns if the ranges have the address of a balancer that is not trusted", async () => {
    for (const front of [tcp(), ending()])
      assert.deepEqual(await verdict(front, "", { allow: `${BALANCER}/32` }), WARNED);
  });

  it("finds no fault if the ranges admit the leader", async () => {
    for (const front of [undefined, ending()])
      assert.deepEqual(await verdict(front, `${BALANCER}/32`, { allow: `${LEADER}/32` }), WELL);
    assert.deepEqual(await verdict(undefined, ""), WELL);
  });
});
