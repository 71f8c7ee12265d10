import assert from "node:assert/strict";
import { Readable } from "node:stream";
import type { Message } from "../../../../raft/core/message.ts";
import {
  SNAPSHOT_SETTINGS,
  Snapshotting,
  type SnapshotModules,
} from "../../../../raft/shell/driver/snapshotting.ts";
import type { Snapshot, SnapshotWriter } from "../../../../raft/shell/snapshots/snapshot-store.ts";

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
