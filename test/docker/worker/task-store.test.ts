import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { openTaskStore } from "../../../worker/agent/task-store.ts";
import { LabDisk } from "../../lab/disk.ts";
import { skipWhere } from "../../skip-where.ts";
import { taskOf } from "../../worker/runtime/tasks.ts";

describe("a task store whose disk fills up", () => {
  it("reports the cause on every attempt, and recovers when space is freed", async function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "mounts need root");
    const disk = new LabDisk(await mkdtemp(join(tmpdir(), "skep-store-")));
    disk.install(4);
    const store = await openTaskStore(join(disk.path, "tasks"), silentLog);
    try {
      const save = () => store.save([{ kind: "task", task: taskOf("t1") }]);
      disk.fill();
      for (let attempt = 0; attempt < 3; attempt++)
        await assert.rejects(save(), /No space left on device/);
      disk.free();
      await save();
      assert.equal((await store.load()).assigned.length, 1);
    } finally {
      await store.close();
      disk.scrap();
      await rm(disk.path, { recursive: true });
    }
  });
});
