import type { Fields } from "../../proto/codec.ts";
import type { AccessInput, AccessOutput, WorkProgress } from "../../proto/generated.ts";

export interface Client {
  /** Aborts when the client disconnects, or the leadership ends. */
  readonly signal: AbortSignal;
  /** Its messages after the request. */
  readonly inputs: AsyncIterable<AccessInput>;
  /** Resolves when there is room for more. */
  send(output: AccessOutput): Promise<void>;
  /** Reports progress on a step. Further reports on the same step are throttled. */
  readonly report: (progress: Fields<WorkProgress>) => void;
  /** Called when a step makes progress that is not reported, so that it does not count as stalled. */
  readonly onActivity?: () => void;
}

export type Reporter = Pick<Client, "signal" | "report">;

export function warn({ report }: Pick<Client, "report">, message: string): void {
  report({ step: "warning", message });
}

/** Passes the chunks on, and reports after each how many bytes have passed. */
export async function* withProgress(
  chunks: AsyncIterable<Uint8Array>,
  progress: Fields<WorkProgress>,
  { report }: Reporter,
): AsyncIterable<Uint8Array> {
  let doneBytes = 0;
  for await (const chunk of chunks) {
    doneBytes += chunk.length;
    report({ ...progress, doneBytes });
    yield chunk;
  }
}
