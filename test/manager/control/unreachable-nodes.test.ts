import assert from "node:assert/strict";
import {
  translationText,
  unreachableNodes,
  unreachableText,
} from "../../../model/unreachable-nodes.ts";
import { make } from "../../../proto/codec.ts";
import { NodeState, type Node } from "../../../proto/generated.ts";

/** A node that gets no answer from `silent`; `+` marks the peers whose own packets arrive. */
function node(id: string, silent = "", state: NodeState = NodeState.READY): Node {
  const silentPeers = silent.split(" ").flatMap((word) => {
    const nodeId = word.replace("+", "");
    return nodeId === "" ? [] : [make("SilentPeer", { nodeId, heard: word !== nodeId })];
  });
  const networking = make("NodeNetworking", { overlays: true, silentPeers });
  const description = make("NodeDescription", { networking });
  return make("Node", { id, description, status: make("NodeStatus", { state }) });
}

const named = (...nodes: readonly Node[]): object => Object.fromEntries(unreachableNodes(nodes));

describe("unreachable nodes", () => {
  it("are not reported while all nodes answer", () => {
    assert.deepEqual(named(node("a"), node("b"), node("c")), {});
  });

  it("exclude down nodes, and ignore reports from down nodes", () => {
    assert.deepEqual(named(node("a", "b"), node("b", "", NodeState.DOWN)), {});
    assert.deepEqual(named(node("a", "b", NodeState.DOWN), node("b")), {});
    assert.deepEqual(named(node("a", "gone")), {});
  });

  it("are narrowed to the one node that explains all reports", () => {
    const closed = [node("a", "b c d"), node("b", "a+"), node("c", "a+"), node("d", "a+")];
    assert.deepEqual(named(...closed), { a: ["b", "c", "d"] });
    const mute = [node("a", "b+ c+ d+"), node("b", "a"), node("c", "a"), node("d", "a")];
    assert.deepEqual(named(...mute), { a: ["b", "c", "d"] });
  });

  it("blame the one of two nodes that receives nothing, or both if that is unknown", () => {
    assert.deepEqual(named(node("a", "b"), node("b", "a+")), { a: ["b"] });
    assert.deepEqual(named(node("a", "b"), node("b", "a")), { a: ["b"], b: ["a"] });
  });

  it("are not reported if a lost address explains it, and suggest NAT for another source address", () => {
    const { description, ...b } = node("b", "a");
    const lostAddresses = [make("LostAddress", { address: "192.0.2.2" })];
    const networking = { ...description!.networking!, address: "192.0.2.2", lostAddresses };
    const from = (addr: string): Node => ({
      ...b,
      description: { ...description!, networking },
      status: { ...b.status!, addr },
    });
    assert.deepEqual(named(node("a", "b"), from("192.0.2.12")), {});
    assert.equal(translationText(from("192.0.2.2")), "");
    assert.match(translationText(from("203.0.113.2")), /connects from 203\.0\.113\.2: .* NAT/);
  });

  it("are described with a limited number of names", () => {
    const nameOf = (id: string): string => `machine-${id}`;
    assert.equal(
      unreachableText(["b"], nameOf),
      "no packets of overlay networks pass between it and machine-b",
    );
    assert.match(
      unreachableText("b c d e f g".split(" "), nameOf),
      /machine-b, machine-c, machine-d and 3 more$/,
    );
  });
});
