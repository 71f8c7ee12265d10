/** Lets `npm run decisions` follow what the simulated leader decides and says. */
import { channel } from "node:diagnostics_channel";

export interface Decision {
  readonly atMs: number;
  /** A Raft entry, or the text of a command or of the doctor's findings. */
  readonly content: Uint8Array | string;
}

export const DECISIONS = channel("skep:decisions");

export function noteDecision(atMs: number, content: Decision["content"]): void {
  DECISIONS.publish({ atMs, content } satisfies Decision);
}
