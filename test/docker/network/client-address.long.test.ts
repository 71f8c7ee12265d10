import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import {
  ClientPolicyExternalPolicy,
  ClientPolicyProxyProtocol,
  ClientPolicySessionAffinity,
  PortProtocol,
  type PortConfig,
} from "../../../proto/generated.ts";
import { assignBuckets, bucketOf } from "../../../worker/network/client-buckets.ts";
import { FABRIC_END } from "../../../worker/network/kernel/names.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import type { Answers } from "./peer-program.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

/** Port on which every task answers with the address of its client. */
const SEEN_PORT = 81;
/** Port on which a task echoes the first data that it receives. */
const ECHO_PORT = 82;
/** Published ports for those ports: of a service on two overlays, and of one that is only on `ingress`. */
const PORTS = { web: { tcp: 8080, udp: 5353 }, dns: { tcp: 8053, udp: 53 } } as const;

const local = make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL });
const withHeader = make("ClientPolicy", { proxyProtocol: ClientPolicyProxyProtocol.V1 });
const sticky = make("ClientPolicy", {
  sessionAffinity: ClientPolicySessionAffinity.CLIENT_ADDRESS,
});

describe("the client's address, on three hosts", () => {
  let fixture: NetworkFixture;
  const peers = new Map<string, Peer>();
  const red = new WrittenOverlay(1);
  const ingress = new WrittenOverlay(0, { ingress: true });
  const peer = (id: string): Peer => peers.get(id)!;

  const portsOf = (id: keyof typeof PORTS): readonly PortConfig[] => [
    make("PortConfig", { publishedPort: PORTS[id].tcp, targetPort: SEEN_PORT }),
    make("PortConfig", {
      publishedPort: PORTS[id].udp,
      targetPort: SEEN_PORT,
      protocol: PortProtocol.UDP,
    }),
  ];

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(3);
    for (const [node, { address, namespace }] of fixture.hosts.entries()) {
      for (const overlay of [red, ingress]) overlay.node(node, address);
      // Some distributions enable this: replies must arrive on the interface of the reverse path.
      await fixture.run(namespace, "sysctl", "-qw", "net.ipv4.conf.all.rp_filter=1");
    }
    red.service("web", { virtualIp: red.address(10) });
    ingress.service("web", { ports: portsOf("web"), clientPolicy: local });
    ingress.service("dns", { ports: portsOf("dns"), clientPolicy: local });
    ingress.task("dns0", { node: 0, address: 25, serviceId: "dns", onlyHere: true });
    for (const [id, node, address] of [
      ["web0", 0, 20],
      ["web1", 0, 21],
      ["web2", 1, 22],
    ] as const)
      for (const overlay of [red, ingress]) overlay.task(id, { node, address, serviceId: "web" });
    for (const node of [0, 1]) red.task(`client${node}`, { node, address: 30 + node });
    await fixture.tell(red, ingress);
    const start = async (id: string, ...overlays: readonly WrittenOverlay[]): Promise<void> => {
      const started = await fixture.start(id, ...overlays);
      await started.call("serve", { port: SEEN_PORT });
      peers.set(id, started);
    };
    await Promise.all([
      ...["web0", "web1", "web2"].map((id) => start(id, red, ingress)),
      ...["client0", "client1"].map((id) => start(id, red)),
      start("dns0", ingress),
    ]);
    await peer("dns0").call("serve", { port: ECHO_PORT, echoes: true });
  });

  after(() => fixture?.close());

  describe("when the kernel routes the connection", () => {
    it("is preserved through a virtual address to tasks on any host", async () => {
      const vip = { protocol: "tcp", address: red.address(10), port: SEEN_PORT } as const;
      const seen = await peer("client0").call("ask", { ...vip, times: 30 });
      assert.deepEqual(seen, { [red.address(30)]: 30 });
      const own = await peer("web0").call("ask", { ...vip, times: 30 });
      // A task that reaches itself sees the virtual address.
      assert.deepEqual(own, { [red.address(20)]: 20, [vip.address]: 10 });
    });

    for (const [id, protocol] of [
      ["web", "tcp"],
      ["dns", "tcp"],
      ["dns", "udp"],
    ] as const)
      it(`is preserved by published ${protocol} ports of ${id}, which route to local tasks`, async () => {
        const asked = { protocol, port: PORTS[id][protocol], times: 1 };
        const [address, , none] = fixture.hosts.map((host) => host.address);
        for (const [who, from, to, expected] of [
          ["somebody outside", fixture.outsider, address, fixture.lan.gateway],
          ["the host", fixture.host(0).peer, address, address],
          ["another host", fixture.host(2).peer, address, none],
          ["a task on another host", peer("client1"), address, fixture.host(1).address],
          ["the host, at its loopback,", fixture.host(0).peer, "127.0.0.1", ingress.address(1)],
          ["a task", peer("client0"), address, ingress.address(1)],
          ["a task of the service", peer(`${id}0`), address, ingress.address(1)],
          ["somebody outside", fixture.outsider, none, "ECONNREFUSED"],
        ] as const) {
          const seen = await from.call("ask", { ...asked, address: to! });
          assert.deepEqual(seen, { [expected!]: asked.times }, `${who} asks ${to}`);
        }
      });

    it("is masqueraded for a UDP program that may reply from another address", async () => {
      const { address } = fixture.host(0);
      const asked = { protocol: "udp", address, port: PORTS.web.udp, times: 4 } as const;
      assert.deepEqual(await fixture.outsider.call("ask", asked), { [ingress.address(1)]: 4 });
    });
  });

  describe("with any routing", () => {
    const ask = (from: Peer, address: string, port: number, times = 1): Promise<Answers> =>
      from.call("ask", { protocol: "tcp", address, port, times });

    it("is sent in the PROXY header if the service requests it, also for IPv6 clients", async () => {
      const ports = [make("PortConfig", { publishedPort: 8_025, targetPort: ECHO_PORT })];
      ingress.service("dns", { ports, clientPolicy: withHeader });
      await fixture.tell(red, ingress);
      const [own, , other] = fixture.hosts;
      const outside = fixture.lan.gateway;
      for (const [who, from, to, addresses] of [
        ["somebody outside", fixture.outsider, own!.address, `TCP4 ${outside} ${own!.address}`],
        ["somebody outside", fixture.outsider, other!.address, `TCP4 ${outside} ${other!.address}`],
        ["the host", own!.peer, "127.0.0.1", "TCP4 127.0.0.1 127.0.0.1"],
        ["an IPv6 client", own!.peer, "::1", "TCP6 ::1 ::1"],
        // The host knows no address of an overlay.
        ["a task", peer("client0"), own!.address, `TCP4 ${FABRIC_END.ip} ${own!.address}`],
      ] as const) {
        const [seen = ""] = Object.keys(await ask(from, to, 8_025));
        assert.match(seen, new RegExp(`^PROXY ${addresses} \\d+ 8025\r\n$`), `${who} asks ${to}`);
      }
      ingress.task("dns0", { node: 0, address: 25, serviceId: "dns", serves: false });
      await fixture.tell(red, ingress);
      assert.deepEqual(await ask(fixture.outsider, own!.address, 8_025), { ECONNREFUSED: 1 });
    });

    it("selects the same task for a client on every host", async () => {
      const ports = [make("PortConfig", { publishedPort: 8_000, targetPort: TASK_PORT })];
      // The switch has all these addresses.
      const clients = Array.from({ length: 20 }, (_, at) => fixture.lan.address(150 + at));
      const range = `${fixture.lan.address(117)}/25`;
      await fixture.run(fixture.lan.switch, "ip", "route", "add", "local", range, "dev", "lo");
      const answers = async (host: number): Promise<readonly string[]> => {
        const { address } = fixture.host(host);
        const asked = { protocol: "tcp", address, port: 8_000, times: 2 } as const;
        const all = clients.map((from) => fixture.outsider.call("ask", { ...asked, from }));
        return (await Promise.all(all)).map((tasks) => Object.keys(tasks).join(" and "));
      };
      const expected = (tasks: readonly string[]): readonly string[] => {
        const buckets = assignBuckets(tasks, (id) => id);
        return clients.map((client) => buckets[bucketOf(client)]!);
      };
      red.service("web", { virtualIp: red.address(10), clientPolicy: sticky });
      ingress.service("web", { ports, clientPolicy: sticky });
      await fixture.tell(red, ingress);
      const all = expected(["web0", "web1", "web2"]);
      for (const host of [0, 1, 2]) assert.deepEqual(await answers(host), all, `host ${host}`);
      for (const client of ["client0", "client1"]) {
        const tasks = await ask(peer(client), red.address(10), TASK_PORT, 6);
        assert.equal(Object.keys(tasks).length, 1, "a virtual address leads a client to one task");
      }
      ingress.task("web2", { node: 1, address: 22, serviceId: "web", serves: false });
      await fixture.tell(red, ingress);
      const left = await answers(2);
      assert.deepEqual(left, expected(["web0", "web1"]));
      for (const [at, task] of all.entries())
        if (task !== "web2") assert.equal(left[at], task, "only the clients of web2 move");
      ingress.task("web2", { node: 1, address: 22, serviceId: "web" });
      ingress.service("web", { ports, clientPolicy: local });
    });

    it("routes to local tasks round-robin, skipping draining ones", async () => {
      await fixture.tell(red, ingress);
      const names = (host: number): Promise<Answers> =>
        ask(fixture.outsider, fixture.host(host).address, 8_000, 10);
      assert.deepEqual([await names(0), await names(1)], [{ web0: 5, web1: 5 }, { web2: 10 }]);
      ingress.task("web1", { node: 0, address: 21, serviceId: "web", serves: false });
      await fixture.tell(red, ingress);
      assert.deepEqual(await names(0), { web0: 10 });
      ingress.task("web0", { node: 0, address: 20, serviceId: "web", serves: false });
      await fixture.tell(red, ingress);
      assert.deepEqual([await names(0), await names(1)], [{ ECONNREFUSED: 10 }, { web2: 10 }]);
      const { peer: own } = fixture.host(0);
      assert.deepEqual(await ask(own, "::1", 8_000), { ECONNREFUSED: 1 }, "an IPv6 client");
    });
  });
});
