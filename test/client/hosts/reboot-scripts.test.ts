import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Host } from "../../../client/hosts/host.ts";
import { isRebootRequired } from "../../../client/hosts/reboot-scripts.ts";

describe("whether a reboot is required", () => {
  let dir: string;
  beforeEach(() => void (dir = fs.mkdtempSync(join(tmpdir(), "skep-reboot-"))));
  afterEach(() => fs.rmSync(dir, { recursive: true }));

  /** Asks a machine that has only the file `os-release`, and `program` with this script. */
  function ask(release: string, program: string, body: string): Promise<boolean> {
    fs.writeFileSync(join(dir, "os-release"), release);
    fs.writeFileSync(join(dir, program), `#!/bin/sh\n${body}`, { mode: 0o755 });
    const env = { PATH: `${dir}:${process.env["PATH"]}` };
    const run = async (script: string): Promise<string> =>
      execFileSync("sh", ["-ec", script.replaceAll(/\/(etc|run)\//g, `${dir}/`)], {
        env,
      }).toString();
    return isRebootRequired({ run } as Host);
  }

  it("is told by zypper's exit code on SUSE", async () => {
    const zypper = (code: number) =>
      ask('ID="sles"\nID_LIKE="suse"\n', "zypper", `echo words; exit ${code}`);
    assert.deepEqual([await zypper(0), await zypper(102)], [false, true]);
    await assert.rejects(zypper(7), /zypper needs-rebooting fails \(words\).*--if-required/);
  });

  it("is asked of needs-restarting in English", async () => {
    const said = (body: string) => ask("ID=fedora\n", "needs-restarting", `${body}; exit 1`);
    assert.equal(await said('[ "$LC_ALL" = C ] && echo Reboot is required'), true);
    await assert.rejects(said("echo broken"), /fails \(broken\). Next: dnf install/);
  });
});
