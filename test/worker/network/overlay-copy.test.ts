import assert from "node:assert/strict";
import { SeededRandom } from "../../../lib/random.ts";
import { make } from "../../../proto/codec.ts";
import { PortProtocol, type OverlayChange } from "../../../proto/generated.ts";
import { planDevices } from "../../../worker/network/kernel/devices/device-plan.ts";
import { wantedVxlans, type Devices } from "../../../worker/network/kernel/devices/devices.ts";
import { IPV4 } from "../../../worker/network/kernel/family.ts";
import { localOverlay, type LocalOverlay } from "../../../worker/network/kernel/local-overlay.ts";
import { FABRIC_TABLE } from "../../../worker/network/kernel/nft/fabric-table.ts";
import { HOST_TABLE } from "../../../worker/network/kernel/nft/host-table.ts";
import { planRules } from "../../../worker/network/kernel/nft/rule-plan.ts";
import { OverlayCopy } from "../../../worker/network/kernel/overlay-copy.ts";
import type { Overlay } from "../../../worker/network/overlays.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

const SELF = "n0";
const UNDERLAY = { device: "eth0", mtu: 1_450, isLocal: true };
const STEPS = 300;

/** Everything that a data plane would do to get from one overlay to the other, in any order. */
function commands(before: LocalOverlay | null, after: LocalOverlay | null): readonly string[] {
  const devices = (overlay: LocalOverlay | null): Devices =>
    overlay ? wantedVxlans(overlay, UNDERLAY) : new Map();
  const { deleted, created, ip, bridge } = planDevices(devices(after), devices(before));
  const plans = [FABRIC_TABLE, HOST_TABLE].map((table) => {
    const [from, to] = [before, after].map((one) => (one ? table.rulesOf(one, IPV4) : undefined));
    return planRules(from, to);
  });
  const elements = plans
    .flatMap((plan) => [...plan.commands, ...plan.retired])
    .flatMap((line) => {
      const [, head = "", list] = /^((?:add|delete) element .*?) \{ (.*) \}$/.exec(line) ?? [];
      return list ? list.split(", ").map((element) => `${head} ${element}`) : line;
    });
  return [...deleted, ...created.flat(), ...ip, ...bridge, ...elements].toSorted();
}

function snapshotOf({ network, nodes, tasks, services }: Overlay): Overlay {
  return {
    network,
    nodes: new Map(nodes),
    tasks: new Map(tasks),
    services: new Map(services),
  };
}

describe("a data plane's copy of an overlay", () => {
  /** Changes one to three items, with addresses and ports that only one of them has. */
  function change(map: WrittenOverlay, random: SeededRandom): readonly OverlayChange[] {
    const changes: OverlayChange[] = [];
    const about = { removed: false, version: 0 };
    for (let left = 1 + random.int(3); left > 0; left--) {
      const at = random.int(8);
      const isGone = random.int(4) === 0;
      switch (random.int(4)) {
        case 0: {
          const nodeId = `n${1 + at}`;
          if (isGone) map.nodes.delete(nodeId);
          else map.node(1 + at, `192.168.0.${10 + at + random.int(2) * 100}`);
          changes.push({ ...about, item: "node", node: make("OverlayNode", { nodeId }) });
          break;
        }
        case 1: {
          const serviceId = `s${at}`;
          const port = { targetPort: 80, publishedPort: 8_000 + at, protocol: PortProtocol.UDP };
          const ports = random.int(2) === 0 ? [make("PortConfig", port)] : [];
          if (isGone) map.services.delete(serviceId);
          else map.service(serviceId, { virtualIp: map.address(10 + at), ports });
          const service = make("OverlayService", { serviceId });
          changes.push({ ...about, item: "service", service });
          break;
        }
        default: {
          const number = random.int(40);
          const taskId = `t${number}`;
          const [node, serves] = [random.int(9), random.int(3) > 0];
          const on = { node, address: 100 + number, serves, serviceId: `s${at}` };
          if (isGone) map.tasks.delete(taskId);
          else map.task(taskId, on);
          changes.push({ ...about, item: "task", task: make("OverlayTask", { taskId }) });
        }
      }
    }
    return changes;
  }

  for (const ingress of [false, true])
    it(`yields the same commands incrementally as a full comparison, on ${ingress ? "ingress" : "an overlay"}`, () => {
      const random = new SeededRandom("copy");
      const map = new WrittenOverlay(1, { ingress }).node(0, "192.168.0.9");
      const copy = new OverlayCopy(map, SELF);
      let found = 0;
      for (let step = 0; step < STEPS; step++) {
        const earlier = localOverlay(snapshotOf(map), SELF);
        const changes = change(map, random);
        const { before, after } = copy.follow(map, changes);
        const expected = commands(earlier, localOverlay(map, SELF));
        assert.deepEqual(commands(before, after), expected, `step ${step}`);
        assert.deepEqual(copy.local, localOverlay(snapshotOf(map), SELF));
        found += expected.length;
      }
      assert.ok(found > STEPS, "most changes lead to commands");
    });

  it("reports only the changed task's service, however many services there are", () => {
    const map = new WrittenOverlay(1).node(0, "192.168.0.10").node(1, "192.168.0.11");
    for (let at = 0; at < 50; at++)
      map
        .service(`s${at}`, { virtualIp: map.address(10 + at) })
        .task(`t${at}`, { node: at % 2, address: 100 + at, serviceId: `s${at}` });
    const copy = new OverlayCopy(map, SELF);
    map.task("t7", { node: 1, address: 107, serviceId: "s7", serves: false });
    const task = make("OverlayTask", { taskId: "t7" });
    const { after } = copy.follow(map, [{ removed: false, version: 2, item: "task", task }]);
    assert.deepEqual([...(after?.map.tasks.keys() ?? [])], ["t7"]);
    assert.deepEqual([...(after?.map.services.keys() ?? [])], ["s7"]);
  });

  it("must be rebuilt when the node's own address or the network changes", () => {
    const map = new WrittenOverlay(1).node(0, "192.168.0.10");
    const copy = new OverlayCopy(map, SELF);
    const about = { removed: false, version: 2 };
    const node = (nodeId: string): OverlayChange => {
      return { ...about, item: "node", node: make("OverlayNode", { nodeId }) };
    };
    const canFollow = (...changes: readonly OverlayChange[]): boolean =>
      copy.canFollow({ networkId: "net1", isWhole: false, changes });
    assert.ok(canFollow(node("n1")));
    assert.ok(!canFollow(node(SELF)));
    assert.ok(!canFollow({ ...about, item: "network", network: map.network }));
  });
});
