import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { Readable } from "node:stream";
import { promisify } from "node:util";
import { ByteReader } from "../../../lib/byte-reader.ts";
import { systemClock, type Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { withActivity } from "../../../worker/data/activity.ts";
import { inDataProcess } from "../../../worker/data/process/data-process.ts";
import { decoded, framed, unframed, type Entry } from "../../../worker/data/trees/listing.ts";
import { readStat, textOf } from "../../../worker/runtime/proc.ts";
import { eventually } from "../../fakes/eventually.ts";
import { skipWhere } from "../../skip-where.ts";

const DATA_PROCESS = import.meta.resolve("../../../worker/data/process/data-process.ts");
const EXT4_XFS_BTRFS = [0xef53, 0x58465342, 0x9123683e];

const hasEnded = (pid: number): boolean => (readStat(pid)?.state ?? "Z") === "Z";

describe("the data process", () => {
  const usualPath = process.env["PATH"];
  let dir: string;
  let work: AbortController;

  beforeEach(() => {
    dir = fs.mkdtempSync(path.join(os.tmpdir(), "data-process-"));
    fs.mkdirSync(path.join(dir, "volume"));
    fs.writeFileSync(path.join(dir, "volume/rows"), "row 1");
    work = new AbortController();
  });
  afterEach(() => {
    work.abort();
    process.env["PATH"] = usualPath;
    fs.rmSync(dir, { recursive: true });
  });

  const sourceOf = (mark = "") => ({
    path: path.join(dir, "volume"),
    clone: undefined,
    stage: undefined,
    mayStage: false,
    mark,
  });

  /** A pass in which no file is wanted. */
  const pass = (mark = "", clock = systemClock) =>
    inDataProcess("sendVolume", [sourceOf(mark)], {
      input: framed([]),
      clock,
      signal: work.signal,
    });

  async function listed(outputs = pass()): Promise<readonly Entry[]> {
    const all = await Array.fromAsync(outputs);
    const chunks = all.flatMap((one) => (one.kind === "stdout" ? [one.stdout] : []));
    return await Array.fromAsync(decoded<Entry>(unframed(new ByteReader(Readable.from(chunks)))));
  }

  /** Puts a `find` that never ends into the PATH. The result waits until it runs. */
  function endlessFind(script = "exec sleep 600"): () => Promise<Record<"find" | "data", number>> {
    const text = `#!/bin/sh\necho $$ $PPID >${dir}/pids\n${script}\n`;
    fs.writeFileSync(path.join(dir, "find"), text, { mode: 0o755 });
    process.env["PATH"] = `${dir}:${usualPath}`;
    return async () => {
      const pids = await eventually("find runs", () => textOf(path.join(dir, "pids")));
      const [find = 0, data = 0] = pids.split(" ").map(Number);
      return { find, data };
    };
  }

  it("ends a job that is aborted, with its programs, and serves others meanwhile", async () => {
    const started = endlessFind();
    const reason = new Error("cancelled by the user");
    const aborted = assert.rejects(listed(), (error) => error === reason);
    const { find, data } = await started();
    assert.notEqual(data, process.pid);
    const first = work;
    [work, process.env["PATH"]] = [new AbortController(), usualPath];
    assert.equal((await listed()).length, 2);
    first.abort(reason);
    await aborted;
    await eventually("find has ended", () => hasEnded(find));
    assert.ok(!hasEnded(data));
  });

  it("fails its jobs if it is killed, leaves no program behind, and is started again", async () => {
    const started = endlessFind(`sleep 600 & echo $! >${dir}/child; wait`);
    const failed = assert.rejects(listed(), { code: "aborted", message: /ended \(SIGKILL\)/ });
    const { find, data } = await started();
    const child = Number(await eventually("it forks", () => textOf(path.join(dir, "child"))));
    process.kill(data, "SIGKILL");
    await failed;
    await eventually("find and its child have ended", () => hasEnded(find) && hasEnded(child));
    process.env["PATH"] = usualPath;
    assert.equal((await listed()).length, 2);
  });

  it("ends with its programs when swarmd is killed", async () => {
    const started = endlessFind();
    const script = `const { inDataProcess } = await import(${JSON.stringify(DATA_PROCESS)});
      const modules = { clock: { monotonic: () => 0 }, signal: new AbortController().signal };
      await inDataProcess("sendVolume", [${JSON.stringify(sourceOf())}], modules).next();`;
    const swarmd = spawn(process.execPath, ["--input-type=module", "--eval", script], {
      stdio: "inherit",
    });
    const { find, data } = await started().finally(() => swarmd.kill("SIGKILL"));
    await eventually("both have ended", () => hasEnded(find) && hasEnded(data));
  });

  it("refuses the jobs of a swarmd whose package has been replaced", async () => {
    const script = `globalThis.BUILD_METADATA = "earlier";
      const { inDataProcess } = await import(${JSON.stringify(DATA_PROCESS)});
      const modules = { clock: { monotonic: () => 0 }, signal: new AbortController().signal };
      const outputs = inDataProcess("sendVolume", [${JSON.stringify(sourceOf())}], modules);
      console.log(await outputs.next().catch((error) => error.code + ": " + error.message));`;
    const args = ["--input-type=module", "--eval", script];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    assert.match(stdout, /^failed-precondition: .* swarmd \S+\+earlier still runs: restart it/);
  });

  it("passes errors on with their codes", async () => {
    fs.mkdirSync(path.join(dir, "volume", `${"x".repeat(200)}/`.repeat(16)), { recursive: true });
    await assert.rejects(listed(), { name: "SwarmError", code: "unimplemented" });
    fs.rmSync(path.join(dir, "volume"), { recursive: true });
    await assert.rejects(listed(), (error) => isErrnoException(error) && error.code === "ENOENT");
  });

  it("shows the activity of its programs to the leader", async () => {
    endlessFind("while :; do echo >/dev/null; sleep 0.2; done");
    const clock = { after: (ms, fire) => systemClock.after(ms / 25, fire) } as Clock;
    const outputs = withActivity(pass(), clock, work.signal)[Symbol.asyncIterator]();
    // The first report needs no activity.
    for (let count = 0; count < 2; count++)
      assert.equal((await outputs.next()).value?.kind, "active");
  });

  it("notices by the monotonic time of swarmd that the clock was set back", async function () {
    const hasStamps = EXT4_XFS_BTRFS.includes(fs.statfsSync(dir).type);
    skipWhere(this, hasStamps ? "" : "files get no stamps on this file system");
    const clock = { ...systemClock, monotonic: () => systemClock.monotonic() + 1e9 };
    const stampsAfter = async (setBackMs: number): Promise<readonly boolean[]> => {
      // A mark that is a minute ahead makes the files count as being at rest.
      const mark = `${clock.now() + 60_000} ${clock.monotonic() + 60_000 - setBackMs}`;
      return (await listed(pass(mark, clock))).map(({ stamp }) => stamp !== "");
    };
    assert.deepEqual(await stampsAfter(0), [true, true]);
    assert.deepEqual(await stampsAfter(3_600_000), [false, false]);
  });
});
