import assert from "node:assert/strict";
import { spawn, spawnSync, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createServer, type AddressInfo, type Server } from "node:net";
import { KNOWN_SOCKETS } from "../../../../lib/inherited-files.ts";
import { make } from "../../../../proto/codec.ts";
import { REFUSED } from "../../../../worker/runtime/probes/exchange.ts";
import { Prober, type TaskProber } from "../../../../worker/runtime/probes/prober.ts";
import { planProbe } from "../../../../worker/runtime/probes/probe-state.ts";
import type { NetworkLocation } from "../../../../worker/runtime/task-access.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";
import { skipWhere } from "../../../skip-where.ts";

const { signal } = new AbortController();
const PASSED = { kind: "passed" };

describe("the prober", () => {
  let clock: SimClock;
  let prober: TaskProber;
  let locate: () => NetworkLocation;
  let server: Server;
  let port: number;
  let answer: string | undefined;
  let connections: number;
  let child: ChildProcess | undefined;
  const probe = (target: string) =>
    prober.probe(planProbe("readiness", make("Probe", { target })), signal);

  beforeEach(async () => {
    [clock, answer, connections] = [new SimClock(), undefined, 0];
    locate = () => ({ pid: process.pid });
    prober = new Prober(clock).of(async () => locate());
    server = createServer((socket) => {
      connections++;
      socket.on("error", () => {}).on("data", () => answer !== undefined && socket.end(answer));
    }).listen(0, "127.0.0.1");
    await once(server, "listening");
    ({ port } = server.address() as AddressInfo);
  });
  afterEach(() => {
    prober.release();
    server.close();
    child?.kill("SIGKILL");
    assert.equal(KNOWN_SOCKETS.size, 0);
  });

  it("judges a response by its final status, and follows no redirect", async () => {
    const cases = {
      [`HTTP/1.0 200 OK\r\n\r\n${"x".repeat(100_000)}`]: "",
      [`HTTP/1.1 302 Found\r\nLocation: http://127.0.0.1:${port}/\r\n\r\n`]: "",
      "HTTP/1.1 103 Early Hints\r\nLink: a\r\n\r\nHTTP/1.1 503 secret\r\n\r\n": "HTTP status 503",
      "-ERR unknown command": "no HTTP response",
    };
    for (const [response, reason] of Object.entries(cases)) {
      answer = response;
      assert.deepEqual(await probe(`http:${port}`), reason ? { kind: "failed", reason } : PASSED);
    }
    assert.equal(connections, 4);
  });

  it("sends its headers instead of the defaults with the same names", async () => {
    answer = "HTTP/1.0 200 OK\r\n\r\n";
    const requests: string[] = [];
    server.on("connection", (socket) => socket.on("data", (data) => requests.push(String(data))));
    for (const headers of [[], ["host:shop.example", "X-Forwarded-Proto: https"]]) {
      const plan = planProbe("liveness", make("Probe", { target: `http:${port}/up`, headers }));
      assert.deepEqual(await prober.probe(plan, signal), PASSED);
    }
    const common = "User-Agent: skep-probe\r\nAccept: */*\r\n";
    assert.deepEqual(requests, [
      `GET /up HTTP/1.1\r\nHost: localhost:${port}\r\n${common}Connection: close\r\n\r\n`,
      `GET /up HTTP/1.1\r\n${common}host: shop.example\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n\r\n`,
    ]);
  });

  it("fails after the timeout", async () => {
    const result = probe(`http:${port}`);
    await once(server, "connection");
    await clock.advance(2_000);
    assert.deepEqual(await result, { kind: "failed", reason: "no answer within 2s" });
  });

  it("finds a process at the node port that was assigned to it", async () => {
    locate = () => ({
      pid: process.pid,
      ports: [make("PortConfig", { targetPort: 80, publishedPort: port })],
    });
    assert.deepEqual(await probe("tcp:80"), PASSED);
    assert.deepEqual(await prober.sockets(), []);
  });

  it("does not connect to another program in the node's network", async () => {
    child = spawn("sleep", ["60"]);
    locate = () => ({ pid: child!.pid! });
    assert.match(JSON.stringify(await probe(`tcp:${port}`)), /unknown.*another program/);
    assert.equal(connections, 0);
  });

  it("reaches the loopback interface of the task's namespace and no other", async function () {
    this.timeout(60_000);
    skipWhere(this, spawnSync("unshare", ["-n", "true"]).status === 0 ? "" : "it needs root");
    const serve = `require("net").createServer().listen(80, "127.0.0.1", () => console.log("up"))`;
    const script = 'PATH=$PATH:/usr/sbin:/sbin ip link set lo up && exec "$@"';
    child = spawn("unshare", ["-n", "sh", "-c", script, "sh", process.execPath, "-e", serve]);
    await once(child.stdout!, "data");
    const pid = child.pid!;
    for (const enter of [["/no/such/program"], []]) {
      locate = () => ({ pid, enter });
      assert.equal((await probe(`tcp:${port}`)).kind, "unknown");
    }
    const pids = [pid, process.pid];
    locate = () => ({ pid: pids.shift()! });
    assert.match(JSON.stringify(await probe("tcp:80")), /unknown.*restarted/);
    locate = () => ({ pid });
    assert.deepEqual(await probe("tcp:80"), PASSED);
    assert.deepEqual(await probe("tcp:81"), REFUSED);
    const listeners = (await prober.sockets()).filter(({ listens }) => listens);
    assert.deepEqual(
      listeners.map((one) => [one.port, one.isOnLoopback]),
      [[80, true]],
    );
    assert.equal(connections, 0);
  });
});
