/** The calls between swarmd and its data process, the child that does the per-file work on volumes. `id` names a running job. */
import type { AccessOutput } from "../../../proto/generated.ts";
import type { Marks } from "../trees/damage-marks.ts";
import type { JobContext, JOBS } from "./jobs.ts";

export type JobName = keyof typeof JOBS;

export type ArgumentsOf<K extends JobName> =
  Parameters<(typeof JOBS)[K]> extends [JobContext, ...infer Rest] ? Rest : never;

export interface JobRequest {
  /** The build of swarmd. The process refuses jobs from another build, whose arguments and outputs may differ in meaning. */
  readonly version: string;
  readonly name: JobName;
  readonly args: readonly unknown[];
  /** swarmd's `PATH`. */
  readonly searchPath: string | undefined;
  /** The value of {@link machineMs} at which the monotonic time of swarmd was zero. */
  readonly originMs: number;
}

export interface ProcessCalls {
  readonly start: (id: number, request: JobRequest) => void;
  /** Lets the job run until its next output; undefined at its end. */
  readonly next: (id: number) => Promise<AccessOutput | undefined>;
  /** Aborts the job unless it has ended, and waits until it has cleaned up. The wait may end sooner if that takes more than 5 s. */
  readonly stop: (id: number) => Promise<void>;
}

export interface SwarmdCalls {
  /** The next chunk of the job's input; undefined at its end. */
  readonly input: (id: number) => Promise<Uint8Array | undefined>;
  readonly noteActivity: (id: number) => void;
  readonly mustHaveRoom: (id: number, bytes: number, count: number) => Promise<void>;
  readonly marks: (id: number, method: keyof Marks, dir: string, text: string) => Promise<unknown>;
}

/** The monotonic time that all processes of the machine share. */
export function machineMs(): number {
  return Number(process.hrtime.bigint()) / 1e6;
}
