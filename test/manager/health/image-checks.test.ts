import assert from "node:assert/strict";
import type { KeptImage } from "../../../contract/api/data-types.ts";
import { findingsIn, service, swarm } from "../../fakes/lists.ts";

function found(Image: string, more: Partial<KeptImage>, state = "ready"): readonly string[] {
  const shop = service("shop");
  const spec = (image: string) => ({
    ...shop.Spec,
    TaskTemplate: { ContainerSpec: { Image: image } },
  });
  const facts = swarm({
    services: [{ ...shop, Spec: spec("shop:2"), PreviousSpec: spec("shop:1") }],
  });
  const nodes = facts.nodes!.map((node) => ({ ...node, Status: { ...node.Status, State: state } }));
  const keptImages = [{ Image, ID: "sha256:1", NodeIDs: [nodes[0]!.ID], ...more }];
  return findingsIn({ ...facts, nodes, keptImages } as typeof facts)
    .filter(({ Code }) => Code.startsWith("image-"))
    .map(({ Code, Level }) => `${Code} ${Level}`);
}

describe("the findings about images that exist only on nodes", () => {
  it("are absent while a node has the image and no copy has failed", () => {
    assert.deepEqual(found("shop:2", {}), []);
  });

  it("report an image that is lost, unreachable or has no second copy", () => {
    assert.deepEqual(
      [
        found("shop:2", { NodeIDs: [] }),
        found("shop:2", {}, "down"),
        found("shop:2", { Error: "full" }),
      ],
      [["image-missing warning"], ["image-unreachable warning"], ["image-not-copied warning"]],
    );
  });

  it("are notes if only a rollback needs it", () => {
    assert.deepEqual(found("shop:1", { NodeIDs: [] }), ["image-missing note"]);
  });
});
