import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { Conntrack } from "../../../worker/network/kernel/conntrack/conntrack.ts";
import { IPV4 } from "../../../worker/network/kernel/family.ts";

describe("a connection table that cannot be listed", () => {
  let dir: string;
  let conntrack: Conntrack;
  const warnings: object[] = [];
  const install = (script: string) =>
    writeFileSync(join(dir, "conntrack"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });

  before(() => {
    dir = mkdtempSync(join(tmpdir(), "skep-conntrack-"));
    const enter = ["env", `PATH=${dir}:${process.env["PATH"]}`];
    const log = { ...silentLog, warn: (fields: object) => void warnings.push(fields) };
    conntrack = new Conntrack({ fabric: enter, host: enter }, [IPV4], systemClock, log);
  });
  after(() => {
    conntrack.close();
    rmSync(dir, { recursive: true });
  });

  it("is reported and listed again, instead of counting as empty", async () => {
    install("printf 'tcp 6'; echo 'Operation failed' >&2; exit 1");
    await conntrack.reconcile(new Map());
    await conntrack.reconcile(new Map());
    install("echo '0 flow entries have been shown.' >&2");
    await conntrack.reconcile(new Map());
    const warning = { reason: "conntrack -L failed: Operation failed" };
    assert.deepEqual(warnings, [warning, warning]);
  });
});
