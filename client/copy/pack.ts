/** A file or directory of this machine as a tar stream. */
import { createReadStream } from "node:fs";
import { lstat, readdir, readlink } from "node:fs/promises";
import { join } from "node:path";
import {
  packed,
  type TarEntry,
  type TarHeader,
} from "../../contract/volume-archive/tar-entries.ts";
import { pathBytes, pathText } from "../../lib/byte-paths.ts";
import { failedPrecondition } from "../../lib/errors.ts";

/** tar-stream cuts off larger ids, unless they are in an extended header. */
const ID_END = 8 ** 6;

/** The content of a file, which fails unless it has `size` bytes. */
export async function* exactly(path: string, size: number): AsyncIterable<Buffer> {
  let left = size;
  for await (const chunk of createReadStream(pathBytes(path)) as AsyncIterable<Buffer>) {
    left -= chunk.length;
    if (left < 0) break;
    yield chunk;
  }
  if (left !== 0) throw failedPrecondition(`${path} has changed while it was copied: try again`);
}

async function* entriesAt(path: string, name: string): AsyncIterable<TarEntry> {
  const bytes = pathBytes(path);
  const stat = await lstat(bytes);
  const { mode, uid, gid, mtime, size } = stat;
  const isLarge = uid >= ID_END || gid >= ID_END;
  const pax = isLarge && { pax: { uid: String(uid), gid: String(gid) } };
  const header: TarHeader = { name, mode, uid, gid, mtime, ...pax };
  if (stat.isFile())
    return yield {
      header: { ...header, type: "file", size },
      content: size ? exactly(path, size) : [],
    };
  if (stat.isSymbolicLink()) {
    const linkname = pathText(await readlink(bytes, "buffer"));
    return yield { header: { ...header, type: "symlink", linkname } };
  }
  if (stat.isFIFO()) return yield { header: { ...header, type: "fifo" } };
  // As in tar and Docker: a socket is nothing without the program that listens on it.
  if (stat.isSocket()) return;
  if (!stat.isDirectory()) throw failedPrecondition(`${path} is a device, which cannot be copied`);
  // With the name `.`, the directory stands for an existing one, which keeps its owner and mode.
  if (name !== ".") yield { header: { ...header, type: "directory" } };
  for (const child of (await readdir(bytes, "buffer")).map(pathText).toSorted())
    yield* entriesAt(join(path, child), name === "." ? child : `${name}/${child}`);
}

/** `path` is called `name` in the archive. The stream fails if any part cannot be read. */
export function packPath(path: string, name: string): AsyncIterable<Uint8Array> {
  return packed(entriesAt(path, name));
}
