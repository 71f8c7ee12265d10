import assert from "node:assert/strict";
import { Detours, type RoutedMaps } from "../../../worker/network/detours.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

function cluster(): WrittenOverlay {
  const overlay = new WrittenOverlay(1);
  for (const node of [0, 1, 2])
    overlay
      .node(node, `192.0.2.${node + 1}`)
      .task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
  return overlay.task("db", { node: 2, address: 30, serviceId: "db" });
}

const route = (detours: Detours, overlay: WrittenOverlay, ...silent: string[]): RoutedMaps =>
  detours.route(
    { maps: new Map([["net1", overlay]]), deltas: [] },
    silent.map((nodeId) => ({ networkId: "net1", nodeId })),
  );
const serving = ({ maps }: RoutedMaps): readonly string[] =>
  [...maps.get("net1")!.tasks.values()].filter((t) => t.serves).map((t) => t.taskId);
const changed = ({ deltas }: RoutedMaps): readonly string[] =>
  deltas.flatMap(({ changes }) =>
    changes.flatMap((one) => (one.item === "task" ? `${one.task.taskId} ${one.task.serves}` : [])),
  );

describe("detours around unreachable nodes", () => {
  it("avoid a node's tasks until it responds again, except a service's only task", () => {
    const [detours, overlay] = [new Detours("n0"), cluster()];
    const during = route(detours, overlay, "n2");
    assert.deepEqual(serving(during), ["web0", "web1", "db"]);
    assert.deepEqual(changed(during), ["web2 false"]);
    assert.deepEqual(route(detours, overlay, "n2").deltas, []);
    const after = route(detours, overlay);
    assert.deepEqual(serving(after), ["web0", "web1", "web2", "db"]);
    assert.deepEqual(changed(after), ["web2 true"]);
  });

  it("leave an isolated node with its own tasks", () => {
    assert.deepEqual(serving(route(new Detours("n2"), cluster(), "n0", "n1")), ["web2", "db"]);
  });

  it("use the node again when the other tasks of the service are gone", () => {
    const [detours, overlay] = [new Detours("n0"), cluster()];
    route(detours, overlay, "n2");
    for (const id of ["web0", "web1"]) overlay.tasks.delete(id);
    assert.deepEqual(changed(route(detours, overlay, "n2")), ["web2 true"]);
  });

  it("avoid a node that has lost its address without probing, and that node avoids all others", () => {
    const overlay = cluster().node(2, "192.0.2.3", { addressLost: true });
    assert.deepEqual(serving(route(new Detours("n0"), overlay)), ["web0", "web1", "db"]);
    assert.deepEqual(serving(route(new Detours("n2"), overlay)), ["web2", "db"]);
  });

  it("leave other overlays alone", () => {
    const maps = new Map([["net1", cluster()]]);
    const routed = new Detours("n0").route({ maps, deltas: [] }, [
      { networkId: "net2", nodeId: "n2" },
    ]);
    assert.deepEqual(routed, { maps, deltas: [] });
  });
});
