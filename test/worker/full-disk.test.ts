import assert from "node:assert/strict";
import { join } from "node:path";
import { systemClock, type Clock } from "../../lib/clock.ts";
import { SwarmError } from "../../lib/errors.ts";
import { silentLog } from "../../lib/log.ts";
import { Interruption, TaskState, type Task } from "../../proto/generated.ts";
import { openTaskStore, type TaskChange, type TaskStore } from "../../worker/agent/task-store.ts";
import { Worker } from "../../worker/worker.ts";
import type { FakeDispatcher } from "../fakes/dispatcher.ts";
import type { FakeRuntime } from "../fakes/runtime.ts";
import { processTask } from "./runtime/tasks.ts";
import { eventually } from "./runtime/wait.ts";
import { WorkerFixture } from "./worker-fixture.ts";

const FULL = "the task store cannot be written: No space left on device";
/** The timers for further attempts to write. They end only in {@link afterAttempts}. */
const attempts = new Set<() => void>();
const clock: Clock = {
  ...systemClock,
  after: (ms, fire) => {
    if (ms !== 5_000) return systemClock.after(ms, fire);
    attempts.add(fire);
    return () => void attempts.delete(fire);
  },
};

/** Runs attempts one after another until `holds` is true. */
function afterAttempts(holds: () => boolean): Promise<unknown> {
  return eventually(() => {
    if (holds()) return true;
    const due = [...attempts];
    attempts.clear();
    for (const fire of due) fire();
    return false;
  });
}

const task = (id: string, desiredState: TaskState = TaskState.RUNNING): Task =>
  processTask(id, { command: ["true"] }, { desiredState });

/** A task store on a disk that can be full. */
class FullDisk implements TaskStore {
  isFull = false;
  readonly #store: TaskStore;

  constructor(store: TaskStore) {
    this.#store = store;
  }

  load(): ReturnType<TaskStore["load"]> {
    return this.#store.load();
  }

  save(changes: readonly TaskChange[]): Promise<void> {
    if (this.isFull) return Promise.reject(new SwarmError("unavailable", FULL));
    return this.#store.save(changes);
  }

  close(): Promise<void> {
    return this.#store.close();
  }
}

describe("a worker whose disk is full", () => {
  let fixture: WorkerFixture;
  let disk: FullDisk;
  let leader: FakeDispatcher;
  let machine: FakeRuntime;
  const reaches = (taskId: string, state: TaskState): Promise<void> =>
    fixture.reaches(taskId, state);

  beforeEach(async () => {
    fixture = await WorkerFixture.make(async (options, modules) => {
      disk = new FullDisk(await openTaskStore(join(options.dir, "tasks"), silentLog));
      return new Worker(options, { ...modules, clock }, disk);
    });
    ({ leader, machine } = fixture);
    leader.assign(task("old"));
    await reaches("old", TaskState.RUNNING);
    disk.isFull = true;
  });

  afterEach(() => fixture.remove());

  it("reports the full disk, and when it can store tasks again", async () => {
    const conditions = () =>
      (leader.descriptions.at(-1)?.conditions ?? []).map(({ detail }) => detail);
    leader.assign(task("new"));
    await eventually(() => conditions().includes(FULL));
    disk.isFull = false;
    await afterAttempts(() => !conditions().includes(FULL));
  });

  it("keeps its session, and reports how its tasks end", async () => {
    machine.finish("old", 3);
    await reaches("old", TaskState.FAILED);
    leader.assign(task("new"));
    await eventually(() => leader.statuses.get("new")?.err === FULL);
    assert.equal(leader.sessions, 1);
  });

  it("holds new tasks with a reason, and runs them when space is freed", async () => {
    leader.assign(task("new"));
    await eventually(() => leader.statuses.get("new")?.err === FULL);
    assert.equal(leader.state("new"), TaskState.ASSIGNED);
    assert.ok(!machine.steps.includes("prepare new"));
    disk.isFull = false;
    await afterAttempts(() => leader.state("new") === TaskState.RUNNING);
    assert.equal(leader.statuses.get("new")?.err, "");
  });

  it("abandons a new task if the disk is still full after several attempts", async () => {
    leader.assign(task("new"));
    await afterAttempts(() => leader.state("new") === TaskState.SHUTDOWN);
    const { interruption, err } = leader.statuses.get("new") ?? {};
    assert.deepEqual([interruption, err], [Interruption.NODE, FULL]);
    assert.ok(!machine.steps.includes("prepare new"));
  });

  it("still stops and removes tasks on request", async () => {
    leader.want("old", TaskState.SHUTDOWN);
    await reaches("old", TaskState.SHUTDOWN);
    leader.unassign("old");
    await eventually(() => machine.steps.includes("remove old"));
    assert.equal(leader.sessions, 1);
  });

  it("ends a waiting task that is no longer desired, and forgets an unassigned one", async () => {
    leader.assign(task("new"), task("other"));
    await eventually(() => leader.statuses.get("other")?.err === FULL);
    leader.want("new", TaskState.SHUTDOWN);
    await afterAttempts(() => leader.state("new") === TaskState.SHUTDOWN);
    leader.unassign("other");
    disk.isFull = false;
    leader.assign(task("last"));
    await reaches("last", TaskState.RUNNING);
    assert.ok(!machine.steps.includes("start other"));
  });

  it("starts nothing twice when it is restarted meanwhile", async () => {
    leader.assign(task("new"));
    await eventually(() => leader.statuses.get("new")?.err === FULL);
    await fixture.stop();
    await fixture.open();
    await reaches("new", TaskState.RUNNING);
    const starts = machine.steps.filter((step) => step.startsWith("start"));
    assert.deepEqual(starts, ["start old", "start new"]);
  });
});
