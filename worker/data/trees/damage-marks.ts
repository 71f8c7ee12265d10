/**
 * Marks an incremental backup (a tree) as damaged, by a file `damage` in its directory. If that disk is full or
 * read-only, an empty fallback file in the state directory preserves the mark across restarts. An empty file needs no
 * data block, in case both are on the same disk.
 */
import { existsSync } from "node:fs";
import { rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { syncPath } from "../../../lib/durable-file.ts";
import { sha256Hex } from "../../../lib/sha256.ts";
import { orElse } from "../backup-directory.ts";
import { onDisk, readFile, replaceFile } from "../backup-disk.ts";

const WITHOUT_DETAILS = "damage was found while its disk could not be written";

const markIn = (dir: string): string => join(dir, "damage");

export type Marks = Pick<DamageMarks, "read" | "set" | "retry" | "clear">;

export class DamageMarks {
  readonly #stateDir: string;
  /** The marks that could not be written yet, by the tree's directory. */
  readonly #unwritten = new Map<string, string>();

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  /** The description of the tree's damage; empty if none is known. */
  async read(dir: string): Promise<string> {
    return this.#pending(dir) ?? (await readFile(markIn(dir), "utf8").catch(orElse("")));
  }

  async set(dir: string, text: string): Promise<void> {
    this.#unwritten.set(dir, text);
    await this.retry(dir);
  }

  /** Tries again to write a mark that the tree's disk has refused. */
  async retry(dir: string): Promise<void> {
    const text = this.#pending(dir);
    if (text === undefined) return;
    await replaceFile(markIn(dir), text)
      .then(
        () => this.#forget(dir),
        () => this.#writeFallback(dir),
      )
      // Both disks refuse the write. The mark still counts in memory, and each listing tries again.
      .catch(() => {});
  }

  /** Removes the mark of a tree that has proved sound, or was deleted. */
  async clear(dir: string): Promise<void> {
    // A read-only disk keeps the mark, which errs on the safe side.
    await Promise.allSettled([this.#forget(dir), onDisk(() => rm(markIn(dir)))]);
  }

  /** The mark that is not on the tree's disk yet, if any. */
  #pending(dir: string): string | undefined {
    return (
      this.#unwritten.get(dir) ??
      (existsSync(this.#fallbackPath(dir)) ? WITHOUT_DETAILS : undefined)
    );
  }

  #fallbackPath(dir: string): string {
    return join(this.#stateDir, `damaged-set-${sha256Hex(dir).slice(0, 32)}`);
  }

  async #writeFallback(dir: string): Promise<void> {
    await writeFile(this.#fallbackPath(dir), "", { mode: 0o600 });
    await syncPath(this.#stateDir);
  }

  async #forget(dir: string): Promise<void> {
    this.#unwritten.delete(dir);
    await rm(this.#fallbackPath(dir), { force: true });
  }
}
