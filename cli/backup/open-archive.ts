import { pipeline, Readable } from "node:stream";
import { createGunzip } from "node:zlib";
import { ByteReader } from "../../lib/byte-reader.ts";
import { invalid, isSwarmError, messageOf } from "../../lib/errors.ts";
import type { Context } from "../context.ts";
import { openBackup } from "./open-backup.ts";
import type { PassphraseFlags } from "./passphrase.ts";

const GZIP_MAGIC = Buffer.from([0x1f, 0x8b]);

/** Opens the archive of a volume, which may be encrypted or compressed. A wrong passphrase is refused at once. */
export async function openArchive(
  file: string,
  flags: PassphraseFlags,
  context: Context,
): Promise<AsyncIterable<Uint8Array>> {
  const reader = new ByteReader(await openBackup(file, flags, context));
  return (await reader.beginsWith(GZIP_MAGIC)) ? gunzipped(reader.rest(), file) : reader.rest();
}

async function* gunzipped(
  chunks: AsyncIterable<Uint8Array>,
  file: string,
): AsyncIterable<Uint8Array> {
  try {
    // The callback ignores errors, because iterating over the stream throws them too.
    yield* pipeline(Readable.from(chunks), createGunzip({ chunkSize: 1 << 18 }), () => {});
  } catch (cause) {
    if (isSwarmError(cause)) throw cause;
    throw invalid(`${file} is damaged: ${messageOf(cause)}`, { cause });
  }
}
