import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:net";
import { ask, Traffic } from "../../tools/demo/traffic.ts";
import { systemClock } from "../../lib/clock.ts";
import { SystemCluster, until, type ServiceShape } from "./cluster.ts";
import type { SwarmProcess } from "./swarm-process.ts";
import { reservePort } from "../fakes/reserve-port.ts";

const TARGET_PORT = 80;
const FORM_LIMIT_MS = 240_000;
/** Minimum number of answers of each replica while other clients send requests too. */
const ROUNDS = 3;
/** Time after which a datagram or its answer counts as lost. */
const ANSWER_LIMIT_MS = 1_000;

/** Answers with its slot and release; completes open requests before it exits. */
const WEB = `
const server = require("http").createServer((request, response) => {
  response.setHeader("connection", "close");
  response.end(process.env.SLOT + " " + process.env.RELEASE);
});
server.listen(process.env.PORT);
process.on("SIGTERM", () => server.close(() => process.exit()));`;

const ECHO = `
const socket = require("dgram").createSocket("udp4");
socket.on("message", (data, from) =>
  socket.send(process.env.SLOT + " " + data, from.port, from.address));
socket.bind(process.env.PORT);`;

/** A service whose replicas run `program` behind the published `port`. */
const shape = (
  program: string,
  port: number,
  replicas: number,
  release = 1,
  Protocol = "tcp",
): ServiceShape => ({
  script: `exec "${process.execPath}" -e '${program}'`,
  replicas,
  env: ["SLOT={{.Task.Slot}}", `RELEASE=${release}`],
  spec: {
    EndpointSpec: { Ports: [{ Protocol, PublishedPort: port, TargetPort: TARGET_PORT }] },
    UpdateConfig: { Parallelism: 1, Delay: 0, Monitor: 2e8 },
  },
});

/** Sends a datagram from a new socket and returns the answer; fails after a timeout. */
async function echo(address: string, port: number): Promise<string> {
  const socket = createSocket("udp4");
  const late = new AbortController();
  const cancel = systemClock.after(ANSWER_LIMIT_MS, () => late.abort());
  try {
    socket.send("hello", port, address);
    const [data] = (await once(socket, "message", { signal: late.signal })) as [Buffer];
    return data.toString();
  } finally {
    cancel();
    socket.close();
  }
}

describe("published ports on nodes without root", () => {
  const cluster = new SystemCluster().withRealTimeouts();
  let port: number;

  const addresses = (): readonly string[] => cluster.nodes.map(({ address }) => address);

  /** Waits until exactly these answer on each node. */
  async function answering(...wanted: readonly string[]): Promise<void> {
    for (const address of addresses())
      await until(`${wanted.join(", ")} answer at ${address}`, async () => {
        const answers = new Set<string>();
        for (let i = 0; i < wanted.length * ROUNDS; i++) answers.add(await ask(address, port));
        assert.deepEqual(answers, new Set(wanted));
        return true;
      });
  }

  /** Sends requests to the nodes continuously during `work`; returns the errors of those that failed. */
  async function lostDuring(
    nodes: readonly SwarmProcess[],
    work: () => Promise<void>,
  ): Promise<readonly string[]> {
    const asked = nodes.map(({ name, address, pid }) => ({ name, address, pid, isRunning: true }));
    const traffic = new Traffic(asked, port, systemClock);
    const abort = new AbortController();
    const ended = traffic.run(abort.signal);
    await work();
    abort.abort();
    await ended;
    assert.ok(traffic.take().sent >= nodes.length, "there were requests");
    return traffic.failures;
  }

  before(async function () {
    this.timeout(FORM_LIMIT_MS);
    for (const [i, name] of ["m1", "w1", "w2"].entries()) {
      const place = { address: `127.0.81.${i + 1}`, prefix: [] };
      cluster.place(name, ["--runtime", "process", "--data-plane", "proxy"], place).start();
    }
    await Promise.all(cluster.nodes.map((node) => cluster.answering(node)));
    const [first, ...others] = cluster.nodes as [SwarmProcess, ...SwarmProcess[]];
    await cluster.init(first);
    await Promise.all(others.map((node) => cluster.join(node, "Worker")));
    await cluster.allReady();
    port = await reservePort();
  });

  afterEach(function () {
    if (this.currentTest?.state === "failed") process.stderr.write(cluster.logs());
  });

  after(async function () {
    this.timeout(FORM_LIMIT_MS);
    await cluster.remove();
  });

  it("every node answers, with each replica in turn", async () => {
    await cluster.create("web", shape(WEB, port, 2));
    await cluster.running("web", 2);
    await answering("1 1", "2 1");
  });

  it("added replicas answer too, and no request is lost when they are removed", async () => {
    const lost = await lostDuring(cluster.nodes, async () => {
      await cluster.update("web", shape(WEB, port, 5));
      await cluster.running("web", 5);
      await answering("1 1", "2 1", "3 1", "4 1", "5 1");
      await cluster.update("web", shape(WEB, port, 3));
      await cluster.running("web", 3);
      await cluster.processCount(3);
    });
    assert.deepEqual(lost, []);
  });

  it("an update loses no request", async () => {
    const lost = await lostDuring(cluster.nodes, async () => {
      await cluster.update("web", shape(WEB, port, 3, 2));
      await until("the update is completed", async () => {
        const { UpdateStatus } = await cluster.service("web");
        return UpdateStatus?.State === "completed" ? true : undefined;
      });
    });
    assert.deepEqual(lost, []);
    await answering("1 2", "2 2", "3 2");
  });

  it("UDP is answered by every node as well", async () => {
    const udpPort = await reservePort();
    await cluster.create("echo", shape(ECHO, udpPort, 2, 1, "udp"));
    await cluster.running("echo", 2);
    for (const address of addresses())
      await until(`${address} answers`, async () => {
        const both = new Set([await echo(address, udpPort), await echo(address, udpPort)]);
        assert.deepEqual(both, new Set(["1 hello", "2 hello"]));
        return true;
      });
    await cluster.removeService("echo");
  });

  it("a port used by another program is reported as soon as the service runs", async () => {
    const [address = ""] = addresses();
    const taken = await reservePort();
    const squatter = createServer().listen(taken, address);
    await once(squatter, "listening");
    const args = ["--name", "late", "--publish", `${taken}:80`, "--runtime", "process"];
    const manager = await cluster.leader();
    const run = await manager.swarm("service", "create", ...args, "--", "sleep", "1000");
    squatter.close();
    assert.equal(run.code, 0, run.err);
    assert.match(run.out, new RegExp(`${taken}/tcp on node m1: another program uses it`));
    await cluster.removeService("late");
  });

  it("the other nodes lose nothing when a worker is killed", async () => {
    const victim = cluster.node("w2");
    const others = cluster.nodes.filter((node) => node !== victim);
    const lost = await lostDuring(others, async () => {
      await victim.stop("SIGKILL");
      await until("the leader knows", async () => {
        const { Status } = await cluster.object(victim);
        return Status.State === "down" ? true : undefined;
      });
      await cluster.running("web", 3);
    });
    assert.deepEqual(lost, []);
  });
});
