import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, statSync } from "node:fs";
import http from "node:http";
import { duplexPair, Readable, type Duplex } from "node:stream";
import { setImmediate } from "node:timers/promises";
import { gunzipSync } from "node:zlib";
import { WebSocket } from "ws";
import type { Call, Api } from "../../client/api.ts";
import type { Line } from "../../client/logs/log-lines.ts";
import { openBrowser } from "../../cli/dashboard/open-browser.ts";
import { serveDashboard } from "../../cli/dashboard/serve.ts";
import { passJoinedLogs } from "../../dashboard/server/joined-logs.ts";
import { DashboardServer, OWN_SESSIONS_MAX, SESSIONS_MAX } from "../../dashboard/server/server.ts";
import { LINK_LIFETIME_MS, Session } from "../../dashboard/server/session.ts";
import type { StreamMessage } from "../../dashboard/server/stream-messages.ts";
import { SESSION_IDLE_MS, SESSION_LIFETIME_MS } from "../../contract/dashboard-login.ts";
import { SwarmError } from "../../lib/errors.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { SeededRandom } from "../../lib/random.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { until } from "../system/cluster.ts";

interface Answer {
  readonly status: number | undefined;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: string;
}

describe("the server of the dashboard", () => {
  let closing: AbortController;
  let url: URL;
  let closed: Promise<void>;
  let calls: Call[];
  let time: SimClock;
  let reply: () => Promise<Readable>;
  /** The server's end and swarmd's end of an operation's connection. */
  let operation: [Duplex, Duplex];

  beforeEach(async () => {
    closing = new AbortController();
    calls = [];
    time = new SimClock();
    reply = async () => Readable.from([Buffer.from("[]")]);
    const stream = (call: Call): Promise<Readable> => {
      calls.push(call);
      return reply();
    };
    const page = new Map([["index.html", { type: "text/html", gzip: Buffer.from("page") }]]);
    operation = duplexPair();
    const api = { stream, upgrade: async () => operation[0] } as Partial<Api> as Api;
    const served = await serveDashboard({
      api,
      clock: time,
      random: new SeededRandom("dashboard"),
      page,
      client: "ada@pc",
      signal: closing.signal,
    });
    url = new URL(served.url);
    closed = served.closed;
  });

  afterEach(async () => {
    closing.abort();
    await closed;
  });

  const ask = async (
    path: string,
    headers: http.OutgoingHttpHeaders = {},
    method = "GET",
  ): Promise<Answer> => {
    const request = http.request({ host: url.hostname, port: url.port, path, method, headers });
    const [response] = (await once(request.end(), "response")) as [http.IncomingMessage];
    const chunks = (await response.toArray()) as Buffer[];
    const bytes = Buffer.concat(chunks);
    const isZipped = response.headers["content-encoding"] === "gzip" && bytes[0] === 0x1f;
    const body = (isZipped ? gunzipSync(bytes) : bytes).toString();
    return { status: response.statusCode, headers: response.headers, body };
  };

  /** Uses the link; returns the path of the page, and the header with its cookie. */
  const login = async (): Promise<{ readonly path: string; readonly Cookie: string }> => {
    const { headers } = await ask(url.pathname);
    const Cookie = headers["set-cookie"]?.[0]?.split(";")[0] ?? "";
    return { path: headers.location ?? "", Cookie };
  };

  it("exchanges its link once, for a cookie that only this page gets", async () => {
    const { status, headers } = await ask(url.pathname);
    assert.equal(status, 303);
    const [cookie = ""] = headers["set-cookie"] ?? [];
    const path = headers.location ?? "";
    assert.match(path, /^\/dashboard\/[\w-]{43}\/$/);
    assert.ok(cookie.includes(`; Path=${path}; `), cookie);
    assert.match(cookie, /; HttpOnly; SameSite=Strict$/);
    assert.equal((await ask(url.pathname)).status, 404);
    const page = await ask(path);
    assert.deepEqual([page.status, page.body], [200, "page"]);
    const policy = String(page.headers["content-security-policy"]);
    assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/);
    assert.doesNotMatch(policy, /unsafe/);
  });

  it("forwards only the requests that the page needs", async () => {
    const { path, Cookie } = await login();
    const { status, body } = await ask(`${path}api/tasks?consistency=local`, { Cookie });
    assert.deepEqual([status, body], [200, "[]"]);
    const query = { consistency: "local" };
    const inUsersName = { "X-Skep-Client": "ada@pc" };
    assert.deepEqual(calls, [
      { method: "GET", path: "/tasks", query, body: undefined, headers: inUsersName },
    ]);
    for (const other of [
      "swarm",
      "distribution/%2e%2E/json",
      "tasks/../swarm",
      "skep/v1/backup",
      "containers/json",
    ])
      assert.equal((await ask(`${path}api/${other}`, { Cookie })).status, 403, other);
    const headers = { Cookie, Origin: url.origin };
    assert.equal((await ask(`${path}api/containers/web`, headers, "DELETE")).status, 403);
    assert.equal(calls.length, 1);
  });

  it("joins the logs of services, asks for each in the user's name, and goes on after a refusal", async () => {
    const { path, Cookie } = await login();
    const details = ["node", "service", "task"].map((key) => `com.docker.swarm.${key}.id=t`).join();
    const line = Buffer.from(`2026-01-01T00:00:00Z ${details} hello\n`);
    reply = async () => {
      if (calls.length === 1) throw new Error("not your service");
      return Readable.from([line.subarray(0, 30), line.subarray(30)]);
    };
    const logs = (ids: string): Promise<Answer> =>
      ask(`${path}api/services/${ids}/logs?joined=1&tail=5`, { Cookie });
    const { body } = await logs("a%2Cb");
    const lines = body
      .trim()
      .split("\n")
      .map((text) => JSON.parse(text) as Line);
    assert.deepEqual(
      lines.map(({ service, text }) => `${service}: ${text}`),
      ["a: not your service", "b: hello"],
    );
    assert.deepEqual(
      calls.map((call) => [call.path, call.query, call.headers]),
      ["a", "b"].map((id) => [
        `/services/${id}/logs`,
        { tail: "5" },
        { "X-Skep-Client": "ada@pc" },
      ]),
    );
    for (const ids of ["a,..", "a,", Array.from({ length: 51 }, (_, at) => `s${at}`).join()])
      assert.equal((await logs(ids)).status, 400, ids);
    assert.equal(calls.length, 2);
  });

  it("refuses requests without the session, and those of other sites and host names", async () => {
    const { path, Cookie } = await login();
    const nodes = `${path}api/nodes`;
    const statusOf = async (headers: http.OutgoingHttpHeaders): Promise<number | undefined> =>
      (await ask(nodes, headers)).status;
    assert.equal(await statusOf({}), 401);
    assert.equal(await statusOf({ Cookie: `${Cookie}x` }), 401);
    assert.equal(await statusOf({ Cookie, Host: `example.com:${url.port}` }), 403);
    assert.equal(await statusOf({ Cookie, Origin: "http://127.0.0.1:1" }), 403);
    assert.equal(await statusOf({ Cookie, "Sec-Fetch-Site": "same-site" }), 403);
    const change = `${path}api/services/web/update`;
    assert.equal((await ask(change, { Cookie }, "POST")).status, 403, "without an origin");
    assert.equal(calls.length, 0);
    assert.equal((await ask(change, { Cookie, Origin: url.origin }, "POST")).status, 200);
  });

  it("forwards swarmd's errors with their reason", async () => {
    reply = async () => {
      throw new SwarmError("denied", "viewers may not read logs");
    };
    const { path, Cookie } = await login();
    const { status, body } = await ask(`${path}api/services/web/logs`, { Cookie });
    assert.equal(status, 403);
    assert.deepEqual(JSON.parse(body), { message: "viewers may not read logs" });
  });

  it("closes the stream from swarmd when the browser disconnects", async () => {
    const events = new Readable({ read: () => {} });
    reply = async () => events;
    const { path, Cookie } = await login();
    const where = { host: url.hostname, port: url.port, path: `${path}api/events` };
    const request = http.get({ ...where, headers: { Cookie } });
    const [response] = (await once(request, "response")) as [http.IncomingMessage];
    response.on("error", () => {});
    request.destroy();
    await until("the stream is closed", async () => events.destroyed || undefined);
  });

  it("follows an operation after the browser has gone, until the session ends", async () => {
    const { path, Cookie } = await login();
    const [own, far] = operation;
    const step = encodeFrame(EXEC_FRAMES.progress, Buffer.from('{"Step":"copying"}'));
    far.write(step);
    const headers = { Cookie, Origin: url.origin };
    const restore = `${url.origin}${path}api/skep/v1/volume-backups/restore`;
    const request = http.request(restore, { method: "POST", headers, agent: false });
    const [response] = (await once(request.end("{}"), "response")) as [http.IncomingMessage];
    response.on("error", () => {}).resume();
    // The server has closed its side when this side is closed.
    await once(response.socket.end(), "close");
    await ask(`${path}api/nodes`, { Cookie });
    far.write(step);
    await ask(`${path}api/nodes`, { Cookie });
    assert.equal(own.destroyed, false);
    await ask(`${path}logout`, headers, "POST");
    assert.equal(own.destroyed, true);
  });

  it("writes nothing more after one of the followed logs that it joins has ended", async () => {
    const details = ["node", "service", "task"].map((key) => `com.docker.swarm.${key}.id=t`).join();
    const line = Buffer.from(`2026-01-01T00:00:00Z ${details} hello\n`);
    const written = new Set<string>();
    const { signal } = closing;
    const chatty: Readable = new Readable({ read: () => void chatty.push(line) });
    const bodies = [Readable.from([line]), chatty];
    const api = { stream: async () => bodies.shift() } as Partial<Api> as Api;
    const write = async (data: string | Buffer): Promise<void> => {
      written.add(String(data));
      await setImmediate();
    };
    const call = { method: "GET", path: "/services/a,b/logs", query: { follow: "1" } } as const;
    await passJoinedLogs(call, { open() {}, write }, { api, client: "ada", signal });
    written.clear();
    await setImmediate();
    assert.deepEqual([chatty.destroyed, written.size], [true, 0]);
  });

  describe("a stream", () => {
    const connect = (path: string, headers: Record<string, string>): WebSocket =>
      new WebSocket(`ws://${url.host}${path}`, { headers });

    async function firstMessage(socket: WebSocket): Promise<StreamMessage> {
      const [data] = (await once(socket, "message")) as [Buffer];
      return JSON.parse(data.toString()) as StreamMessage;
    }

    it("is refused to other sites, without the session, and for other routes", async () => {
      const { path, Cookie } = await login();
      const Origin = url.origin;
      const foreign: Record<string, string>[] = [{}, { Origin: "http://127.0.0.1:1" }];
      for (const origin of foreign)
        await assert.rejects(
          firstMessage(connect(`${path}stream/events`, { Cookie, ...origin })),
          /403/,
        );
      for (const [rest, cookie, code] of [
        ["events", `${Cookie}x`, "unauthenticated"],
        ["heartbeat", `${Cookie}x`, "unauthenticated"],
        ["secrets", Cookie, "denied"],
        ["containers/web/logs", Cookie, "denied"],
      ] as const) {
        const socket = connect(`${path}stream/${rest}`, { Cookie: cookie, Origin });
        assert.partialDeepStrictEqual(await firstMessage(socket), { kind: "error", code });
      }
      assert.deepEqual(calls, []);
    });

    it("works in thirty tabs, and ends with the session", async () => {
      const { path, Cookie } = await login();
      const headers = { Cookie, Origin: url.origin };
      reply = async () => new Readable({ read: () => {} });
      const sockets = Array.from({ length: 90 }, () => connect(`${path}stream/events`, headers));
      for (const message of await Promise.all(sockets.map(firstMessage)))
        assert.deepEqual(message, { kind: "open" });
      const ended = sockets.map((socket) => once(socket, "close"));
      await ask(`${path}logout`, headers, "POST");
      await Promise.all(ended);
    });
  });

  it("ends a session without its user's input, however often the page reads", async () => {
    const { path, Cookie } = await login();
    const read = async () => (await ask(`${path}api/services`, { Cookie })).status;
    await time.advance(SESSION_IDLE_MS - 1);
    assert.equal(
      (await ask(`${path}activity`, { Cookie, Origin: url.origin }, "POST")).status,
      200,
    );
    await time.advance(SESSION_IDLE_MS - 1);
    await ask(`${path}activity`, { Origin: url.origin }, "POST");
    assert.equal(await read(), 200);
    await time.advance(2);
    assert.equal(await read(), 401);
  });
});

describe("the session of the dashboard", () => {
  it("begins within ten minutes, and ends after twelve hours", async () => {
    const clock = new SimClock();
    const open = (): Session => new Session("http://127.0.0.1", clock, new SeededRandom("session"));
    const late = open();
    await clock.advance(LINK_LIFETIME_MS + 1);
    assert.equal(late.isOpenedBy(late.link), false);
    const session = open();
    assert.equal(session.accepts(""), false);
    const cookie = session.open().split(";")[0];
    for (let ms = 0; ms < SESSION_LIFETIME_MS; ms += SESSION_IDLE_MS / 2) {
      session.touch();
      await clock.advance(SESSION_IDLE_MS / 2 - (ms === 0 ? 1 : 0));
    }
    assert.equal(session.accepts(`other=1; ${cookie}`), true);
    await clock.advance(2);
    assert.equal(session.accepts(cookie), false);
  });

  it("counts towards a limit that no single user can exhaust", async () => {
    const clock = new SimClock();
    const server = new DashboardServer({
      clock,
      random: new SeededRandom("many"),
      page: new Map(),
    });
    const invite = (client: string) =>
      server.invite({ api: {} as Api, client, origin: "http://127.0.0.1" });
    for (let count = 0; count <= SESSIONS_MAX; count++) invite("ada");
    for (let count = OWN_SESSIONS_MAX; count < SESSIONS_MAX; count++) invite(`user${count}`);
    assert.throws(() => invite("bob"), { code: "exhausted" });
    await clock.advance(LINK_LIFETIME_MS);
    assert.match(invite("bob"), /\/open\//);
  });
});

describe("opening the browser", () => {
  const link = "http://127.0.0.1:1/open/secret";

  it("passes the link in a private file, which is removed on exit", async () => {
    const closing = new AbortController();
    let file = "";
    const runTool = async (command: readonly string[]): Promise<number> => {
      assert.doesNotMatch(command.join(" "), /secret/);
      file = command[1] ?? "";
      assert.equal(statSync(file).mode & 0o777, 0o600);
      assert.ok(readFileSync(file, "utf8").includes(link));
      return 0;
    };
    const context = { env: { DISPLAY: ":0" }, runTool, signal: closing.signal };
    assert.equal(await openBrowser(link, context), true);
    closing.abort();
    await until("the file is removed", async () => !existsSync(file) || undefined);
  });

  it("is left to the user without a display or a browser", async () => {
    const { signal } = new AbortController();
    const runTool = async (): Promise<number> => 127;
    assert.equal(await openBrowser(link, { env: {}, runTool, signal }), false);
    assert.equal(await openBrowser(link, { env: { DISPLAY: ":0" }, runTool, signal }), false);
  });
});
