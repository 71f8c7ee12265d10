import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import http from "node:http";
import https from "node:https";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { gunzipSync } from "node:zlib";
import { WebSocket } from "ws";
import { call } from "../../tools/demo/api.ts";
import type { SwarmdOptions } from "../../node/options.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { createTestCa } from "../fakes/certificates.ts";
import { eventually } from "../fakes/eventually.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";

const LINKS = "/skep/v1/dashboard/links";
/** Time limit for a call; the machine may be busy. */
const CALL_LIMIT_MS = 100_000;

/** A line of the access file, for somebody whose token is their name. */
const line = (role: string, name: string, more = ""): string =>
  `${role} name=${name} token=${createHash("sha256").update(name).digest("hex")} ${more}\n`;

describe("the dashboard of swarmd", () => {
  let dir: string;
  let swarmd: Swarmd | undefined;
  let trust: { ca: string; servername: string };
  let secure: Partial<SwarmdOptions>;

  const post = (path: string, body: unknown) =>
    call<{ URL: string }>(join(dir, "swarm.sock"), "POST", path, body, CALL_LIMIT_MS);

  async function begin(
    url: string,
    options: https.RequestOptions = {},
  ): Promise<http.IncomingMessage> {
    const request = (url.startsWith("https:") ? https : http).request(url, {
      ...trust,
      agent: false,
      ...options,
    });
    return (await once(request.end(), "response"))[0];
  }

  async function ask(url: string, options: https.RequestOptions = {}) {
    const response = await begin(url, options);
    const { statusCode: status, headers } = response;
    const bytes = Buffer.concat(await response.toArray());
    return {
      status,
      headers,
      text: String(headers["content-encoding"] ? gunzipSync(bytes) : bytes),
    };
  }

  const linkFor = (name: string) =>
    ask(`${swarmd?.addresses[1]?.replace("tcp", "https")}${LINKS}`, {
      method: "POST",
      headers: { Authorization: `Bearer ${name}` },
    });

  /** Uses a link as a browser does. */
  async function login(link: string, options: https.RequestOptions = {}) {
    const { location, "set-cookie": [cookie = ""] = [] } = (await ask(link, options)).headers;
    const { origin } = new URL(link);
    const headers = { Cookie: cookie.split(";")[0]!, Origin: origin };
    const url = `${origin}${location}`;
    return {
      url,
      cookie,
      headers,
      ask: (path: string, method = "GET") => ask(`${url}${path}`, { ...options, method, headers }),
    };
  }

  async function prepare(): Promise<void> {
    dir = await mkdtemp(join(tmpdir(), "skep-dashboard-"));
    const { roots, certificate, key } = await (await createTestCa()).issue();
    const access =
      line("viewer", "vera") +
      line("operator", "otto") +
      line("operator", "wendy", "label=team=web");
    for (const [name, text] of Object.entries({ roots, certificate, key, access }))
      await writeFile(join(dir, name), text);
    trust = { ca: roots, servername: "swarm-manager" };
    secure = {
      hosts: [`unix://${join(dir, "swarm.sock")}`, "tcp://127.0.0.1:0"],
      tls: { ca: join(dir, "roots"), cert: join(dir, "certificate"), key: join(dir, "key") },
      access: join(dir, "access"),
    };
  }

  async function remove(): Promise<void> {
    await swarmd?.stop();
    swarmd = undefined;
    await rm(dir, { recursive: true });
  }

  describe("without a port for other machines", () => {
    beforeEach(prepare);
    afterEach(remove);

    it("is served on the socket if the request names an origin", async () => {
      swarmd = await openLocalSwarmd(dir);
      await assert.rejects(post(LINKS, {}), /start swarmd with --dashboard-addr/);
      const { URL: link } = await post(LINKS, { Origin: " HTTP://LocalHost:8080/" });
      assert.match(link, /^http:\/\/localhost:8080\/dashboard\/open\//);
      const page = await login(link, { socketPath: join(dir, "swarm.sock") });
      assert.match((await page.ask("")).text, /<title>Skep/);
      assert.match((await page.ask("api/nodes")).text, /not a swarm manager/);
    });

    it("refuses remote access without TLS", async () => {
      await assert.rejects(openLocalSwarmd(dir, { dashboardAddr: ":0" }), /needs TLS/);
      swarmd = await openLocalSwarmd(dir);
      await assert.rejects(post(LINKS, { Origin: "http://example.com" }), /use https/);
      for (const Origin of [
        "example.com",
        "https://example.com/a",
        "https://a@example.com",
        "ws://localhost",
      ])
        await assert.rejects(post(LINKS, { Origin }), /invalid origin/, Origin);
    });

    it("offers a loopback port to users of the socket only", async () => {
      swarmd = await openLocalSwarmd(dir, { ...secure, dashboardAddr: "127.0.0.1:0" });
      assert.match((await post(LINKS, {})).URL, /^http:\/\/127\.0\.0\.1:\d+\//);
      assert.equal((await linkFor("vera")).status, 404);
    });
  });

  describe("with TLS", () => {
    const pageOf = async (name: string) => login(JSON.parse((await linkFor(name)).text).URL);
    const create = (Name: string) =>
      post("/services/create", {
        Name,
        Labels: { team: Name },
        TaskTemplate: { ContainerSpec: { Image: "web" } },
        Mode: { Replicated: { Replicas: 0 } },
      });

    before(async () => {
      await prepare();
      swarmd = await openLocalSwarmd(dir, { ...secure, dashboardAddr: "0.0.0.0:0" });
      await post("/swarm/init", { ListenAddr: "127.0.0.1:0", AdvertiseAddr: "127.0.0.1" });
      await create("web");
      await create("db");
    });
    after(remove);

    it("serves only requests with a session on its port", async () => {
      assert.equal((await linkFor("nobody")).status, 403);
      const [vera, otto] = [await pageOf("vera"), await pageOf("otto")];
      assert.match(vera.cookie, /; Secure$/);
      assert.equal((await ask(`${otto.url}api/nodes`, { headers: vera.headers })).status, 401);
      for (const path of ["/nodes", "/swarm", "/dashboard/../swarm"])
        assert.equal((await ask(vera.url, { path, headers: vera.headers })).status, 404, path);
    });

    it("applies each user's role and identity to their requests", async () => {
      const [vera, otto, wendy] = [
        await pageOf("vera"),
        await pageOf("otto"),
        await pageOf("wendy"),
      ];
      assert.equal(JSON.parse((await vera.ask("api/services")).text).length, 2);
      const [web, ...others] = JSON.parse((await wendy.ask("api/services")).text);
      assert.deepEqual([web.Spec.Name, others], ["web", []]);
      const restart = `api/services/web/update?restart=true&version=${web.Version.Index}`;
      assert.match((await vera.ask(restart, "POST")).text, /vera is a viewer here/);
      assert.equal((await wendy.ask(restart, "POST")).status, 200);
      await eventually("it is on record", async () =>
        (await otto.ask("api/skep/v1/changes")).text.includes("wendy"),
      );
      const terminal = `${vera.url.replace("http", "ws")}terminal/t1?shell=sh&rows=24&columns=80`;
      const [said] = await once(
        new WebSocket(terminal, { ...trust, headers: vera.headers }),
        "message",
      );
      assert.match(String(said), /vera is a viewer here/);
    });

    it("streams events", async () => {
      const { url, headers } = await pageOf("vera");
      const events = await begin(`${url}api/events`, { headers });
      let text = "";
      events.on("data", (chunk: Buffer) => (text += chunk.toString()));
      await create("cache");
      await eventually("the page knows", () => text.includes("cache"));
      events.destroy();
    });

    it("applies changes of the access file to open sessions", async () => {
      const [vera, otto] = [await pageOf("vera"), await pageOf("otto")];
      await writeFile(join(dir, "access"), line("viewer", "otto"));
      await eventually("the file is read", async () =>
        /otto is a viewer/.test((await otto.ask("api/skep/v1/changes")).text),
      );
      assert.equal((await vera.ask("api/nodes")).status, 403);
    });
  });
});
