import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { make } from "../../../proto/codec.ts";
import { findMarked } from "../../../worker/runtime/proc.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT } from "./fixture.ts";

const SERVICES = 200;
const ROUNDS = 50;
/** Much shorter than the life of a tracked connection. */
const END_MS = 10_000;

/** All state that a data plane could have left on a host. */
const TRACES = [
  ["nft", "list", "ruleset"],
  ["ip", "-brief", "link"],
  ["ip", "-4", "-brief", "address"],
  ["ip", "-6", "-brief", "address", "show", "scope", "global"],
  ["ip", "neigh", "show", "nud", "permanent"],
  ["ip", "neigh", "show", "proxy"],
  ["ip", "-4", "route", "show", "table", "all"],
  ["conntrack", "-L", "-f", "ipv6"],
  ["conntrack", "-L"],
];

describe("the kernel's data plane, on a host", () => {
  let fixture: NetworkFixture;
  const traces = async (): Promise<readonly string[]> => {
    const { namespace, settings } = fixture.host(0);
    const processes = (await findMarked(settings.dir)).map(({ pid }) => pid).join();
    const all = TRACES.map((command) => fixture.run(namespace, ...command));
    return [processes, ...(await Promise.all(all))];
  };
  const inFabric = (...command: readonly string[]): Promise<string> =>
    fixture.inFabric(0, ...command);
  /** Processes take a moment to end. */
  const nothingIsLeft = async (before: readonly string[]): Promise<void> => {
    const isEqual = async (): Promise<boolean> => isDeepStrictEqual(await traces(), before);
    await eventually("nothing is left", isEqual, END_MS).catch(async () =>
      assert.deepEqual(await traces(), before),
    );
  };

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(1, undefined, { ipv4: true, ipv6: true });
  });

  after(() => fixture?.close());

  it("touches nothing until an overlay is in use there", async () => {
    const { namespace } = fixture.host(0);
    const forwarding = ["cat", "/proc/sys/net/ipv4/ip_forward"];
    await fixture.run(namespace, "sh", "-c", "echo 0 > /proc/sys/net/ipv4/ip_forward");
    const before = await traces();
    await fixture.tell();
    // The node has the network's map, but no address on it.
    const unused = new WrittenOverlay(1);
    unused.nodes.set("n0", make("OverlayNode", { nodeId: "n0" }));
    await fixture.tell(unused);
    assert.deepEqual(await traces(), before);
    assert.equal(await fixture.run(namespace, ...forwarding), "0\n");
  });

  it("acknowledges a change that the kernel rejected once it is repaired, or after a timeout", async () => {
    const { namespace, address, plane } = fixture.host(0);
    // The kernel allows only one VXLAN interface per id, so the node's own is created when this one is gone.
    const take = async (id: string): Promise<void> => {
      const port = ["foreign0", "type", "vxlan", "id", id, "dstport", "4789"];
      await fixture.run(namespace, "ip", "link", "add", ...port);
    };
    const giveBack = (): Promise<string> => fixture.run(namespace, "ip", "link", "del", "foreign0");
    const has = async (device: string): Promise<boolean> =>
      (await inFabric("ip", "-brief", "link")).includes(device);
    const table = (): Promise<string> => inFabric("nft", "list", "table", "ip", "skep");
    const [late, never] = [5, 6].map((number) => new WrittenOverlay(number).node(0, address));
    assert.ok(late && never);
    await take("4101");
    let isTold = false;
    const told = fixture.tell(late).then(() => (isTold = true));
    await eventually("its rules are there", async () =>
      (await table().catch(() => "")).includes("10.0.5.1"),
    );
    assert.deepEqual([await has("ovvx4101"), isTold], [false, false]);
    await giveBack();
    await told;
    assert.equal(await has("ovvx4101"), true);

    await take("4102");
    await fixture.tell(late, never);
    assert.equal(await has("ovvx4102"), false);
    // Later changes do not wait for it again, and the other network keeps working.
    late.service("more", { virtualIp: late.address(12) });
    const maps = new Map([late, never].map((one) => [one.network.id, one]));
    const deltas = [{ networkId: late.network.id, isWhole: true, changes: [] }];
    await plane.call("follow", { maps, deltas });
    assert.equal(await has("ovvx4102"), false);
    assert.match(await table(), /service-4101-10\.0\.5\.12/);
    await giveBack();
    await fixture.tell();
  });

  it("counts a repair that the kernel rejected at first", async () => {
    const { address, plane } = fixture.host(0);
    await fixture.tell(new WrittenOverlay(1).node(0, address));
    // Under another name, the interface still holds the overlay's id.
    const rename = "ip link set ovvx4097 down && ip link set ovvx4097 name foreign0";
    await inFabric("sh", "-c", rename);
    await plane.call("examine", { isRepair: true });
    const before = await plane.call("repaired", undefined);
    await inFabric("ip", "link", "del", "foreign0");
    await plane.call("examine", { isRepair: true });
    assert.ok((await plane.call("repaired", undefined)) > before);
    await fixture.tell();
  });

  it("repairs a rule that was replaced externally", async () => {
    const { address, plane } = fixture.host(0);
    await fixture.tell(new WrittenOverlay(1).node(0, address));
    const list = (): Promise<string> =>
      inFabric("nft", "-a", "list", "chain", "ip", "skep", "filter-forward");
    const [, handle = ""] = /\tdrop # handle (\d+)/.exec(await list()) ?? [];
    const before = await plane.call("repaired", undefined);
    const chain = ["ip", "skep", "filter-forward"];
    const other = ["handle", handle, "accept"];
    await inFabric("nft", "replace", "rule", ...chain, ...other);
    await eventually("it is repaired", async () => /\tdrop #/.test(await list()));
    await eventually("it is counted", async () => {
      return (await plane.call("repaired", undefined)) === before + 1;
    });
    await fixture.tell();
  });

  it("reserves a published port against other programs, and also answers it over IPv6", async () => {
    const { address, peer } = fixture.host(0);
    const overlay = new WrittenOverlay(0, { ingress: true }).node(0, address);
    const ports = [make("PortConfig", { targetPort: TASK_PORT, publishedPort: 8_080 })];
    overlay.service("web", { ports }).task("web", { node: 0, address: 20, serviceId: "web" });
    await fixture.tell(overlay);
    await fixture.start("web", overlay);
    await assert.rejects(peer.call("serve", { name: "other", port: 8_080 }), /EADDRINUSE/);
    for (const asked of ["127.0.0.1", "::1"]) {
      const target = { protocol: "tcp", address: asked, port: 8_080, times: 2 } as const;
      assert.deepEqual(await peer.call("ask", target), { web: 2 }, asked);
    }
    await fixture.kill("web");
    await fixture.tell();
  });

  it("fully cleans up an IPv6 overlay", async () => {
    const before = await traces();
    const { address, ipv6, peer, plane } = fixture.host(0);
    const dual = (number: number, fields: object): WrittenOverlay => {
      const subnets = [`10.0.${number}.0/24`, `fd00:${number}::/64`];
      return new WrittenOverlay(number, { subnets, ...fields })
        .node(0, address)
        .task("web", { node: 0, address: 20, serviceId: "web" });
    };
    const red = dual(1, {}).service("web", { virtualIp: "10.0.1.9", virtualIpv6: "fd00:1::9" });
    const ports = [make("PortConfig", { targetPort: TASK_PORT, publishedPort: 8_080 })];
    const ingress = dual(2, { ingress: true }).service("web", { ports });
    await fixture.tell(red, ingress);
    const web = await fixture.start("web", red, ingress);
    const asked = { protocol: "tcp", times: 2 } as const;
    const virtual = { ...asked, address: "fd00:1::9", port: TASK_PORT };
    assert.deepEqual(await web.call("ask", virtual), { web: 2 });
    const published = { ...asked, address: ipv6, port: 8_080 };
    assert.deepEqual(await peer.call("ask", published), { web: 2 });
    await fixture.kill("web");
    await plane.call("clear", undefined);
    await nothingIsLeft(before);
  });

  it(`leaves nothing behind after creating and removing ${SERVICES} services ${ROUNDS} times`, async () => {
    const before = await traces();
    const overlay = new WrittenOverlay(1).node(0, fixture.host(0).address);
    const ingress = new WrittenOverlay(0, { ingress: true }).node(0, fixture.host(0).address);
    overlay.task("web", { node: 0, address: 250, serviceId: "web" });
    overlay.service("web", { virtualIp: overlay.address(251) });
    await fixture.tell(overlay, ingress);
    const target = { protocol: "tcp", address: overlay.address(251), port: TASK_PORT } as const;
    const client = await fixture.start("web", overlay);
    /** Without the tracked connections. */
    const settings = async (): Promise<readonly string[]> => [
      ...(await traces()).slice(0, -1),
      ...(await Promise.all(TRACES.slice(0, -1).map((command) => inFabric(...command)))),
    ];
    const idle = await settings();
    for (let round = 0; round < ROUNDS; round++) {
      for (let at = 2; at < SERVICES + 2; at++) {
        const serviceId = `service${at}`;
        const ports = [make("PortConfig", { targetPort: 80, publishedPort: 30_000 + at })];
        overlay.service(serviceId, { virtualIp: overlay.address(at) });
        ingress.service(serviceId, { ports });
        ingress.task(serviceId, { node: 0, address: at, serviceId });
      }
      await fixture.tell(overlay, ingress);
      for (const { services, tasks } of [overlay, ingress])
        for (const id of [...services.keys()].filter((one) => one !== "web"))
          for (const map of [services, tasks]) map.delete(id);
      await fixture.tell(overlay, ingress);
    }
    assert.deepEqual(await client.call("ask", { ...target, times: 5 }), { web: 5 });
    // The chains of the last overlays are deleted with the next change.
    await fixture.tell(overlay, ingress);
    assert.deepEqual(await settings(), idle);
    await fixture.kill("web");
    await fixture.host(0).plane.call("clear", undefined);
    await nothingIsLeft(before);
  }).timeout(180_000);
});
