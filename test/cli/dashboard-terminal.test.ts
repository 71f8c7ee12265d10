import assert from "node:assert/strict";
import { once } from "node:events";
import net, { type AddressInfo } from "node:net";
import type { Duplex } from "node:stream";
import { WebSocket, type ClientOptions } from "ws";
import type { Call, Api } from "../../client/api.ts";
import { serveDashboard } from "../../cli/dashboard/serve.ts";
import { SESSION_LIFETIME_MS } from "../../contract/dashboard-login.ts";
import type { EndMessage } from "../../dashboard/server/terminal-messages.ts";
import { SwarmError } from "../../lib/errors.ts";
import { encodeFrame, EXEC_FRAMES } from "../../lib/frames.ts";
import { SeededRandom } from "../../lib/random.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { until } from "../system/cluster.ts";

/** More output than the page's flow-control window and the connection's buffers hold. */
const FLOOD_BYTES = 32 << 20;

const CHUNK = Buffer.alloc(64 * 1024, "x");

describe("the dashboard's WebSocket for terminals", () => {
  let closing: AbortController;
  let clock: SimClock;
  let origin: string;
  let Cookie: string;
  let path: string;
  let closed: Promise<void>;
  let calls: Call[];
  let server: net.Server;
  /** swarmd's ends of the connections. */
  let far: net.Socket[];
  let refusal: SwarmError | undefined;

  beforeEach(async () => {
    closing = new AbortController();
    clock = new SimClock();
    calls = [];
    far = [];
    refusal = undefined;
    server = net.createServer({ allowHalfOpen: true }, (socket) => {
      socket.on("error", () => {});
      far.push(socket);
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    const upgrade = async (call: Call): Promise<Duplex> => {
      calls.push(call);
      if (refusal) throw refusal;
      const { port } = server.address() as AddressInfo;
      return net.connect({ port, host: "127.0.0.1", allowHalfOpen: true });
    };
    const random = new SeededRandom("terminal");
    const api = { upgrade } as Partial<Api> as Api;
    const modules = {
      api,
      clock,
      random,
      page: new Map(),
      client: "ada@pc",
      signal: closing.signal,
    };
    const served = await serveDashboard(modules);
    closed = served.closed;
    origin = new URL(served.url).origin;
    const { headers } = await fetch(served.url, { redirect: "manual" });
    Cookie = headers.get("set-cookie")?.split(";")[0] ?? "";
    path = headers.get("location") ?? "";
  });

  afterEach(async () => {
    closing.abort();
    await closed;
    for (const socket of far) socket.destroy();
    server.close();
  });

  const connect = (options: ClientOptions = {}, target = "t1?shell=sh&rows=24&columns=80") =>
    new WebSocket(`${origin.replace("http", "ws")}${path}terminal/${target}`, {
      headers: { Cookie },
      origin,
      ...options,
    });

  /** The HTTP status with which the server refuses. */
  const refused = async (socket: WebSocket): Promise<number | undefined> => {
    socket.on("error", () => {});
    const [, response] = (await once(socket, "unexpected-response")) as [
      unknown,
      { statusCode: number },
    ];
    socket.terminate();
    return response.statusCode;
  };

  const endOf = async (socket: WebSocket): Promise<EndMessage> => {
    let last = "";
    socket.on("message", (data: Buffer) => {
      last = data.toString();
    });
    await once(socket, "close");
    return JSON.parse(last) as EndMessage;
  };

  const opened = async (): Promise<{ socket: WebSocket; engine: net.Socket }> => {
    const socket = connect();
    await once(socket, "open");
    const engine = await until("the command runs", async () => far[0]);
    return { socket, engine };
  };

  it("requests a shell from swarmd as the user, and reports how it ended", async () => {
    const { socket, engine } = await opened();
    assert.equal(calls[0]?.path, "/skep/v1/tasks/t1/exec");
    assert.deepEqual(calls[0]?.headers, { "X-Skep-Client": "ada@pc" });
    const body = calls[0]?.body as Record<string, unknown>;
    assert.deepEqual([body["Command"], body["Rows"], body["Columns"]], [["sh"], 24, 80]);
    const end = endOf(socket);
    engine.end(encodeFrame(EXEC_FRAMES.exit, Buffer.from("7")));
    assert.deepEqual(await end, { exit: 7 });
  });

  it("accepts connections only from the page", async () => {
    assert.equal(await refused(connect({ headers: {} })), 401);
    assert.equal(await refused(connect({ origin: "http://127.0.0.1:1" })), 403);
    assert.equal(await refused(connect({ headers: { Cookie, Host: "example.com" } })), 403);
    assert.equal(await refused(connect({ origin: undefined })), 403);
    assert.equal(await refused(connect({}, "t1?shell=reboot&rows=24&columns=80")), 400);
    assert.equal(calls.length, 0);
  });

  it("forwards swarmd's errors with their reason", async () => {
    refusal = new SwarmError("denied", "bob may not run commands in tasks");
    assert.deepEqual(await endOf(connect()), { error: "bob may not run commands in tasks" });
  });

  it("applies backpressure when the page stops rendering", async () => {
    const { socket, engine } = await opened();
    let seen = 0;
    socket.on("message", (data: Buffer) => {
      seen += data.length;
    });
    const frame = encodeFrame(EXEC_FRAMES.stdout, CHUNK);
    let written = 0;
    while (engine.write(frame)) written += CHUNK.length;
    const flood = async (): Promise<void> => {
      for (; written < FLOOD_BYTES; written += CHUNK.length)
        if (!engine.write(frame)) await once(engine, "drain");
    };
    const done = flood();
    let last = -1;
    await until("the program waits", async () => {
      const isSame = last === written && seen > 0;
      last = written;
      return isSame || undefined;
    });
    assert.ok(written < FLOOD_BYTES, `${written} bytes were taken, and nobody drew them`);
    socket.on("message", (data: Buffer) => socket.send(JSON.stringify({ drawn: data.length })));
    socket.send(JSON.stringify({ drawn: seen }));
    await done;
  });

  it("ends with the session", async () => {
    const { socket, engine } = await opened();
    const end = endOf(socket);
    const gone = once(engine.resume(), "close");
    await clock.advance(SESSION_LIFETIME_MS);
    assert.match(JSON.stringify(await end), /the session has expired/);
    engine.end();
    await gone;
  });

  it("allows sixteen terminals at once, and closes one on an invalid message", async () => {
    const sockets = Array.from({ length: 16 }, () => connect());
    await Promise.all(sockets.map((socket) => once(socket, "open")));
    assert.match(JSON.stringify(await endOf(connect())), /16 terminals are open already/);
    const [first] = sockets;
    assert.ok(first);
    const end = endOf(first);
    first.send("{}");
    assert.match(JSON.stringify(await end), /unknown message/);
  });
});
