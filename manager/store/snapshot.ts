import type { Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { codec, make, type Fields } from "../../proto/codec.ts";
import { ChangeKind, type StoreSnapshotChunk } from "../../proto/generated.ts";
import { KINDS, type Kind, type Objects } from "./schema.ts";
import { versionOf } from "./table.ts";
import { Tables, type StoreEvent, type StoreView } from "./tables.ts";
import { fromStoreObject, toStoreObject } from "./transaction.ts";

/** Objects encoded between two turns of the event loop. */
const SLICE_OBJECTS = 250;

/** The contents of a snapshot apart from the objects. */
export interface SnapshotPoint {
  readonly index: number;
  /** The last hash in the record of changes, the managers' audit trail. See {@link Tables.changeHash}. */
  readonly changeHash: string;
}

/**
 * Encodes the whole state as chunks, each a StoreSnapshotChunk after its length (uint32, big-endian). The objects
 * of all tables are listed before the first await, so later commits do not show.
 */
export function encodeSnapshot(
  view: StoreView,
  { index, changeHash }: SnapshotPoint,
  clock: Clock,
): AsyncIterable<Uint8Array> {
  const heads = KINDS.map((kind) => ({ kind, objects: [...view[kind].all()] as Objects[Kind][] }));
  return (async function* () {
    let total = 0;
    for (const { kind, objects } of heads) {
      for (let from = 0; from < objects.length; from += SLICE_OBJECTS) {
        const slice = objects.slice(from, from + SLICE_OBJECTS);
        total += slice.length;
        yield frame({ index, objects: slice.map((object) => toStoreObject(kind, object)) });
        await clock.turn();
      }
    }
    yield frame({ index, total, last: true, changeHash });
  })();
}

function frame(fields: Fields<StoreSnapshotChunk>): Uint8Array {
  const body = codec("StoreSnapshotChunk").encode(make("StoreSnapshotChunk", fields));
  const bytes = Buffer.allocUnsafe(4 + body.length);
  bytes.writeUInt32BE(body.length);
  body.copy(bytes, 4);
  return bytes;
}

/** Splits a byte stream into frames, whatever its chunks are. */
async function* frames(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Buffer> {
  let parts: Uint8Array[] = [];
  let size = 0;
  let needed = 4;
  for await (const chunk of chunks) {
    parts.push(chunk);
    size += chunk.length;
    // Concatenates the chunks only once a frame is complete, because frames can be large.
    if (size < needed) continue;
    let rest = Buffer.concat(parts);
    for (;;) {
      needed = rest.length < 4 ? 4 : 4 + rest.readUInt32BE();
      if (rest.length < needed) break;
      yield rest.subarray(4, needed);
      rest = rest.subarray(needed);
    }
    parts = [rest];
    size = rest.length;
  }
  if (size > 0) throw new SwarmError("internal", "the snapshot ends within a record");
}

/**
 * Rebuilds the tables from the bytes of a snapshot.
 * @throws SwarmError `internal` if it is truncated
 */
export async function decodeSnapshot(
  chunks: AsyncIterable<Uint8Array>,
  clock: Clock,
): Promise<Tables> {
  const tables = new Tables();
  let count = 0;
  let complete = false;
  for await (const bytes of frames(chunks)) {
    const chunk = codec("StoreSnapshotChunk").decode(bytes);
    for (const wrapped of chunk.objects) {
      const { kind, object } = fromStoreObject(wrapped);
      tables.load(kind, object as never);
    }
    count += chunk.objects.length;
    if (chunk.last) {
      complete = chunk.total === count;
      tables.changeHash = chunk.changeHash;
    }
    await clock.turn();
  }
  if (!complete) throw new SwarmError("internal", `the snapshot is incomplete: ${count} objects`);
  return tables;
}

export function diffEvents(before: StoreView, after: StoreView): readonly StoreEvent[] {
  const events: StoreEvent[] = [];
  for (const kind of KINDS) {
    for (const object of after[kind].all()) {
      const old = before[kind].get(object.id);
      if (old && versionOf(old) === versionOf(object)) continue;
      const change = old ? ChangeKind.UPDATE : ChangeKind.CREATE;
      events.push({ kind, change, object, old } as StoreEvent);
    }
    for (const old of before[kind].all()) {
      if (after[kind].get(old.id)) continue;
      events.push({ kind, change: ChangeKind.REMOVE, object: old, old } as StoreEvent);
    }
  }
  return events;
}
