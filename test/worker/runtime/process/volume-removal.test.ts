import assert from "node:assert/strict";
import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setImmediate } from "node:timers/promises";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { openProcessRuntime } from "../../../../worker/runtime/process/process-runtime.ts";
import { Volumes } from "../../../../worker/runtime/process/volumes.ts";
import { eventually } from "../../../fakes/eventually.ts";
import { NODE } from "./crash-plan.ts";

describe("the removal of a process's volume", () => {
  let dir: string;
  beforeEach(() => void (dir = fs.mkdtempSync(join(tmpdir(), "skep-volumes-"))));
  const { rename, rm } = fs.promises;
  const replace = (calls: Partial<typeof fs.promises>): void => {
    Object.assign(fs.promises, calls);
    syncBuiltinESMExports();
  };
  afterEach(() => {
    replace({ rename, rm });
    fs.rmSync(dir, { recursive: true, force: true });
  });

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

  it("keeps the record as long as any data, if a full disk refuses the rename", async () => {
    const volumes = new Volumes(dir);
    await volumes.create("data", {});
    const file = join(dir, "data", "_data", "rows");
    fs.writeFileSync(file, "secret");
    replace({
      rename: () => Promise.reject(Object.assign(new Error(), { code: "ENOSPC", errno: -28 })),
      rm: (path, options) =>
        file.startsWith(String(path)) ? Promise.reject(new Error("cut off")) : rm(path, options),
    });
    await assert.rejects(volumes.remove("data"), /cut off/);
    assert.equal((await volumes.list("data")).length, 1);
    replace({ rm });
    await volumes.remove("data");
    assert.deepEqual(fs.readdirSync(dir), []);
  });

  it("spares a volume of the same name that is created meanwhile", async () => {
    const volumes = new Volumes(dir);
    await volumes.create("data", {});
    replace({ rename: (from, to) => rename(from, to).then(() => volumes.create("data", {})) });
    await volumes.remove("data");
    assert.deepEqual(fs.readdirSync(dir), ["data"]);
  });

  it("is finished when the runtime opens, if it was cut off", async () => {
    const root = join(dir, "volumes");
    await new Volumes(root).create("kept", {});
    fs.mkdirSync(join(root, ".removed-data", "_data"), { recursive: true });
    const runtime = await openProcessRuntime(
      { dir, node: NODE, sandbox: false },
      { clock: systemClock, log: silentLog },
    );
    try {
      await eventually("only the volume is left", () => fs.readdirSync(root).join() === "kept");
    } finally {
      await runtime.close();
    }
  });
});
