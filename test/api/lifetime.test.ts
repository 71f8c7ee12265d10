import assert from "node:assert/strict";
import { once } from "node:events";
import http from "node:http";
import net from "node:net";
import type { Duplex } from "node:stream";
import { LOCAL } from "../../api/access/person.ts";
import { JOIN_HEADERS, send } from "../../client/api.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { sleep, systemClock } from "../../lib/clock.ts";
import { eventually } from "../fakes/eventually.ts";
import { abortable } from "../../lib/abort.ts";
import { SwarmError } from "../../lib/errors.ts";
import { SimClock } from "../fakes/sim-clock.ts";
import { Rig } from "./rig.ts";

const { signal: NEVER } = new AbortController();

describe("the life cycle of a request", () => {
  let rig: Rig;
  afterEach(() => rig.close());

  /** Makes the next listNodes wait. `begun` resolves with its signal once it has started. */
  function holdNodes(): { readonly begun: Promise<AbortSignal>; readonly release: () => void } {
    let release = (): void => {};
    const begun = new Promise<AbortSignal>((resolve) => {
      rig.control.listNodes = async (_, { signal }) => {
        const held = new Promise<void>((done) => {
          release = done;
        });
        resolve(signal);
        await abortable(held, signal);
        return { nodes: [], next: "" };
      };
    });
    return { begun, release: () => release() };
  }

  it("ends quietly when its client disconnects before an upgrade is refused", async () => {
    rig = await Rig.open();
    const socket = net.connect(rig.socketPath);
    const head = "POST /none HTTP/1.1\r\nHost: a\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\n";
    socket.write(head, () => socket.destroy());
    await once(socket, "close");
    assert.equal((await rig.get("/_ping")).status, 200);
  });

  it("times out after Docker's 20 seconds, with Docker's message", async () => {
    const clock = new SimClock();
    rig = await Rig.open({ clock });
    rig.node.activate();
    const { begun } = holdNodes();
    const reply = rig.get("/nodes");
    await begun;
    await clock.advance(19_999);
    const early = await Promise.race([reply, Promise.resolve("waiting")]);
    assert.equal(early, "waiting");
    await clock.advance(1);
    assert.equal((await reply).status, 504);
    assert.match((await reply).message(), /context deadline exceeded$/);
  });

  for (const [ms, status] of [
    [89_000, 200],
    [90_000, 504],
  ] as const)
    it(`answers ${status} if an examination of the networks takes ${ms} ms`, async () => {
      const clock = new SimClock();
      rig = await Rig.open({ clock });
      rig.node.activate();
      const examine = rig.node.examineNetworks;
      rig.node.examineNetworks = (isRepair) => clock.advance(ms).then(() => examine(isRepair));
      assert.equal((await rig.get("/skep/v1/nodes/self/networks")).status, status);
      assert.equal((await rig.post("/skep/v1/nodes/self/networks/repair")).status, status);
    });

  it("tells the client of a slow join to check the node's state instead", async () => {
    const clock = new SimClock();
    rig = await Rig.open({ clock });
    rig.node.joinHangs = true;
    const begun = new Promise<void>((resolve) => {
      const { joins } = rig.node;
      joins.push = (...items) => {
        resolve();
        return joins.unshift(...items);
      };
    });
    const reply = rig.post("/swarm/join", {
      ListenAddr: "0.0.0.0",
      RemoteAddrs: ["10.0.0.1"],
      JoinToken: "t",
    });
    await begun;
    await clock.advance(20_000);
    assert.equal((await reply).status, 503);
    assert.match((await reply).message(), /^Timeout was reached before node joined\./);
  });

  it("waits longer for a join if the client prefers that", async () => {
    const clock = new SimClock();
    rig = await Rig.open({ clock });
    const begun = Promise.withResolvers<void>();
    rig.node.join = (_, signal) => (begun.resolve(), sleep(clock, 100_000, signal));
    const api = await openApi(parseEndpoint(`unix://${rig.socketPath}`), NEVER);
    const body = { ListenAddr: "0.0.0.0", RemoteAddrs: ["10.0.0.1"], JoinToken: "t" };
    const joined = send(api, "POST /swarm/join", { body, headers: JOIN_HEADERS });
    await begun.promise;
    await clock.advance(100_000);
    await joined;
  });

  it("refuses a read while a thousand of the same person wait, and the client repeats it", async () => {
    rig = await Rig.open({ clock: new SimClock() });
    rig.node.activate();
    let waiting = 0;
    rig.control.listNodes = (_, { signal }) => (
      waiting++,
      abortable(new Promise(() => {}), signal)
    );
    // Connections within the process, which need no file descriptors.
    const others = Array.from({ length: 1_000 }, () => rig.server.connectAs(LOCAL));
    for (const one of others) one.write("GET /nodes HTTP/1.1\r\nHost: a\r\n\r\n");
    await eventually("all wait", () => waiting === others.length);
    const refusal = await rig.get("/version");
    assert.deepEqual([refusal.status, refusal.headers["retry-after"]], [429, "1"]);
    assert.equal((await rig.get("/_ping")).status, 200);

    const api = await openApi(parseEndpoint(`unix://${rig.socketPath}`), NEVER);
    const repeated = send(api, "GET /version");
    await sleep(systemClock, 300, NEVER);
    for (const one of others) one.destroy();
    assert.ok((await repeated).Version);
  });

  it("cancels the work of a client that disconnected", async () => {
    rig = await Rig.open();
    rig.node.activate();
    const { begun } = holdNodes();
    const request = http.get({ socketPath: rig.socketPath, path: "/nodes", agent: false });
    request.on("error", () => {});
    const signal = await begun;
    const aborted = new Promise((resolve) => signal.addEventListener("abort", resolve));
    request.destroy();
    await aborted;
  });

  it("finishes running requests when the server closes, and accepts no more", async () => {
    rig = await Rig.open();
    rig.node.activate();
    const { begun, release } = holdNodes();
    const reply = rig.request("GET", "/nodes", undefined, { Connection: "keep-alive" });
    await begun;
    const closing = rig.close();
    await assert.rejects(rig.get("/_ping"));
    release();
    assert.equal((await reply).status, 200);
    assert.equal((await reply).headers.connection, "close");
    await closing;
  });

  it("hides the details of an internal error", async () => {
    rig = await Rig.open();
    rig.node.activate();
    rig.control.listNodes = async () => {
      throw new TypeError("secret internals");
    };
    const reply = await rig.get("/nodes");
    assert.equal(reply.status, 500);
    assert.equal(reply.message(), "internal error; see the log of swarmd");
  });

  it("maps every cluster error to Docker's status", async () => {
    rig = await Rig.open();
    rig.node.activate();
    const cases = [
      ["invalid", 400, "rpc error: code = InvalidArgument desc = x"],
      ["failed-precondition", 400, "rpc error: code = FailedPrecondition desc = x"],
      ["not-found", 404, "x"],
      ["exists", 409, "rpc error: code = AlreadyExists desc = x"],
      ["denied", 403, "rpc error: code = PermissionDenied desc = x"],
      ["unimplemented", 501, "rpc error: code = Unimplemented desc = x"],
      ["unavailable", 503, "x"],
      ["out-of-sequence", 500, "rpc error: code = Unknown desc = update out of sequence"],
    ] as const;
    for (const [code, status, message] of cases) {
      rig.control.listNodes = async () => {
        throw new SwarmError(code, "x");
      };
      const reply = await rig.get("/nodes");
      assert.equal(reply.status, status);
      assert.equal(reply.message(), message);
    }
  });

  it("passes non-swarm requests to the local engine", async () => {
    const seen: string[] = [];
    rig = await Rig.open({
      passthrough: {
        versions: { min: 1012, max: 1041 },
        builderVersion: undefined,
        greet: () => Promise.resolve(),
        call: () => Promise.resolve({ status: 404, body: { message: "no" } }),
        glance: () => Promise.resolve({ status: 404, body: { message: "no" } }),
        async *stream() {},
        async request(request, response, _, body) {
          if (body !== undefined) seen.push(body);
          else for await (const chunk of request) seen.push(String(chunk));
          response.end(`local ${request.url}`);
        },
        upgrade(request, socket: Duplex) {
          socket.end(`HTTP/1.1 101 UPGRADED\r\nConnection: Upgrade\r\nUpgrade: tcp\r\n\r\nhi`);
          seen.push(String(request.url));
        },
      },
    });
    const list = await rig.get("/v1.41/containers/json?all=1");
    assert.equal(list.text, "local /v1.41/containers/json?all=1");
    const created = await rig.post("/containers/create", { Image: "x" });
    assert.equal(created.text, "local /containers/create");
    assert.deepEqual(seen, ['{"Image":"x"}']);
    assert.equal((await rig.get("/_ping")).headers["api-version"], "1.41");
    // Newer requests are still understood, since the swarm's part does not depend on the engine.
    assert.equal((await rig.get("/v1.42/nodes")).status, 503);
    const upgraded = new Promise<string>((resolve, reject) => {
      const headers = { Connection: "Upgrade", Upgrade: "tcp" };
      const path = "/exec/1/start";
      const request = http.request({ socketPath: rig.socketPath, method: "POST", path, headers });
      request.on("upgrade", (_, socket, head) => {
        socket.destroy();
        resolve(String(head));
      });
      request.on("error", reject);
      request.end();
    });
    assert.equal(await upgraded, "hi");
    assert.equal(seen.at(-1), "/exec/1/start");
  });
});
