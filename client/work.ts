import type { Clock } from "../lib/clock.ts";
import type { Api } from "./api.ts";

/** What a piece of work of several requests needs. It prints nothing: its caller decides what to show. */
export interface Work {
  readonly api: Api;
  readonly clock: Clock;
  readonly signal: AbortSignal;
  /** Called with what the user should know, although the work goes on. */
  readonly onWarning: (text: string) => void;
}
