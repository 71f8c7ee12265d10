import { linked } from "../../lib/abort.ts";
import { BoundedQueue } from "../../lib/bounded-queue.ts";
import { CHUNK_BYTES } from "../../lib/chunks.ts";
import type { Clock } from "../../lib/clock.ts";
import { make } from "../../proto/codec.ts";
import type { AccessInput, AccessOutput } from "../../proto/generated.ts";
import type { Client } from "./client.ts";

/** Shortest time between two reports on the same step. */
const PROGRESS_PERIOD_MS = 250;
/** The size that a message without data is counted with in the queue. */
const MESSAGE_BYTES = 256;

function sizeOf(output: AccessOutput): number {
  if (output.kind === "stdout") return output.stdout.length;
  return output.kind === "stderr" ? output.stderr.length : MESSAGE_BYTES;
}

/**
 * Runs `work`, and yields its messages to the client. When the reader leaves, `work` is aborted, and the generator ends
 * only after `work` has cleaned up.
 */
export async function* operate(
  work: (client: Client) => Promise<void>,
  inputs: AsyncIterable<AccessInput>,
  clock: Clock,
  parent: AbortSignal,
): AsyncIterable<AccessOutput> {
  using link = linked(parent);
  const { signal } = link;
  const queue = new BoundedQueue<AccessOutput>(CHUNK_BYTES, sizeOf);
  const toldAtMs = new Map<string, number>();
  const client: Client = {
    signal,
    inputs,
    send: async (output) => {
      await queue.put(output, signal);
    },
    report: (fields) => {
      const progress = make("WorkProgress", fields);
      const key = [progress.step, progress.subject, progress.node].join("\0");
      const isCount = progress.doneBytes > 0 && toldAtMs.has(key);
      const isDue = clock.monotonic() - (toldAtMs.get(key) ?? 0) >= PROGRESS_PERIOD_MS;
      if (isCount && !isDue) return;
      toldAtMs.set(key, clock.monotonic());
      queue.add({ kind: "progress", progress });
    },
  };
  const done = work(client).then(
    () => queue.end(),
    (error: unknown) => queue.end(error),
  );
  try {
    for (let outputs; (outputs = await queue.take(signal));) yield* outputs;
  } finally {
    link.abort();
    await done;
  }
}
