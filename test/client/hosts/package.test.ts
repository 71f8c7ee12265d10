import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { Host } from "../../../client/hosts/host.ts";
import { installPackage } from "../../../client/hosts/package.ts";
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
