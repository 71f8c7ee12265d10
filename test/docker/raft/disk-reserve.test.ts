import assert from "node:assert/strict";
import { statfsSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DiskReserve } from "../../../raft/shell/log/disk-reserve.ts";
import { LevelLogStore } from "../../../raft/shell/log/level-log-store.ts";
import { LabDisk } from "../../lab/disk.ts";
import { skipWhere } from "../../skip-where.ts";
import { run } from "../../raft/shell/log-store-compliance.ts";

const ENTRY_BYTES = 100_000;

describe("a log store with a reserve, on a completely full disk", function () {
  this.timeout(30_000);
  let disk: LabDisk | undefined;

  before(async function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "mounts need root");
    disk = new LabDisk(await mkdtemp(join(tmpdir(), "skep-reserve-")));
    disk.install(64);
  });
  after(async () => {
    if (!disk) return;
    disk.scrap();
    await rm(disk.path, { recursive: true });
  });

  it("writes and reopens, and keeps all acknowledged entries when the reserve is used up", async () => {
    assert.ok(disk);
    const reserve = new DiskReserve(join(disk.path, "reserve"));
    const options = { directory: join(disk.path, "raft"), reserve };
    let store = await LevelLogStore.open(options);
    let last = 0;
    const append = async (count: number): Promise<void> => {
      for (let i = 0; i < count; i++) {
        const entries = run(last + 1, last + 1, 1, ENTRY_BYTES);
        await store.write({
          entries,
          hardState: { term: 1, vote: 1, commit: last },
          snapshot: null,
        });
        last++;
      }
    };
    await append(1);
    reserve.grow(0);
    reserve.grow(0);
    disk.fill();
    await append(4);
    await store.close();
    store = await LevelLogStore.open(options);
    assert.equal(store.lastIndex, 5);
    assert.equal(statfsSync(disk.path).bavail, 0, "what is left is reserved again");
    await append(50);
    await store.close();
    // The database now needs more than the first step of the reserve.
    store = await LevelLogStore.open(options);
    await assert.rejects(append(200), { code: "exhausted", message: /docker rm -f CONTAINER/ });
    await store.close();
    disk.free();
    store = await LevelLogStore.open(options);
    assert.equal(store.lastIndex, last);
    assert.deepEqual(await store.read(1, last + 1, Infinity), run(1, last, 1, ENTRY_BYTES));
    await store.close();
  });
});
