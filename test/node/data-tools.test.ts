import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { missingDataTools } from "../../node/data-tools.ts";

describe("the programs for volumes", () => {
  let dir: string;
  before(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "skep-tools-"));
  });
  after(() => fs.rmSync(dir, { recursive: true }));

  it("are reported missing until rsync and GNU tar are installed", async () => {
    const install = (name: string, says: string) =>
      fs.writeFileSync(path.join(dir, name), `#!/bin/sh\necho '${says}'\n`, { mode: 0o755 });
    assert.deepEqual(await missingDataTools(dir), ["rsync", "tar"]);
    install("rsync", "rsync");
    install("tar", "tar (busybox) 1.37.0");
    assert.deepEqual(await missingDataTools(dir), ["tar"]);
    install("tar", "tar (GNU tar) 1.35");
    assert.deepEqual(await missingDataTools(dir), []);
  });
});
