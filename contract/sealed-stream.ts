import { createCipheriv, createDecipheriv, scrypt, type CipherGCM } from "node:crypto";
import { ByteReader } from "../lib/byte-reader.ts";
import { invalid, SwarmError } from "../lib/errors.ts";
import type { Random } from "../lib/random.ts";

/*
 * A byte stream encrypted with a passphrase: the first line, a salt, and pieces of PIECE_BYTES, each encrypted with
 * AES-256-GCM and followed by its tag. The nonce consists of the piece's number and a flag for the last piece. So
 * pieces cannot be removed, repeated or reordered, and the end cannot be cut off. Each stream has its own random
 * salt and therefore its own key.
 */

const FIRST_LINE = Buffer.from("skep-sealed 1\n");
const ALGORITHM = "aes-256-gcm";
const SALT_BYTES = 16;
const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
const PIECE_BYTES = 64 * 1024;
/** scrypt (RFC 7914) with 128 MiB: each guess of the passphrase takes a third of a second. */
const COST = { N: 2 ** 17, r: 8, p: 1, maxmem: 256 * 1024 * 1024 } as const;

function keyOf(passphrase: string, salt: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    scrypt(passphrase.normalize("NFC"), salt, KEY_BYTES, COST, (error, key) =>
      error ? reject(error) : resolve(key),
    );
  });
}

function nonceOf(piece: number, isLast: boolean): Buffer {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeUInt32BE(piece, NONCE_BYTES - 5);
  nonce.writeUInt8(isLast ? 1 : 0, NONCE_BYTES - 1);
  return nonce;
}

interface Piece {
  readonly bytes: Buffer;
  readonly isLast: boolean;
}

/** Splits the stream into pieces of `size` bytes. The last one may be shorter or empty. */
async function* pieces(chunks: AsyncIterable<Uint8Array>, size: number): AsyncIterable<Piece> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    let at = 0;
    for (; rest.length - at > size; at += size)
      yield { bytes: rest.subarray(at, at + size), isLast: false };
    rest = rest.subarray(at);
  }
  yield { bytes: rest, isLast: true };
}

/** What encrypts one stream. It opens no other stream of the same passphrase. */
export interface StreamKey {
  readonly salt: Uint8Array;
  readonly key: Uint8Array;
}

export async function newStreamKey(passphrase: string, random: Random): Promise<StreamKey> {
  const salt = random.bytes(SALT_BYTES);
  return { salt, key: await keyOf(passphrase, salt) };
}

export async function* sealed(
  chunks: AsyncIterable<Uint8Array>,
  passphrase: string,
  random: Random,
): AsyncIterable<Uint8Array> {
  yield* sealedWithKey(chunks, await newStreamKey(passphrase, random));
}

/** Like {@link sealed}, for a caller that must not know the passphrase. Never use a key twice: its nonces would repeat. */
export async function* sealedWithKey(
  chunks: AsyncIterable<Uint8Array>,
  { salt, key }: StreamKey,
): AsyncIterable<Uint8Array> {
  yield Buffer.concat([FIRST_LINE, salt]);
  let count = 0;
  for await (const { bytes, isLast } of pieces(chunks, PIECE_BYTES)) {
    const cipher: CipherGCM = createCipheriv(ALGORITHM, key, nonceOf(count++, isLast));
    yield Buffer.concat([cipher.update(bytes), cipher.final(), cipher.getAuthTag()]);
  }
}

/**
 * Decrypts a stream. `passphrase` is called only if the stream is encrypted. An unencrypted stream is returned
 * unchanged, unless encryption is required, since anyone could have written it. Throws `unauthenticated` for the
 * wrong passphrase, and `invalid` for a stream that was changed or truncated, or is not encrypted although it must
 * be.
 */
export async function* unsealed(
  chunks: AsyncIterable<Uint8Array>,
  passphrase: () => Promise<string>,
  { mustBeSealed = false } = {},
): AsyncIterable<Uint8Array> {
  const reader = new ByteReader(chunks);
  if (!(await reader.beginsWith(FIRST_LINE))) {
    if (mustBeSealed)
      throw invalid(
        "the file is not encrypted, and a passphrase was given: omit it if you trust the file",
        { details: { reason: "not-encrypted" } },
      );
    yield* reader.rest();
    return;
  }
  await reader.take(FIRST_LINE.length);
  const salt = await reader.take(SALT_BYTES);
  const key = await keyOf(await passphrase(), salt);
  let count = 0;
  for await (const { bytes, isLast } of pieces(reader.rest(), PIECE_BYTES + TAG_BYTES)) {
    const clear = open(bytes, key, nonceOf(count, isLast));
    if (!clear) throw unreadable(count);
    count++;
    yield clear;
  }
}

function open(piece: Buffer, key: Buffer, nonce: Buffer): Buffer | undefined {
  if (piece.length < TAG_BYTES) return undefined;
  const end = piece.length - TAG_BYTES;
  const decipher = createDecipheriv(ALGORITHM, key, nonce, { authTagLength: TAG_BYTES });
  decipher.setAuthTag(piece.subarray(end));
  try {
    return Buffer.concat([decipher.update(piece.subarray(0, end)), decipher.final()]);
  } catch {
    return undefined;
  }
}

function unreadable(piece: number): SwarmError {
  if (piece === 0)
    return new SwarmError("unauthenticated", "the passphrase is wrong, or the file is damaged");
  const text = `the file is damaged after ${piece * PIECE_BYTES} bytes: use another copy of it`;
  return invalid(text);
}
