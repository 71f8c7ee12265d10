import assert from "node:assert/strict";
import { imageVolumeAt } from "../../contract/image-volume-at.ts";
import { chooseFiles, volumeOf } from "../../model/backup-sets.ts";
import { make } from "../../proto/codec.ts";

const [OLD, KEPT] = [imageVolumeAt("db.1", "", "/old"), imageVolumeAt("db.1", "", "/kept")];

/** For each wanted volume, the number of its set, the oldest being 1. A volume with `!` is damaged. */
function choose(wanted: readonly string[], ...sets: readonly (readonly string[])[]) {
  const files = sets.flatMap((names, index) =>
    names
      .filter((name) => !name.startsWith("!"))
      .map((name) =>
        make("StoredBackup", {
          id: `db.1/${name}/2026010${index + 1}T030000Z.tar`,
          setVolumes: names.map((one) => one.replace("!", "")),
          sizeBytes: index + 1,
        }),
      ),
  );
  const filesOf = (name: string) => files.filter((file) => volumeOf(file) === name).toReversed();
  const chosen = chooseFiles(new Map(wanted.map((name) => [name, filesOf(name)])));
  return wanted.map((name) => chosen.get(name)?.sizeBytes);
}

describe("the choice among sets of different shapes", () => {
  it("passes over a large set if later ones have all its volumes", () => {
    assert.deepEqual(choose(["a", "b", "c"], ["a", "b", "c"], ["a", "b"], ["c"]), [2, 2, 3]);
  });

  it("takes no old set because the latest has a file that was read during writes", () => {
    const fileOf = (service: string, name: string, day: number, ...setVolumes: string[]) =>
      make("StoredBackup", { id: `${service}.1/${name}/2026010${day}T030000Z.tar`, setVolumes });
    const old = (name: string) => fileOf("former", name, 1, "own", "shared");
    const own = fileOf("reader", "own", 3, "own", "shared");
    const live = fileOf("reader", "shared", 3, "own", "shared");
    const writer = fileOf("writer", "shared", 2, "shared");
    const offered = new Map([
      ["own", [own, old("own")]],
      ["shared", [live, writer, old("shared")]],
    ]);
    const chosen = chooseFiles(offered, new Set([live]));
    assert.deepEqual([chosen.get("own"), chosen.get("shared")], [own, writer]);
  });

  it("takes no old set for the volume of an earlier image", () => {
    assert.deepEqual(choose([OLD, "data"], [OLD, "data"], ["data"]), [1, 2]);
    assert.deepEqual(choose([OLD, KEPT], [OLD, KEPT], [KEPT]), [1, 2]);
  });

  it("keeps to a set that alone has a named volume", () => {
    assert.deepEqual(choose(["a", "b"], ["a", "b"], ["a"]), [1, 1]);
  });

  it("prefers a sound set to the remains of later ones", () => {
    assert.deepEqual(choose(["a", "b"], ["a", "b"], ["!a", "b"], ["a", "!b"]), [1, 1]);
    assert.deepEqual(choose(["a", KEPT], ["a", KEPT], ["a", `!${KEPT}`]), [1, 1]);
  });
});
