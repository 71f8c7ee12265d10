import assert from "node:assert/strict";
import { silentLog } from "../../../../lib/log.ts";
import type { FromDriver, ToDriver } from "../../../../raft/shell/driver/port.ts";
import { RaftHost } from "../../../../raft/shell/host/raft-host.ts";
import type { SnapshotStore } from "../../../../raft/shell/snapshots/snapshot-store.ts";
import { SimClock } from "../../../fakes/sim-clock.ts";

describe("a Raft member that stops", () => {
  it("applies the last entries, even if they change its settings", async () => {
    const told: ToDriver[] = [];
    let receive: (messages: readonly FromDriver[]) => void = () => {};
    const host: RaftHost = new RaftHost(
      { id: 1, addr: "" },
      {
        port: {
          post: (message) => told.push(message),
          flush: () => {},
          onMessages: (listener) => (receive = listener),
        },
        stateMachine: {
          apply: () => host.setSnapshots({ intervalEntries: 7, keepEntries: undefined }),
          snapshot: () => assert.fail("no snapshot is wanted"),
          restore: () => assert.fail("there is no snapshot"),
        },
        snapshots: {} as SnapshotStore,
        lock: { set: () => {} },
        clock: new SimClock(),
        log: silentLog,
        defer: (task) => task(),
      },
    );
    const stopped = host.stop();
    const through = { index: 1, term: 1 };
    const entries = [{ ...through, data: Buffer.from("x") }];
    receive([{ kind: "apply", entries, proposals: [0], through, prompt: true }]);
    receive([{ kind: "stopped" }]);
    await stopped;
    const kinds = told.map(({ kind }) => kind);
    assert.ok(!kinds.includes("halt") && !kinds.includes("snapshots"), kinds.join());
  });
});
