import { isErrnoException } from "../lib/errno.ts";
import { messageOf, SwarmError } from "../lib/errors.ts";
import type { Context } from "./context.ts";
import { withSourceLines } from "../lib/source-lines.ts";

/** Ends the command with an exit status and without a message: everything has been printed already. */
export class QuietExit extends Error {
  override readonly name: string = "QuietExit";
  readonly exit: number;

  constructor(exit: number, options?: ErrorOptions) {
    super(`exit status ${exit}`, options);
    this.exit = exit;
  }
}

/**
 * Whether `error` is a programming error: one of JavaScript's own types, or one that Node.js throws for invalid
 * calls.
 */
function isBug(error: unknown): error is Error {
  if (!(error instanceof Error) || error instanceof SwarmError) return false;
  const { code } = error as NodeJS.ErrnoException;
  return error.constructor !== Error || (typeof code === "string" && code.startsWith("ERR_"));
}

/** The message for the user. For a bug in this program, `SWARM_DEBUG=1` shows the stack trace. */
export function errorText(error: unknown, env: Context["env"]): string {
  // Node's own message for a response that is cut off is only "aborted".
  if (isErrnoException(error, "ECONNRESET"))
    return "the connection to swarmd was cut: it has stopped, or your access has ended. See: swarm whoami";
  if (!isBug(error)) return messageOf(error);
  const what = "this is a bug in swarm, not a mistake in your command";
  return env["SWARM_DEBUG"]
    ? `${what}:\n${withSourceLines(error.stack ?? "")}`
    : `${what}. SWARM_DEBUG=1 shows where it is`;
}
