import assert from "node:assert/strict";
import { builderAmong } from "../../../manager/images/build-image.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, NodeState } from "../../../proto/generated.ts";

function node(id: string, architecture: string, labels = {}, state: NodeState = NodeState.READY) {
  const availability = "skep.builder" in labels ? NodeAvailability.DRAIN : NodeAvailability.ACTIVE;
  return make("Node", {
    id,
    spec: make("NodeSpec", { availability, annotations: make("Annotations", { labels }) }),
    status: make("NodeStatus", { state }),
    description: make("NodeDescription", {
      hostname: id,
      platform: make("Platform", { architecture }),
    }),
  });
}

describe("the node that builds", () => {
  const nodes = [node("a", "aarch64"), node("c", "x86_64"), node("b", "x86_64")];
  const label = { "skep.builder": "true" };

  it("has the CPU of the build, or else the most common one", () => {
    assert.equal(builderAmong(nodes, ["--platform=linux/arm64/v8"]).id, "a");
    assert.equal(builderAmong(nodes, []).id, "b");
  });

  it("has BuildKit, or else may have it, if a node with that CPU does", () => {
    const having = (id: string, architecture: string, feature: string) => {
      const one = node(id, architecture);
      return { ...one, description: { ...one.description!, features: [feature] } };
    };
    const [legacy, older] = [having("a", "x86_64", "legacy-builder"), node("b", "x86_64")];
    assert.equal(builderAmong([legacy, older, having("c", "x86_64", "buildkit")], []).id, "c");
    assert.equal(builderAmong([legacy, older], []).id, "b");
    const foreign = having("c", "aarch64", "buildkit");
    assert.equal(builderAmong([legacy, foreign], ["--platform=linux/amd64"]).id, "a");
  });

  it("is the labelled one, even if it is drained, and no other while that is down", () => {
    assert.equal(builderAmong([...nodes, node("d", "x86_64", label)], []).id, "d");
    assert.throws(
      () => builderAmong([...nodes, node("d", "x86_64", label, NodeState.DOWN)], []),
      /--label-rm skep.builder d/,
    );
  });
});
