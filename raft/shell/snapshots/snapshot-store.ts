import { createHash } from "node:crypto";
import { codec, make } from "../../../proto/codec.ts";
import type { RaftSnapshotDescription } from "../../../proto/generated.ts";
import type { SnapshotMeta, LogPoint } from "../../core/types.ts";
import { sameBytes } from "../log/binary.ts";
import { damaged } from "../log/storage-error.ts";
import { membershipFields, membershipFrom, type Membership } from "../membership.ts";
import { metaFromWire, metaToWire } from "../wire.ts";

export type SnapshotKey = LogPoint;

/** Length and SHA-256 of a snapshot's plain content. */
export interface SnapshotContent {
  readonly size: number;
  readonly sha256: Uint8Array;
}

/** A snapshot being written. Chunks are written one after the other. */
export interface SnapshotWriter {
  /** Bytes written so far, from where a transfer resumes. */
  readonly size: number;
  write(chunk: Uint8Array): Promise<void>;
  /** Makes the content durable under its key. Replaces an older one. */
  finish(): Promise<SnapshotContent>;
  discard(): Promise<void>;
}

export interface SnapshotStore {
  /** Where the snapshots are, for errors. */
  readonly directory: string;
  create(key: SnapshotKey): Promise<SnapshotWriter>;
  /** The content from `offset` on, in chunks of at most SNAPSHOT_CHUNK_BYTES. */
  read(key: SnapshotKey, offset: number): AsyncIterable<Uint8Array>;
  /** Removes all snapshots except these. */
  prune(keep: readonly SnapshotKey[]): Promise<void>;
}

/** Writes a snapshot. Discards it on failure. */
export async function writeSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  writer: SnapshotWriter,
): Promise<SnapshotContent> {
  try {
    for await (const chunk of chunks) await writer.write(chunk);
    return await writer.finish();
  } catch (error) {
    await writer.discard();
    throw error;
  }
}

/** The content from `offset` on. Throws at the end unless all of it, from its start, matches `content`. */
export async function* readVerified(
  store: SnapshotStore,
  key: SnapshotKey,
  content: SnapshotContent,
  offset = 0,
): AsyncIterable<Uint8Array> {
  const hash = createHash("sha256");
  let size = 0;
  for await (const chunk of store.read(key, 0)) {
    hash.update(chunk);
    if (size + chunk.length > offset) yield chunk.subarray(Math.max(0, offset - size));
    size += chunk.length;
  }
  if (size !== content.size || !sameBytes(hash.digest(), content.sha256))
    throw damaged(store.directory, `snapshot ${key.index}-${key.term} differs from its checksum`);
}

export const SNAPSHOT_CHUNK_BYTES = 256 * 1024;

/** A complete snapshot, with everything that a member needs to start from it. */
export interface Snapshot {
  readonly meta: SnapshotMeta;
  readonly membership: Membership;
  readonly content: SnapshotContent;
}

export function describeSnapshot({ meta, membership, content }: Snapshot): RaftSnapshotDescription {
  return make("RaftSnapshotDescription", {
    meta: metaToWire(meta),
    ...membershipFields(membership),
    ...content,
  });
}

export function snapshotFrom(description: RaftSnapshotDescription): Snapshot {
  const meta = metaFromWire(description.meta ?? make("RaftSnapshotMeta"));
  return {
    meta,
    membership: membershipFrom(description, meta.confState),
    content: { size: description.size, sha256: Uint8Array.from(description.sha256) },
  };
}

export function encodeSnapshot(snapshot: Snapshot): Uint8Array {
  return codec("RaftSnapshotDescription").encode(describeSnapshot(snapshot));
}

export function decodeSnapshot(data: Uint8Array): Snapshot {
  return snapshotFrom(codec("RaftSnapshotDescription").decode(data));
}
