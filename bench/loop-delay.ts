import type { Cancel, Clock } from "../lib/clock.ts";
import { threadCpuMs } from "../lib/block-log.ts";
import { percentile } from "./report.ts";

/** Interval of the probe. */
const SAMPLE_MS = 1;

/** Delays of the event loop, in milliseconds. */
export interface LoopDelay {
  readonly p99: number;
  readonly max: number;
  /** CPU time between two probes: the delay without other processes on the machine. */
  readonly cpuP99: number;
  readonly cpuMax: number;
}

/** Measures this thread's event loop until the result is read. */
export function watchLoop(clock: Clock): () => LoopDelay {
  const delays: number[] = [];
  const cpu: number[] = [];
  let at = clock.monotonic();
  let used = threadCpuMs();
  let cancel: Cancel = () => {};
  const sample = (): void => {
    const now = clock.monotonic();
    const nowUsed = threadCpuMs();
    delays.push(Math.max(0, now - at - SAMPLE_MS));
    cpu.push(nowUsed - used);
    at = now;
    used = nowUsed;
    cancel = clock.after(SAMPLE_MS, sample);
  };
  cancel = clock.after(SAMPLE_MS, sample);
  return () => {
    cancel();
    const of = (values: readonly number[], percent: number): number =>
      percentile(values, percent) ?? 0;
    return {
      p99: of(delays, 99),
      max: of(delays, 100),
      cpuP99: of(cpu, 99),
      cpuMax: of(cpu, 100),
    };
  };
}
