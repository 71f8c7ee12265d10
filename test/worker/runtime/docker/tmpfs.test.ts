import assert from "node:assert/strict";
import type Docker from "dockerode";
import { make } from "../../../../proto/codec.ts";
import { MountType } from "../../../../proto/generated.ts";
import { keepingExec, toMounts, toTmpfs } from "../../../../worker/runtime/docker/mounts.ts";

/** The number of `Mounts` and the `Tmpfs` that an engine with this version of the API gets for one tmpfs. */
async function sent(ApiVersion: string, ...words: readonly string[]): Promise<unknown> {
  const docker = {
    version: () => Promise.resolve({ ApiVersion, Version: "1" }),
  } as unknown as Docker;
  const tmpfs = make("MountTmpfsOptions", { sizeBytes: 4096, mode: 0o750, options: [{ words }] });
  const mount = make("Mount", { type: MountType.TMPFS, target: "/t", readOnly: true, tmpfs });
  const mounts = await keepingExec([mount], docker, new AbortController().signal);
  return [toMounts(mounts, [], {}).length, toTmpfs(mounts, {}).Tmpfs];
}

describe("a tmpfs of a container", () => {
  it("is passed like docker run --tmpfs if the engine would reject or ignore an option", async () => {
    assert.deepEqual(await sent("1.46", "exec"), [1, undefined]);
    assert.deepEqual(await sent("1.45", "exec"), [
      0,
      { "/t": "size=4096,mode=750,nosuid,exec,ro" },
    ]);
    assert.deepEqual(await sent("1.46", "uid", "7"), [0, { "/t": "size=4096,mode=750,uid=7,ro" }]);
  });
});
