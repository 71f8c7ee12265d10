import type { Work } from "../work.ts";

/** A request that is about to be sent for a stack. */
export interface StackStep {
  /** With `keep`, nothing about the object changes. */
  readonly Action: "create" | "update" | "keep" | "remove";
  readonly Kind: "network" | "secret" | "config" | "service" | "job";
  readonly Name: string;
  /** Empty for an object that does not exist yet. */
  readonly ID: string;
}

/** Work on a stack. */
export interface StackWork extends Work {
  readonly onStep: (step: StackStep) => void;
}
