import type { Clock } from "../lib/clock.ts";
import type { Api } from "./api.ts";

/** The context of a multi-request operation. It prints nothing: its caller decides what to show. */
export interface Work {
  readonly api: Api;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called with each warning; the operation continues. */
  readonly onWarning: (text: string) => void;
}
