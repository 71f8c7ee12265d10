import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { streamDecode, streamEncode } from "dns-packet";
import type { NetworkInspectInfo } from "dockerode";
import { isSwarmError } from "../../../lib/errors.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  PublishMode,
  type ContainerSpec,
  type NetworkAttachment,
  type OverlayNetwork,
  type PortConfig,
} from "../../../proto/generated.ts";
import type { OverlayPlace } from "../../../worker/network/fabric/protocol.ts";
import { interfaceOn } from "../../../worker/network/fabric/task-interface.ts";
import { engineNetwork } from "../../../worker/runtime/docker/engine-network.ts";
import type {
  Runtime,
  TaskController,
  TaskInterface,
  TaskNetwork,
} from "../../../worker/runtime/runtime.ts";
import { containerTask, noFiles } from "../../worker/runtime/tasks.ts";
import { eventually, linesOf } from "../../worker/runtime/wait.ts";
import { runDocker } from "../docker-cli.ts";
import { ENGINE } from "../../lab/image.ts";
import { IMAGE, useEngine } from "../engine.ts";
import { useFabric } from "../engine-fabric.ts";
import { openEngineRuntime } from "../engine-runtime.ts";

const signal = new AbortController().signal;
/** Ends at once, as the program ignores signals. */
const AT_ONCE = { stopGracePeriodNs: { value: 0 } };

/** An overlay in 10.9.`third`.0/24, on which this node has the address .2. */
function overlay(name: string, third: number, more: Fields<OverlayNetwork> = {}): OverlayPlace {
  const subnets = [`10.9.${third}.0/24`];
  const fields = { id: `id-of-${name}`, name, vni: 4096 + third, subnets, ...more };
  const network = make("OverlayNetwork", fields);
  const ipv6 = network.subnets.includes(`fd09:${third}::/64`) ? `fd09:${third}::2` : "";
  return { network, address: `10.9.${third}.2`, ipv6, mtu: 1450 };
}

const BACK = overlay("back", 1, { internal: true });
const FRONT = overlay("front", 2);
const INGRESS = overlay("ingress", 3, { ingress: true, subnets: ["10.9.3.0/24", "fd09:3::/64"] });
/** It has IPv6 and an additional subnet. */
const LARGE = overlay("large", 4, {
  subnets: ["10.9.4.0/24", "10.9.5.0/24", "fd09:4::/64"],
  ipv4Subnets: [4, 5].map((third) =>
    make("OverlaySubnet", { subnet: `10.9.${third}.0/24`, gateway: `10.9.${third}.1` }),
  ),
});
/** A service on {@link FRONT}. */
const DB = make("OverlayService", { serviceId: "db", name: "db", virtualIp: "10.9.2.100" });
const DB_TASK = make("OverlayTask", {
  taskId: "db1",
  serviceId: "db",
  address: "10.9.2.101",
  serves: true,
});

/** The addresses that the managers assigned to a task. */
function attachmentsOf(interfaces: readonly TaskInterface[]): readonly NetworkAttachment[] {
  return interfaces.map(({ networkId, address }) =>
    make("NetworkAttachment", { networkId, addresses: [`${address}/24`] }),
  );
}

/** A command that prints `reached ADDRESS` if that answers. */
function ping(address: string): string {
  return `busybox ping -c1 -W5 ${address} && echo reached ${address}`;
}

/** Repeats a command until it succeeds, for at most 10 s. */
function soon(command: string): string {
  return `for try in $(seq 200); do ${command} && break; sleep 0.05; done`;
}

/** A command that asks for the IPv4 addresses of a name. */
function askByUdp(name: string): string {
  return `busybox nslookup -type=a ${name}. 127.0.0.11`;
}

/** Like {@link askByUdp}, but it prints the response in hexadecimal. */
function askByTcp(name: string): string {
  const query = streamEncode({ id: 1, questions: [{ type: "A", name }] }).toString("hex");
  return `echo ${query} | busybox xxd -r -p | busybox nc 127.0.0.11 53 | busybox xxd -p -c 512`;
}

/** The addresses in the output of {@link askByUdp} or {@link askByTcp}. */
function addressesIn(output: string): readonly string[] {
  if (!/^[\da-f]+\s*$/.test(output))
    return [...output.matchAll(/^Address: ([\d.]+)$/gm)].map(([, address = ""]) => address);
  const { answers = [] } = streamDecode(Buffer.from(output.trim(), "hex"));
  return answers.flatMap((answer) => (answer.type === "A" ? [answer.data] : []));
}

describe("containers on overlays", function () {
  this.timeout(60_000);
  const engine = useEngine();
  const fabric = useFabric(engine);
  let dir: string;
  let runtime: Runtime;
  let number = 0;

  const on = (place: OverlayPlace, address: string, ipv6 = ""): TaskInterface =>
    interfaceOn(place, { address, ipv6 }, fabric().file);

  const controller = (
    network: Partial<TaskNetwork>,
    spec: Fields<ContainerSpec> = {},
    ports: readonly PortConfig[] = [],
  ): TaskController => {
    const interfaces = network.interfaces ?? [];
    const joined = { interfaces, nodePorts: network.nodePorts ?? [] };
    const fields = { endpoint: make("Endpoint", { ports }), networks: attachmentsOf(interfaces) };
    const task = containerTask(`t${++number}`, { image: IMAGE, ...AT_ONCE, ...spec }, fields);
    return runtime.controller(task, noFiles, { join: () => Promise.resolve(joined) });
  };

  const run = async (...args: Parameters<typeof controller>): Promise<TaskController> => {
    const started = controller(...args);
    await started.prepare(signal);
    await started.start(signal);
    return started;
  };

  /** The output of a container that runs a script. */
  const outputOf = async (
    interfaces: readonly TaskInterface[],
    script: string,
    spec: Fields<ContainerSpec> = {},
  ): Promise<string> => {
    const command = ["sh", "-c", `exec 2>&1; ${script}`];
    const task = await run({ interfaces }, { command, ...spec });
    await task.wait(signal);
    return (await linesOf(task)).map((line) => line.replace(/^stdout /, "")).join("\n");
  };

  const engineNetworks = async (): Promise<readonly NetworkInspectInfo[]> =>
    (await engine().docker.listNetworks()).filter(
      ({ Labels }) => "skep.network.id" in (Labels ?? {}),
    );

  before(() => {
    // The data plane does this.
    fabric().enter("for ip in ipv4 ipv6; do echo 1 >/proc/sys/net/$ip/conf/all/forwarding; done");
  });

  beforeEach(async () => {
    const front = { place: FRONT, services: [DB], tasks: [DB_TASK] };
    await fabric().follow(front, { place: BACK }, { place: INGRESS }, { place: LARGE });
    dir = await mkdtemp(join(tmpdir(), "skep-overlay-"));
    runtime = await openEngineRuntime(engine().host, dir);
  });

  afterEach(async () => {
    await runtime.adopt(new Set(), signal);
    await runtime.close();
    await rm(dir, { recursive: true });
    assert.deepEqual(await engineNetworks(), []);
    assert.deepEqual(fabric().links(), []);
    assert.doesNotMatch(engine().enter("ip -oneline link"), /^\d+: sc[\da-f]{12}/m);
    assert.equal(fabric().takeLog(), "");
  });

  it("get their addresses, and external access through docker_gwbridge unless all networks are internal", async () => {
    const look = "busybox ip -o link; busybox ip -o -4 addr; busybox ip route";
    const [output, inner] = await Promise.all([
      outputOf([on(BACK, "10.9.1.7"), on(FRONT, "10.9.2.8")], `${look}; ${ping("10.9.2.2")}`),
      outputOf([on(BACK, "10.9.1.8")], `${look}; ${ping("10.9.1.2")}`),
    ]);
    assert.match(output, /eth\d.* 10\.9\.1\.7\/24/);
    assert.match(output, /eth\d.* 10\.9\.2\.8\/24/);
    assert.equal(output.match(/ mtu 1450 /g)?.length, 2, output);
    const { IPAM } = await engine().docker.getNetwork("docker_gwbridge").inspect();
    assert.deepEqual(output.match(/^default via \S+/gm), [
      `default via ${IPAM?.Config?.[0]?.Gateway}`,
    ]);
    assert.match(output, /^reached 10\.9\.2\.2$/m);
    assert.match(inner, /^reached 10\.9\.1\.2$/m);
    assert.doesNotMatch(inner, /^default /m);
  });

  it("use the engine's DNS address, with the service's search domains and options", async () => {
    const script = "busybox grep '^[a-z]' /etc/resolv.conf";
    const dnsConfig = { nameservers: ["192.0.2.1"], search: ["a.test"], options: ["ndots:2"] };
    const [plain, own] = await Promise.all([
      outputOf([on(FRONT, "10.9.2.8")], script),
      outputOf([on(FRONT, "10.9.2.9")], script, { dnsConfig }),
    ]);
    assert.deepEqual(plain.match(/^nameserver .*/gm), ["nameserver 127.0.0.11"]);
    assert.match(plain, /^options .*ndots:0/m);
    assert.deepEqual(own.split("\n").toSorted(), [
      "nameserver 127.0.0.11",
      "options ndots:2",
      "search a.test",
    ]);
  });

  it("resolve overlay names over UDP and TCP from the start", async () => {
    const [udp, tcp] = await Promise.all([
      outputOf([on(FRONT, "10.9.2.8")], askByUdp("db")),
      outputOf([on(FRONT, "10.9.2.9")], askByTcp("db")),
    ]);
    assert.deepEqual(addressesIn(udp), [DB.virtualIp], udp);
    assert.deepEqual(addressesIn(tcp), [DB.virtualIp], tcp);
  });

  it("resolve other names through the engine, including those on its own networks", async () => {
    const { docker } = engine();
    const IPAM = { Config: [{ Subnet: "10.8.0.0/24" }] };
    const own = await docker.createNetwork({ Name: "own", IPAM });
    const neighbour = await docker.createContainer({
      name: "neighbour",
      Image: IMAGE,
      Cmd: ["sleep", "1000"],
      HostConfig: { NetworkMode: "own" },
      NetworkingConfig: { EndpointsConfig: { own: { IPAMConfig: { IPv4Address: "10.8.0.7" } } } },
    });
    const { attachment, container, over } = await attach("both", on(FRONT, "10.9.2.5"));
    const ask = async (script: string): Promise<readonly string[]> =>
      addressesIn(await runDocker(engine().host, ["exec", container.id, "sh", "-c", script]));
    try {
      await own.connect({ Container: container.id });
      await Promise.all([neighbour.start(), container.start()]);
      const scripts = [askByUdp("neighbour"), askByTcp("neighbour"), askByUdp("db")];
      assert.deepEqual(await Promise.all(scripts.map(ask)), [
        ["10.8.0.7"],
        ["10.8.0.7"],
        [DB.virtualIp],
      ]);
      // Without an overlay, the engine gets the queries directly again.
      await docker.getNetwork("front").disconnect({ Container: container.id });
      assert.deepEqual(await ask(askByUdp("neighbour")), ["10.8.0.7"]);
    } finally {
      await Promise.all([neighbour, container].map((one) => one.remove({ force: true })));
      await own.remove();
      await over;
      await attachment.remove(signal);
    }
  });

  it("keep their names when they change overlays, and after a restart", async () => {
    const { docker } = engine();
    const networks = await Promise.all(
      [on(BACK, "10.9.1.5"), on(FRONT, "10.9.2.5")].map((one) =>
        docker.createNetwork(engineNetwork(one)),
      ),
    );
    const say = (line: string): Promise<string> => runDocker(engine().host, line.split(" "));
    const ask = async (): Promise<readonly string[]> =>
      addressesIn(await say(`exec mover ${askByUdp("db")}`));
    try {
      await say(`run -d --name mover --network back --ip 10.9.1.5 ${IMAGE} sleep 1000`);
      await say("network connect --ip 10.9.2.5 front mover");
      assert.deepEqual(await ask(), [DB.virtualIp]);
      await say("network disconnect back mover");
      assert.deepEqual(await ask(), [DB.virtualIp]);
      await say("restart -t 0 mover");
      assert.deepEqual(await ask(), [DB.virtualIp]);
      assert.equal(fabric().links().length, 1);
    } finally {
      await say("rm -f mover");
      for (const network of networks) await network.remove();
    }
  });

  it("reach each other over IPv4 and IPv6, also from an additional subnet", async () => {
    const [first, further] = [
      on(LARGE, "10.9.4.7", "fd09:4::7"),
      on(LARGE, "10.9.5.8", "fd09:4::8"),
    ];
    const tasks = [first, further].map(({ address, ipv6 }) =>
      make("OverlayTask", { taskId: address, address, ipv6: ipv6?.address ?? "" }),
    );
    await fabric().follow({ place: LARGE, tasks });
    await run({ interfaces: [first] }, { command: ["sleep", "1000"] });
    // The driver sets up IPv6 while the container starts.
    const look = "busybox ip -6 route | busybox grep default";
    const script = `${ping("10.9.4.7")}; ${soon(look)}; ${ping("fd09:4::7")}; busybox ip -o addr`;
    const output = await outputOf([further], script);
    assert.match(output, /eth\d.* 10\.9\.5\.8\/24/);
    assert.match(output, /eth\d.* fd09:4::8\//);
    assert.match(output, /^default via fd09:4::2 /m);
    assert.deepEqual(output.match(/^reached .*/gm), ["reached 10.9.4.7", "reached fd09:4::7"]);
    const names = (await engineNetworks()).map(({ Name }) => Name);
    assert.deepEqual(names.toSorted(), ["large", "large.2"]);
  });

  function taskWithNamedInterface(): TaskController {
    const joined = on(LARGE, "10.9.4.7", "fd09:4::7");
    const driverOpts = { "com.docker.network.endpoint.ifname": "data" };
    const networks = attachmentsOf([joined]).map((one) => ({ ...one, driverOpts }));
    const look = "busybox ip -6 route | busybox grep default";
    const script = `${ping("10.9.4.2")}; ${ping("fd09:4::2")}; ${soon(look)}; busybox ip route`;
    const spec = { image: IMAGE, ...AT_ONCE, command: ["sh", "-c", script] };
    return runtime.controller(containerTask("named", spec, { networks }), noFiles, {
      join: () => Promise.resolve({ interfaces: [joined], nodePorts: [] }),
    });
  }

  if (ENGINE === "28")
    it("have IPv4 and IPv6 on an interface whose name the service has chosen", async () => {
      const task = taskWithNamedInterface();
      await task.prepare(signal);
      await task.start(signal);
      await task.wait(signal);
      const output = (await linesOf(task)).join("\n");
      assert.deepEqual(output.match(/reached .*/g), ["reached 10.9.4.2", "reached fd09:4::2"]);
      assert.match(output, /default via fd09:4::2 dev data/);
      assert.match(output, /10\.9\.5\.0\/24 dev data/);
    });
  else
    it("are refused if the service names an interface, which this engine cannot do", async () => {
      await assert.rejects(taskWithNamedInterface().prepare(signal), /needs Docker Engine 28/);
    });

  it("join the ingress network without an engine network, unless they need one for external access", async () => {
    const script = (host: number): string =>
      `busybox ip -o -4 addr; busybox ip route; busybox ip route get 192.0.2.1 from 10.9.3.${host}
       ${soon("busybox ip -o -6 addr | busybox grep fd09")}; busybox sed 's/^/hosts /' /etc/hosts`;
    const ingress = (host: number): TaskInterface =>
      on(INGRESS, `10.9.3.${host}`, `fd09:3::${host}`);
    const isPublished = (output: string, host: number): void => {
      assert.match(output, new RegExp(`ingress +inet 10\\.9\\.3\\.${host}/`));
      assert.match(output, new RegExp(`ingress +inet6 fd09:3::${host}/`));
      assert.match(output, /^192\.0\.2\.1 from \S+ via 10\.9\.3\.2 dev ingress/m);
      assert.match(output, /^default via \S+ dev eth\d/m);
    };
    const output = await outputOf([on(FRONT, "10.9.2.7"), ingress(7)], script(7));
    isPublished(output, 7);
    assert.deepEqual(output.match(/^hosts (10\.9\.|fd09)\S+/gm), ["hosts 10.9.2.7"]);
    assert.deepEqual(
      (await engineNetworks()).map(({ Name }) => Name),
      ["front"],
    );
    const tasks = [8, 9].map((host) =>
      make("OverlayTask", {
        taskId: `p${host}`,
        address: `10.9.3.${host}`,
        ipv6: `fd09:3::${host}`,
      }),
    );
    await fabric().follow({ place: INGRESS, tasks });
    const [alone, inner] = await Promise.all([
      outputOf([ingress(8)], script(8)),
      outputOf([on(BACK, "10.9.1.9"), ingress(9)], script(9)),
    ]);
    isPublished(alone, 8);
    isPublished(inner, 9);
  });

  it("share one engine network, which is removed with the last container", async () => {
    const tasks = [5, 6, 7, 8].map((host) =>
      controller({ interfaces: [on(FRONT, `10.9.2.${host}`)] }, { command: ["sleep", "1000"] }),
    );
    await Promise.all(tasks.map((task) => task.prepare(signal)));
    await Promise.all(tasks.map((task) => task.start(signal)));
    const [network, ...others] = await engineNetworks();
    assert.deepEqual(others, []);
    assert.deepEqual([network?.Name, network?.Driver], ["front", "skep"]);
    assert.equal(fabric().links().length, 4);
    const found = await engine().docker.getNetwork("front").inspect();
    assert.equal(Object.keys(found.Containers ?? {}).length, 4);
    const [last, ...rest] = tasks;
    await Promise.all(rest.map((task) => task.remove(signal)));
    assert.equal((await engineNetworks()).length, 1);
    await last?.remove(signal);
    assert.deepEqual(await engineNetworks(), []);
    assert.deepEqual(fabric().links(), []);
  });

  it("are adopted with their network after swarmd restarts", async () => {
    const interfaces = [on(FRONT, "10.9.2.5")];
    const spec = { image: IMAGE, command: ["sleep", "1000"], ...AT_ONCE };
    const task = containerTask("found", spec, { networks: attachmentsOf(interfaces) });
    const network = { join: () => Promise.resolve({ interfaces, nodePorts: [] }) };
    const first = runtime.controller(task, noFiles, network);
    await first.prepare(signal);
    await first.start(signal);
    await runtime.close();
    runtime = await openEngineRuntime(engine().host, dir);
    await runtime.adopt(new Set(["found"]), signal);
    assert.equal((await engineNetworks()).length, 1);
    const again = runtime.controller(task, noFiles, network);
    await again.start(signal);
    assert.ok(((await again.facts(signal))?.pid ?? 0) > 0);
    await again.remove(signal);
    assert.deepEqual(await engineNetworks(), []);
  });

  it("are recreated if the engine exited before saving their addresses", async () => {
    const { docker } = engine();
    const command = ["busybox", "ip", "-o", "-4", "addr", "show"];
    const task = controller({ interfaces: [on(FRONT, "10.9.2.5")] }, { command });
    await task.prepare(signal);
    const filters = { network: ["front"] };
    const [{ Id } = assert.fail("no container")] = await docker.listContainers({
      all: true,
      filters,
    });
    await task.prepare(signal);
    // A fully created container is kept.
    const { Name, Config, HostConfig } = await docker.getContainer(Id).inspect();
    await docker.getContainer(Id).remove();
    await docker.createContainer({ name: Name, ...Config, HostConfig });
    await task.prepare(signal);
    await task.start(signal);
    await task.wait(signal);
    assert.match((await linesOf(task)).join("\n"), /10\.9\.2\.5\/24/);
  });

  /** Starts a task for a container that the swarm does not create; resolves when the container has left. */
  const attach = async (id: string, front: TaskInterface) => {
    const task = make("Task", {
      id,
      spec: make("TaskSpec", { runtime: "attachment", attachment: make("AttachmentSpec") }),
      networks: attachmentsOf([front]),
    });
    const joined = { interfaces: [front], nodePorts: [] };
    const attachment = runtime.controller(task, noFiles, { join: () => Promise.resolve(joined) });
    await attachment.prepare(signal);
    await attachment.start(signal);
    const over = attachment.wait(signal);
    const IPAMConfig = { IPv4Address: front.address };
    const container = await engine().docker.createContainer({
      Image: IMAGE,
      Cmd: ["sleep", "1000"],
      HostConfig: { NetworkMode: "front" },
      NetworkingConfig: { EndpointsConfig: { front: { IPAMConfig } } },
    });
    return { attachment, container, over };
  };

  it("that are standalone keep their address and the network until they disconnect", async () => {
    const { attachment, container, over } = await attach("attached", on(FRONT, "10.9.2.5"));
    let isOver = false;
    void over.then(() => {
      isOver = true;
    });
    await container.start();
    assert.equal((await attachment.facts(signal))?.containerId, container.id);
    await container.stop({ t: 0 });
    assert.equal((await attachment.facts(signal))?.containerId, container.id);
    // Another task ends. The stopped container must find its network when it starts again.
    const other = await run({ interfaces: [on(FRONT, "10.9.2.6")] }, { command: ["true"] });
    await other.remove(signal);
    await runtime.adopt(new Set(["attached"]), signal);
    await container.start();
    assert.equal(isOver, false);
    await container.remove({ force: true });
    assert.deepEqual(await over, { code: 0, error: "" });
    await attachment.remove(signal);
    assert.deepEqual(await engineNetworks(), []);
  });

  it("that are standalone are seen to join and leave on an otherwise idle node", async () => {
    const { attachment, container, over } = await attach("quick", on(FRONT, "10.9.2.5"));
    // This also holds for a container that has never started.
    await eventually(async () => (await attachment.facts(signal))?.containerId === container.id);
    await container.remove({ force: true });
    await over;
    await attachment.remove(signal);
    const second = await attach("second", on(FRONT, "10.9.2.5"));
    await second.container.start();
    // When the task is removed, the container is disconnected from the network.
    await second.attachment.remove(signal);
    await second.over;
    const { NetworkSettings: settings } = await second.container.inspect();
    assert.deepEqual(Object.keys(settings.Networks), []);
    await second.container.remove({ force: true });
  });

  it("get a new network when the node's address changes or the engine loses the network", async () => {
    await outputOf([on(FRONT, "10.9.2.5")], "true");
    const place = { ...FRONT, address: "10.9.2.3" };
    await fabric().follow({ place });
    const interfaces = [on(place, "10.9.2.6")];
    assert.match(await outputOf(interfaces, ping("10.9.2.3")), /^reached 10\.9\.2\.3$/m);
    const [network] = await engineNetworks();
    assert.equal(network?.IPAM?.Config?.[0]?.Gateway, "10.9.2.3");
    await engine().docker.getNetwork("front").remove();
    await run({ interfaces }, { command: ["sleep", "1000"] });
    assert.equal((await engineNetworks()).length, 1);
  });

  it("get a new network in place of a bridge that the engine has kept for the overlay", async () => {
    const { docker } = engine();
    const interfaces = [on(FRONT, "10.9.2.5")];
    // As 0.2.0 created it. Its stopped container keeps it from being removed as unused.
    await docker.createNetwork({
      Name: "front",
      Labels: { "skep.network.id": FRONT.network.id },
      Options: { "com.docker.network.bridge.name": "ovbr4098" },
      IPAM: { Config: [{ Subnet: "10.9.2.0/24", Gateway: FRONT.address }] },
    });
    const stopped = await docker.createContainer({
      Image: IMAGE,
      Cmd: ["true"],
      HostConfig: { NetworkMode: "front" },
    });
    await stopped.start();
    await stopped.wait();
    await runtime.adopt(new Set(), signal);
    assert.match(await outputOf(interfaces, ping("10.9.2.2")), /^reached 10\.9\.2\.2$/m);
    assert.doesNotMatch(engine().enter("ip -oneline link"), /ovbr/);
    await stopped.remove();
  });

  it("are rejected with the reason if the engine has a conflicting network of its own", async () => {
    const { docker } = engine();
    const taken = await docker.createNetwork({ Name: "front" });
    const front = controller({ interfaces: [on(FRONT, "10.9.2.5")] });
    await assert.rejects(front.prepare(signal), (error) => {
      assert.ok(isSwarmError(error, "failed-precondition"), String(error));
      assert.match(
        error.message,
        /another network with that name .*docker network rm [0-9a-f]{12}/,
      );
      return true;
    });
    await taken.remove();
    const IPAM = { Config: [{ Subnet: "10.9.0.0/16" }] };
    const wide = await docker.createNetwork({ Name: "wide", IPAM });
    await assert.rejects(front.prepare(signal), (error) => {
      assert.ok(isSwarmError(error, "failed-precondition"), String(error));
      assert.match(error.message, /uses 10\.9\.0\.0\/16 for its own network wide.*--subnet/);
      return true;
    });
    await wide.remove();
  });

  it("are published on a node port if the node has no overlays", async () => {
    const port = (
      targetPort: number,
      publishedPort: number,
      publishMode: PublishMode,
    ): PortConfig => make("PortConfig", { targetPort, publishedPort, publishMode });
    const nodePorts = [port(80, 8080, PublishMode.INGRESS), port(80, 8081, PublishMode.INGRESS)];
    const ports = [...nodePorts, port(80, 9090, PublishMode.HOST)];
    const task = await run({ nodePorts }, { command: ["sleep", "1000"] }, ports);
    const bound = (await task.facts(signal))?.ports ?? [];
    const byMode = (mode: PublishMode): readonly PortConfig[] =>
      bound.filter(({ publishMode }) => publishMode === mode);
    assert.deepEqual(byMode(PublishMode.HOST), [port(80, 9090, PublishMode.HOST)]);
    const [nodePort, ...others] = byMode(PublishMode.INGRESS);
    assert.deepEqual([nodePort?.targetPort, others], [80, []]);
    assert.ok(nodePort && nodePort.publishedPort > 1024);
    await eventually(() =>
      Promise.resolve(engine().enter(`ss -ltn`).includes(`:${nodePort.publishedPort} `)),
    );
  });
});
