import assert from "node:assert/strict";
import type { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { digestOf } from "../../../contract/api/image-config.ts";
import { make } from "../../../proto/codec.ts";
import { startWork } from "../../../worker/data/data-answer.ts";
import { EngineImageStore } from "../../../worker/runtime/docker/images/image-store.ts";
import type { Images, ImagesModules } from "../../../worker/runtime/docker/images/images.ts";
import { archiveOf, imageFiles, layerWith } from "../../fakes/image-files.ts";

const LAYERS = [layerWith("base", "1"), layerWith("secret", "2")];
const layers = LAYERS.map(digestOf);

describe("a team's upload to a node", () => {
  let announced: number[];
  let loads: number;

  /** The node has the base in the image `shared`, and both layers in `foreign`. Its engine accepts any whole archive. */
  async function upload(imageIds: readonly string[], omitted: number): Promise<void> {
    const { id, files } = imageFiles(LAYERS, Array(omitted).fill(null));
    const all = [
      make("NodeImage", { id: "foreign", layers }),
      make("NodeImage", { id: "shared", layers: layers.slice(0, 1) }),
    ];
    const engine = {
      info: async () => ({}),
      list: async () => all,
      find: async (wanted: string) =>
        wanted === id ? make("NodeImage", { id, layers }) : all.find((one) => one.id === wanted),
    };
    const loadImage = async (body: Readable) => {
      await buffer(body);
      loads++;
      return [JSON.stringify({ stream: `Loaded image ID: ${id}\n` })];
    };
    const modules = { engine, docker: { loadImage } } as unknown as ImagesModules;
    const data = { images: new EngineImageStore({} as Images, modules, "") };
    const image = make("NodeImage", { id, layers });
    const { input, outputs } = startWork(
      {
        kind: "loadImage",
        loadImage: make("LoadImageWork", { image, layerSources: { imageIds } }),
      },
      { data } as unknown as Parameters<typeof startWork>[1],
      new AbortController().signal,
    );
    archiveOf(files).pipe(input);
    for await (const one of outputs)
      if (one.kind === "knownLayers") announced.push(one.knownLayers);
  }

  beforeEach(() => void ([announced, loads] = [[], 0]));

  it("gets no layer of an image that the team may not use", async () => {
    await assert.rejects(upload(["shared"], 2), /lacks the layer/);
    await assert.rejects(upload([], 1), /lacks the layer/);
    assert.deepEqual([announced, loads], [[1, 0], 0]);
  });

  it("may leave out the layers of the images that the team may use", async () => {
    await upload(["shared"], 1);
    await upload(["shared", "foreign"], 2);
    assert.deepEqual([announced, loads], [[1, 2], 2]);
  });
});
