import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Agent, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { inspect } from "node:util";
import type Docker from "dockerode";
import { Interruption } from "../../../../proto/generated.ts";
import { openEngineClient } from "../../../../worker/runtime/docker/engine-client.ts";
import { limitRequests } from "../../../../worker/runtime/docker/engine-deadlines.ts";
import { pullImage } from "../../../../worker/runtime/docker/images/pull.ts";
import { storagePaths } from "../../../../worker/runtime/docker/storage-paths.ts";
import { interruptionOf } from "../../../../worker/runtime/interruption.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

const isStalled = (error: unknown): boolean => interruptionOf(error) === Interruption.STALLED;

describe("engine requests that never finish", () => {
  const server = createServer();
  const { signal } = new AbortController();
  let clock: SimClock;
  let docker: Docker;
  const nextRequest = async () => (await once(server, "request"))[1] as ServerResponse;

  beforeEach(async () => {
    await once(server.listen(0, "127.0.0.1"), "listening");
    clock = new SimClock();
    docker = await openEngineClient(`tcp://127.0.0.1:${(server.address() as AddressInfo).port}`);
    limitRequests(docker, clock);
  });
  afterEach(async () => {
    server.closeAllConnections();
    await once(server.close(), "close");
  });

  it("do not make other requests more expensive", async () => {
    const waiting = docker.getContainer("c").wait();
    const open = await nextRequest();
    const { agent } = docker.modem as unknown as { agent: Agent };
    const [socket] = Object.values(agent.sockets).flat();
    let formatted = 0;
    Object.assign(socket!, { [inspect.custom]: () => ++formatted });
    const pinged = docker.ping();
    (await nextRequest()).end();
    open.end();
    await Promise.all([waiting, pinged]);
    assert.equal(formatted, 0);
  });

  for (const [what, seconds, call] of [
    ["a read", 60, () => docker.listVolumes()],
    ["a start", 180, () => docker.getContainer("c").start()],
    ["a stop, after its grace period", 780, () => docker.getContainer("c").stop({ t: 600 })],
    ["an export", 3_600, () => docker.getImage("a/b").get()],
  ] as const)
    it(`time out and are closed: ${what}`, async () => {
      const refused = assert.rejects(
        call(),
        (error: Error) => isStalled(error) && error.message.endsWith(` ${seconds} s`),
      );
      const closed = once(await nextRequest(), "close");
      await clock.advance(seconds * 1_000);
      await Promise.all([refused, closed]);
    });

  /** Starts a pull; returns the function that reports a line and waits until it was read. */
  async function pull(activity = { atMs: -1 }) {
    const done = pullImage("app", "", { docker, clock }, signal, activity);
    done.catch(() => {});
    const response = await nextRequest();
    const say = async (status: string, current = 0): Promise<void> => {
      response.write(`${JSON.stringify({ id: "layer", status, progressDetail: { current } })}\n`);
      await eventually("the line is read", () => activity.atMs === clock.monotonic());
    };
    return { done, response, say, activity };
  }

  it("include a pull that repeats the same progress", async () => {
    const { done, response, say } = await pull();
    await say("Downloading", 1);
    await clock.advance(100_000);
    await new Promise((resolve) =>
      response.write(
        '{"id":"layer","status":"Downloading","progressDetail":{"current":1}}\n',
        resolve,
      ),
    );
    await clock.advance(25_000);
    await assert.rejects(done, isStalled);
  });

  it("exclude a slow pull, and one queued behind it", async () => {
    const { done, response, say, activity } = await pull();
    await say("Waiting");
    for (let minute = 0; minute < 10; minute++) {
      await clock.advance(60_000);
      activity.atMs = clock.monotonic();
    }
    for (let bytes = 1; bytes < 20; bytes++) {
      await clock.advance(bytes === 1 ? 1_000 : 100_000);
      await say("Downloading", bytes);
    }
    response.end();
    await done;
  });
});

describe("the storage of an engine with the containerd image store", () => {
  const info = {
    DockerRootDir: "/data",
    DriverStatus: [["driver-type", "io.containerd.snapshotter.v1"]],
  };
  it("includes containerd's root, and not that of a plugin", () => {
    assert.equal(storagePaths(info, () => 'version = 2\nroot = "/big"\n').at(-1), "/big");
    assert.equal(
      storagePaths(info, () => '#root = "/a"\n[plugins]\n  root = "/b"').at(-1),
      "/var/lib/containerd",
    );
  });
});
