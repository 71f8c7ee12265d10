import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { make } from "../../../proto/codec.ts";
import { ClientPolicyExternalPolicy, PortProtocol } from "../../../proto/generated.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";
import { followMovingTask, MOVING } from "./moving-task.ts";

const HOSTS = [0, 1, 2];
/** Port on which a task answers with the address of its client. */
const SEEN_PORT = 81;
const WEB = { tcp: 8_080, udp: 5_353 } as const;
const EVENLY = { web0: 10, web1: 10, web2: 10 };
const thirty = { times: 30, parallel: 3 };
const once = { times: 1 };

/** The overlays run between the hosts' IPv6 addresses; clients use both IP versions. */
describe("the kernel's data plane, with IPv6", () => {
  let fixture: NetworkFixture;
  const webs: Peer[] = [];
  const clients: Peer[] = [];
  const dual = (number: number, fields: object = {}): WrittenOverlay => {
    const subnets = [`10.0.${number}.0/24`, `fd00:${number}::/64`];
    return new WrittenOverlay(number, { subnets, ...fields });
  };
  const red = dual(1);
  const blue = dual(2);
  const inner = dual(3, { internal: true });
  const ingress = dual(9, { ingress: true });
  const overlays = [red, blue, inner, ingress];
  const client = (number: number): Peer => clients[number]!;

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length, undefined, { ipv4: true, ipv6: true });
    const tcp = make("PortConfig", { publishedPort: WEB.tcp, targetPort: TASK_PORT });
    const udp = make("PortConfig", {
      publishedPort: WEB.udp,
      targetPort: TASK_PORT,
      protocol: PortProtocol.UDP,
    });
    red.service("web", { virtualIp: red.address(100), virtualIpv6: red.ipv6(100) });
    red.service("empty", { virtualIp: red.address(101), virtualIpv6: red.ipv6(101) });
    ingress.service("web", { ports: [tcp, udp] });
    for (const node of HOSTS) {
      for (const overlay of overlays) overlay.node(node, fixture.host(node).ipv6);
      red.task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
      ingress.task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
      red.task(`client${node}`, { node, address: 30 + node });
    }
    blue.task("blue0", { node: 0, address: 20 });
    for (const node of [0, 1]) inner.task(`inner${node}`, { node, address: 20 + node });
    await fixture.tell(...overlays);
    webs.push(
      ...(await Promise.all(HOSTS.map((node) => fixture.start(`web${node}`, red, ingress)))),
    );
    clients.push(
      ...(await Promise.all(HOSTS.map((node) => fixture.start(`client${node}`, red)))),
      await fixture.start("blue0", blue),
      await fixture.start("inner0", inner),
      await fixture.start("inner1", inner),
    );
  });

  after(() => fixture?.close());

  it("connects tasks on any two hosts over IPv4 and IPv6", async () => {
    for (const from of HOSTS)
      for (const to of HOSTS)
        for (const address of [red.address(20 + to), red.ipv6(20 + to)]) {
          const target = { protocol: "tcp", address, port: TASK_PORT, ...once } as const;
          const answers = await client(from).call("ask", target);
          assert.deepEqual(answers, { [`web${to}`]: 1 }, `${from} asks ${address}`);
        }
  });

  it("spreads connections to a virtual address evenly, and refuses them where no task serves", async () => {
    const web = { address: red.ipv6(100), port: TASK_PORT };
    for (const protocol of ["tcp", "udp"] as const)
      assert.deepEqual(await client(1).call("ask", { ...web, protocol, ...thirty }), EVENLY);
    const empty = { protocol: "tcp", address: red.ipv6(101), port: TASK_PORT, ...once } as const;
    assert.deepEqual(await client(1).call("ask", empty), { ECONNREFUSED: 1 });
  });

  it("answers published ports on every host, for IPv4 and IPv6 clients", async () => {
    for (const { address, ipv6 } of fixture.hosts)
      for (const to of [address, ipv6])
        for (const protocol of ["tcp", "udp"] as const) {
          const asked = { protocol, address: to, port: WEB[protocol], ...thirty };
          assert.deepEqual(await fixture.outsider.call("ask", asked), EVENLY, `${protocol} ${to}`);
        }
    const { peer, ipv6 } = fixture.host(0);
    for (const address of ["::1", ipv6]) {
      const own = { protocol: "tcp", address, port: WEB.tcp, ...thirty } as const;
      assert.deepEqual(await peer.call("ask", own), EVENLY, address);
    }
  });

  it("preserves the client's address when a host routes only to local tasks", async () => {
    const clientPolicy = make("ClientPolicy", { externalPolicy: ClientPolicyExternalPolicy.LOCAL });
    const ports = [make("PortConfig", { publishedPort: 8_081, targetPort: SEEN_PORT })];
    ingress.service("seen", { ports, clientPolicy });
    ingress.task("seen", { node: 0, address: 20, serviceId: "seen" });
    await webs[0]!.call("serve", { port: SEEN_PORT });
    await fixture.tell(...overlays);
    const seen = (address: string) =>
      fixture.outsider.call("ask", { protocol: "tcp", address, port: 8_081, ...once });
    assert.deepEqual(await seen(fixture.host(0).ipv6), { [fixture.lan.ipv6(-10)]: 1 });
    assert.deepEqual(await seen(fixture.host(1).ipv6), { ECONNREFUSED: 1 });
    ingress.tasks.delete("seen");
    ingress.services.delete("seen");
  });

  it("isolates overlays from each other, and internal ones from everything", async () => {
    const reached = async (from: Peer, address: string): Promise<boolean> => {
      const target = { protocol: "tcp", address, port: TASK_PORT, ...once } as const;
      const [answer = ""] = Object.keys(await from.call("ask", target));
      return /^(?:web\d|inner\d|world)$/.test(answer);
    };
    await fixture.outsider.call("serve", { name: "world", port: TASK_PORT });
    const world = fixture.lan.ipv6(-10);
    assert.ok(await reached(client(3), world), "a task reaches the world");
    assert.ok(await reached(client(4), inner.ipv6(21)), "a task reaches another of its overlay");
    assert.ok(!(await reached(client(3), red.ipv6(20))), "blue reaches red");
    assert.ok(!(await reached(client(4), world)), "inner reaches the world");
  });

  it("routes to an address immediately after it moves to another host", async () => {
    const target = { protocol: "tcp", address: red.ipv6(MOVING), port: TASK_PORT } as const;
    await followMovingTask(fixture, overlays, [client(1), client(2)], target);
  });

  it("connects the tasks of an added subnet too", async () => {
    const added = "10.0.8.0/24";
    red.grow(8);
    for (const node of HOSTS)
      red.task(`added${node}`, { node, address: 20 + node, subnet: added, serviceId: "added" });
    red.service("added", { virtualIp: red.address(10, added), virtualIpv6: red.ipv6(10, added) });
    await fixture.tell(...overlays);
    const peers = await Promise.all(HOSTS.map((node) => fixture.start(`added${node}`, red)));
    const ask = (from: Peer, address: string, times = 1) =>
      from.call("ask", { protocol: "tcp", address, port: TASK_PORT, times });
    for (const from of HOSTS)
      for (const to of HOSTS) {
        const [own, other] = [red.ipv6(20 + to, added), red.ipv6(20 + to)];
        await eventually(`a task on ${from} reaches ${own}`, async () =>
          isDeepStrictEqual(await ask(client(from), own), { [`added${to}`]: 1 }),
        );
        assert.deepEqual(await ask(peers[from]!, own), { [`added${to}`]: 1 }, `${from} to ${own}`);
        assert.deepEqual(
          await ask(peers[from]!, other),
          { [`web${to}`]: 1 },
          `${from} to ${other}`,
        );
      }
    assert.deepEqual(await ask(peers[0]!, red.ipv6(100), 30), EVENLY);
    for (const from of [peers[0]!, client(0)])
      assert.deepEqual(await ask(from, red.ipv6(10, added), 3), {
        added0: 1,
        added1: 1,
        added2: 1,
      });
    await fixture.outsider.call("serve", { name: "outside", port: 82 });
    const outside = { protocol: "tcp", address: fixture.lan.ipv6(-10), port: 82, ...once } as const;
    assert.deepEqual(await peers[1]!.call("ask", outside), { outside: 1 });
  });

  it("resets connections to a task that is gone", async () => {
    const held = { protocol: "tcp", address: red.ipv6(100), port: TASK_PORT } as const;
    const all = await Promise.all(HOSTS.map(() => client(1).call("hold", held)));
    const { id } = all.find(({ name }) => name === "web2")!;
    await fixture.kill("web2");
    for (const overlay of [red, ingress]) overlay.tasks.delete("web2");
    await fixture.tell(...overlays);
    assert.equal(await client(1).call("say", { id }), "ECONNRESET");
  });

  it("needed no repairs", async () => {
    for (const { plane } of fixture.hosts) {
      await plane.call("examine", { isRepair: true });
      assert.deepEqual(await plane.call("repairs", undefined), []);
    }
  });
});
