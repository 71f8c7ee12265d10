import { appendFile, chmod, open, rename, rm, stat } from "node:fs/promises";
import { onErrno } from "./errno.ts";

export interface RotatedFileOptions {
  /** Path of the current part; older parts are in the same directory. */
  readonly path: string;
  /** A new part is started when the current one has reached this size. */
  readonly bytesMax: number;
  /** Number of older parts that are kept. */
  readonly oldMax: number;
  /** The first bytes of each part. @default nothing */
  readonly head?: string;
}

/**
 * An append-only file in several parts that only swarmd's user can read. A full `x.log` is renamed to `x.1.log`,
 * that one to `x.2.log` and so on; the last one is deleted. Calls must not overlap.
 */
export class RotatedFile {
  readonly #options: RotatedFileOptions;
  #bytes: number | null = null;

  constructor(options: RotatedFileOptions) {
    this.#options = options;
  }

  /** Paths of all parts that can exist, newest first. */
  get parts(): readonly string[] {
    return Array.from({ length: this.#options.oldMax + 1 }, (_, n) => this.#part(n));
  }

  /** Appends `text`. Throws the system's errors; the next call then reopens the file. */
  async append(text: string): Promise<void> {
    const { path, bytesMax, head = "" } = this.#options;
    try {
      this.#bytes ??= await stat(path).then(({ size }) => size, onErrno(0, "ENOENT"));
      if (this.#bytes > 0 && this.#bytes + text.length > bytesMax) await this.#rotate();
      const isNew = this.#bytes === 0;
      if (isNew) await this.#create();
      const added = isNew ? head + text : text;
      await appendFile(path, added, { mode: 0o600 });
      this.#bytes += Buffer.byteLength(added);
    } catch (error) {
      this.#bytes = null;
      throw error;
    }
  }

  /** Creates the current part, and sets its mode even if it exists, because it may then be readable by others. */
  async #create(): Promise<void> {
    const { path } = this.#options;
    const file = await open(path, "a", 0o600);
    await file.close();
    await chmod(path, 0o600);
  }

  async #rotate(): Promise<void> {
    const { oldMax } = this.#options;
    await rm(this.#part(oldMax), { force: true });
    for (let n = oldMax - 1; n >= 0; n--)
      await rename(this.#part(n), this.#part(n + 1)).catch(onErrno(undefined, "ENOENT"));
    this.#bytes = 0;
  }

  #part(n: number): string {
    const { path } = this.#options;
    return n === 0 ? path : path.replace(/(?=\.[^./]+$)/, `.${n}`);
  }
}
