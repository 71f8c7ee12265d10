import assert from "node:assert/strict";
import { mountKey, mountRefusal } from "../../../model/data/volume-access.ts";
import { make } from "../../../proto/codec.ts";
import { MountType } from "../../../proto/generated.ts";
import { assertMentions } from "../../assert-error.ts";

describe("a volume that a move or a restore fills", () => {
  function refusal(name: string, isByAdmin: boolean): string {
    const mount = make("Mount", { type: MountType.VOLUME, source: name });
    const guards = isByAdmin ? [] : [make("MountGuard", { key: mountKey(null, mount) })];
    const task = { spec: null, volumeAccess: make("VolumeAccess", { guards }) };
    return mountRefusal(task, mount, { name, teamId: "", isShared: false, isBound: false });
  }

  it("can be mounted only by an admin, and not by an operator outside teams", () => {
    assertMentions(refusal("data.skep-incoming", false), "data.skep-incoming", "admin");
    assert.deepEqual([refusal("data.skep-incoming", true), refusal("data", false)], ["", ""]);
  });
});
