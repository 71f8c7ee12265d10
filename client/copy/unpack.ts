/**
 * Unpacks an archive that a task has sent, and which may be hostile.
 * Invariant: nothing is written through a link. Each directory on the way to an entry is checked to be a real one, and
 * each file is made under a new name and then renamed, which replaces a link and never follows it.
 */
import type { Stats } from "node:fs";
import fs from "node:fs/promises";
import { dirname, join, sep } from "node:path";
import { damaged } from "../../contract/volume-archive/tar-blocks.ts";
import {
  entriesOf,
  type ReadEntry,
  type TarHeader,
} from "../../contract/volume-archive/tar-entries.ts";
import { pathBytes, quotedPath } from "../../lib/byte-paths.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, invalid, messageOf } from "../../lib/errors.ts";

/** Without setuid, setgid and the sticky bit. */
const PERMISSIONS = 0o777;
const NAME_CHARS_SHOWN = 200;

export interface Unpacking {
  /** The name of the copied file or directory in the archive; `.` if the archive has a directory's content. */
  readonly name: string;
  /** The path that it gets. Nothing else is changed. */
  readonly target: string;
  /** Whether `target` may become a symbolic link. */
  readonly mayBeLink: boolean;
  readonly keepsOwners: boolean;
  /** A name that no file has, for one that is not complete yet. */
  readonly temporary: string;
}

const shown = (name: string): string => quotedPath(name.slice(0, NAME_CHARS_SHOWN));

function refuse(name: string, why: string): never {
  throw invalid(`the copy is incomplete: ${shown(name)} ${why}`);
}

export function lstatIfThere(path: string): Promise<Stats | undefined> {
  return fs.lstat(pathBytes(path)).catch((error: unknown) => {
    if (isErrnoException(error, "ENOENT", "ENOTDIR")) return undefined;
    throw error;
  });
}

class Unpacker {
  readonly #how: Unpacking;
  /** The new directories above the current entry. They get their mode and time when they are left. */
  readonly #open: { readonly path: string; readonly header: TarHeader }[] = [];
  #entries = 0;
  #skipped = 0;
  #firstSkipped = "";

  constructor(how: Unpacking) {
    this.#how = how;
  }

  async take({ header, content }: ReadEntry): Promise<void> {
    const { name, type } = header;
    if (header.size && type !== "file") refuse(name, "has content, but is not a file");
    const path = await this.#pathOf(name);
    await this.#leave(path);
    this.#entries++;
    const there = await lstatIfThere(path);
    if (there && there.isDirectory() !== (type === "directory"))
      refuse(name, `cannot replace ${shown(path)}: only one of them is a directory`);
    if (type === "file" || type === "symlink" || type === "link")
      await this.#replace(path, header, content);
    else if (type !== "directory") this.#skip(name);
    else if (!there) {
      await fs.mkdir(pathBytes(path), { mode: 0o700 });
      this.#open.push({ path, header });
    }
  }

  async finish(): Promise<void> {
    await this.#leave("");
    if (this.#entries === 0) throw invalid("nothing was copied: the archive is empty");
    if (this.#skipped > 0)
      throw failedPrecondition(
        `everything was copied except ${this.#skipped} devices or pipes, such as ${shown(this.#firstSkipped)}. To get them in an archive, copy to -`,
      );
  }

  #skip(name: string): void {
    if (this.#skipped++ === 0) this.#firstSkipped = name;
  }

  async #pathOf(name: string): Promise<string> {
    const { name: root, target } = this.#how;
    const parts = name.split("/").filter((part) => part !== "" && part !== ".");
    const isOdd = (part: string): boolean => part === ".." || part.includes(sep);
    if (name.startsWith("/") || parts.some(isOdd) || (root !== "." && parts.shift() !== root))
      refuse(name, "is outside of what was asked for");
    let path = target;
    for (const part of parts) {
      if (!(await lstatIfThere(path))?.isDirectory()) refuse(name, "is not in a real directory");
      path = join(path, part);
    }
    return path;
  }

  async #replace(path: string, header: TarHeader, content: AsyncIterable<Buffer>): Promise<void> {
    const { name, type } = header;
    const linkname = header.linkname ?? "";
    const { temporary, target, mayBeLink } = this.#how;
    if (type === "symlink" && path === target && !mayBeLink)
      refuse(
        name,
        "is a symbolic link. Add -L to copy what it leads to, or copy it into a directory",
      );
    const fresh = pathBytes(join(dirname(path), temporary));
    try {
      if (type === "file") await fs.writeFile(fresh, content, { flag: "wx", mode: 0o600 });
      else if (type === "symlink") await fs.symlink(pathBytes(linkname), fresh);
      else {
        const original = await this.#pathOf(linkname);
        if (!(await lstatIfThere(original))?.isFile()) refuse(name, "is a hard link to no file");
        await fs.link(pathBytes(original), fresh);
      }
      // Leave the attributes of a hard link alone: its file may have other names, also outside the target.
      if (type !== "link") await this.#setAttributes(fresh, header);
      await fs.rename(fresh, pathBytes(path));
    } finally {
      await fs.rm(fresh, { force: true });
    }
  }

  async #setAttributes(path: Buffer, header: TarHeader): Promise<void> {
    const { type, mode = 0, mtime, pax } = header;
    if (type !== "symlink") await fs.chmod(path, mode & PERMISSIONS);
    if (mtime && Number.isFinite(mtime.getTime())) await fs.lutimes(path, mtime, mtime);
    if (this.#how.keepsOwners)
      await fs.lchown(path, Number(pax?.["uid"] ?? header.uid), Number(pax?.["gid"] ?? header.gid));
  }

  /** Finishes the directories that `next` is not in. */
  async #leave(next: string): Promise<void> {
    for (let last = this.#open.at(-1); last; last = this.#open.at(-1)) {
      if (next.startsWith(last.path + sep)) return;
      this.#open.pop();
      await this.#setAttributes(pathBytes(last.path), last.header);
    }
  }
}

/** Resolves only if the archive was whole, and all of it was written. A file is replaced whole or not at all. */
export async function unpack(archive: AsyncIterable<Uint8Array>, how: Unpacking): Promise<void> {
  const unpacker = new Unpacker(how);
  for await (const entry of entriesOf(archive, (cause) => damaged(messageOf(cause))))
    await unpacker.take(entry);
  await unpacker.finish();
}
