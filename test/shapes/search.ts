/** Searches random histories for one that breaks a promise. */
import * as fc from "fast-check";
import { Violation } from "../sim/violation.ts";

export interface Search {
  readonly histories: number;
  readonly seed: number;
  /** Whether a history that fails is made as short as possible. @default true */
  readonly shrinks?: boolean;
}

/** Runs one history, and adds its `log` to the message of a failure. */
export async function logged(
  run: () => Promise<void>,
  log: () => readonly string[],
): Promise<void> {
  try {
    await run();
  } catch (error) {
    if (error instanceof Error) error.message += `\n${log().join("\n")}`;
    throw error;
  }
}

/** @throws Violation with the number of the history that has failed */
export async function searchFor<Inputs>(
  property: fc.Property<Inputs>,
  { histories, seed, shrinks = true }: Search,
): Promise<void> {
  const report = (result: fc.RunDetails<Inputs>): void => {
    if (!result.failed) return;
    const cause = result.errorInstance;
    if (!(cause instanceof Violation)) throw cause;
    throw new Violation(
      cause.invariant,
      `history ${result.numRuns} of seed ${seed}: ${cause.message}`,
    );
  };
  await fc.assert(property, {
    seed,
    numRuns: histories,
    endOnFailure: !shrinks,
    // The first error of a plugin counts, and the default reporter comes last.
    plugins: [fc.unbiased(), () => ({ onAllRunsComplete: report })],
  });
}
