import assert from "node:assert/strict";
import { FakeDockerApi } from "../fakes/docker-api.ts";
import { runSwarm, words } from "./harness.ts";
import { fillSwarm, NOW } from "./objects.ts";

const image = (NodeID: string, digit: string, tag: string) => ({
  ID: `sha256:${digit.repeat(64)}`,
  NodeID,
  Tags: [tag],
  Digests: [],
  Layers: [],
  Size: 1_024,
  CreatedAt: new Date(NOW).toISOString(),
});
const IMAGES = [
  image("builder", "a", "app:1"),
  image("receiver", "a", "app:skep-aaaaaaaaaaaa"),
  image("receiver", "b", "app:skep-bbbbbbbbbbbb"),
];

describe("image ls NAME", () => {
  let api: FakeDockerApi;
  beforeEach(async () => {
    api = await FakeDockerApi.open();
    fillSwarm(api);
    api.script(({ path, query: { reference } }) => {
      if (path !== "/skep/v1/images") return undefined;
      const Images = IMAGES.filter(({ Tags }) => !reference || Tags.includes(reference));
      return { json: { Images, SkippedNodes: [] } };
    });
  });
  afterEach(() => api.close());

  const list = async (name: string) =>
    (await runSwarm(words(`image ls --format {{.Name}}={{.Nodes}} ${name}`), api)).out;

  it("includes the nodes that have the image under the tag of a copy", async () => {
    assert.equal(await list("app:1"), "app:1=builder\napp:skep-aaaaaaaaaaaa=receiver\n");
  });

  it("lists nothing for a name that no node has", async () => {
    assert.equal(await list("app:2"), "");
  });
});
