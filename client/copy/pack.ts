/** A file or directory of this machine as a tar stream. */
import { createReadStream } from "node:fs";
import { lstat, readdir, readlink } from "node:fs/promises";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { pipeline } from "node:stream/promises";
import tar, { type Headers } from "tar-stream";
import { failedPrecondition } from "../../lib/errors.ts";

/** tar-stream cuts off larger numbers, unless they are in an extended header. */
const SIZE_END = 8 ** 11;
const ID_END = 8 ** 6;

async function* exactly(path: string, size: number): AsyncIterable<Buffer> {
  let left = size;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    left -= chunk.length;
    if (left < 0) break;
    yield chunk;
  }
  if (left !== 0) throw failedPrecondition(`${path} has changed while it was copied: try again`);
}

async function add(pack: tar.Pack, path: string, name: string): Promise<void> {
  const stat = await lstat(path);
  const { mode, uid, gid, mtime } = stat;
  const size = stat.isFile() ? stat.size : 0;
  const isLarge = size >= SIZE_END || uid >= ID_END || gid >= ID_END;
  const pax = isLarge && { pax: { size: String(size), uid: String(uid), gid: String(gid) } };
  const header: Headers = { name, mode, uid, gid, mtime, size, ...pax };
  const entry = (more: Partial<Headers>): Promise<void> =>
    new Promise((resolve, reject) => {
      const done = (error?: Error | null): void => (error ? reject(error) : resolve());
      if (size === 0) pack.entry({ ...header, ...more }, Buffer.alloc(0), done);
      else pipeline(exactly(path, size), pack.entry({ ...header, ...more }, done)).catch(reject);
    });
  if (stat.isFile()) return entry({ type: "file" });
  if (stat.isSymbolicLink()) return entry({ type: "symlink", linkname: await readlink(path) });
  if (stat.isFIFO()) return entry({ type: "fifo" });
  // As in tar and Docker: a socket is nothing without the program that listens on it.
  if (stat.isSocket()) return;
  if (!stat.isDirectory()) throw failedPrecondition(`${path} is a device, which cannot be copied`);
  // With the name `.`, the directory stands for an existing one, which keeps its owner and mode.
  if (name !== ".") await entry({ type: "directory" });
  for (const child of (await readdir(path)).toSorted())
    await add(pack, join(path, child), name === "." ? child : `${name}/${child}`);
}

/** `path` is called `name` in the archive. The stream fails if any part cannot be read. */
export function packPath(path: string, name: string): AsyncIterable<Uint8Array> {
  const pack = tar.pack();
  const result = pack.pipe(new PassThrough());
  // The reader may start later, and then finds the error.
  result.on("error", () => {});
  add(pack, path, name).then(
    () => pack.finalize(),
    (error: Error) => result.destroy(error),
  );
  return result;
}
