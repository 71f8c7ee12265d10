import assert from "node:assert/strict";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { Volumes } from "../../../../worker/runtime/process/volumes.ts";

describe("the removal of a process's volume", () => {
  let dir: string;
  beforeEach(() => void (dir = fs.mkdtempSync(join(tmpdir(), "skep-volumes-"))));
  afterEach(() => fs.rmSync(dir, { recursive: true, force: true }));

  it("never leaves data without a record under the volume's name, where a new volume would find it", async () => {
    const volumes = new Volumes(dir);
    await volumes.create("data", {});
    const file = join(dir, "data", "_data", "rows");
    fs.writeFileSync(file, "secret");
    const removal = volumes.remove("data").then(() => true);
    do {
      // In this order, because the removal goes on in another thread.
      const hasRecord = fs.existsSync(join(dir, "data", "volume.json"));
      assert.ok(hasRecord || !fs.existsSync(file));
    } while (!(await Promise.race([removal, setImmediate(false)])));
    assert.deepEqual(fs.readdirSync(dir), []);
  });
});
