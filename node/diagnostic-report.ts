/**
 * The report that swarmd writes on SIGUSR1. It is built from named figures, so that it holds no secret. Node's
 * `process.report` is not used: it has the environment and the command line, and blocks the event loop while it looks up
 * the name of every connected address.
 */
import fs from "node:fs/promises";
import os from "node:os";
import path from "node:path";
import v8 from "node:v8";
import type { Clock } from "../lib/clock.ts";
import { replaceFile, UNFINISHED_SUFFIX } from "../lib/durable-file.ts";
import { messageOf } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";

export const REPORTS_KEPT = 5;

const REPORT_NAME = /^diagnostics-[\dT.-]+Z\.json$/;

export interface ReportModules {
  readonly clock: Clock;
  readonly log: Logger;
  readonly version: string;
}

interface ThreadState {
  readonly id: number;
  readonly name: string;
  /** As in `ps`: `D` is an uninterruptible wait, usually for a disk. */
  readonly state: string;
  /** The kernel function in which the thread sleeps. */
  readonly waitsIn: string;
}

/** Empty if the system has no such file, or the thread has ended. */
function readProc(file: string): Promise<string> {
  return fs.readFile(`/proc/self/${file}`, "utf8").catch(() => "");
}

function listProc(directory: string): Promise<string[]> {
  return fs.readdir(`/proc/self/${directory}`).catch(() => []);
}

async function threadState(id: string): Promise<ThreadState> {
  const [, name = "", state = ""] = /\((.*)\) (\S)/.exec(await readProc(`task/${id}/stat`)) ?? [];
  return { id: Number(id), name, state, waitsIn: await readProc(`task/${id}/wchan`) };
}

async function collectReport(time: string, version: string): Promise<object> {
  const activeResources: Record<string, number> = {};
  for (const kind of process.getActiveResourcesInfo())
    activeResources[kind] = (activeResources[kind] ?? 0) + 1;
  return {
    time,
    version,
    nodeVersion: process.version,
    pid: process.pid,
    uptimeSeconds: process.uptime(),
    system: {
      platform: process.platform,
      release: os.release(),
      architecture: process.arch,
      cpus: os.availableParallelism(),
      loadAverage: os.loadavg(),
      totalMemory: os.totalmem(),
      freeMemory: os.freemem(),
    },
    memory: process.memoryUsage(),
    heap: v8.getHeapStatistics(),
    resourceUsage: process.resourceUsage(),
    eventLoop: performance.eventLoopUtilization(),
    activeResources,
    openFiles: (await listProc("fd")).length,
    limits: (await readProc("limits")).split("\n").map((line) => line.trimEnd()),
    threads: await Promise.all((await listProc("task")).map(threadState)),
  };
}

/** Removes the oldest reports, but never `newest`, which sorts before the others if the clock was set back. */
async function removeOldReports(stateDir: string, newest: string): Promise<void> {
  const names = await fs.readdir(stateDir);
  const others = names.filter(
    (name) => name !== newest && REPORT_NAME.test(name.replace(UNFINISHED_SUFFIX, "")),
  );
  for (const name of others
    .toSorted()
    .toReversed()
    .slice(REPORTS_KEPT - 1))
    await fs.rm(path.join(stateDir, name), { force: true });
}

/** Writes a report into `stateDir` and logs its path. If it cannot be written, the log gets the report itself. */
export async function writeDiagnosticReport(
  stateDir: string,
  { clock, log, version }: ReportModules,
): Promise<void> {
  const time = new Date(clock.now()).toISOString();
  const report = await collectReport(time, version);
  const name = `diagnostics-${time.replaceAll(":", "")}.json`;
  const file = path.resolve(stateDir, name);
  try {
    await replaceFile(file, `${JSON.stringify(report, null, 2)}\n`);
    await removeOldReports(stateDir, name);
    log.info({ file }, "wrote a diagnostic report");
  } catch (error) {
    log.warn({ file, reason: messageOf(error), report }, "cannot store the diagnostic report");
    await fs.rm(file + UNFINISHED_SUFFIX, { force: true }).catch(() => undefined);
  }
}

/** Writes a report on each SIGUSR1. A signal that arrives while one is written is answered by that report. */
export function reportOnSignal(stateDir: string, modules: ReportModules): void {
  let writing: Promise<void> | undefined;
  process.on("SIGUSR1", () => {
    writing ??= writeDiagnosticReport(stateDir, modules)
      .catch((error: unknown) =>
        modules.log.warn({ err: error }, "cannot make a diagnostic report"),
      )
      .finally(() => (writing = undefined));
  });
}
