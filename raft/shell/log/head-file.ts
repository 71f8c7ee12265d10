import { closeSync, constants, fdatasyncSync, openSync, readSync, writeSync } from "node:fs";
import { decodeHead, HEAD_BYTES, HEAD_START_BYTES, headFormat, type LogHead } from "./log-head.ts";

/** The slots are on different disk pages, so that one torn write cannot damage both. */
const SLOT_BYTES = 4096;

/** Number of bytes that {@link headFileFormat} needs. */
export const HEAD_FILE_BYTES = SLOT_BYTES + HEAD_START_BYTES;

/** The newest format of both slots. */
export function headFileFormat(content: Uint8Array): number {
  return Math.max(headFormat(content), headFormat(content.subarray(SLOT_BYTES)));
}

/**
 * The "anchor": a second copy of the log store's head (its description of itself, with the hard state and the last
 * index), in a file with two slots that are written in turn. It is written after the journal or the database, so it is
 * never newer than those.
 */
export class HeadFile {
  readonly #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** Opens or creates the file. Also returns the newest valid head in it, if any. */
  static open(path: string): { readonly file: HeadFile; readonly head: LogHead | undefined } {
    const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    const slots = [0, 1].map((slot) => {
      const bytes = new Uint8Array(HEAD_BYTES);
      const count = readSync(fd, bytes, 0, HEAD_BYTES, slot * SLOT_BYTES);
      return count === HEAD_BYTES ? decodeHead(bytes) : undefined;
    });
    const head = slots.reduce((a, b) => ((b?.sequence ?? -1) > (a?.sequence ?? -1) ? b : a));
    return { file: new HeadFile(fd), head };
  }

  /**
   * Writes an encoded head into the slot of its sequence number. It always survives a crash of the process; with `sync`
   * it also survives a power failure. A new term or vote needs that. After plain appends, a stale anchor only weakens
   * damage detection.
   */
  write(sequence: number, head: Uint8Array, sync: boolean): void {
    writeSync(this.#fd, head, 0, head.length, (sequence % 2) * SLOT_BYTES);
    if (sync) fdatasyncSync(this.#fd);
  }

  close(): void {
    fdatasyncSync(this.#fd);
    closeSync(this.#fd);
  }
}
