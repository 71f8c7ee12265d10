import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import http2 from "node:http2";
import https from "node:https";
import type { AddressInfo, Server } from "node:net";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import * as grpc from "@grpc/grpc-js";
import type { Route } from "../../../manager/sites/site-lookup.ts";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicySessionAffinity,
  HttpsAffinity,
  HttpsProtocol,
} from "../../../proto/generated.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { hostWith, MISSING_CADDY, NAME, routeTo, selfSigned, startCaddy } from "./real-caddy.ts";

const times = <T>(count: number, act: (index: number) => Promise<T>) =>
  Promise.all(Array.from({ length: count }, (_, index) => act(index)));

describe("how real Caddy reaches a service", function () {
  this.timeout(60_000);
  const cleanups: (() => unknown)[] = [];
  before(function () {
    skipWhere(this, MISSING_CADDY);
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  });

  async function listen(server: Server, host = "127.0.0.1", port = 0): Promise<number> {
    await once(server.listen(port, host), "listening");
    cleanups.push(() => server.close());
    return (server.address() as AddressInfo).port;
  }

  async function proxyFor(
    route: Route,
    edit?: (config: string) => string,
    tasks?: () => readonly string[],
  ) {
    const caddy = await startCaddy([hostWith(route)], {}, edit, tasks);
    cleanups.push(caddy.stop);
    return caddy;
  }

  /** One connection of a visitor. */
  function visitor(): https.Agent {
    const agent = new https.Agent({ keepAlive: true, maxSockets: 1 });
    cleanups.push(() => agent.destroy());
    return agent;
  }

  describe("protocols", () => {
    it("streams gRPC in both directions, with its status", async () => {
      const text = { serialize: (one: string) => Buffer.from(one), deserialize: String };
      const path = "/test.Chat/Talk";
      const server = new grpc.Server();
      const talk = (call: grpc.ServerDuplexStream<string, string>) => {
        call.on("data", (word) => call.write(word.toUpperCase()));
        call.on("end", () => call.emit("error", { code: grpc.status.NOT_FOUND, details: "gone" }));
      };
      server.register(path, talk, text.serialize, text.deserialize, "bidi");
      const port = await new Promise<number>((resolve) =>
        server.bindAsync("127.0.0.1:0", grpc.ServerCredentials.createInsecure(), (_, bound) =>
          resolve(bound),
        ),
      );
      cleanups.push(() => server.forceShutdown());
      const caddy = await proxyFor(routeTo(port, { protocol: HttpsProtocol.GRPC }));
      const client = new grpc.Client(
        `127.0.0.1:${caddy.ports.https}`,
        grpc.credentials.createSsl(fs.readFileSync(join(caddy.dir, NAME))),
        { "grpc.ssl_target_name_override": NAME, "grpc.default_authority": NAME },
      );
      cleanups.push(() => client.close());
      const call = client.makeBidiStreamRequest(path, text.serialize, text.deserialize);
      // Each answer has to arrive while both directions are open.
      for (const word of ["one", "two", "three"]) {
        call.write(word);
        assert.deepEqual(await once(call, "data"), [word.toUpperCase()]);
      }
      const [{ code, details }] = await once(call.end(), "error");
      assert.deepEqual([code, details], [grpc.status.NOT_FOUND, "gone"]);
    });

    it("speaks h2c, with a connection for each request, and delivers once", async () => {
      let [connections, drops] = [0, 0];
      const server = http2.createServer((request, response) => {
        if (request.url !== "/drop") return void response.end(request.authority);
        drops++;
        request.stream.session?.destroy();
      });
      server.on("connection", () => connections++);
      const caddy = await proxyFor(routeTo(await listen(server), { protocol: HttpsProtocol.H2C }));
      const agent = visitor();
      for (let turn = 0; turn < 3; turn++)
        assert.equal((await caddy.visit("/", { agent })).text, NAME);
      assert.equal(connections, 3);
      assert.equal((await caddy.visit("/drop", { agent })).status, 502);
      assert.equal(drops, 1);
    });

    it("speaks HTTPS to a service with any certificate, and tells it the site's name", async () => {
      const pem = selfSigned("another.example.org");
      const server = https.createServer({ key: pem, cert: pem }, ({ headers, socket }, response) =>
        response.end(`${headers.host} ${(socket as TLSSocket).servername}`),
      );
      const port = await listen(server);
      const caddy = await proxyFor(routeTo(port, { protocol: HttpsProtocol.HTTPS }));
      for (const method of ["GET", "POST"])
        assert.equal((await caddy.visit("/", { method })).text, `${NAME} ${NAME}`);
    });
  });

  describe("affinity", () => {
    const TASKS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"];

    /** Two nodes' proxies. Each task answers with its address, and so does the virtual address. */
    async function site(routeAt: (port: number) => Route) {
      let port = 0;
      for (const address of ["127.0.0.1", ...TASKS]) {
        const server = http.createServer((_, response) =>
          response.setHeader("Set-Cookie", "own=1").end(address),
        );
        port = await listen(server, address, port);
      }
      const listed = { tasks: TASKS };
      const edit = (config: string) => config.replaceAll('"refresh":"250ms"', '"refresh":"1ns"');
      const [one, other] = await times(2, () => proxyFor(routeAt(port), edit, () => listed.tasks));
      return { one: one!, other: other!, listed };
    }
    const withCookie = (port: number) => routeTo(port, { affinity: HttpsAffinity.COOKIE });

    it("spreads new visitors, and keeps each with its task through every proxy", async () => {
      const { one, other, listed } = await site(withCookie);
      const agent = visitor();
      const cookies = new Map<string, string>();
      await until("each task has a visitor", async () => {
        const { text, headers } = await one.visit("/", { agent });
        const [ours = "", own] = headers["set-cookie"] ?? [];
        assert.match(ours, /^skep-affinity-\w+=\w+; Path=\/; Secure; HttpOnly; SameSite=None$/);
        assert.equal(own, "own=1");
        return cookies.set(text, ours.split(";")[0]!).size === TASKS.length || undefined;
      });
      for (const [task, Cookie] of cookies)
        for (const { visit } of [one, other, one, other]) {
          const { text, headers } = await visit("/", { headers: { Cookie } });
          assert.deepEqual([text, headers["set-cookie"]], [task, ["own=1"]]);
        }
      listed.tasks = [TASKS[1]!];
      const moved = await one.visit("/", { headers: { Cookie: cookies.get(TASKS[0]!) } });
      assert.equal(moved.text, TASKS[1]);
      assert.equal(moved.headers["set-cookie"]?.[0]?.split(";")[0], cookies.get(TASKS[1]!));
      listed.tasks = [];
      assert.equal((await one.visit("/")).text, "127.0.0.1");
    });

    it("is that of the source service, like the protocol, while a site is handed over", async () => {
      const { one } = await site((port) => {
        const options = make("Https", { affinity: HttpsAffinity.COOKIE });
        const handover = make("Handover", { id: "web", https: options });
        const route = routeTo(port, { protocol: HttpsProtocol.GRPC });
        const service = { ...route.service, id: "receiver" };
        return { ...route, service, source: { handover, item: make("Passage") } };
      });
      assert.match((await one.visit("/")).text, /^127\.0\.0\.[234]$/);
    });

    it("gives a task as many new visitors as it has turns", async () => {
      const { one, listed } = await site(withCookie);
      listed.tasks = [TASKS[0]!, ...Array.from({ length: 9 }, () => TASKS[1]!)];
      const agent = visitor();
      const visits = await times(300, () => one.visit("/", { agent }));
      // Caddy draws lots. It misses these bounds in fewer than one of a billion runs.
      const canary = visits.filter(({ text }) => text === TASKS[0]).length;
      assert.ok(canary > 0 && canary < 75, `${canary}`);
    });

    it("goes by the visitor's address, if the service asks for that", async () => {
      const { one, other } = await site((port) => {
        const sessionAffinity = ClientPolicySessionAffinity.CLIENT_ADDRESS;
        const spec = make("ServiceSpec", {
          clientPolicy: make("ClientPolicy", { sessionAffinity }),
        });
        return routeTo(port, {}, { service: make("Service", { id: "web", spec }) });
      });
      const tasks = await times(24, async (index) => {
        const from = { localAddress: `127.0.1.${index + 1}` };
        const { text } = await one.visit("/", from);
        assert.equal((await other.visit("/", from)).text, text);
        return text;
      });
      assert.ok(new Set(tasks).size > 1, tasks.join());
    });
  });
});
