import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import fs from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import type { Host } from "../../../client/hosts/host.ts";
import { installPackage } from "../../../client/hosts/package.ts";
import type { HostWork } from "../../../client/hosts/until.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { SimClock } from "../../fakes/sim-clock.ts";

const LOCKED = "dpkg: error: dpkg frontend lock was locked by another process with pid 77\nNote: …";

/** Installs on a host whose dpkg fails with `message` for `busyMs`. */
async function install(busyMs: number, message = LOCKED) {
  const clock = new SimClock();
  const startMs = clock.monotonic();
  const steps: string[] = [];
  let copies = 0;
  const run: Host["run"] = (_, input) => {
    const isBusy = clock.monotonic() - startMs < busyMs;
    if (!input) return Promise.resolve(isBusy ? "/var/lib/dpkg/lock-frontend\n" : "");
    copies++;
    if (isBusy) return Promise.reject(new SwarmError("failed-precondition", message));
    return Promise.resolve("0.4.0\n");
  };
  const { signal } = new AbortController();
  const work = { clock, signal, onStep: (text: string) => void steps.push(text), onWarning() {} };
  const pack = { kind: "deb", open: () => Readable.from([]) } as const;
  let result: string | undefined;
  void installPackage(work, { destination: "far", run } as Host, pack, "none").then(
    (version) => (result = version),
    (error: Error) => (result = error.message),
  );
  await clock.until(() => result !== undefined, 3_600_000);
  return { result: result ?? "", steps, copies };
}

describe("installing a .deb", () => {
  it("waits for dpkg's lock, shows progress, and does not copy the package meanwhile", async () => {
    const holder = "dpkg frontend lock was locked by another process with pid 77";
    assert.deepEqual(await install(45_000), {
      result: "0.4.0",
      steps: [600, 570].map((left) => `waiting up to ${left} s for dpkg: ${holder}`),
      copies: 2,
    });
  });

  it("waits for apt's lock too", async () => {
    const locked = "E: Could not get lock /var/lib/apt/lists/lock. It is held by process 7 (apt)";
    assert.equal((await install(5_000, locked)).result, "0.4.0");
  });

  it("gives up after ten minutes, and names the lock's holder", async () => {
    assert.match((await install(Infinity)).result, /busy after 10 minutes \(.*pid 77\)\. Next: /);
  });

  it("does not wait after another error", async () => {
    const result = "dpkg: error: cannot access archive";
    assert.deepEqual(await install(Infinity, result), { result, steps: [], copies: 1 });
  });
});

describe("going back to a release without WireGuard", () => {
  /** Runs the real script in a temporary directory. Returns what the script and the package's program print as errors. */
  async function installTarball(version: string, mustEncrypt: boolean): Promise<string> {
    using dir = fs.mkdtempDisposableSync(join(tmpdir(), "skep-package-"));
    const program = `#!/bin/sh\nif [ "$1" = install ]; then echo installed; else echo ${version}; fi\n`;
    fs.mkdirSync(join(dir.path, "bin"));
    fs.writeFileSync(join(dir.path, "bin/swarm"), program, { mode: 0o755 });
    const input = spawnSync("tar", ["-cz", "-C", dir.path, "./bin"]).stdout;
    let printed = "";
    const run: Host["run"] = async (script) => {
      const local = script.replaceAll(/\/(usr\/local\/lib|run)\//g, `${dir.path}/`);
      printed = spawnSync("sh", ["-ec", local], { input, encoding: "utf8" }).stderr;
      return "";
    };
    const work = { clock: new SimClock() } as unknown as HostWork;
    const pack = { kind: "tar", open: () => Readable.from([]) } as const;
    await installPackage(work, { run } as Host, pack, "tar", { mustEncrypt });
    return printed;
  }

  it("is refused until the swarm's encryption is off", async () => {
    assert.match(
      await installTarball("0.6.0+ec561d13", true),
      /^Skep 0\.6\.0\S* would send .* plain text.*: swarm update --overlay-encryption off\n$/,
    );
    assert.equal(await installTarball("0.6.0", false), "installed\n");
    for (const version of ["0.7.1", "0.10.0", "1.0.0"])
      assert.equal(await installTarball(version, true), "installed\n");
  });

  it("gets a warning from the .deb that is replaced", () => {
    const script = join(import.meta.dirname, "../../../tools/package/debian/prerm");
    const warningOf = (version: string): string =>
      spawnSync("sh", [script, "upgrade", version], { encoding: "utf8" }).stderr;
    assert.match(warningOf("0.6.0"), /^WARNING: Skep 0\.6\.0 .* plain text/);
    assert.equal(warningOf("0.7.1"), "");
  });
});
