import assert from "node:assert/strict";
import { BASELINE_FIELDS } from "../../proto/baseline-fields.ts";
import { make } from "../../proto/codec.ts";
import {
  STORABLE,
  storesBaseline,
  unstorable,
  withoutFields,
  type FoundField,
} from "../../proto/storable.ts";

const PORT = make("PortTrouble", { port: "80/tcp", reason: "taken" });

describe("the fields that a build can store", () => {
  it("are derived from its messages", () => {
    const fields = STORABLE.split(" ");
    assert.ok(fields.includes("Task.22"));
    assert.ok(!fields.includes("Task.21"));
    assert.ok(!fields.includes("NodeDescription.9"), "nodes say it again to each leader");
    assert.deepEqual(unstorable("", new Set()), fields);
    assert.deepEqual(unstorable(STORABLE), []);
    assert.deepEqual(unstorable(`${STORABLE} Task.1000`), [], "a newer one can store more");
  });

  it("include all that a leader of the baseline expects, and none of those is ever missing", () => {
    assert.ok(storesBaseline(STORABLE));
    assert.ok(storesBaseline([...BASELINE_FIELDS].join(" ")));
    assert.ok(!storesBaseline(STORABLE.replace("StoreObject.900", "")));
    assert.deepEqual(unstorable(""), unstorable([...BASELINE_FIELDS].join(" ")));
  });

  it("can be stripped from a message at any depth, leaving the rest unchanged", () => {
    const networking = make("NodeNetworking", { overlays: true, portTroubles: [PORT] });
    const node = make("Node", {
      id: "n1",
      description: make("NodeDescription", { hostname: "one", networking }),
    });
    const found: FoundField[] = [];
    const without = (...keys: string[]) =>
      withoutFields("Node", node, new Set(keys), (field) => found.push(field));
    assert.equal(without("Task.22", "NodeNetworking.2"), node, "what is not set is not found");
    const { portTroubles } = without("PortTrouble.2").description!.networking!;
    assert.deepEqual(portTroubles, [{ port: "80/tcp" }]);
    assert.deepEqual(found, [{ key: "PortTrouble.2", name: "PortTrouble.reason" }]);
    assert.equal(node.description?.networking?.portTroubles[0]?.reason, "taken");
  });
});
