import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { systemClock } from "../../../../lib/clock.ts";
import { silentLog } from "../../../../lib/log.ts";
import { make } from "../../../../proto/codec.ts";
import { isStopped, TASK_MARK, WORKER_MARK } from "../../../../worker/runtime/proc.ts";
import { ProcessPauses } from "../../../../worker/runtime/process/process-pauses.ts";
import { errorWith } from "../../../assert-error.ts";
import { until } from "../../../system/until.ts";

/** Three writers: one that keeps forking, one without marks, and one that has left its parent and session. */
const WRITERS = `w='while [ -d "$PWD" ]; do date >>$0; done'
(setsid sh -c "$w" daemon &); env -i PATH="$PATH" sh -c "$w" unmarked & sh -c "$w" forking; wait`;
const FILES = ["daemon", "unmarked", "forking"];

describe("the pause of a task's processes", () => {
  let dir: string;
  let task: ChildProcess;
  let pauses: ProcessPauses;
  const { signal } = new AbortController();
  const sizes = () =>
    FILES.map((name) => fs.statSync(path.join(dir, name), { throwIfNoEntry: false })?.size ?? 0);
  async function untilAllWrite(): Promise<void> {
    const before = sizes();
    await until("all write", async () => sizes().every((size, at) => size > (before[at] ?? 0)));
  }
  function open(): ProcessPauses {
    const table = { pid: () => task.pid ?? null, running: () => ["t1"] };
    return new ProcessPauses(path.join(dir, "notes"), {
      clock: systemClock,
      log: silentLog,
      table,
      worker: dir,
    });
  }
  const pause = (limitNs = 60e9, by = pauses) =>
    by.pause(make("FreezeWork", { id: "f1", serviceId: "db", volumes: ["data"], limitNs }), signal);

  beforeEach(async () => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "process-pauses-"));
    const env = { PATH: process.env["PATH"], [TASK_MARK]: "t1", [WORKER_MARK]: dir };
    task = spawn("sh", ["-c", WRITERS], { cwd: dir, env, detached: true, stdio: "ignore" });
    pauses = open();
    pauses.register("t1", { serviceId: "db", volumes: () => ["data"] });
    await untilAllWrite();
  });
  afterEach(() => {
    pauses.close();
    // The writers end when their directory is gone.
    fs.renameSync(dir, `${dir}-ended`);
    fs.rmSync(`${dir}-ended`, { recursive: true, maxRetries: 10 });
  });

  it("stops all of them, and no check of that time counts", async () => {
    const sinceMs = systemClock.monotonic();
    const paused = await pause();
    const before = sizes();
    await sleep(300);
    assert.deepEqual(sizes(), before);
    await paused.verify();
    await paused.end(signal);
    await untilAllWrite();
    assert.ok(pauses.wasFrozenSince("t1", sinceMs));
    assert.ok(!pauses.wasFrozenSince("t1", systemClock.monotonic() + 1));
  });

  it("is ended by the watchdog if swarmd does not end it, and then does not count", async () => {
    const paused = await pause(1e9);
    await untilAllWrite();
    await assert.rejects(paused.verify(), errorWith({ code: "aborted" }));
  });

  it("is ended by the next swarmd, which pauses nothing before it knows all tasks", async () => {
    await pause();
    const next = open();
    await untilAllWrite();
    await assert.rejects(pause(60e9, next), errorWith({ code: "unavailable" }));
  });

  it("ends when the task has to stop, and cannot begin until it has", async () => {
    const paused = await pause();
    using _ = pauses.exclude("t1");
    assert.deepEqual([paused.signal.aborted, isStopped(task.pid!)], [true, false]);
    await assert.rejects(pause(), errorWith({ code: "failed-precondition" }));
  });
});
