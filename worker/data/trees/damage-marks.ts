/**
 * The file `damage` of a stored tree. While a full or read-only disk refuses it, an empty file in the state directory stands
 * in for it, so that it outlasts a restart. That needs no block, in case both are on one disk.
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
  /** By the tree's directory, so there is at most one for each tree. */
  readonly #unwritten = new Map<string, string>();

  constructor(stateDir: string) {
    this.#stateDir = stateDir;
  }

  /** Empty if no damage is known. */
  async read(dir: string): Promise<string> {
    return this.#pending(dir) ?? (await readFile(markIn(dir), "utf8").catch(orElse("")));
  }

  async set(dir: string, text: string): Promise<void> {
    this.#unwritten.set(dir, text);
    await this.retry(dir);
  }

  /** Writes the tree's mark if the disk takes it now. */
  async retry(dir: string): Promise<void> {
    const text = this.#pending(dir);
    if (text === undefined) return;
    await replaceFile(markIn(dir), text)
      .then(
        () => this.#forget(dir),
        () => this.#writeStandIn(dir),
      )
      // Both disks refuse. The mark still counts, and each listing tries again.
      .catch(() => {});
  }

  /** For a tree that has proved sound, or is gone. */
  async clear(dir: string): Promise<void> {
    // A read-only disk keeps the mark, which errs on the safe side.
    await Promise.allSettled([this.#forget(dir), onDisk(() => rm(markIn(dir)))]);
  }

  /** The mark that the tree's disk has not taken yet. */
  #pending(dir: string): string | undefined {
    return (
      this.#unwritten.get(dir) ?? (existsSync(this.#standIn(dir)) ? WITHOUT_DETAILS : undefined)
    );
  }

  #standIn(dir: string): string {
    return join(this.#stateDir, `damaged-set-${sha256Hex(dir).slice(0, 32)}`);
  }

  async #writeStandIn(dir: string): Promise<void> {
    await writeFile(this.#standIn(dir), "", { mode: 0o600 });
    await syncPath(this.#stateDir);
  }

  async #forget(dir: string): Promise<void> {
    this.#unwritten.delete(dir);
    await rm(this.#standIn(dir), { force: true });
  }
}
