import type { Context } from "../context.ts";

/** The end of the progress says why a command has failed. */
const HELD_CHARS_MAX = 1 << 16;

/** For `--progress quiet`: holds back standard output, and prints its end only if `work` fails. */
export async function quietly<T>(
  { quiet }: { readonly quiet?: boolean },
  context: Context,
  work: (context: Context) => Promise<T>,
): Promise<T> {
  if (!quiet) return work(context);
  let held = "";
  const write = (text: string): void => void (held = (held + text).slice(-HELD_CHARS_MAX));
  const out = {
    write,
    drained: () => Promise.resolve(),
    isTTY: false,
    columns: context.out.columns,
  };
  try {
    return await work({ ...context, out });
  } catch (error) {
    context.out.write(held);
    throw error;
  }
}
