import assert from "node:assert/strict";
import { systemClock } from "../../lib/clock.ts";
import { SeededRandom } from "../../lib/random.ts";
import { ClusterCounts } from "../../manager/cluster-counts.ts";
import { Store } from "../../manager/store/store.ts";
import { make } from "../../proto/codec.ts";
import {
  TaskState,
  UpdateStatusState,
  type Service,
  type TaskOrigin,
} from "../../proto/generated.ts";
import { LocalRaft } from "../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../fakes/objects.ts";

describe("a leader's counters", () => {
  let store: Store;
  let isLeading: boolean;
  let counts: ClusterCounts;
  beforeEach(async () => {
    isLeading = true;
    store = new Store({ clock: systemClock, random: new SeededRandom("counts") });
    store.attach(new LocalRaft(store));
    counts = new ClusterCounts(() => isLeading);
    store.onCommit((commit) => counts.note(commit));
    await store.update((tx) => {
      tx.create("node", aNode("n1"));
      tx.create("service", aService("web"));
    });
  });
  afterEach(() => store.close());

  const service = (): Service => store.view.service.get("web") as Service;
  const create = (id: string, origin: TaskOrigin | null): Promise<unknown> =>
    store.update((tx) => tx.create("task", aTask(id, service(), { origin, nodeId: "n1" })));
  const run = (id: string, afterMs: number): Promise<unknown> =>
    store.update((tx) => {
      const task = tx.view.task.get(id);
      assert.ok(task);
      const appliedAtMs = (task.meta?.createdAtMs ?? 0) + afterMs;
      const status = make("TaskStatus", { state: TaskState.RUNNING, appliedAtMs });
      tx.update("task", { ...task, status });
    });
  const become = (state: UpdateStatusState, waits = false): Promise<unknown> =>
    store.update((tx) => {
      const release = waits ? make("ReleaseProgress", { waits }) : null;
      const updateStatus = make("UpdateStatus", { state, release });
      tx.update("service", { ...service(), updateStatus });
    });

  it("count restarts after failures, not tasks created by an update or a move", async () => {
    await create("t1", null);
    await create("t2", make("TaskOrigin", { restarts: 1, notBeforeMs: 5 }));
    await create("t3", make("TaskOrigin", { restarts: 1, reason: "moved" }));
    await create("t4", make("TaskOrigin", { updateStartedAtMs: 5 }));
    assert.equal(counts.restartsOf("web"), 1);
    assert.equal(counts.restartsOf("other"), 0);
  });

  it("record the time from request to running, once per task", async () => {
    await create("t1", null);
    await run("t1", 3_000);
    await run("t1", 90_000);
    const { counts: buckets, sum } = counts.startTimes;
    assert.equal(sum, 3);
    assert.equal(
      buckets.reduce((total, count) => total + count, 0),
      1,
    );
  });

  it("count the outcomes of updates, but not the waits of a release", async () => {
    await become(UpdateStatusState.UPDATING);
    await become(UpdateStatusState.PAUSED, true);
    await become(UpdateStatusState.UPDATING);
    await become(UpdateStatusState.COMPLETED);
    await become(UpdateStatusState.COMPLETED);
    assert.equal(counts.updates.get(UpdateStatusState.PAUSED), 0);
    assert.equal(counts.updates.get(UpdateStatusState.COMPLETED), 1);
  });

  it("do not change while another manager leads", async () => {
    isLeading = false;
    await create("t1", make("TaskOrigin", { restarts: 1, notBeforeMs: 5 }));
    await run("t1", 1_000);
    assert.equal(counts.restartsOf("web"), 0);
    assert.equal(counts.startTimes.sum, 0);
  });
});
