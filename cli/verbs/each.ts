import type { Api } from "../../client/api.ts";
import { exitStatus } from "../../lib/errors.ts";
import { apiOf, type SwarmCommand } from "../command.ts";
import type { Context } from "../context.ts";
import { errorText, QuietExit } from "../exit.ts";

/**
 * Runs `work` for each of `names` in turn and prints each failure. Throws at the end if there was one. Ctrl-C ends
 * the loop at once.
 */
export async function forEachName<T>(
  names: readonly T[],
  context: Context,
  work: (name: T) => Promise<void>,
): Promise<void> {
  let exit = 0;
  for (const name of names) {
    const status = await statusOf(work(name), context);
    exit ||= status;
  }
  if (exit !== 0) throw new QuietExit(exit);
}

/** Makes `command` take one or more names, and run `work` for each as {@link forEachName} does. */
export function actionOnEach<Flags>(
  command: SwarmCommand,
  noun: string,
  context: Context,
  work: (api: Api, name: string, flags: Flags) => Promise<void>,
): void {
  command.actionOnNames(noun, async (names, flags: Flags) => {
    const api = await apiOf(command, context);
    await forEachName(names, context, (name) => work(api, name, flags));
  });
}

/** Like {@link forEachName}, but for all names at once. Of several exit statuses, the lowest counts. */
export async function forAllNames(
  names: readonly string[],
  context: Context,
  work: (name: string) => Promise<void>,
): Promise<void> {
  const exits = await Promise.all(names.map((name) => statusOf(work(name), context)));
  const failed = exits.filter((status) => status !== 0);
  if (failed.length > 0) throw new QuietExit(Math.min(...failed));
}

/** The exit status of `work`, whose failure is printed. */
async function statusOf(work: Promise<void>, context: Context): Promise<number> {
  try {
    await work;
    return 0;
  } catch (error) {
    if (context.signal.aborted) throw error;
    if (error instanceof QuietExit) return error.exit;
    context.err.write(`swarm: ${errorText(error, context.env)}\n`);
    return exitStatus(error);
  }
}
