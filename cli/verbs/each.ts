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
  let first: QuietExit | undefined;
  for (const name of names) {
    const failure = await failureOf(work(name), context);
    first ??= failure;
  }
  if (first) throw first;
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
  const failures = await Promise.all(names.map((name) => failureOf(work(name), context)));
  const [lowest] = failures.flatMap((one) => one ?? []).toSorted((a, b) => a.exit - b.exit);
  if (lowest) throw lowest;
}

/** Prints the error of `work`, if it fails, and returns the exit with that cause. */
async function failureOf(work: Promise<void>, context: Context): Promise<QuietExit | undefined> {
  try {
    await work;
    return undefined;
  } catch (error) {
    if (context.signal.aborted) throw error;
    if (error instanceof QuietExit) return error;
    context.err.write(`swarm: ${errorText(error, context.env)}\n`);
    return new QuietExit(exitStatus(error), { cause: error });
  }
}
