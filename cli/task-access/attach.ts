import type { Duplex } from "node:stream";
import { runExec, type SessionMode } from "../../client/calls/exec.ts";
import type { Context } from "../context.ts";
import { QuietExit } from "../exit.ts";

/** Connects the user to a command, and ends with its exit status. */
export async function attach(socket: Duplex, mode: SessionMode, context: Context): Promise<void> {
  context.out.relay?.();
  context.err.relay?.();
  const code = await runExec(socket, mode, context.terminal, context.signal);
  if (code !== 0) throw new QuietExit(code);
}

/** For the commands that pass no input by default. Call it when the command has ended, so that the writer of a pipe has had time. */
export async function warnOfDroppedInput(
  { interactive }: { readonly interactive?: boolean },
  { terminal, err }: Context,
): Promise<void> {
  if (interactive === undefined && (await terminal.hasUnreadInput?.()))
    err.write(
      "Warning: the command did not get the redirected input. Add -i to pass it, or -i=false if that is intended\n",
    );
}
