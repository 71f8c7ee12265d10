import { BoundedQueue } from "../../lib/bounded-queue.ts";
import type { LogMessage } from "../../proto/generated.ts";

/** Maximum bytes queued for a slow reader before reading of the tasks' logs pauses. */
const QUEUE_BYTES_MAX = 1 << 20;
/** Cost counted for a line besides its bytes, so that empty lines are not free. */
const LINE_OVERHEAD_BYTES = 64;
/** Lines and warnings sent as one message. */
export const BATCH_MAX = 512;

export interface LineBatch {
  readonly lines: readonly LogMessage[];
  /** Why lines are missing; empty if none are. */
  readonly warning: string;
}

/** Queue that merges the lines of several tasks into one stream, with warnings about missing lines. */
export class LineQueue {
  readonly #queue = new BoundedQueue<LogMessage | string>(QUEUE_BYTES_MAX, (item) =>
    typeof item === "string" ? LINE_OVERHEAD_BYTES : item.data.length + LINE_OVERHEAD_BYTES,
  );

  /** Adds a line. Returns null if the next one may follow at once, otherwise a promise to wait for. */
  put(line: LogMessage, signal: AbortSignal): Promise<void> | null {
    return this.#queue.put(line, signal);
  }

  warn(warning: string): void {
    this.#queue.add(warning);
  }

  /** Ends the queue once its contents have been read. */
  end(): void {
    this.#queue.end();
  }

  /** The next batch; null at the end. */
  async take(signal: AbortSignal): Promise<LineBatch | null> {
    const items = await this.#queue.take(signal, BATCH_MAX);
    if (!items) return null;
    const lines = items.filter((item) => typeof item !== "string");
    const warnings = items.filter((item) => typeof item === "string");
    return { lines, warning: warnings.join("\n") };
  }
}
