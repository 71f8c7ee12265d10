import assert from "node:assert/strict";
import { isDeepStrictEqual } from "node:util";
import { MTU_OPTION } from "../../../model/overlay.ts";
import { eventually } from "../../fakes/eventually.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { needOverlays, NetworkFixture, TASK_PORT, type Peer } from "./fixture.ts";

const HOSTS = [0, 1];
const ADDED = "10.0.9.0/24";

describe("overlays that change while tasks run on them", () => {
  let fixture: NetworkFixture;
  const red = new WrittenOverlay(1);
  const inner = new WrittenOverlay(2, { internal: true, vxlanPort: 4_790 });
  const blue = new WrittenOverlay(3);
  const overlays = [red, inner, blue];
  const peers = new Map<string, Peer>();

  const start = async (id: string, ...on: readonly WrittenOverlay[]): Promise<void> => {
    peers.set(id, await fixture.start(id, ...on));
  };
  /** Which task answers a client task at an address. */
  const ask = (from: string, address: string, times = 1) =>
    peers.get(from)!.call("ask", { protocol: "tcp", address, port: TASK_PORT, times });
  const reaches = (from: string, to: string, address: string): Promise<boolean> =>
    eventually(`${from} reaches ${to}`, async () => (await ask(from, address))[to] === 1);

  before(async function () {
    await needOverlays(this);
    fixture = await NetworkFixture.open(HOSTS.length);
    for (const node of HOSTS) {
      for (const overlay of overlays) overlay.node(node, fixture.host(node).address);
      red.task(`old${node}`, { node, address: 20 + node });
      blue.task(`old${node}`, { node, address: 20 + node });
      inner.task(`hidden${node}`, { node, address: 20 + node });
    }
    await fixture.tell(...overlays);
    for (const node of HOSTS) {
      // The default route of these tasks leads to blue.
      await start(`old${node}`, blue, red);
      await start(`hidden${node}`, inner);
    }
  });

  after(() => fixture?.close());

  it("connect the tasks of an added subnet without interrupting traffic", async () => {
    const target = { protocol: "tcp", address: red.address(21), port: TASK_PORT } as const;
    const { id } = await peers.get("old0")!.call("hold", target);
    red.grow(9).service("new", { virtualIp: red.address(10, ADDED) });
    inner.grow(8);
    for (const node of HOSTS) {
      const subnet = { node, address: 30 + node };
      red.task(`new${node}`, { ...subnet, subnet: ADDED, serviceId: "new" });
      inner.task(`hidden-new${node}`, { ...subnet, subnet: "10.0.8.0/24" });
    }
    await fixture.tell(...overlays);
    for (const node of HOSTS) {
      await start(`new${node}`, red);
      await start(`hidden-new${node}`, inner);
    }
    for (const from of HOSTS)
      for (const to of HOSTS) {
        await reaches(`old${from}`, `new${to}`, red.address(30 + to, ADDED));
        await reaches(`new${from}`, `old${to}`, red.address(20 + to));
        await reaches(`new${from}`, `new${to}`, red.address(30 + to, ADDED));
        await reaches(`hidden${from}`, `hidden-new${to}`, inner.address(30 + to, "10.0.8.0/24"));
        await reaches(`hidden-new${from}`, `hidden${to}`, inner.address(20 + to));
      }
    assert.equal(await peers.get("old0")!.call("say", { id }), "still there");
  });

  it("route from every subnet to virtual addresses in any subnet", async () => {
    const evenly = { new0: 5, new1: 5 };
    for (const from of ["old0", "old1", "new0", "new1"])
      assert.deepEqual(await ask(from, red.address(10, ADDED), 10), evenly, from);
    red.service("old", { virtualIp: red.address(11) });
    red.task("old0", { node: 0, address: 20, serviceId: "old" });
    await fixture.tell(...overlays);
    for (const from of ["old0", "old1", "new0", "new1"])
      assert.deepEqual(await ask(from, red.address(11), 4), { old0: 4 }, from);
  });

  it("stay isolated in the added subnets too", async () => {
    const apart = [
      ["hidden0", red.address(30, ADDED)],
      ["hidden-new0", red.address(31, ADDED)],
      ["new0", inner.address(30, "10.0.8.0/24")],
      ["new0", blue.address(21)],
      ["hidden-new0", fixture.lan.address(-10)],
    ] as const;
    const pings = apart.map(([task, address]) => fixture.pings(task, address));
    assert.deepEqual(
      await Promise.all(pings),
      apart.map(() => false),
    );
    assert.ok(await fixture.pings("new0", fixture.lan.address(-10)), "a task reaches the world");
  });

  it("use an MTU that all their nodes support, or the configured one", async () => {
    const become = (task: string, ...mtus: readonly number[]) =>
      eventually(`${task} has an MTU of ${mtus.join()}`, async () =>
        isDeepStrictEqual(await fixture.mtusOf(task), mtus),
      );
    assert.deepEqual(await fixture.mtusOf("old0"), [1_450, 1_450]);
    await fixture.run(fixture.host(1).namespace, "ip", "link", "set", "eth0", "mtu", "1400");
    await become("old1", 1_350, 1_350);
    // The managers tell the other nodes.
    const { nodes } = red;
    nodes.set("n1", { ...nodes.get("n1")!, mtu: 1_400 });
    await fixture.tell(...overlays);
    await become("old0", 1_450, 1_350);
    await become("new0", 1_350);
    red.network = { ...red.network, options: { [MTU_OPTION]: "1300" } };
    await fixture.tell(...overlays);
    await become("old0", 1_450, 1_300);
    assert.deepEqual(await ask("old0", red.address(21)), { old1: 1 });
  });

  it("needed no repairs", async () => {
    for (const { plane } of fixture.hosts) {
      await plane.call("examine", { isRepair: true });
      assert.deepEqual(await plane.call("repairs", undefined), []);
    }
  });
});
