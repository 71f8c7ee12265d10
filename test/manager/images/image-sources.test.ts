import assert from "node:assert/strict";
import { sourcesOf } from "../../../manager/images/image-sources.ts";
import { make } from "../../../proto/codec.ts";

const id = (digit: number): string => `sha256:${String(digit).repeat(64)}`;
const copy = (nodeId: string, digit: number) =>
  make("NodeImage", { nodeId, id: id(digit), taggedAtMs: digit });

describe("the source nodes of an image", () => {
  const copies = [copy("trusted", 1), copy("other", 2), copy("third", 1)];
  const nodesFor = (reference: string, all = copies) =>
    sourcesOf(reference, all, (nodeId) => nodeId === "trusted").map(({ nodeId }) => nodeId);

  it("are all nodes with its id, which the receiver verifies", () => {
    assert.deepEqual(nodesFor(`web:1@${id(2)}`), ["other"]);
  });

  it("are only trusted nodes for a registry digest", () => {
    assert.deepEqual(nodesFor(`web:1@${id(9)}`), ["trusted"]);
    assert.deepEqual(nodesFor(`web:1@${id(9)}`, copies.slice(1)), []);
  });

  it("are trusted nodes for a tag, or else the nodes with the newest image", () => {
    assert.deepEqual(nodesFor("web:1"), ["trusted"]);
    assert.deepEqual(nodesFor("web:1", copies.slice(1)), ["other"]);
  });
});
