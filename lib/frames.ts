import { invalid } from "./errors.ts";

/** One frame of a multiplexed stream: a type, three zeros, a big-endian length, the payload. */
export interface Frame {
  readonly type: number;
  readonly payload: Buffer;
}

export const FRAME_HEADER_BYTES = 8;

/** Frame types on Docker's log and attach streams. */
export const LOG_FRAMES = {
  stdout: 1,
  stderr: 2,
  /** The engine's reason for ending the stream, as text. */
  error: 3,
} as const;

/**
 * Writes a frame header at `at` into zeroed memory, and returns the position of the payload. The layout is that of
 * Docker's log and attach streams.
 */
export function writeFrameHeader(
  buffer: Buffer,
  at: number,
  type: number,
  payloadBytes: number,
): number {
  buffer[at] = type;
  buffer.writeUInt32BE(payloadBytes, at + 4);
  return at + FRAME_HEADER_BYTES;
}

export function encodeFrame(type: number, payload: Uint8Array): Buffer {
  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + payload.byteLength);
  frame.fill(0, 0, FRAME_HEADER_BYTES);
  frame.set(payload, writeFrameHeader(frame, 0, type, payload.byteLength));
  return frame;
}

/** Splits a byte stream into frames, whatever its chunks. */
export class FrameSplitter {
  readonly #payloadBytesMax: number;
  #rest: Buffer = Buffer.alloc(0);
  /** The chunks after `#rest` while a long frame is incomplete, and how many bytes it still lacks. */
  readonly #more: Uint8Array[] = [];
  #missing = 0;

  /** @param payloadBytesMax a longer payload means that the stream is malformed */
  constructor(payloadBytesMax: number) {
    this.#payloadBytesMax = payloadBytesMax;
  }

  /** The frames completed by `chunk`. Throws `invalid` for a frame that is too long. */
  push(chunk: Uint8Array): readonly Frame[] {
    this.#more.push(chunk);
    if ((this.#missing -= chunk.length) > 0) return [];
    this.#rest = Buffer.concat([this.#rest as Uint8Array].concat(this.#more.splice(0)));
    const frames: Frame[] = [];
    while (this.#rest.length >= FRAME_HEADER_BYTES) {
      const length = this.#rest.readUInt32BE(4);
      if (length > this.#payloadBytesMax)
        throw invalid("the stream is damaged: a frame is too long");
      this.#missing = FRAME_HEADER_BYTES + length - this.#rest.length;
      if (this.#missing > 0) break;
      const payload = this.#rest.subarray(FRAME_HEADER_BYTES, FRAME_HEADER_BYTES + length);
      frames.push({ type: this.#rest[0] ?? 0, payload });
      this.#rest = this.#rest.subarray(FRAME_HEADER_BYTES + length);
    }
    return frames;
  }
}

/** Frame types on the stream of a command that runs in a task. */
export const EXEC_FRAMES = {
  /** Input for the command. */
  stdin: 0,
  stdout: 1,
  stderr: 2,
  /** Last frame: the error that ended the stream early, as text. */
  error: 3,
  /** Last frame: the exit status in decimal. */
  exit: 4,
  /** End of the input; empty. */
  end: 5,
  /** Terminal size: `ROWS COLUMNS` in decimal. */
  resize: 6,
  /** Name of a signal to send to the command. */
  signal: 7,
  /** In an operation on images or volumes: a `WorkProgress` as JSON. */
  progress: 8,
  /** The node waits for an image, and already has this many of its lowest layers; in decimal. */
  knownLayers: 9,
} as const;

export const EXEC_PAYLOAD_BYTES_MAX = 1 << 20;
