/** The file `damage` of a stored tree. A mark that a full or read-only disk refuses counts all the same, until swarmd ends. */
import { readFile, rm } from "node:fs/promises";
import { join } from "node:path";
import { replaceFile } from "../../../lib/durable-file.ts";
import { orElse } from "../backup-directory.ts";

const markIn = (dir: string): string => join(dir, "damage");

export class DamageMarks {
  /** By the tree's directory, so there is at most one for each tree. */
  readonly #unwritten = new Map<string, string>();

  /** Empty if no damage is known. */
  async read(dir: string): Promise<string> {
    return this.#unwritten.get(dir) ?? (await readFile(markIn(dir), "utf8").catch(orElse("")));
  }

  async set(dir: string, text: string): Promise<void> {
    this.#unwritten.set(dir, text);
    await this.retry(dir);
  }

  /** Writes the tree's mark if the disk takes it now. */
  async retry(dir: string): Promise<void> {
    const text = this.#unwritten.get(dir);
    if (text === undefined) return;
    await replaceFile(markIn(dir), text).then(
      () => this.#unwritten.delete(dir),
      () => {}, // it stays in memory
    );
  }

  /** For a tree that has proved sound, or is gone. */
  async clear(dir: string): Promise<void> {
    this.#unwritten.delete(dir);
    // A read-only disk keeps the mark, which errs on the safe side.
    await rm(markIn(dir)).catch(() => {});
  }
}
