import { linked } from "../../lib/abort.ts";
import type { AccessInput } from "../../proto/generated.ts";
import type { DataModules } from "../volumes/modules.ts";
import type { End } from "../node-work/node-calls.ts";

/**
 * Uploads `content` to a node as the input of its work. If `content` fails, the node never sees the end of the input,
 * and that error is thrown. `content` gets a signal that aborts when the node stops reading.
 */
export async function upload(
  { nodes }: DataModules,
  end: End,
  content: (signal: AbortSignal) => AsyncIterable<Uint8Array>,
  signal: AbortSignal,
): Promise<void> {
  using link = linked(signal);
  async function* send(): AsyncGenerator<AccessInput> {
    try {
      for await (const data of content(link.signal)) yield { kind: "data", data };
      yield { kind: "end", end: true };
    } catch (error) {
      link.abort(error);
    }
  }
  const inputs = send();
  try {
    for await (const _ of nodes.outputs(end, link.signal, inputs));
  } catch (error) {
    link.signal.throwIfAborted();
    throw error;
  } finally {
    link.abort();
    // Not awaited: the generator may be blocked on a client that sends nothing more.
    void inputs.return(undefined);
  }
}
