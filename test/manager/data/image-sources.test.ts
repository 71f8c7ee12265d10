import assert from "node:assert/strict";
import { sourcesOf } from "../../../manager/data/image-sources.ts";
import { make } from "../../../proto/codec.ts";

const id = (digit: number): string => `sha256:${String(digit).repeat(64)}`;
const copy = (nodeId: string, digit: number) =>
  make("NodeImage", { nodeId, id: id(digit), taggedAtMs: digit });

describe("the nodes that an image is taken from", () => {
  const copies = [copy("trusted", 1), copy("other", 2), copy("third", 1)];
  const nodesFor = (reference: string, all = copies) =>
    sourcesOf(reference, all, (nodeId) => nodeId === "trusted").map(({ nodeId }) => nodeId);

  it("are all that have its id, which the receiver verifies", () => {
    assert.deepEqual(nodesFor(`web:1@${id(2)}`), ["other"]);
  });

  it("are only trusted ones for the digest of a registry", () => {
    assert.deepEqual(nodesFor(`web:1@${id(9)}`), ["trusted"]);
    assert.deepEqual(nodesFor(`web:1@${id(9)}`, copies.slice(1)), []);
  });

  it("are trusted ones for a tag, or else those with the newest", () => {
    assert.deepEqual(nodesFor("web:1"), ["trusted"]);
    assert.deepEqual(nodesFor("web:1", copies.slice(1)), ["other"]);
  });
});
