import type { Clock } from "../lib/clock.ts";
import type { CaseResult } from "./report.ts";

/** Options from the command line. */
export interface BenchOptions {
  /** Prefixes of the cases to run; empty for all. */
  readonly only: readonly string[];
  /** Rounds of throughput cases. The median is reported. */
  readonly rounds: number;
  /** Repetitions of each fail-over. */
  readonly runs: number;
  /** Number of kills in the soak case; 0 skips it. */
  readonly kills: number;
  /** Size of the swarm in the suite `cluster`. */
  readonly nodes: number;
  readonly tasks: number;
  /** The most tasks of one service there. */
  readonly replicas: number;
  /** Duration of its case `churn`; 0 skips it. */
  readonly minutes: number;
  /** Directory for CPU profiles of that suite; empty for none. */
  readonly profile: string;
  /** The built checkout whose swarmd the suites `failover`, `sets` and `footprint` measure; empty for this one. */
  readonly checkout: string;
  /** The engines' image stores in the suite `release`, and the sizes of its image. */
  readonly stores: readonly string[];
  readonly megabytes: readonly number[];
  /** Size of the volumes in the suite `sets`. */
  readonly percent: number;
  /** The files and directories in the volume of the suite `many-files`. */
  readonly files: number;
}

/** The environment of a suite. */
export interface BenchModules {
  readonly clock: Clock;
  /** A temporary directory, removed after the run. */
  readonly directory: string;
  /** Reports progress on standard error. */
  readonly say: (text: string) => void;
  /** Aborted when the run ends or is interrupted. */
  readonly signal: AbortSignal;
}

/** One benchmark. */
export type Suite = (
  options: BenchOptions,
  modules: BenchModules,
) => Promise<readonly CaseResult[]>;

/** Whether a case is selected. A prefix of its name is enough. */
export function isWanted({ only }: BenchOptions, name: string): boolean {
  return only.length === 0 || only.some((prefix) => name.startsWith(prefix));
}

/** Whether any case whose name begins with `prefix` is selected. */
export function wantsAny(options: BenchOptions, prefix: string): boolean {
  return isWanted(options, prefix) || options.only.some((name) => name.startsWith(prefix));
}
