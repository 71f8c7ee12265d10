import type { Context } from "../context.ts";

/** How much of the end of the progress output is kept. That part says why a command has failed. */
const HELD_CHARS_MAX = 1 << 16;

/** With `quiet`, holds back the output that has the progress, and prints its end only before a question or if `work` fails. */
export async function quietly<T>(
  { quiet }: { readonly quiet?: boolean | undefined },
  context: Context,
  work: (context: Context) => Promise<T>,
  stream: "out" | "err" = "out",
): Promise<T> {
  if (!quiet) return work(context);
  let held = "";
  const write = (text: string): void => void (held = (held + text).slice(-HELD_CHARS_MAX));
  const release = (): void => {
    context[stream].write(held);
    held = "";
  };
  const ask: Context["ask"] = (...args) => {
    release();
    return context.ask(...args);
  };
  const output = { write, drained: () => Promise.resolve(), isTTY: false, columns: 80 };
  try {
    return await work({ ...context, ask, [stream]: output });
  } catch (error) {
    release();
    throw error;
  }
}
