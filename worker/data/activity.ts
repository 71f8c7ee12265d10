/**
 * Reports to the leader that work on volumes is progressing while it produces no output, so that slow work is not
 * mistaken for a hang.
 */
import { ancestorsOf } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import type { AccessOutput } from "../../proto/generated.ts";
import { processTree, textOf } from "../runtime/proc.ts";

const REPORT_EVERY_MS = 5_000;
/** A smaller decrease of the kernel's dirty pages is noise from other programs. */
const FLUSHED_KB_MIN = 1_024;

/** The activity of each request from the leader, by the request's signal. */
const activities = new WeakMap<AbortSignal, Activity>();

/** The CPU time of a process, and the bytes that it has read and written. */
function countersOf(pid: number): string {
  const stat = textOf(`/proc/${pid}/stat`);
  const times = stat
    .slice(stat.lastIndexOf(")") + 2)
    .split(" ")
    .slice(11, 13);
  return [...times, ...textOf(`/proc/${pid}/io`).split("\n", 2)].join();
}

function unwrittenKb(): number {
  const lines = textOf("/proc/meminfo").matchAll(/^(?:Dirty|Writeback): +(\d+)/gm);
  return [...lines].reduce((sum, [, kb]) => sum + Number(kb), 0);
}

export class Activity {
  /** The programs that run for the work. */
  readonly pids: Set<number> = new Set();
  #steps = 0;
  #flushes = 0;
  #lowestUnwrittenKb = Infinity;
  #lastSeen = "";

  /** Notes a step that swarmd has made itself. */
  step(): void {
    this.#steps++;
  }

  /**
   * Call this during a sync, in which a process shows no CPU time or I/O. Until disposal, each new minimum of the
   * kernel's dirty pages counts as progress.
   */
  flushing(): Disposable {
    this.#flushes++;
    this.#lowestUnwrittenKb = Infinity;
    return {
      [Symbol.dispose]: () => {
        this.#flushes--;
      },
    };
  }

  /** Whether anything has happened since the last call. */
  hasAdvanced(): boolean {
    const nowKb = this.#flushes > 0 ? unwrittenKb() : Infinity;
    if (nowKb < this.#lowestUnwrittenKb - FLUSHED_KB_MIN) {
      this.#lowestUnwrittenKb = nowKb;
      this.step();
    }
    const processes = [...this.pids].flatMap(processTree);
    const before = this.#lastSeen;
    this.#lastSeen = [this.#steps, ...processes.map(({ pid }) => countersOf(pid))].join();
    return this.#lastSeen !== before;
  }
}

/** The activity of the request that `signal` belongs to, if the leader has asked for activity reports. */
export function activityOf(signal: AbortSignal): Activity | undefined {
  for (const one of ancestorsOf(signal)) if (activities.has(one)) return activities.get(one);
  return undefined;
}

/** Adds `active` to the outputs of the work under `signal`; see `AccessRequest.reports_activity`. */
export async function* withActivity(
  outputs: AsyncIterable<AccessOutput>,
  clock: Clock,
  signal: AbortSignal,
): AsyncIterable<AccessOutput> {
  const activity = new Activity();
  activities.set(signal, activity);
  const iterator = outputs[Symbol.asyncIterator]();
  let next: Promise<IteratorResult<AccessOutput>> | undefined;
  try {
    for (;;) {
      next ??= iterator.next();
      let cancel = (): void => {};
      const quiet = new Promise<void>(
        (resolve) => (cancel = clock.after(REPORT_EVERY_MS, resolve)),
      );
      const result = await Promise.race([next, quiet]).finally(cancel);
      if (result?.done) return;
      if (result) next = undefined;
      if (result) yield result.value;
      else if (activity.hasAdvanced()) yield { kind: "active", active: true };
    }
  } finally {
    const closed = iterator.return?.();
    // Do not await the close while `next` is pending: the close waits for that work, which may hang.
    if (next) closed?.catch(() => {});
    else await closed;
  }
}
