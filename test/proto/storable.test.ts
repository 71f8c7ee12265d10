import assert from "node:assert/strict";
import { make } from "../../proto/codec.ts";
import { STORABLE, unstorable, withoutFields, type FoundField } from "../../proto/storable.ts";

const PORT = make("PortTrouble", { port: "80/tcp", reason: "taken" });

describe("the fields that a build can store", () => {
  it("are those of 0.1.0, plus every field added since", () => {
    const fields = STORABLE.split(" ");
    assert.ok(fields.includes("Task.22"));
    assert.ok(!fields.includes("Task.21"));
    assert.ok(!fields.includes("NodeDescription.9"), "nodes say it again to each leader");
    assert.deepEqual(unstorable(""), fields);
    assert.deepEqual(unstorable(STORABLE), []);
    assert.deepEqual(unstorable(`${STORABLE} Task.1000`), [], "a newer one can store more");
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
