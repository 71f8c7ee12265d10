import assert from "node:assert/strict";
import {
  UnreachableNodeFilter,
  type RoutedMaps,
} from "../../../worker/network/unreachable-node-filter.ts";
import { WrittenOverlay } from "../../fakes/written-overlay.ts";

function cluster(): WrittenOverlay {
  const overlay = new WrittenOverlay(1);
  for (const node of [0, 1, 2])
    overlay
      .node(node, `192.0.2.${node + 1}`)
      .task(`web${node}`, { node, address: 20 + node, serviceId: "web" });
  return overlay.task("db", { node: 2, address: 30, serviceId: "db" });
}

const route = (
  filter: UnreachableNodeFilter,
  overlay: WrittenOverlay,
  ...silent: string[]
): RoutedMaps =>
  filter.route(
    { maps: new Map([["net1", overlay]]), deltas: [] },
    silent.map((nodeId) => ({ networkId: "net1", nodeId })),
  );
const serving = ({ maps }: RoutedMaps): readonly string[] =>
  [...maps.get("net1")!.tasks.values()].filter((t) => t.serves).map((t) => t.taskId);
const changed = ({ deltas }: RoutedMaps): readonly string[] =>
  deltas.flatMap(({ changes }) =>
    changes.flatMap((one) => (one.item === "task" ? `${one.task.taskId} ${one.task.serves}` : [])),
  );

describe("the filter of unreachable nodes", () => {
  it("avoid a node's tasks until it responds again, except a service's only task", () => {
    const [filter, overlay] = [new UnreachableNodeFilter("n0"), cluster()];
    const during = route(filter, overlay, "n2");
    assert.deepEqual(serving(during), ["web0", "web1", "db"]);
    assert.deepEqual(changed(during), ["web2 false"]);
    assert.deepEqual(route(filter, overlay, "n2").deltas, []);
    const after = route(filter, overlay);
    assert.deepEqual(serving(after), ["web0", "web1", "web2", "db"]);
    assert.deepEqual(changed(after), ["web2 true"]);
  });

  it("leave an isolated node with its own tasks", () => {
    assert.deepEqual(serving(route(new UnreachableNodeFilter("n2"), cluster(), "n0", "n1")), [
      "web2",
      "db",
    ]);
  });

  it("use the node again when the other tasks of the service are gone", () => {
    const [filter, overlay] = [new UnreachableNodeFilter("n0"), cluster()];
    route(filter, overlay, "n2");
    for (const id of ["web0", "web1"]) overlay.tasks.delete(id);
    assert.deepEqual(changed(route(filter, overlay, "n2")), ["web2 true"]);
  });

  it("avoid a node that has lost its address without probing, and that node avoids all others", () => {
    const overlay = cluster().node(2, "192.0.2.3", { addressLost: true });
    assert.deepEqual(serving(route(new UnreachableNodeFilter("n0"), overlay)), [
      "web0",
      "web1",
      "db",
    ]);
    assert.deepEqual(serving(route(new UnreachableNodeFilter("n2"), overlay)), ["web2", "db"]);
  });

  it("leave other overlays alone", () => {
    const maps = new Map([["net1", cluster()]]);
    const routed = new UnreachableNodeFilter("n0").route({ maps, deltas: [] }, [
      { networkId: "net2", nodeId: "n2" },
    ]);
    assert.deepEqual(routed, { maps, deltas: [] });
  });
});
