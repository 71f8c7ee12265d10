/** Reads containerd's content from its files, in the directories where it may be. */
import { open, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { DOCUMENT_BYTES_MAX, type ReadBlob } from "../../../../contract/api/image-config.ts";
import { HEAD_BYTES, type StoredBlob } from "../../../../contract/api/image-layout.ts";
import { isErrnoException } from "../../../../lib/errno.ts";

async function firstIn<T>(
  dirs: readonly string[],
  digest: string,
  read: (file: string) => Promise<T | undefined>,
): Promise<T | undefined> {
  for (const dir of dirs)
    try {
      const found = await read(join(dir, ...digest.split(":")));
      if (found) return found;
    } catch (error) {
      if (!isErrnoException(error)) throw error;
    }
  return undefined;
}

/** Reads documents. A wrong directory does no harm, because their digests are verified. */
export function filesIn(dirs: readonly string[]): ReadBlob {
  return (digest) =>
    firstIn(dirs, digest, async (file) =>
      (await stat(file)).size <= DOCUMENT_BYTES_MAX ? readFile(file) : undefined,
    );
}

/** Describes a blob of any size by its first bytes; undefined if it is not there. */
export function blobIn(dirs: readonly string[], digest: string): Promise<StoredBlob | undefined> {
  return firstIn(dirs, digest, async (file) => {
    const handle = await open(file);
    try {
      const { buffer, bytesRead } = await handle.read(Buffer.alloc(HEAD_BYTES), 0, HEAD_BYTES, 0);
      return { digest, size: (await handle.stat()).size, head: buffer.subarray(0, bytesRead) };
    } finally {
      await handle.close();
    }
  });
}
