/** For benchmarks and soak tests: a file with the CPU time of each long round of the event loop, in milliseconds, one a line. */
import { openSync, write } from "node:fs";
import { setImmediate } from "node:timers";

/** The variable that names the file. Several processes may append to it. */
export const BLOCK_LOG = "SKEP_BLOCK_LOG";

/** Shorter rounds are not written. */
const BLOCK_MS_MIN = 2;

/** The CPU time that this thread has used. */
export function threadCpuMs(): number {
  // Reading the time of the process updates that of the thread, which otherwise advances only every few milliseconds.
  process.cpuUsage();
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

/**
 * Appends the CPU time of each long round of this thread's event loop to `file`, for as long as the thread runs. Throws
 * if the file cannot be opened.
 */
export function logBlocks(file: string): void {
  const fd = openSync(file, "a", 0o600);
  let beforeMs = threadCpuMs();
  const onRound = (): void => {
    const nowMs = threadCpuMs();
    // A write that fails, as on a full disk, loses only that line.
    if (nowMs - beforeMs >= BLOCK_MS_MIN) write(fd, `${(nowMs - beforeMs).toFixed(1)}\n`, () => {});
    beforeMs = nowMs;
    // With `unref`, the callback runs once in each round of the event loop, but never causes a round itself.
    setImmediate(onRound).unref();
  };
  setImmediate(onRound).unref();
}
