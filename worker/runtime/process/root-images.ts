import { createHash } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, realpathSync, renameSync, rmSync } from "node:fs";
import { statSync, type Stats } from "node:fs";
import { join } from "node:path";
import { invalid, SwarmError } from "../../../lib/errors.ts";
import { LENGTHY, runProgram } from "../../../lib/run-program.ts";

/**
 * The root file systems that specs name by path. A directory is used as it is; a tar file is unpacked once for all
 * tasks that use it. Tasks never write to either.
 */
export class RootImages {
  readonly #dir: string;
  readonly #unpacking = new Map<string, Promise<string>>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** The directory with the files of `path`. Throws `not-found` or `invalid` if `path` is not a root file system. */
  async open(path: string): Promise<string> {
    const stat = statSync(path, { throwIfNoEntry: false });
    if (!stat) throw new SwarmError("not-found", `no root file system ${path} on this node`);
    if (stat.isDirectory()) return realpathSync(path);
    if (!stat.isFile()) throw invalid(`${path} is neither a directory nor a tar file`);
    const image = join(this.#dir, imageName(path, stat));
    if (existsSync(image)) return image;
    const known = this.#unpacking.get(image);
    if (known) return known;
    const unpacked = this.#unpack(path, image).finally(() => this.#unpacking.delete(image));
    this.#unpacking.set(image, unpacked);
    return unpacked;
  }

  /** Deletes unpacked root file systems that are not in `used`. */
  prune(used: ReadonlySet<string>): void {
    if (!existsSync(this.#dir)) return;
    for (const name of readdirSync(this.#dir)) {
      const image = join(this.#dir, name);
      if (!used.has(image)) rmSync(image, { recursive: true, force: true });
    }
  }

  async #unpack(path: string, image: string): Promise<string> {
    const fresh = `${image}.new`;
    rmSync(fresh, { recursive: true, force: true });
    mkdirSync(fresh, { recursive: true, mode: 0o755 });
    try {
      // Recognises the usual compressions, and preserves owners, as swarmd runs as root.
      const tar = ["tar", "--extract", "--numeric-owner", "--file", path, "--directory", fresh];
      await runProgram(tar, LENGTHY);
    } catch (error) {
      rmSync(fresh, { recursive: true, force: true });
      throw invalid(`${path} cannot be unpacked as a tar file`, { cause: error });
    }
    renameSync(fresh, image);
    return image;
  }
}

/** A name that differs for every version of the file. */
function imageName(path: string, { mtimeMs, size, ino }: Stats): string {
  const text = [realpathSync(path), mtimeMs, size, ino].join(":");
  return createHash("sha256").update(text).digest("hex").slice(0, 32);
}
