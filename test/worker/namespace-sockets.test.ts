import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { text } from "node:stream/consumers";
import { silentLog } from "../../lib/log.ts";
import { SeededRandom } from "../../lib/random.ts";
import { ClientPolicyProxyProtocol, PortProtocol } from "../../proto/generated.ts";
import { NamespaceSockets } from "../../worker/namespace-sockets.ts";
import { PortTroubles } from "../../worker/network/port-troubles.ts";
import { ServedPorts } from "../../worker/network/proxy/served-ports.ts";
import type { Sockets } from "../../worker/sockets.ts";
import { eventually } from "../fakes/eventually.ts";
import { ask, dial, OWN_ADDRESS, serveTcp, serveUdp } from "../fakes/loopback.ts";
import { reservePort } from "../fakes/reserve-port.ts";
import { SimClock } from "../fakes/sim-clock.ts";

const { signal } = new AbortController();
const host = OWN_ADDRESS;

/** Answers in capitals when the client has closed its direction. */
function shout(socket: Socket): void {
  let heard = "";
  socket
    .on("data", (data) => (heard += String(data)))
    .on("end", () => socket.end(heard.toUpperCase()));
}

describe("sockets that a helper opens", () => {
  const clock = new SimClock();
  let ends = 0;
  const sockets = new NamespaceSockets([], clock, () => ends++);
  after(() => sockets.close());

  it("connect, and support half-close", async () => {
    await using program = await serveTcp(host, shout);
    const socket = await sockets.connect({ host, port: program.port }, signal);
    assert.equal(await text(socket.end("hello")), "HELLO");
  });

  it("lose no data that the server sends immediately, and stay writable after its EOF", async () => {
    let heard = "";
    await using program = await serveTcp(host, (socket) =>
      socket.end("first").on("data", (data) => (heard += String(data))),
    );
    const socket = await sockets.connect({ host, port: program.port }, signal);
    let said = "";
    await once(
      socket.on("data", (data) => (said += String(data))),
      "end",
    );
    socket.end("late");
    assert.equal(said, "first");
    await eventually("the server has heard it", () => heard === "late");
  });

  it("fail with the system's error", async () => {
    await assert.rejects(sockets.connect({ host, port: await reservePort() }, signal), {
      code: "ECONNREFUSED",
    });
    await using program = await serveTcp(host, shout);
    await assert.rejects(sockets.listen({ host, port: program.port }), { code: "EADDRINUSE" });
  });

  it("are closed if they arrive after the caller has given up", async () => {
    await using program = await serveTcp(host, (socket) => socket.resume());
    const attempt = new AbortController();
    const connecting = sockets.connect({ host, port: program.port }, attempt.signal);
    attempt.abort(new Error("given up"));
    await assert.rejects(connecting, /given up/);
    await eventually("it has ended", () => program.sockets[0]?.readableEnded === true);
  });

  it("are unavailable if the namespace cannot be entered", async () => {
    for (const enter of ["false", "/no/such/program"])
      await assert.rejects(new NamespaceSockets([enter], clock).udp("udp4"), {
        code: "unavailable",
      });
  });

  describe("for a relayed port", () => {
    /** What was asked of the helper. */
    let opened: string[];
    let served: ServedPorts;
    const upstream: Sockets = {
      connect: (to, abort) => (opened.push(`tcp ${to.port}`), sockets.connect(to, abort)),
      udp: (type) => (opened.push(type), sockets.udp(type)),
    };

    beforeEach(() => {
      opened = [];
      const programs = { follow: () => {}, isAwaited: () => false, isOwn: () => false };
      const modules = {
        clock,
        random: new SeededRandom(1),
        log: silentLog,
        troubles: new PortTroubles(),
        programs,
        upstream,
      };
      served = new ServedPorts({ nodeId: "n0" }, modules);
    });
    afterEach(() => served.close());

    /** Publishes a port with a task at each of `ports`. */
    async function publish(protocol: PortProtocol, ...ports: readonly number[]): Promise<number> {
      const targets = ports.map((port) => ({
        taskId: `t${port}`,
        host,
        port,
        mayReturn: false,
        isCountedThere: false,
      }));
      const policy = {
        header: ClientPolicyProxyProtocol.NONE,
        isSticky: false,
        holdsClients: false,
      };
      const port = await reservePort();
      await served.serve(
        [{ serviceId: "web", protocol, port, hosts: null, targets, ...policy }],
        undefined,
        host,
      );
      return port;
    }

    it("carry TCP in both directions, to a task that accepts", async () => {
      await using program = await serveTcp(host, shout);
      const closed = await reservePort();
      const port = await publish(PortProtocol.TCP, closed, program.port);
      for (const size of [1, 1 << 20])
        assert.ok((await ask(host, port, "a".repeat(size))) === "A".repeat(size));
      assert.deepEqual(new Set(opened), new Set([`tcp ${closed}`, `tcp ${program.port}`]));
    });

    it("pass on a client's reset", async () => {
      await using program = await serveTcp(host, (socket) => socket.resume().write("hello"));
      const client = await dial(host, await publish(PortProtocol.TCP, program.port));
      await once(client, "data");
      client.resetAndDestroy();
      await eventually(
        "both are closed",
        () => program.sockets[0]?.destroyed === true && served.counts.open === 0,
      );
    });

    it("carry a client's datagrams through one socket, including those that arrive before it is open", async () => {
      await using program = await serveUdp("0.0.0.0", (data) => data.toUpperCase());
      const port = await publish(PortProtocol.UDP, program.port);
      const client = createSocket("udp4");
      try {
        const answers: string[] = [];
        client.on("message", (data) => answers.push(String(data)));
        for (const data of ["a", "b", "c"]) client.send(data, port, host);
        await eventually("all are answered", () => answers.length === 3);
        assert.deepEqual([answers.toSorted(), opened], [["A", "B", "C"], ["udp4"]]);
      } finally {
        client.close();
      }
    });
  });

  it("stay open when the idle helper exits, and the next request starts a new helper", async () => {
    const server = await sockets.listen({ host, port: 0 });
    try {
      server.on("connection", (socket) => socket.end("still here"));
      const before = ends;
      await clock.advance(30_000);
      assert.equal(ends, before + 1);
      const { port } = server.address() as AddressInfo;
      assert.equal(await text(await sockets.connect({ host, port }, signal)), "still here");
    } finally {
      server.close();
    }
  });
});
