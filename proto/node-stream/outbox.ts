import { nextTick } from "node:process";
import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import type { StreamFrame, StreamMessage } from "../generated.ts";

/** A gRPC message is full at this size. Each one that arrives shows that the sender is alive. */
export const PART_BYTES = 32 << 10;
/** What a frame counts for besides its data. */
export const FRAME_BYTES = 64;

/**
 * What one end of the gRPC stream between a node and a manager has yet to send. Frames that arise together share a gRPC
 * message.
 */
export class Outbox {
  readonly #wakeup = new AutoResetEvent();
  readonly #frames: StreamFrame[] = [];
  #wantsAnswer = false;
  #isDue = false;
  #end: { readonly error: unknown } | undefined;

  get size(): number {
    return this.#frames.length;
  }

  add(frame: StreamFrame): void {
    this.#frames.push(frame);
    this.flush();
  }

  /** Sends a message, even an empty one, when the promises that are ready have run. */
  flush(wantsAnswer: boolean = false): void {
    this.#wantsAnswer ||= wantsAnswer;
    if (!this.#isDue) nextTick(() => this.#wakeup.set());
    this.#isDue = true;
  }

  /** Makes {@link messages} throw `error`. */
  end(error: unknown): void {
    this.#end ??= { error };
    this.#wakeup.set();
  }

  async *messages(silenceMs: () => number): AsyncIterable<StreamMessage> {
    for (;;) {
      if (this.#frames.length === 0) await this.#wakeup.wait();
      if (this.#end) throw this.#end.error;
      if (!this.#isDue) continue;
      let bytes = 0;
      const last = this.#frames.findIndex(
        ({ data }) => (bytes += data.length + FRAME_BYTES) >= PART_BYTES,
      );
      const frames = this.#frames.splice(0, last < 0 ? Infinity : last + 1);
      const wantsAnswer = this.#wantsAnswer;
      this.#wantsAnswer = false;
      this.#isDue = this.#frames.length > 0;
      yield { frames, wantsAnswer, silenceMs: silenceMs() };
    }
  }
}
