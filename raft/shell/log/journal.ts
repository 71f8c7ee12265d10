import {
  closeSync,
  constants,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  openSync,
  readSync,
  writeSync,
} from "node:fs";
import { promisify } from "node:util";
import type { Clock } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";

/** If syncs take longer than this on average, they do not run in the calling thread. */
const SYNC_SLOW_MS = 8;

/** Weight of the newest sync in the average. */
const SYNC_WEIGHT = 1 / 8;

const syncAside = promisify(fdatasync);

/**
 * The file is filled in writes of this size, because the page cache keeps data that was written in one call as one
 * unit, and later small writes then cost as much as the whole unit.
 */
const FILL_BYTES = 4096;

function fill(fd: number, from: number, size: number): void {
  const zeros = new Uint8Array(FILL_BYTES);
  let at = from;
  while (at < size) at += writeSync(fd, zeros, 0, Math.min(FILL_BYTES, size - at), at);
  fdatasyncSync(fd);
}

/** Allocates the file up to `size`, as far as the disk has room. Returns the size of the file. */
function extend(fd: number, size: number): number {
  try {
    const from = fstatSync(fd).size;
    if (from < size) fill(fd, from, size);
  } catch (error) {
    if (!isErrnoException(error, "ENOSPC", "EDQUOT")) throw error;
  }
  return fstatSync(fd).size;
}

/**
 * A file of fixed size that is allocated once. It is written from its start, and again from its start when the
 * database has all of its contents. So each write is one write and one sync of existing blocks. Both run in the
 * calling thread, because two thread switches cost more than a fast disk; with a slow disk they run in another
 * thread.
 */
export class Journal {
  readonly #fd: number;
  readonly #size: number;
  /** The size including the overflow area. */
  readonly #fileSize: number;
  readonly #clock: Pick<Clock, "monotonic">;
  #at = 0;
  #syncMs = 0;

  private constructor(fd: number, size: number, fileSize: number, clock: Pick<Clock, "monotonic">) {
    this.#fd = fd;
    this.#size = size;
    this.#fileSize = fileSize;
    this.#clock = clock;
  }

  /** Opens or creates a journal of `size` bytes, and an overflow for a full disk. Also returns the contents of the file. */
  static open(
    path: string,
    { size, overflow }: { readonly size: number; readonly overflow: number },
    clock: Pick<Clock, "monotonic">,
  ): { readonly journal: Journal; readonly content: Uint8Array } {
    const fd = openSync(path, constants.O_RDWR | constants.O_CREAT, 0o600);
    try {
      const content = new Uint8Array(fstatSync(fd).size);
      const filled = readSync(fd, content, 0, content.length, 0);
      if (filled < size) fill(fd, filled, size);
      const journal = new Journal(fd, size, extend(fd, size + overflow), clock);
      return { journal, content: content.subarray(0, filled) };
    } catch (error) {
      closeSync(fd);
      throw error;
    }
  }

  fits(bytes: number): boolean {
    return this.#at + bytes <= this.#size;
  }

  fitsOverflow(bytes: number): boolean {
    return this.#at + bytes <= this.#fileSize;
  }

  /** Appends the bytes. Resolves when they are durable. */
  async append(bytes: Uint8Array): Promise<void> {
    let written = 0;
    while (written < bytes.length)
      written += writeSync(this.#fd, bytes, written, bytes.length - written, this.#at + written);
    await this.#sync();
    this.#at += bytes.length;
  }

  /** Starts again at the beginning of the file: its contents are no longer needed. */
  rewind(): void {
    this.#at = 0;
  }

  close(): void {
    closeSync(this.#fd);
  }

  async #sync(): Promise<void> {
    const began = this.#clock.monotonic();
    if (this.#syncMs <= SYNC_SLOW_MS) fdatasyncSync(this.#fd);
    else await syncAside(this.#fd);
    const took = this.#clock.monotonic() - began;
    this.#syncMs += (took - this.#syncMs) * SYNC_WEIGHT;
  }
}
