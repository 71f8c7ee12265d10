import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import type { NetworkInterfaceInfo } from "node:os";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { make } from "../../../proto/codec.ts";
import { PublishMode, type PortConfig, type Task } from "../../../proto/generated.ts";
import {
  ADDRESSES_PERIOD_MS,
  type NodeInterfaces,
} from "../../../worker/network/port-addresses.ts";
import { outdatedBinding, portBindings } from "../../../worker/runtime/docker/host-config.ts";
import { openProcessRuntime } from "../../../worker/runtime/process/process-runtime.ts";
import { TaskPorts } from "../../../worker/runtime/process/task-ports.ts";
import { localSockets } from "../../../worker/sockets.ts";
import { ask, serveTcp } from "../../fakes/loopback.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { noFiles, processTask } from "./tasks.ts";

const [FIRST, SECOND] = ["127.0.71.1", "127.0.71.2"];

const having = (...addresses: readonly string[]): NodeInterfaces => ({
  eth1: addresses.map((address) => ({ address }) as NetworkInterfaceInfo),
});

const ON_ETH1 = make("PortConfig", {
  targetPort: 80,
  publishMode: PublishMode.HOST,
  hostAddresses: ["eth1"],
});

const publishing = (task: Task, ...ports: readonly PortConfig[]): Task => ({
  ...task,
  endpoint: make("Endpoint", { ports }),
});

describe("a container's port on certain addresses", () => {
  const task = publishing(make("Task"), { ...ON_ETH1, publishedPort: 8080 });
  const boundWith = (...addresses: readonly string[]) =>
    portBindings(task, [], () => having(...addresses));

  it("is bound on each of them, and not at all on a node without any", () => {
    assert.deepEqual(boundWith(FIRST, "fd00::1"), {
      "80/tcp": [
        { HostIp: FIRST, HostPort: "8080" },
        { HostIp: "fd00::1", HostPort: "8080" },
      ],
    });
    assert.deepEqual(boundWith(), {});
  });

  it("binds its node port on 127.0.0.1, unless the target is also published on all addresses", () => {
    const inner = { ...ON_ETH1, publishMode: PublishMode.INGRESS };
    const hostOf = (...nodePorts: readonly PortConfig[]): string | undefined =>
      portBindings(make("Task"), nodePorts, having)["80/tcp"]?.[0]?.HostIp;
    assert.equal(hostOf(inner), "127.0.0.1");
    assert.equal(hostOf(inner, { ...inner, hostAddresses: [] }), undefined);
  });

  it("needs a new container only if it is bound to none of the node's present addresses", () => {
    const isOutdated = (before: readonly string[], now: readonly string[]): boolean => {
      const HostConfig = { PortBindings: boundWith(...before) };
      return outdatedBinding(task, { HostConfig }, () => having(...now)) !== "";
    };
    assert.equal(isOutdated([FIRST], [FIRST, SECOND]), false);
    assert.equal(isOutdated([FIRST], []), false);
    assert.equal(isOutdated([FIRST], [SECOND]), true);
    assert.equal(isOutdated([], [FIRST]), true);
  });
});

describe("a process's port on certain addresses", () => {
  const clock = new SimClock();
  let dir: string;
  beforeEach(async () => {
    dir = await mkdtemp(join(tmpdir(), "skep-addresses-"));
  });
  afterEach(() => rm(dir, { recursive: true }));

  it("is forwarded only on those addresses, and follows address changes", async () => {
    await using program = await serveTcp("127.0.0.1", (socket) => socket.end("up"));
    let interfaces = having(FIRST);
    const ports = new TaskPorts(dir, {
      clock,
      log: silentLog,
      reach: () => localSockets,
      interfaces: () => interfaces,
    });
    try {
      await ports.publish("t", [{ ...ON_ETH1, targetPort: program.port }], "127.0.0.1");
      const port = ports.of("t")[0]?.publishedPort ?? 0;
      assert.equal(await ask(FIRST, port), "up");
      await assert.rejects(ask(SECOND, port), /ECONNREFUSED/);
      interfaces = having(SECOND);
      await clock.advance(ADDRESSES_PERIOD_MS);
      assert.equal(await ask(SECOND, port), "up");
      await assert.rejects(ask(FIRST, port), /ECONNREFUSED/);
      ports.release("t");
      await assert.rejects(ask(SECOND, port), /ECONNREFUSED/);
    } finally {
      ports.close();
    }
  });

  it("is refused on the node's own network", async () => {
    const node = { nodeId: "node1", hostname: "host-a", architecture: "x86_64", os: "linux" };
    const runtime = await openProcessRuntime(
      { dir, node, sandbox: false },
      { clock, log: silentLog },
    );
    const task = publishing(processTask("t", { command: ["true"] }), ON_ETH1);
    const prepared = runtime.controller(task, noFiles).prepare(new AbortController().signal);
    await assert.rejects(prepared, /port 80 cannot be published on eth1 only/);
    await runtime.close();
  });
});
