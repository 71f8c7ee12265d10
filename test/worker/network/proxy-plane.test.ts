import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import type { Socket } from "node:net";
import type { NetworkInterfaceInfo } from "node:os";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { openLog, silentLog } from "../../../lib/log.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  PortProtocol,
  PublishMode,
  TaskState,
} from "../../../proto/generated.ts";
import { ADDRESSES_PERIOD_MS } from "../../../worker/network/port-addresses.ts";
import { HOLD_MAX_MS } from "../../../worker/network/proxy/held-clients.ts";
import { ProxyPlane } from "../../../worker/network/proxy/proxy-plane.ts";
import { UDP_IDLE_MS } from "../../../worker/network/proxy/udp-client.ts";
import { eventually } from "../../fakes/eventually.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { processTask } from "../runtime/tasks.ts";
import { IngressMap, DELTAS } from "./ingress-map.ts";
import { ask, dial, serveTcp, serveUdp } from "../../fakes/loopback.ts";
import { sendFromPortZero } from "./port-zero.ts";
import { reservePort } from "../../fakes/reserve-port.ts";

/** Addresses of the node under test and of its neighbour. */
const HERE = "127.0.70.1";
const THERE = "127.0.70.2";

describe("the proxy of a node without overlays", () => {
  let lines: string[];
  let plane: ProxyPlane;
  let ingress: IngressMap;
  let port: number;

  const open = (
    clock: Clock = systemClock,
    connectionsMax?: number,
    nodeId = "here",
  ): ProxyPlane => {
    const log = openLog({ destination: { write: (line: string) => lines.push(line) } });
    const options = { nodeId, lacks: "it is not root", connectionsMax };
    return new ProxyPlane(options, { clock, random: new SeededRandom("proxy"), log });
  };
  const follow = (): Promise<void> => plane.follow(ingress.maps, DELTAS);

  beforeEach(async () => {
    lines = [];
    plane = open();
    ingress = new IngressMap().node("here", HERE).node("there", THERE);
    port = await reservePort();
    ingress.service("web", port);
  });

  afterEach(() => plane.close());

  it("says that the node has no overlays, and why", async () => {
    const { overlays, lacks } = await plane.describe();
    assert.deepEqual({ overlays, lacks }, { overlays: false, lacks: "it is not root" });
  });

  it("gives a task a node port for each ingress port", () => {
    const published = make("PortConfig", { targetPort: 80, publishedPort: 8080 });
    const own = { ...published, publishMode: PublishMode.HOST };
    const task = make("Task", { endpoint: make("Endpoint", { ports: [published, own] }) });
    assert.deepEqual(plane.join(task), { interfaces: [], nodePorts: [published] });
  });

  it("balances across serving tasks round-robin", async () => {
    await using a = await serveTcp(HERE, (socket) => socket.end("a"));
    await using b = await serveTcp(THERE, (socket) => socket.end("b"));
    await using idle = await serveTcp(THERE, (socket) => socket.end("idle"));
    ingress.task("a", "web", "here", a.port).task("b", "web", "there", b.port);
    ingress.task("idle", "web", "there", idle.port, false);
    await follow();
    const answers: string[] = [];
    for (let i = 0; i < 4; i++) answers.push(await ask(HERE, port));
    assert.match(answers.join(""), /^(?:abab|baba)$/);
  });

  it("counts the connections to a service, except those that another node counts", async () => {
    await using program = await serveTcp(THERE, (socket) => socket.end("up"));
    ingress.task("a", "web", "there", program.port);
    await follow();
    assert.equal((await plane.connections()).size, 0, "nobody asks for them");
    ingress.services.set("web", { ...ingress.services.get("web")!, counted: true });
    await follow();
    for (let i = 0; i < 3; i++) await ask(HERE, port);
    assert.deepEqual([...(await plane.connections())], [["web", 3]]);
    // A node with overlays answers the published port itself.
    await using kernel = await serveTcp(THERE, (socket) => socket.end("up"), port);
    ingress.node("there", THERE, "10.0.0.2/24").task("a", "web", "there");
    await follow();
    assert.equal(await ask(HERE, kernel.port), "up");
    assert.deepEqual([...(await plane.connections())], [["web", 3]]);
  });

  it("holds clients until a task serves, if configured, and refuses them after the timeout", async () => {
    const clock = new SimClock();
    await plane.close();
    plane = open(clock);
    const web = ingress.services.get("web")!;
    ingress.services.set("web", { ...web, holdsClients: true });
    await follow();
    const { heldClients } = plane;
    const waiting = [ask(HERE, port, "1"), ask(HERE, port, "2")];
    await eventually("they wait", () => plane.counts.open === 2 && heldClients.serviceIds.size > 0);
    await using program = await serveTcp(THERE, (socket) => socket.pipe(socket));
    ingress.task("a", "web", "there", program.port);
    await follow();
    assert.deepEqual(await Promise.all(waiting), ["1", "2"]);
    assert.equal(heldClients.serviceIds.size, 0);

    ingress.stop("a");
    await follow();
    const late = assert.rejects(ask(HERE, port), /ECONNRESET/);
    await eventually("it waits", () => heldClients.serviceIds.has("web"));
    await clock.advance(HOLD_MAX_MS);
    await late;
    assert.match(lines.join(""), /no task served within 60 s/);

    const stopped = ask(HERE, port);
    await eventually("it waits", () => heldClients.serviceIds.has("web"));
    ingress.services.set("web", web);
    await follow();
    assert.equal(await stopped, "");
  });

  it("forwards a half-close while the other direction continues", async () => {
    await using program = await serveTcp(THERE, (socket) => {
      const heard: Buffer[] = [];
      socket.on("data", (data: Buffer) => heard.push(data));
      socket.on("end", () => socket.end(`heard ${Buffer.concat(heard).toString()}`));
    });
    ingress.task("a", "web", "there", program.port);
    await follow();
    assert.equal(await ask(HERE, port, "all of it"), "heard all of it");
  });

  it("carries bulk data intact, with backpressure", async () => {
    const block = Buffer.from(new SeededRandom("data").bytes(1 << 20));
    const blocks = 32;
    let taken = 0;
    await using program = await serveTcp(THERE, (socket) => {
      const source = Readable.from(
        (function* () {
          for (; taken < blocks; taken++) yield block;
        })(),
      );
      pipeline(source, socket).catch(() => {});
    });
    ingress.task("a", "web", "there", program.port);
    await follow();
    const client = await dial(HERE, port);
    await once(client, "readable");
    const before = taken;
    const got = createHash("sha256");
    await pipeline(client, got);
    const sent = createHash("sha256");
    for (let i = 0; i < blocks; i++) sent.update(block);
    assert.equal(got.digest("hex"), sent.digest("hex"));
    assert.ok(before < blocks, "the program had to wait for the client");
  });

  it("tries the next task when one refuses, and closes the connection when none is left", async () => {
    await using program = await serveTcp(THERE, (socket) => socket.end("up"));
    const deaf = await reservePort();
    ingress.task("deaf", "web", "here", deaf).task("up", "web", "there", program.port);
    await follow();
    for (let i = 0; i < 4; i++) assert.equal(await ask(HERE, port), "up");
    ingress.stop("up");
    await follow();
    assert.equal(await ask(HERE, port), "");
    assert.equal(plane.counts.unreachable, 1);
    await eventually("nothing is open", () => plane.counts.open === 0);
  });

  for (const [who, other] of [
    ["the client", "the task"],
    ["the task", "the client"],
  ] as const) {
    it(`resets ${other}'s connection when ${who} resets its own`, async () => {
      await using program = await serveTcp(THERE, (socket) => socket.write("hello"));
      ingress.task("a", "web", "there", program.port);
      await follow();
      const client = await dial(HERE, port);
      await once(client, "data");
      const [task] = program.sockets as [Socket];
      const [from, to] = who === "the client" ? [client, task] : [task, client];
      const broken = once(to.resume(), "error") as Promise<[NodeJS.ErrnoException]>;
      from.resetAndDestroy();
      const [{ code }] = await broken;
      assert.equal(code, "ECONNRESET");
    });
  }

  it("sends the configured PROXY header first, unless another node has sent it", async () => {
    await using program = await serveTcp(THERE, (socket) => socket.pipe(socket));
    ingress.task("a", "web", "there", program.port);
    const clientPolicy = make("ClientPolicy", { proxyProtocol: ClientPolicyProxyProtocol.V1 });
    ingress.services.set("web", { ...ingress.services.get("web")!, clientPolicy });
    await follow();
    const own = new RegExp(`^PROXY TCP4 127.0.0.1 ${HERE} \\d+ ${port}\r\n(.*)$`);
    assert.equal(own.exec(await ask(HERE, port, "hello"))?.[1], "hello");
    const forwarded = `PROXY TCP4 192.0.2.1 ${THERE} 1234 ${port}\r\nhello`;
    assert.equal(await ask(HERE, port, forwarded), forwarded);
    // A client that waits for the server to speak first is not another node.
    const silent = await dial(HERE, port);
    const [header] = (await once(silent, "data")) as [Buffer];
    assert.match(header.toString(), own);
    silent.destroy();
  });

  it("refuses immediately if restricted to local tasks and there are none", async () => {
    await using mine = await serveTcp(HERE, (socket) => socket.end("mine"));
    await using other = await serveTcp(THERE, (socket) => socket.end("other"));
    ingress.task("mine", "web", "here", mine.port).task("other", "web", "there", other.port);
    const clientPolicy = make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL });
    ingress.services.set("web", { ...ingress.services.get("web")!, clientPolicy });
    await follow();
    for (let i = 0; i < 2; i++) assert.equal(await ask(HERE, port), "mine");
    ingress.stop("mine");
    await follow();
    await assert.rejects(ask(HERE, port), /ECONNREFUSED/);
  });

  it("keeps a draining task's connections, and sends it no new ones", async () => {
    await using old = await serveTcp(HERE, (socket) => socket.pipe(socket));
    await using young = await serveTcp(THERE, (socket) => socket.end("young"));
    ingress.task("old", "web", "here", old.port);
    await follow();
    const client = await dial(HERE, port);
    client.write("one");
    await once(client, "data");
    ingress.stop("old").task("young", "web", "there", young.port);
    await follow();
    for (let i = 0; i < 3; i++) assert.equal(await ask(HERE, port), "young");
    client.write("two");
    const [data] = (await once(client, "data")) as [Buffer];
    assert.equal(data.toString(), "two");
    client.destroy();
  });

  it("stops answering when a service is removed", async () => {
    await using program = await serveTcp(HERE, (socket) => socket.end("up"));
    ingress.task("a", "web", "here", program.port);
    await follow();
    assert.equal(await ask(HERE, port), "up");
    ingress.services.clear();
    await follow();
    await assert.rejects(ask(HERE, port), /ECONNREFUSED/);
  });

  it("reports a port in use, serves the others, and binds it when it is free", async () => {
    const other = await reservePort();
    await using program = await serveTcp(THERE, (socket) => socket.end("up"));
    const squatter = await serveTcp(HERE, (socket) => socket.end("mine"), port);
    ingress.service("api", other);
    ingress.task("a", "web", "there", program.port).task("b", "api", "there", program.port);
    await follow();
    assert.equal(await ask(HERE, other), "up");
    assert.equal(await ask(HERE, port), "mine");
    assert.equal(plane.counts.portTroubles, 1);
    const [trouble] = plane.portTroubles.list();
    assert.equal(trouble?.port, `${port}/tcp`);
    assert.match(trouble.reason, new RegExp(`another program uses it.*sport = :${port}`));
    assert.ok(lines.join("").includes(trouble.reason));
    await squatter[Symbol.asyncDispose]();
    await eventually("the port is served", () => plane.counts.portTroubles === 0);
    assert.equal(await ask(HERE, port), "up");
    assert.equal(lines.filter((line) => line.includes("does not serve")).length, 1);
  });

  describe("with a process whose target is the published port", () => {
    const joinAt = (state: TaskState, taskId: string): void => {
      const ports = ingress.services.get("web")?.ports ?? [];
      const endpoint = make("Endpoint", { ports });
      const status = make("TaskStatus", { state });
      plane.join(processTask(taskId, {}, { serviceId: "web", endpoint, status }));
    };
    const start = (taskId: string): void => joinAt(TaskState.STARTING, taskId);

    beforeEach(async () => {
      ingress.service("web", port, PortProtocol.TCP, port).task("a", "web", "here");
      await follow();
      assert.equal(await ask(HERE, port), "", "the proxy listens");
      joinAt(TaskState.PREPARING, "a");
      assert.equal(await ask(HERE, port), "", "the program may have to wait for its start");
      start("a");
    });

    it("yields the port to a program that listens on it, and reclaims it afterwards", async () => {
      await follow();
      await assert.rejects(ask(HERE, port), /ECONNREFUSED/, "its program may be slow");
      const program = await serveTcp(HERE, (socket) => socket.end("mine"), port);
      ingress.task("a", "web", "here", port);
      await follow();
      assert.equal(await ask(HERE, port), "mine");
      await using there = await serveTcp(THERE, (socket) => socket.end("there"));
      ingress.task("b", "web", "there", there.port);
      await follow();
      assert.equal(await ask(HERE, port), "mine");
      await program[Symbol.asyncDispose]();
      await follow();
      for (let i = 0; i < 3; i++) assert.equal(await ask(HERE, port), "there", "never itself");
      assert.doesNotMatch(lines.join(""), /does not answer/);
    });

    it("yields the port to a program of another node on the same machine", async () => {
      await using told = await serveTcp(THERE, (socket) => socket.end("told"));
      ingress.service("api", port, PortProtocol.TCP, port);
      ingress.services.delete("web");
      ingress.tasks.clear();
      ingress.task("b", "api", "there");
      await follow();
      await assert.rejects(ask(HERE, port), /ECONNREFUSED/);
      ingress.task("b", "api", "there", told.port);
      await follow();
      assert.equal(await ask(HERE, port), "told");
    });

    it("keeps the port if the service's programs listen on PORT", async () => {
      await using told = await serveTcp(HERE, (socket) => socket.end("told"));
      ingress.task("a", "web", "here", told.port);
      await follow();
      assert.equal(await ask(HERE, port), "told");
      ingress.task("b", "web", "here");
      await follow();
      start("b");
      assert.equal(await ask(HERE, port), "told", "nobody has to wait for the second");
      // An update may bring a program that listens on its target port, and fails while that is taken.
      ingress.tasks.delete("b");
      ingress.tasks.delete("a");
      await follow();
      ingress.task("c", "web", "here");
      await follow();
      start("c");
      await assert.rejects(ask(HERE, port), /ECONNREFUSED/);
    });
  });

  for (const name of ["TCP", "UDP"] as const)
    it(`does not loop a client between two nodes whose programs have exited, over ${name}`, async () => {
      const protocol = PortProtocol[name];
      plane = open(systemClock, 10);
      const other = open(systemClock, 10, "there");
      const client = createSocket("udp4");
      try {
        ingress.service("web", port, protocol, port);
        ingress.task("a", "web", "here", port).task("b", "web", "there", port);
        await Promise.all([follow(), other.follow(ingress.maps, DELTAS)]);
        if (protocol === PortProtocol.TCP) assert.equal(await ask(HERE, port), "");
        else client.send("hello", port, HERE);
        const sum = (count: "open" | "refused" | "unreachable"): number =>
          plane.counts[count] + other.counts[count];
        await eventually("it is given up", () => sum("unreachable") + sum("refused") > 0);
        assert.deepEqual([sum("unreachable"), sum("refused")], [1, 0]);
        await eventually("nothing is open", () => sum("open") === 0);
      } finally {
        client.close();
        await other.close();
      }
    });

  it("rejects clients beyond its limit, and reports that", async () => {
    plane = open(systemClock, 2);
    await using program = await serveTcp(THERE, (socket) => socket.write("hello"));
    ingress.task("a", "web", "there", program.port);
    await follow();
    const clients = [await dial(HERE, port), await dial(HERE, port)];
    await Promise.all(clients.map((client) => once(client, "data")));
    await assert.rejects(ask(HERE, port), /ECONNRESET/);
    assert.deepEqual([plane.counts.open, plane.counts.refused], [2, 1]);
    assert.match(lines.join(""), /refused: the limit of open connections is reached/);
    clients[0]?.resetAndDestroy();
    await eventually("there is room again", () => plane.counts.open === 1);
    const fourth = await dial(HERE, port);
    await once(fourth, "data");
    for (const client of [...clients, fourth]) client.destroy();
  });

  it("listens on all addresses if the node is reached from other machines", async () => {
    await using program = await serveTcp(THERE, (socket) => socket.end("up"));
    ingress.node("here", "192.0.2.1").task("a", "web", "there", program.port);
    await follow();
    // Connections are accepted and then closed: no task on another machine's loopback address can be reached.
    for (const address of [HERE, "127.0.0.1"]) assert.equal(await ask(address, port), "");
    ingress.node("here", HERE);
    await follow();
    assert.equal(await ask(HERE, port), "up");
    await assert.rejects(ask("127.0.0.1", port), /ECONNREFUSED/);
  });

  describe("for a port on certain addresses", () => {
    const [FIRST, SECOND] = ["127.0.70.8", "127.0.70.9"];
    const restrict = (...hostAddresses: readonly string[]): void => {
      const web = ingress.services.get("web")!;
      const ports = web.ports.map((one) => ({ ...one, hostAddresses }));
      ingress.services.set("web", { ...web, ports });
    };
    /** A task whose node has a port for it on 127.0.0.1. */
    const privateTask = (id: string, nodeId: string, nodePort: number): void => {
      const task = ingress.task(id, "web", nodeId, nodePort).tasks.get(id)!;
      const nodePorts = task.nodePorts.map((one) => ({ ...one, hostAddresses: ["127.0.0.1"] }));
      ingress.tasks.set(id, { ...task, nodePorts });
    };

    it("listens only on those addresses, and follows address changes", async () => {
      const clock = new SimClock();
      let address = FIRST;
      const interfaces = () => ({ eth1: [{ address } as NetworkInterfaceInfo] });
      const modules = { clock, random: new SeededRandom("proxy"), log: silentLog, interfaces };
      plane = new ProxyPlane({ nodeId: "here", lacks: "" }, modules);
      await using program = await serveTcp("127.0.0.1", (socket) => socket.end("up"));
      privateTask("a", "here", program.port);
      await follow();
      assert.equal(await ask(HERE, port), "up");
      restrict("eth1");
      await follow();
      assert.equal(await ask(FIRST, port), "up");
      for (const other of [HERE, SECOND]) await assert.rejects(ask(other, port), /ECONNREFUSED/);
      address = SECOND;
      await clock.advance(ADDRESSES_PERIOD_MS);
      assert.equal(await ask(SECOND, port), "up");
      await assert.rejects(ask(FIRST, port), /ECONNREFUSED/);
    });

    it("forwards to no other node, and reports that", async () => {
      restrict(FIRST);
      privateTask("a", "there", 1);
      ingress.node("kernel", "127.0.70.3", "10.0.0.2/24").task("b", "web", "kernel");
      await follow();
      await assert.rejects(ask(FIRST, port), /ECONNREFUSED/);
      assert.match(plane.portTroubles.list()[0]?.reason ?? "", /only forward it to local tasks/);
      privateTask("c", "here", 1);
      await follow();
      assert.deepEqual(plane.portTroubles.list(), []);
    });

    it("reports an address at which another program has the port, and serves the others", async () => {
      await using squatter = await serveTcp(FIRST, () => {}, port);
      restrict(FIRST, SECOND);
      await follow();
      assert.equal(await ask(SECOND, squatter.port), "");
      assert.match(plane.portTroubles.list()[0]?.reason ?? "", /another program uses it/);
    });
  });

  describe("over UDP", () => {
    let client: UdpSocket;

    const exchange = async (text: string, from = client): Promise<string> => {
      const answer = once(from, "message") as Promise<[Buffer]>;
      from.send(text, port, HERE);
      return (await answer)[0].toString();
    };

    beforeEach(() => {
      client = createSocket("udp4");
      ingress.service("web", port, PortProtocol.UDP);
    });

    afterEach(() => client.close());

    it("keeps a client with its task, and gives another client the next", async () => {
      await using a = await serveUdp(HERE, (text) => `a ${text}`);
      await using b = await serveUdp(THERE, (text) => `b ${text}`);
      ingress.task("a", "web", "here", a.port).task("b", "web", "there", b.port);
      await follow();
      const first = (await exchange("1")).split(" ")[0];
      assert.equal(await exchange("2"), `${first} 2`);
      const other = createSocket("udp4");
      assert.equal(await exchange("3", other), `${first === "a" ? "b" : "a"} 3`);
      other.close();
    });

    it("reaches a task that listens at every address of the machine", async () => {
      await using all = await serveUdp("0.0.0.0", () => "all");
      ingress.task("all", "web", "there", all.port);
      await follow();
      assert.equal(await exchange("1"), "all");
    });

    it("survives a datagram from port 0, which cannot be answered", async function () {
      const heard: string[] = [];
      await using a = await serveUdp(HERE, (text) => {
        heard.push(text);
        return text;
      });
      ingress.task("a", "web", "here", a.port);
      await follow();
      await sendFromPortZero(this, Buffer.from("nobody"), { address: HERE, port });
      assert.equal(await exchange("somebody"), "somebody");
      assert.deepEqual(heard, ["somebody"]);
    });

    it("resends a datagram that a task refused to the next task", async () => {
      await using up = await serveUdp(THERE, (text) => `up ${text}`);
      const deaf = await reservePort();
      ingress.task("deaf", "web", "here", deaf).task("up", "web", "there", up.port);
      await follow();
      const clients = [client, createSocket("udp4")];
      for (const one of clients) assert.equal(await exchange("hello", one), "up hello");
      clients[1]?.close();
    });

    it("picks another task when the client's task has ended", async () => {
      await using a = await serveUdp(HERE, () => "a");
      await using b = await serveUdp(THERE, () => "b");
      ingress.task("a", "web", "here", a.port);
      await follow();
      assert.equal(await exchange("1"), "a");
      ingress.stop("a").task("b", "web", "there", b.port);
      await follow();
      assert.equal(await exchange("2"), "a", "it is still there");
      ingress.tasks.delete("a");
      await follow();
      assert.equal(await exchange("3"), "b");
    });

    it("expires an idle client", async () => {
      const clock = new SimClock();
      plane = open(clock);
      await using a = await serveUdp(HERE, () => "a");
      ingress.task("a", "web", "here", a.port);
      await follow();
      await exchange("1");
      await clock.advance(UDP_IDLE_MS / 2);
      await exchange("2");
      await clock.advance(UDP_IDLE_MS - 1);
      assert.equal(plane.counts.open, 1);
      await clock.advance(1);
      assert.equal(plane.counts.open, 0);
    });
  });
});
