import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import os from "node:os";
import path from "node:path";
import { PING_AFTER_MS } from "../../api/local/engine-watch.ts";
import { SocketRelay, SWARMD_WAIT_MS } from "../../api/socket-relay.ts";
import { parseEndpoint } from "../../client/transport/endpoint.ts";
import { openApi } from "../../client/transport/open-api.ts";
import { systemClock } from "../../lib/clock.ts";
import { silentLog } from "../../lib/log.ts";

describe("the relay at Docker's socket", () => {
  let dir: string;
  let servers: { close(): unknown }[];
  /** Called before the relay tries swarmd again. Its time passes only there. */
  let onRetry: (nowMs: number) => void;

  const serve = (name: string): http.Server => {
    const server = http.createServer((_, response) => {
      response.shouldKeepAlive = false;
      response.end(JSON.stringify(name));
    });
    servers.push(server);
    return server.listen(path.join(dir, name));
  };
  const ask = async (route: string): Promise<unknown> => {
    const api = await openApi(parseEndpoint(`unix://${dir}/docker`), new AbortController().signal);
    return api.request({ method: "GET", path: route });
  };

  beforeEach(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-relay-"));
    onRetry = () => {};
    let nowMs = 0;
    const clock = {
      ...systemClock,
      monotonic: () => nowMs,
      after: (ms: number, action: () => void) => {
        if (ms >= PING_AFTER_MS) return systemClock.after(ms, action);
        onRetry((nowMs += ms));
        return systemClock.after(0, action);
      },
    };
    const sockets = { swarmd: path.join(dir, "swarmd"), engine: path.join(dir, "engine") };
    const { server } = new SocketRelay(sockets, { clock, log: silentLog });
    servers = [server];
    await Promise.all([
      once(server.listen(path.join(dir, "docker")), "listening"),
      once(serve("engine"), "listening"),
    ]);
  });
  afterEach(() => {
    for (const server of servers) server.close();
    fs.rmSync(dir, { recursive: true });
  });

  it("holds a client while swarmd restarts", async () => {
    onRetry = (nowMs) => {
      if (nowMs === SWARMD_WAIT_MS / 2) serve("swarmd");
    };
    assert.equal(await ask("/containers/json"), "swarmd");
  });

  it("falls back to the engine while swarmd is down, and returns to swarmd as soon as it is back", async () => {
    assert.equal(await ask("/v1.51/containers/json?all=1"), "engine");
    onRetry = () => assert.fail("only the first client waits");
    assert.equal(await ask("/info"), "engine");
    await once(serve("swarmd"), "listening");
    assert.equal(await ask("/info"), "swarmd");
  });

  it("does not let the engine report the exit code of an exec that ran through swarmd", async () => {
    await assert.rejects(ask("/v1.51/exec/e1/json"), /may be incomplete/);
    await ask("/v1.51/exec/e2/start");
    assert.equal(await ask("/v1.51/exec/e2/json"), "engine");
  });

  it("never lets the engine answer for the swarm", async () => {
    for (const route of ["/swarm", "/v1.51/services", "/nodes", "/skep/v1/health"])
      await assert.rejects(ask(route), /swarmd is not running/);
  });
});
