import assert from "node:assert/strict";
import { setImmediate as turn } from "node:timers/promises";
import { runBuilds } from "../../cli/stack/run-builds.ts";
import type { BuildJob } from "../../compose/build-plan.ts";
import { contextOf } from "./harness.ts";

function job(key: string, ...after: BuildJob[]): BuildJob {
  const build = { key, image: key, context: "/", options: [], variables: {} };
  return { build, images: [key], bases: [], after, needsBuildKit: undefined, warnings: [] };
}

/** Jobs that end when the test says so. */
function start(jobs: readonly BuildJob[]) {
  const running = new Map<string, (error?: Error) => void>();
  const said: string[] = [];
  const context = contextOf(undefined, {}, (_, text) => said.push(text));
  const ended = runBuilds(jobs, context, ({ build: { key } }, { signal }, log) => {
    log.write(`log of ${key}`);
    return new Promise<void>((resolve, reject) => {
      running.set(key, (error) => (error ? reject(error) : resolve()));
      signal.addEventListener("abort", () => reject(signal.reason));
    }).finally(() => running.delete(key));
  });
  const now = () => turn().then(() => [...running.keys()].join(""));
  return { running, said, ended, now };
}

describe("builds side by side", () => {
  it("are three at most, wait for their bases, and show no log", async () => {
    const base = job("a");
    const { running, said, ended, now } = start([
      base,
      job("b", base),
      ...["c", "d", "e"].map((key) => job(key)),
    ]);
    for (const expected of ["acd", "cde", "deb", "eb", "b"]) {
      assert.equal(await now(), expected);
      running.get(expected[0]!)!();
    }
    await ended;
    assert.deepEqual(said, []);
  });

  it("end with the first failure, and show only its log", async () => {
    const base = job("a");
    const { running, said, ended, now } = start([base, job("b", base), job("c")]);
    await now();
    running.get("c")!(new Error("c failed"));
    await assert.rejects(ended, /c failed/);
    assert.deepEqual([said, await now()], [["log of c"], ""]);
  });
});
