import { chmodSync, mkdirSync, rmdirSync, rmSync } from "node:fs";
import path from "node:path";
import { replaceFile } from "../../lib/durable-file.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { readIfThere } from "../../lib/read-if-there.ts";
import { sha256Hex } from "../../lib/sha256.ts";
import { readJsonSync } from "../../lib/stored-json.ts";
import type { FileStep, Made } from "./plan.ts";

/** The record of what `install` made, by which `uninstall` finds it. */
const RECORD = "/usr/local/share/skep/installed.json";

/** Whatever the umask is: every user's shell reads the completions. */
const FILE_MODE = 0o644;

const PROGRAM_MODE = 0o755;

const DIRECTORY_MODE = 0o755;

interface Installed {
  readonly files: Made;
  /** Directories that did not exist before, outer ones first. */
  readonly directories: readonly string[];
}

const NOTHING: Installed = { files: {}, directories: [] };

/** The files that `install` made below `root`, and the means to make and remove them. */
export class MadeFiles {
  readonly #root: string;
  #record: Installed;

  private constructor(root: string, record: Installed) {
    this.#root = root;
    this.#record = record;
  }

  /** Reads the record below `root`. Throws `failed-precondition` when it is damaged. */
  static read(root: string): MadeFiles {
    const advice = "The installed files are not known. Remove it, and those files, by hand";
    const record = readJsonSync<Installed>(path.join(root, RECORD), { advice });
    return new MadeFiles(root, { ...NOTHING, ...record });
  }

  get files(): Made {
    return this.#record.files;
  }

  /** The hash of the file at `file`; undefined when there is none. */
  hashAt(file: string): string | undefined {
    const content = readIfThere(path.join(this.#root, file));
    return content && sha256Hex(content);
  }

  /**
   * Writes files. The record is written before, with the old and the new hash of each, and again after, so that it
   * is true whenever this is interrupted.
   */
  async write(steps: readonly FileStep[]): Promise<void> {
    const hashes = steps.map((step) => [step.path, [sha256Hex(step.content ?? "")]] as const);
    const both = hashes.map(
      ([file, now]) => [file, [...(this.files[file] ?? []), ...now]] as const,
    );
    await this.#save({ ...this.files, ...Object.fromEntries(both) });
    for (const { path: file, content = "", isExecutable } of steps)
      await this.#put(file, content, isExecutable ? PROGRAM_MODE : FILE_MODE);
    await this.#save({ ...this.files, ...Object.fromEntries(hashes) });
  }

  /** Removes files, and the record and directories when nothing is left that `install` made. */
  async remove(steps: readonly FileStep[]): Promise<void> {
    for (const { path: file } of steps) rmSync(path.join(this.#root, file), { force: true });
    const gone = new Set(steps.map((step) => step.path));
    const left = Object.entries(this.files).filter(([file]) => !gone.has(file));
    if (left.length > 0) await this.#save(Object.fromEntries(left));
    else rmSync(path.join(this.#root, RECORD), { force: true });
    for (const directory of this.#record.directories.toReversed()) this.#removeIfEmpty(directory);
  }

  #removeIfEmpty(directory: string): void {
    try {
      rmdirSync(path.join(this.#root, directory));
    } catch {
      // Someone else has files there, or has removed it.
    }
  }

  async #save(files: Made): Promise<void> {
    this.#record = { ...this.#record, files };
    // Make the directory before serializing the record, which lists the directories that were made.
    this.#makeDirectory(path.dirname(RECORD));
    await this.#put(RECORD, `${JSON.stringify(this.#record, null, 2)}\n`);
  }

  async #put(file: string, content: string, mode = FILE_MODE): Promise<void> {
    const full = path.join(this.#root, file);
    this.#makeDirectory(path.dirname(file));
    try {
      await replaceFile(full, content, mode);
      chmodSync(full, mode);
    } catch (cause) {
      throw unwritable(full, cause);
    }
  }

  /** Returns the outermost directory that was made; undefined when all were there. */
  #mkdir(full: string): string | undefined {
    try {
      return mkdirSync(full, { recursive: true, mode: DIRECTORY_MODE });
    } catch (cause) {
      throw unwritable(full, cause);
    }
  }

  #makeDirectory(directory: string): void {
    const first = this.#mkdir(path.join(this.#root, directory));
    if (first === undefined) return;
    const made: string[] = [];
    const outermost = path.resolve(first);
    for (let at = directory; ; at = path.dirname(at)) {
      made.unshift(at);
      if (path.resolve(path.join(this.#root, at)) === outermost || at === path.dirname(at)) break;
    }
    for (const at of made) chmodSync(path.join(this.#root, at), DIRECTORY_MODE);
    this.#record = { ...this.#record, directories: [...this.#record.directories, ...made] };
  }
}

function unwritable(file: string, cause: unknown): SwarmError {
  return new SwarmError(
    "denied",
    `cannot write ${file}: ${messageOf(cause)}. What was made before is recorded: run the command again`,
    { cause },
  );
}
