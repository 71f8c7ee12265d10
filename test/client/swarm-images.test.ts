import assert from "node:assert/strict";
import { swarmImages } from "../../contract/views/inventory.ts";
import type { NodeImage } from "../../contract/api/data-types.ts";

describe("the images of a swarm", () => {
  it("are listed under a name only for the nodes that have that name", () => {
    const ID = `sha256:${"a".repeat(64)}`;
    const on = (NodeID: string, ...Tags: string[]) =>
      ({ NodeID, ID, Tags, Digests: [], CreatedAt: "" }) as unknown as NodeImage;
    const sent = "shop:skep-aaaaaaaaaaaa";
    const rows = swarmImages([on("a", "shop:1", "old:1", sent), on("b", "shop:1"), on("c", sent)]);
    assert.deepEqual(
      rows.map(({ Name, copies }) => `${Name} ${copies.map(({ NodeID }) => NodeID).join()}`),
      ["old:1 a", "shop:1 a,b", `${sent} c`],
    );
  });
});
