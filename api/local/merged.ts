import { linked } from "../../lib/abort.ts";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";

interface Waiting<T> {
  readonly chunk: T;
  /** Lets the source continue. */
  readonly taken: () => void;
}

/** Yields chunks until the signal aborts. */
export type Source<T> = (signal: AbortSignal) => AsyncIterable<T>;

/**
 * Merges the chunks of `sources` in the order of arrival. Each source waits until its chunk has been consumed, so
 * nothing queues up. Ends when all sources have ended. When one fails, the others are stopped and its error is
 * thrown.
 */
export async function* merged<T>(
  sources: readonly Source<T>[],
  signal: AbortSignal,
): AsyncGenerator<T> {
  using link = linked(signal);
  const wakeup = new AutoResetEvent();
  const waiting: Waiting<T>[] = [];
  const failures: unknown[] = [];
  let over = false;
  let open = sources.length;
  const pump = async (source: Source<T>): Promise<void> => {
    try {
      for await (const chunk of source(link.signal)) {
        // Nobody would take this chunk.
        if (over) return;
        const taken = new Promise<void>((resolve) => waiting.push({ chunk, taken: resolve }));
        wakeup.set();
        await taken;
        if (over) return;
      }
    } catch (error) {
      // Later failures are consequences of the first one.
      if (!over) failures.push(error);
      over = true;
    } finally {
      open -= 1;
      wakeup.set();
    }
  };
  const pumps = Promise.all(sources.map(pump));
  try {
    while ((open > 0 && !over) || waiting.length > 0) {
      const [next] = waiting;
      if (next) {
        // It stays in the list meanwhile, so that its source is released below if the reader leaves here.
        yield next.chunk;
        waiting.shift()?.taken();
      } else await wakeup.wait();
    }
  } finally {
    over = true;
    link.abort();
    for (const { taken } of waiting) taken();
    await pumps;
  }
  if (failures.length > 0) throw failures[0];
}
