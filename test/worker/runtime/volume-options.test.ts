import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { make, type Fields } from "../../../proto/codec.ts";
import type { Task, TaskOrigin } from "../../../proto/generated.ts";
import { Volumes } from "../../../worker/runtime/process/volumes.ts";
import {
  isOutdated,
  mayRecreate,
  type WantedVolume,
} from "../../../worker/runtime/volume-options.ts";

const STACK = { "com.docker.stack.namespace": "shop" };
const plain: WantedVolume = { name: "data", driver: "local", options: {}, labels: {} };
const at = (device: string): WantedVolume => ({
  ...plain,
  options: { type: "none", o: "bind", device },
});
const after = (origin: Fields<TaskOrigin>): Task =>
  make("Task", { origin: make("TaskOrigin", origin) });
const [first, updated] = [make("Task"), after({ updateStartedAtMs: 1 })];
const restarted = after({ updateStartedAtMs: 1, restarts: 1 });

describe("the options of an existing volume", () => {
  it("are outdated if a task requests different ones, or its stack no longer sets any", () => {
    assert.equal(isOutdated(at("/old"), at("/new")), true);
    assert.equal(isOutdated(plain, at("/new")), true);
    assert.equal(isOutdated(plain, { ...plain, driver: "disks" }), true);
    assert.equal(isOutdated({ ...at("/old"), labels: STACK }, { ...plain, labels: STACK }), true);
  });

  it("are not outdated if they are the same, or the volume was created beforehand", () => {
    assert.equal(isOutdated(at("/old"), at("/old")), false);
    assert.equal(isOutdated(at("/old"), plain), false);
    assert.equal(isOutdated(at("/old"), { ...plain, labels: STACK }), false);
    const plugin = { ...plain, driver: "disks:latest" };
    assert.equal(isOutdated(plugin, { ...at("/new"), driver: "disks" }), false);
  });

  it("are changed only if no data is deleted, and never by a restart", () => {
    const may = (task: Task, existing: WantedVolume, isEmpty = false): boolean =>
      mayRecreate(task, { ...existing, isEmpty }, at("/new"));
    assert.deepEqual(
      [may(first, at("/old")), may(updated, at("/old")), may(updated, plain, true)],
      [true, true, true],
    );
    assert.equal(may(updated, plain), false);
    assert.equal(may(updated, { ...plain, options: { size: "1G" } }), false);
    assert.equal(may(updated, { ...at("/old"), driver: "disks" }, true), false);
    assert.equal(may(restarted, at("/old")), false);
    assert.equal(may(after({ reason: "its node is down" }), at("/old")), false);
  });

  it("are reported, and changed by an update, in the volumes of processes", async () => {
    const dir = mkdtempSync(join(tmpdir(), "skep-options-"));
    try {
      const volumes = new Volumes(dir);
      const driver = make("Driver", { options: at("/old").options });
      const request = { options: make("MountVolumeOptions", { driver }), scope: {} as never };
      await volumes.ensure("data", request, null);
      volumes.applyOptions(restarted, [at("/new")]);
      assert.deepEqual(volumes.outdated([at("/new")]), ["data"]);
      volumes.applyOptions(updated, [at("/new")]);
      assert.deepEqual(volumes.outdated([at("/new")]), []);
      assert.equal((await volumes.ensure("data", request, null)).options["device"], "/new");
    } finally {
      rmSync(dir, { recursive: true });
    }
  });
});
