import { parseLogLine } from "./line.ts";

export const LINES_MAX = 2_000;

const HEADER_BYTES = 8;

/** A longer frame means that the stream is not a log. */
const FRAME_BYTES_MAX = 4 * 1024 * 1024;

/** Type of the frame with the server's reason for ending the log. */
const ERROR_FRAME = 3;

const NEWLINE = "\n".charCodeAt(0);

/** The log of tasks with a terminal has no frames. Its lines begin with text, and a frame with a number up to 3. */
const isText = (byte = 0): boolean => /[ -~]/.test(String.fromCharCode(byte));

export interface Line {
  readonly key: number;
  /** RFC 3339 with nanoseconds, so that text order is time order. */
  readonly time: string;
  /** Empty for a message from the server. */
  readonly taskId: string;
  /** The ID of its service, in a log of several services. */
  readonly service?: string;
  /** The sidecar or init step that wrote it. */
  readonly container?: string;
  readonly text: string;
}

/** Undefined if the frame at `at` is incomplete. */
function endOfFrame(bytes: Uint8Array, at: number): number | undefined {
  if (bytes.length - at < HEADER_BYTES) return undefined;
  const length = new DataView(bytes.buffer).getUint32(at + 4);
  if (length > FRAME_BYTES_MAX) throw new Error("the log stream is corrupt");
  const end = at + HEADER_BYTES + length;
  return end > bytes.length ? undefined : end;
}

/** Undefined if the line at `at` is incomplete. */
function endOfLine(bytes: Uint8Array, at: number): number | undefined {
  const newline = bytes.indexOf(NEWLINE, at);
  if (newline >= 0) return newline + 1;
  if (bytes.length - at > FRAME_BYTES_MAX) throw new Error("the log stream is corrupt");
  return undefined;
}

/** Splits the stream of a service's log (`details=1&timestamps=1`) into lines. */
export class LogReader {
  readonly #decoder = new TextDecoder();
  #rest = new Uint8Array();
  #count = 0;

  /** The lines that `chunk` completes. Throws when the stream is no log. */
  push(chunk: Uint8Array): readonly Line[] {
    const bytes = new Uint8Array(this.#rest.length + chunk.length);
    bytes.set(this.#rest);
    bytes.set(chunk, this.#rest.length);
    const lines: Line[] = [];
    let at = 0;
    while (at < bytes.length) {
      const isRaw = isText(bytes[at]);
      const end = isRaw ? endOfLine(bytes, at) : endOfFrame(bytes, at);
      if (end === undefined) break;
      const text = this.#decoder.decode(bytes.subarray(isRaw ? at : at + HEADER_BYTES, end));
      // Without frames, a message of the server is the only line that lacks a time.
      const isError = isRaw ? !/^\d{4}-\d\d-\d\dT/.test(text) : bytes[at] === ERROR_FRAME;
      lines.push(this.#line(text.replace(/\r*\n$/, ""), isError));
      at = end;
    }
    this.#rest = bytes.slice(at);
    return lines;
  }

  #line(text: string, isError: boolean): Line {
    const key = this.#count++;
    if (isError) return { key, time: "", taskId: "", text };
    const { timestamp = "", taskId, container, text: own } = parseLogLine(text, true);
    return { key, time: timestamp, taskId, ...(container && { container }), text: own };
  }
}

/** Merges `known` and `more` by time, dropping the oldest lines above the limit. */
export function merge(known: readonly Line[], more: readonly Line[]): readonly Line[] {
  const all = [...known, ...more];
  const ordered = all.toSorted((a, b) =>
    a.time === "" || b.time === "" || a.time === b.time ? a.key - b.key : a.time < b.time ? -1 : 1,
  );
  return ordered.slice(-LINES_MAX);
}
