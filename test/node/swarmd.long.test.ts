import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import http from "node:http";
import { createServer, type AddressInfo, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { messageOf } from "../../lib/errors.ts";
import { RESUME_WAIT_MS } from "../../node/local-node.ts";
import type { SwarmdOptions } from "../../node/options.ts";
import { StateDir, type SavedMembership } from "../../node/state-dir.ts";
import type { Swarmd } from "../../node/swarmd.ts";
import { openLocalSwarmd } from "../fakes/local-swarmd.ts";
import { eventually } from "../fakes/eventually.ts";
import { isAlive } from "../system/cluster.ts";
import { AT_OWN_ADDRESS } from "../fakes/loopback.ts";

const AT = { host: "127.0.0.1", port: 2377 };
const HOUR_MS = 3_600_000;
const SAVED: SavedMembership = {
  version: 1,
  nodeId: "n1",
  clusterId: "c1",
  listen: AT,
  advertise: AT,
  raftPort: 2378,
  managers: [],
};

describe("swarmd, before it has resumed its membership", () => {
  let dir: string;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-swarmd-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  /** Answers, but has not resumed its membership. */
  async function started(
    more: Partial<SwarmdOptions> = {},
    onFailure: (error: unknown) => void = (error) => assert.ifError(error),
    clock: Clock = systemClock,
  ): Promise<{ readonly swarmd: Swarmd; readonly docker: Docker }> {
    const swarmd = await openLocalSwarmd(dir, more, { clock, onFailure });
    return { swarmd, docker: new Docker({ socketPath: join(dir, "swarm.sock") }) };
  }

  it("refuses to create a new swarm over the saved one", async () => {
    const state = await StateDir.open(dir);
    await state.save(SAVED);
    await state.close();
    let aheadMs = 0;
    const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + aheadMs };
    const { swarmd, docker } = await started({}, undefined, clock);
    aheadMs = RESUME_WAIT_MS;
    try {
      const { Swarm } = (await docker.info()) as { Swarm: { LocalNodeState: string } };
      assert.equal(Swarm.LocalNodeState, "pending");
      const made = docker.swarmInit(AT_OWN_ADDRESS);
      await assert.rejects(made, /already part of a swarm/);
      assert.deepEqual(await state.load(), SAVED);
    } finally {
      await swarmd.stop();
    }
  });

  it("holds requests until the membership has resumed", async () => {
    const first = await started();
    await first.docker.swarmInit(AT_OWN_ADDRESS);
    await first.swarmd.stop();
    const { swarmd, docker } = await started();
    try {
      const nodes = docker.listNodes();
      await docker.ping();
      await docker.ping();
      const [listed] = await Promise.all([nodes, swarmd.node.resume(new AbortController().signal)]);
      assert.equal(listed.length, 1);
    } finally {
      await swarmd.stop();
    }
  });

  it("finishes creating a swarm when the client disconnects", async () => {
    const { swarmd } = await started();
    const state = (): string => swarmd.node.localState().state;
    try {
      const headers = { "content-type": "application/json" };
      const to = {
        socketPath: join(dir, "swarm.sock"),
        method: "POST",
        path: "/swarm/init",
        headers,
      };
      const made = http.request(to);
      made.on("error", () => {});
      made.end(JSON.stringify(AT_OWN_ADDRESS));
      await eventually("the swarm is being made", () => state() !== "inactive");
      made.destroy();
      await eventually("the node is in it, and leads it", () => {
        const { error } = swarmd.node.localState();
        return state() === "active" && error === "";
      });
    } finally {
      await swarmd.stop();
    }
  });

  it("is pending while it joins, and inactive when joining has failed", async () => {
    const quick: Clock = { ...systemClock, after: (ms, fire) => systemClock.after(ms / 50, fire) };
    const { swarmd, docker } = await started({}, undefined, quick);
    const manager = createServer();
    manager.listen(0, "127.0.0.1");
    await once(manager, "listening");
    const { port } = manager.address() as AddressInfo;
    try {
      const RemoteAddrs = [`127.0.0.1:${port}`];
      const JoinToken = `SWMTKN-1-${"0".repeat(50)}-${"0".repeat(25)}`;
      const connected = once(manager, "connection");
      const joined = docker.swarmJoin({ ListenAddr: "127.0.0.1:0", RemoteAddrs, JoinToken });
      const [socket] = (await connected) as [Socket];
      assert.equal(swarmd.node.localState().state, "pending");
      await assert.rejects(joined, /will continue in the background/);
      assert.equal(swarmd.node.localState().state, "pending");
      manager.close();
      socket.destroy();
      await eventually("it gives up", () => swarmd.node.localState().state === "inactive");
    } finally {
      manager.close();
      await swarmd.stop();
    }
  });

  it("exits with the cause when a manager's worker fails", async () => {
    const genericResources = {
      [Symbol.iterator](): never {
        throw new Error("a broken invariant");
      },
    } as unknown as SwarmdOptions["genericResources"];
    const failures: string[] = [];
    const onFailure = (error: unknown): void => void failures.push(messageOf(error));
    const { swarmd, docker } = await started({ genericResources }, onFailure);
    try {
      const made = docker.swarmInit(AT_OWN_ADDRESS);
      made.catch(() => {}); // swarmd may stop before it is done
      await eventually("swarmd is told", () => failures.length > 0);
      assert.deepEqual(failures, ["a broken invariant"]);
    } finally {
      await swarmd.stop();
    }
  });

  it("leaves nothing running after a failed init", async () => {
    const hours = new Set<object>();
    const clock: Clock = {
      ...systemClock,
      after(ms, fire) {
        const cancel = systemClock.after(ms, fire);
        if (ms < HOUR_MS) return cancel;
        const wait = {};
        hours.add(wait);
        return () => {
          hours.delete(wait);
          cancel();
        };
      },
    };
    const other = createServer().listen(0, "127.0.0.1");
    await once(other, "listening");
    const { port } = other.address() as AddressInfo;
    const { swarmd, docker } = await started({}, undefined, clock);
    try {
      const made = docker.swarmInit({
        ListenAddr: `127.0.0.1:${port}`,
        AdvertiseAddr: "127.0.0.1",
      });
      await assert.rejects(made, /bind: address already in use/);
      assert.equal(hours.size, 0, "its certificate is looked after no more");
    } finally {
      other.close();
      await swarmd.stop();
    }
  });

  it("cancels an unanswered join on leave", async () => {
    const silent = createServer().listen(0, "127.0.0.1");
    await once(silent, "listening");
    const RemoteAddrs = [`127.0.0.1:${(silent.address() as AddressInfo).port}`];
    const { swarmd, docker } = await started();
    try {
      const joining = docker.swarmJoin({ ...AT_OWN_ADDRESS, RemoteAddrs, JoinToken: "" });
      const ended = assert.rejects(joining, /the join was ended by "swarm leave"/);
      const [socket] = (await once(silent, "connection")) as [Socket];
      await docker.swarmLeave({ force: true });
      await ended;
      socket.destroy();
      await docker.swarmInit(AT_OWN_ADDRESS);
    } finally {
      silent.close();
      await swarmd.stop();
    }
  });

  it("also serves a socket for containers if there is an engine", async () => {
    const { swarmd } = await started({ runtime: "auto", dockerHost: `unix://${dir}/engine.sock` });
    try {
      const forTasks = new Docker({ socketPath: join(dir, "api", "docker.sock") });
      assert.equal(String(await forTasks.ping()), "OK");
      assert.deepEqual(swarmd.addresses, [`unix://${join(dir, "swarm.sock")}`]);
    } finally {
      await swarmd.stop();
    }
  });

  it("finishes leaving a swarm after an interruption, tasks included", async () => {
    const signal = new AbortController().signal;
    const first = await started();
    await first.docker.swarmInit(AT_OWN_ADDRESS);
    const ContainerSpec = { Image: "process", Command: ["sleep", "1000"] };
    const Labels = { "skep.runtime": "process" };
    await first.docker.createService({ Name: "s", Labels, TaskTemplate: { ContainerSpec } });
    let pid = 0;
    await eventually("its task runs", async () => {
      const [task] = await first.docker.listTasks();
      pid = task?.Status?.ContainerStatus?.PID ?? 0;
      return pid > 0;
    });
    await first.swarmd.stop();
    assert.ok(process.kill(pid, 0), "tasks outlive swarmd");
    const state = await StateDir.open(dir);
    await state.markLeaving();
    await state.close();
    const { swarmd } = await started();
    try {
      await swarmd.node.resume(signal);
      assert.equal(swarmd.node.localState().state, "inactive");
      await eventually("its task is gone", () => !isAlive(pid));
      assert.equal(await state.load(), undefined);
    } finally {
      await swarmd.stop();
    }
  });

  it("stays in a new cluster that was forced after leaving had failed", async () => {
    const first = await started();
    let nodeId = "";
    try {
      await first.docker.swarmInit(AT_OWN_ADDRESS);
      ({ nodeId } = first.swarmd.node.localState());
      await writeFile(join(dir, "leaving"), "");
      await first.docker.swarmInit({ ...AT_OWN_ADDRESS, ForceNewCluster: true });
    } finally {
      await first.swarmd.stop();
    }
    const { swarmd } = await started();
    try {
      await swarmd.node.resume(new AbortController().signal);
      const { state, nodeId: now } = swarmd.node.localState();
      assert.deepEqual([state, now], ["active", nodeId]);
    } finally {
      await swarmd.stop();
    }
  });

  it("refuses an external CA, and applies the settings that are given with a forced new cluster", async () => {
    const { swarmd, docker } = await started();
    try {
      const CAConfig = { ExternalCAs: [{ Protocol: "cfssl", URL: "https://ca.example" }] };
      await assert.rejects(docker.swarmInit({ ...AT_OWN_ADDRESS, Spec: { CAConfig } }), {
        statusCode: 501,
      });
      const first = { Labels: { a: "1" }, Dispatcher: { HeartbeatPeriod: 7e9 } };
      await docker.swarmInit({ ...AT_OWN_ADDRESS, Spec: first });
      const force = async (more: object) => {
        await docker.swarmInit({ ...AT_OWN_ADDRESS, ForceNewCluster: true, ...more });
        const { Spec } = await docker.swarmInspect();
        const { Labels, Dispatcher, Orchestration, EncryptionConfig } = Spec;
        return { Labels, ...Dispatcher, ...Orchestration, ...EncryptionConfig };
      };
      const Spec = {
        Orchestration: { TaskHistoryRetentionLimit: 0 },
        Dispatcher: { HeartbeatPeriod: 0 },
      };
      const expected = {
        Labels: { a: "1" },
        HeartbeatPeriod: 7e9,
        TaskHistoryRetentionLimit: 0,
        AutoLockManagers: true,
      };
      assert.deepEqual(await force({ AutoLockManagers: true, Spec }), expected);
      assert.deepEqual(await force({ AutoLockManagers: false }), expected);
    } finally {
      await swarmd.stop();
    }
  });

  it("is inactive when it was never in a swarm", async () => {
    const { swarmd, docker } = await started();
    try {
      const { Swarm } = (await docker.info()) as { Swarm: { LocalNodeState: string } };
      assert.equal(Swarm.LocalNodeState, "inactive");
    } finally {
      await swarmd.stop();
    }
  });
});
