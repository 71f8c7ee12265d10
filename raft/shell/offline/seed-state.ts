import { mkdir } from "node:fs/promises";
import type { Random } from "../../../lib/random.ts";
import { snapshotDirectory } from "../bound-member.ts";
import { DataCipher } from "../keys/data-cipher.ts";
import { openKeyring } from "../keys/keyring.ts";
import { LevelLogStore } from "../log/level-log-store.ts";
import { saveIdentity } from "../member-file.ts";
import { NO_MEMBERSHIP } from "../membership.ts";
import { FileSnapshotStore } from "../snapshots/file-snapshot-store.ts";
import { encodeSnapshot, writeSnapshot } from "../snapshots/snapshot-store.ts";

export interface Seed {
  readonly clusterId: string;
  readonly nodeId: string;
  /** Index of the snapshot; the log continues after it. */
  readonly index: number;
  /** Key-encryption key that locks the directory, 32 bytes; null = not locked. */
  readonly kek: Uint8Array | null;
}

const FIRST_TERM = 1;

/**
 * Creates the state directory of the only member of a new group, whose state machine starts with `snapshot`. The
 * member's addresses are set at its first start.
 */
export async function seedState(
  directory: string,
  { clusterId, nodeId, index, kek }: Seed,
  snapshot: AsyncIterable<Uint8Array>,
  random: Random,
): Promise<void> {
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const cipher = new DataCipher(openKeyring(directory, kek, random).keys, random);
  const id = 1 + random.int(Number.MAX_SAFE_INTEGER - 1);
  const key = { index, term: FIRST_TERM };
  const snapshots = await FileSnapshotStore.open(snapshotDirectory(directory), cipher);
  const content = await writeSnapshot(snapshot, await snapshots.create(key));
  const confState = { ...NO_MEMBERSHIP.confState, voters: [id] };
  const self = { id, nodeId, addr: "", controlAddr: "" };
  const membership = { confState, members: new Map([[id, self]]), removed: [] };
  const data = encodeSnapshot({ meta: { ...key, confState }, membership, content });
  const log = await LevelLogStore.open({ directory, cipher });
  try {
    const hardState = { term: FIRST_TERM, vote: 0, commit: index };
    await log.write({ entries: [], hardState, snapshot: { ...key, data } });
  } finally {
    await log.close();
  }
  saveIdentity(directory, { clusterId, nodeId, id, peers: [] });
}
