import assert from "node:assert/strict";
import { once } from "node:events";
import fs from "node:fs";
import http from "node:http";
import https from "node:https";
import type { Socket } from "node:net";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { NAME_SERVER } from "../../../manager/sites/caddy/tasks.ts";
import { unpooledFilesOf } from "../../../manager/sites/unpooled-sites.ts";
import { PROXY_LAG_MS } from "../../../model/sites.ts";
import { make } from "../../../proto/codec.ts";
import { reservePort } from "../../fakes/reserve-port.ts";
import { skipWhere } from "../../skip-where.ts";
import { until } from "../../system/until.ts";
import { hostWith, MISSING_CADDY, routeTo, startCaddy, type Visit } from "./real-caddy.ts";

const VIRTUAL = "127.0.0.1";
const TASKS = ["127.0.0.2", "127.0.0.3", "127.0.0.4"] as const;
const [FIRST, SECOND] = TASKS;

const times = <T>(count: number, act: () => Promise<T>) =>
  Promise.all(Array.from({ length: count }, act));

describe("the connections that real Caddy keeps", function () {
  this.timeout(60_000);
  const cleanups: (() => unknown)[] = [];
  before(function () {
    skipWhere(this, MISSING_CADDY);
  });
  afterEach(async () => {
    for (const cleanup of cleanups.splice(0).toReversed()) await cleanup();
  });

  /** Each task answers with its address, and so does the virtual address. /drop closes its connection, and /crash ends its task. */
  async function site(edit = (config: string) => config) {
    const port = await reservePort();
    const received: { url: string; address: string; socket: Socket }[] = [];
    const servers = new Map<string, http.Server>();
    const kill = (address: string) => servers.get(address)!.close().closeAllConnections();
    const start = (address: string) =>
      once(servers.get(address)!.listen(port, address), "listening");
    for (const address of [VIRTUAL, ...TASKS]) {
      const server = http.createServer(({ url = "", socket }, response) => {
        received.push({ url, address, socket });
        if (url.startsWith("/drop")) socket.destroy();
        else if (url === "/crash") kill(address);
        else response.end(address, () => url === "/close" && socket.destroy());
      });
      servers.set(address, server);
      await start(address);
      cleanups.push(() => kill(address));
    }
    const listed: { tasks: readonly string[] } = { tasks: TASKS };
    const route = routeTo(port);
    const caddy = await startCaddy([hostWith(route)], {}, edit, () => listed.tasks);
    const agent = new https.Agent({ keepAlive: true });
    cleanups.push(caddy.stop, () => agent.destroy());
    /** The address that has answered, or the status. */
    const visit = async (path = "/", more: Visit = {}) => {
      const { status, text } = await caddy.visit(path, { agent, ...more });
      return status === 200 ? text : status;
    };
    const gotten = (path: string) => received.filter(({ url }) => url === path);
    const receiversOf = (path: string) => gotten(path).map(({ address }) => address);
    return { dir: caddy.dir, route, listed, kill, start, visit, gotten, receiversOf };
  }

  /** Keeps connections however slow the machine is. */
  const keeping = (config: string) => config.replaceAll('"500ms"', '"1m"');
  const impatient = (config: string) =>
    keeping(config).replaceAll('"try_duration":"10s"', '"try_duration":"600ms"');

  it("carry many requests, to each task by its turns", async () => {
    const { listed, visit, gotten, receiversOf } = await site((config) =>
      keeping(config).replaceAll('"250ms"', '"1m"'),
    );
    listed.tasks = [FIRST, ...Array.from({ length: 9 }, () => SECOND)];
    for (let turn = 0; turn < 100; turn++) await visit();
    assert.equal(receiversOf("/").filter((one) => one === FIRST).length, 10);
    assert.ok(new Set(gotten("/").map(({ socket }) => socket)).size < 10);
  });

  it("let a request crash only one task", async () => {
    const { visit, receiversOf } = await site(impatient);
    await times(24, visit);
    assert.equal(await visit("/crash"), 503);
    assert.equal(receiversOf("/crash").length, 1);
    // The name server still lists that task.
    for (let turn = 0; turn < 9; turn++) assert.match(`${await visit()}`, /^127\.0\.0\.[234]$/);
  });

  it("repeat a GET only at its task, and nothing else anywhere, also under load", async () => {
    const { visit, receiversOf } = await site((config) =>
      keeping(config).replaceAll('"fail_duration":"10s"', '"fail_duration":"1ms"'),
    );
    const load = { goesOn: true };
    await times(24, visit);
    const loading = times(8, async () => {
      while (load.goesOn) assert.equal(typeof (await visit()), "string");
    });
    for (let turn = 0; turn < 5; turn++) {
      assert.equal(await visit(`/drop${turn}`), 502);
      assert.equal(new Set(receiversOf(`/drop${turn}`)).size, 1);
    }
    for (const method of ["POST", "PATCH", "PUT", "DELETE"])
      for (const body of ["", "row"]) {
        const path = `/drop-${method}${body}`;
        const headers = { "Idempotency-Key": "a", "Content-Length": body.length };
        assert.equal(await visit(path, { method, headers, body }), 502);
        assert.equal(receiversOf(path).length, 1);
      }
    load.goesOn = false;
    await loading;
  });

  it("lose no request to a server that closes them unannounced", async () => {
    const { visit } = await site();
    await times(4, async () => {
      for (let turn = 0; turn < 25; turn++) {
        assert.equal(typeof (await visit("/close")), "string");
        assert.equal(await visit("/close", { method: "POST", body: "row" }), VIRTUAL);
      }
    });
  });

  it("leave a task that is no longer listed, before it stops", async () => {
    const { listed, kill, visit, gotten } = await site();
    const load = { goesOn: true };
    await times(24, visit);
    const loading = times(4, async () => {
      while (load.goesOn) assert.equal(typeof (await visit()), "string");
    });
    listed.tasks = [SECOND];
    await sleep(PROXY_LAG_MS);
    assert.deepEqual(await times(3, visit), [SECOND, SECOND, SECOND]);
    const toFirst = gotten("/").filter(({ address }) => address === FIRST);
    await until(
      "they are closed",
      async () => toFirst.every(({ socket }) => socket.closed) || undefined,
    );
    kill(FIRST);
    await times(24, visit);
    load.goesOn = false;
    await loading;
  });

  it("let a request wait for a listed task that does not listen yet", async () => {
    const { listed, kill, start, visit } = await site();
    listed.tasks = [FIRST];
    kill(FIRST);
    const early = visit();
    await sleep(500);
    await start(FIRST);
    assert.equal(await early, FIRST);
  });

  it("have no part in a POST that no task accepts, which would wait twice and lose its body", async () => {
    // The pool's own wait now leads to a task that listens, which shows whether a request gets there.
    const { kill, visit, receiversOf } = await site((config) =>
      impatient(config).replace(
        "{http.reverse_proxy.upstream.hostport}",
        `${FIRST}:{http.reverse_proxy.upstream.port}`,
      ),
    );
    kill(VIRTUAL);
    assert.equal(await visit("/", { method: "POST" }), 503);
    assert.deepEqual(receiversOf("/"), []);
  });

  /** The overlay would pass a repetition on that address to another task. */
  async function assertUnpooled({ visit, gotten }: Awaited<ReturnType<typeof site>>) {
    for (let turn = 0; turn < 3; turn++) assert.equal(await visit(), VIRTUAL);
    assert.equal(new Set(gotten("/").map(({ socket }) => socket)).size, 3);
  }

  it("never lead to the virtual address, which gets the requests while no task is listed", async () => {
    const one = await site(keeping);
    one.listed.tasks = [];
    await assertUnpooled(one);
  });

  it("hold no request up while the name server is down", async () => {
    const closed = NAME_SERVER.replace(/[\d.:]+$/, `127.0.0.1:${await reservePort()}`);
    const one = await site((config) => config.replaceAll(NAME_SERVER, closed));
    const began = performance.now();
    await assertUnpooled(one);
    assert.ok(performance.now() - began < 5_000);
  });

  it("are not used for a service that is scaled by its connections, without a reload", async () => {
    const one = await site(keeping);
    assert.deepEqual(unpooledFilesOf([hostWith(one.route)]), []);
    const autoscale = make("Autoscale", { replicasMin: 1, connectionsPerTask: 10 });
    const service = make("Service", { spec: make("ServiceSpec", { autoscale }) });
    for (const name of unpooledFilesOf([hostWith({ ...one.route, service })]))
      fs.writeFileSync(join(one.dir, name), "");
    await assertUnpooled(one);
  });
});
