import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { Readable } from "node:stream";
import type { Message } from "../../../../raft/core/message.ts";
import {
  SNAPSHOT_SETTINGS,
  Snapshotting,
  type SnapshotModules,
} from "../../../../raft/shell/driver/snapshotting.ts";
import { silentLog } from "../../../../lib/log.ts";
import { NO_MEMBERSHIP } from "../../../../raft/shell/membership.ts";
import {
  encodeSnapshot,
  type Snapshot,
  type SnapshotWriter,
} from "../../../../raft/shell/snapshots/snapshot-store.ts";

// Node.js ends the process when it collects a file that is still open.
describe("the file of an arriving snapshot", () => {
  let open: Set<SnapshotWriter>;
  let snapshotting: Snapshotting;

  beforeEach(() => {
    open = new Set();
    const create = async (): Promise<SnapshotWriter> => {
      const writer: SnapshotWriter = {
        size: 0,
        write: async () => {},
        finish: () => Promise.reject(new Error("the disk is full")),
        discard: async () => {
          open.delete(writer);
        },
      };
      open.add(writer);
      return writer;
    };
    const modules = { store: { snapshot: { index: 0 } }, snapshots: { create } };
    snapshotting = new Snapshotting(SNAPSHOT_SETTINGS, modules as unknown as SnapshotModules);
  });

  const offer = (index: number) =>
    snapshotting.receive({} as Message, { meta: { index, term: 1 } } as Snapshot);

  it("is closed if it cannot be finished", async () => {
    const intake = await offer(7);
    await assert.rejects(intake.receive(Readable.from([])), /the disk is full/);
    assert.equal(open.size, 0);
  });

  it("is closed if another transfer begins while it is being opened", async () => {
    await Promise.all([offer(7), offer(8)]);
    assert.equal(open.size, 1);
    await snapshotting.close();
    assert.equal(open.size, 0);
  });
});

describe("a stored snapshot", () => {
  it("is read each hour, and replaced at a limited rate once it is damaged", async () => {
    const HOUR_MS = 3_600_000;
    const bytes = Buffer.from("state");
    const data = encodeSnapshot({
      meta: { index: 7, term: 1, confState: NO_MEMBERSHIP.confState },
      membership: NO_MEMBERSHIP,
      content: { size: bytes.length, sha256: createHash("sha256").update(bytes).digest() },
    });
    let asked = 0;
    const modules = {
      store: { snapshot: { index: 7, data }, firstIndex: 8 },
      snapshots: { read: () => Readable.from([bytes]), prune: async () => {} },
      core: { status: () => ({ progress: [] }) },
      space: { low: false },
      log: silentLog,
      post: () => asked++,
    };
    const snapshotting = new Snapshotting(SNAPSHOT_SETTINGS, modules as unknown as SnapshotModules);
    const askedAfter = async (...timesMs: readonly number[]): Promise<number> => {
      for (const nowMs of timesMs) await snapshotting.look(nowMs);
      return asked;
    };
    assert.equal(await askedAfter(0, HOUR_MS, HOUR_MS + 1), 0);
    bytes.write("X");
    assert.equal(await askedAfter(2 * HOUR_MS, 2 * HOUR_MS + 1), 1);
    assert.equal(snapshotting.sendable(), null);
    await snapshotting.notSaved("the disk is full");
    assert.equal(await askedAfter(2 * HOUR_MS + 2), 1);
    assert.equal(await askedAfter(2 * HOUR_MS + 60_000), 2);
  });
});
