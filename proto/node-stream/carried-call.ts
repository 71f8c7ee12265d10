import { AutoResetEvent } from "../../lib/auto-reset-event.ts";
import { SwarmError } from "../../lib/errors.ts";
import { StreamFrameKind, type StreamFrame } from "../generated.ts";
import { asErrorCode } from "../rpc-error.ts";
import { FRAME_BYTES, PART_BYTES, type Outbox } from "./outbox.ts";

/**
 * How much a call may send before its reader gives it more credit (flow control). So a heartbeat waits behind at most
 * this much data of a call.
 */
export const CALL_WINDOW_BYTES = 128 << 10;
/** As for gRPC calls. */
export const MESSAGE_BYTES_MAX = 16 << 20;

const NO_DATA = Buffer.alloc(0);

/**
 * One end of a call that is multiplexed over a node's single gRPC stream to a manager. A slow reader or a large message
 * delays no other call.
 */
export class CarriedCall {
  readonly #id: number;
  readonly #outbox: Outbox;
  readonly #readable = new AutoResetEvent();
  readonly #writable = new AutoResetEvent();
  readonly #messages: Buffer[] = [];
  #parts: Uint8Array[] = [];
  #partBytes = 0;
  /** Bytes that this end may still send. */
  #credit = CALL_WINDOW_BYTES;
  /** Bytes that it has received and not yet given credit for. */
  #owed = 0;
  #hasAll = false;
  #failure: { readonly error: unknown } | undefined;

  constructor(id: number, outbox: Outbox) {
    this.#id = id;
    this.#outbox = outbox;
  }

  /** Whether the other end has sent its last frame. */
  get hasAll(): boolean {
    return this.#hasAll;
  }

  open(method: string): void {
    this.#add(StreamFrameKind.OPEN, { method });
  }

  /** Resolves when all of the message is in the outbox. Throws if the call has failed. */
  async send(message: Buffer): Promise<void> {
    for (let at = 0; at === 0 || at < message.length; at += PART_BYTES) {
      while (this.#credit <= 0 && !this.#failure) await this.#writable.wait();
      if (this.#failure) throw this.#failure.error;
      const data = message.subarray(at, at + PART_BYTES);
      this.#credit -= data.length + FRAME_BYTES;
      const isLast = at + PART_BYTES >= message.length;
      this.#add(isLast ? StreamFrameKind.MESSAGE : StreamFrameKind.PART, { data });
    }
  }

  end(cause?: SwarmError): void {
    const error = cause && { code: cause.code, message: cause.message, details: cause.details };
    this.#add(StreamFrameKind.END, { error: (error ?? null) as StreamFrame["error"] });
  }

  /** The next message; undefined after the last. Throws if the call has failed. */
  async next(): Promise<Buffer | undefined> {
    while (this.#messages.length === 0) {
      if (this.#failure) throw this.#failure.error;
      if (this.#hasAll) return undefined;
      this.#giveCredit();
      await this.#readable.wait();
    }
    return this.#messages.shift();
  }

  /** Takes a frame of the other end. Throws `exhausted` if that ignores the limits. */
  take({ kind, data, error, bytes }: StreamFrame): void {
    if (kind === StreamFrameKind.CREDIT) this.#credit += bytes;
    else if (kind === StreamFrameKind.END) this.#hasAll = true;
    else this.#takeData(data, kind === StreamFrameKind.MESSAGE);
    if (error) {
      const { code, message, details } = error;
      this.#failure ??= { error: new SwarmError(asErrorCode(code), message, { details }) };
    }
    this.#readable.set();
    this.#writable.set();
  }

  /** Fails the call at this end, and drops what was not read. */
  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#messages.length = 0;
    this.#readable.set();
    this.#writable.set();
  }

  #takeData(data: Uint8Array, isLast: boolean): void {
    this.#partBytes += data.length + FRAME_BYTES;
    if (this.#owed >= CALL_WINDOW_BYTES || this.#partBytes > MESSAGE_BYTES_MAX)
      throw new SwarmError("exhausted", "a message on the node's stream is too large");
    this.#owed += data.length + FRAME_BYTES;
    this.#parts.push(data);
    if (!isLast) return;
    this.#messages.push(Buffer.concat(this.#parts));
    this.#parts = [];
    this.#partBytes = 0;
  }

  #giveCredit(): void {
    if (this.#owed < CALL_WINDOW_BYTES / 2) return;
    this.#add(StreamFrameKind.CREDIT, { bytes: this.#owed });
    this.#owed = 0;
  }

  #add(kind: StreamFrameKind, fields: Partial<StreamFrame>): void {
    this.#outbox.add({
      kind,
      call: this.#id,
      data: NO_DATA,
      method: "",
      error: null,
      bytes: 0,
      ...fields,
    });
  }
}
