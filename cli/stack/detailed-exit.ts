import type { Option } from "commander";
import { isRetryable, isSwarmError, messageOf } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";
import { boolFlag } from "../flags/option.ts";

/** `EX_TEMPFAIL` of sysexits.h. */
const EXIT_TRY_AGAIN = 75;

export function detailedExitFlag(): Option {
  return boolFlag(
    "detailed-exit",
    "Exit with 75 if the swarm is unavailable or the token has ended",
  );
}

/**
 * Runs a deployment. With `--detailed-exit`, a failure that a retry may fix, and that says nothing about the files,
 * exits with 75.
 */
export async function withDetailedExit<T>(
  { detailedExit }: { readonly detailedExit?: boolean },
  { err }: Context,
  deploy: () => Promise<T>,
): Promise<T> {
  try {
    return await deploy();
  } catch (error) {
    const mayPassLater =
      isRetryable(error) || isSwarmError(error, "unauthenticated", "out-of-sequence");
    if (!detailedExit || !mayPassLater) throw error;
    err.write(`swarm: ${messageOf(error)}\n`);
    throw new QuietExit(EXIT_TRY_AGAIN);
  }
}
