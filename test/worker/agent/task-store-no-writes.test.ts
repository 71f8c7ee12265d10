import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, mkdtempSync, rmdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { silentLog } from "../../../lib/log.ts";
import { TaskState } from "../../../proto/generated.ts";
import { make } from "../../../proto/codec.ts";
import { openTaskStore } from "../../../worker/agent/task-store.ts";
import { describeInOwnNetwork } from "../../own-network.ts";
import { processTask } from "../runtime/tasks.ts";

const refusal = (): string => (process.getuid?.() === 0 ? "" : "root is needed to mount a disk");
const BLOCK = Buffer.alloc(4096);

describeInOwnNetwork("a task store on a disk that rejects writes", import.meta.url, refusal, () => {
  let disk: string;
  let dir: string;
  const task = processTask("t1", { command: ["true"] });
  const status = make("TaskStatus", { state: TaskState.RUNNING });
  const mount = (...args: readonly string[]): void => void execFileSync("mount", [...args, disk]);

  beforeEach(async () => {
    disk = mkdtempSync(join(tmpdir(), "skep-disk-"));
    mount("-t", "tmpfs", "-o", "size=1m", "skep-test");
    dir = join(disk, "tasks");
    const store = await openTaskStore(dir, silentLog);
    await store.save([
      { kind: "task", task },
      { kind: "status", taskId: "t1", status },
    ]);
    await store.close();
  });

  afterEach(() => {
    execFileSync("umount", [disk]);
    rmdirSync(disk);
  });

  const fill = (): void => {
    try {
      for (;;) appendFileSync(join(disk, "filler"), BLOCK);
    } catch {
      // The disk is full.
    }
  };
  const cases = [
    ["full", fill, () => rmSync(join(disk, "filler")), /No space left/],
    ["read-only", () => mount("-o", "remount,ro"), () => mount("-o", "remount,rw"), /Read-only/],
  ] as const;
  for (const [what, refuse, allow, reason] of cases)
    it(`keeps its tasks while the disk is ${what}, and accepts changes again afterwards`, async () => {
      refuse();
      const store = await openTaskStore(dir, silentLog);
      assert.deepEqual(await store.load(), { assigned: [{ task, status }], unassigned: [] });
      const change = { kind: "unassigned", taskId: "t1" } as const;
      await assert.rejects(store.save([change]), { code: "unavailable", message: reason });
      allow();
      await store.save([change]);
      assert.deepEqual(await store.load(), { assigned: [], unassigned: ["t1"] });
      await store.close();
    });
});
