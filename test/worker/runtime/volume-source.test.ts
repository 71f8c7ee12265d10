import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { replacedName } from "../../../contract/local-volume.ts";
import type { VolumeStore } from "../../../worker/runtime/node-data.ts";
import { noteSource, sourceOf, takeOverSource } from "../../../worker/runtime/volume-source.ts";

const { signal } = new AbortController();

describe("the source of a volume", () => {
  let dir: string;
  const pathOf = (name: string): string => join(dir, name, "_data");
  const filesOf = (name: string): readonly string[] => fs.readdirSync(pathOf(name));
  const facts = { labels: {}, isMounted: false, isRemote: false };
  const store: VolumeStore = {
    runtime: "docker",
    list: async (wanted) =>
      fs
        .readdirSync(dir)
        .filter((name) => wanted === "" || name === wanted)
        .map((name) => ({ name, path: pathOf(name), ...facts })),
    create: async (name) => void fs.mkdirSync(pathOf(name), { recursive: true }),
    remove: async (name) => fs.rmSync(join(dir, name), { recursive: true }),
  };
  const takeOver = (): Promise<void> =>
    takeOverSource({ name: "named", path: pathOf("named") }, 0, { store, signal });

  beforeEach(async () => {
    dir = fs.mkdtempSync(join(tmpdir(), "skep-source-"));
    for (const name of ["named", "anonymous"]) await store.create(name, {}, signal);
    fs.writeFileSync(join(pathOf("anonymous"), "rows"), "");
    await noteSource(pathOf("named"), pathOf("anonymous"));
  });
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  it("gives its files once, even if two callers ask at the same time", async () => {
    await Promise.all([takeOver(), takeOver()]);
    assert.deepEqual([filesOf("named"), await sourceOf(pathOf("named"))], [["rows"], ""]);
  });

  it("replaces no files of the volume without keeping them", async () => {
    fs.writeFileSync(join(pathOf("named"), "earlier"), "");
    await takeOver();
    assert.deepEqual(["named", replacedName("named", 0)].map(filesOf), [["rows"], ["earlier"]]);
  });

  it("leaves the files where they are if a kill came after their move", async () => {
    fs.renameSync(pathOf("anonymous"), pathOf("named"));
    await takeOver();
    assert.deepEqual([filesOf("named"), await sourceOf(pathOf("named"))], [["rows"], ""]);
  });
});
