import assert from "node:assert/strict";
import { runGlobalJobs, runReplicatedJobs } from "../../../manager/orchestrator/service-modes.ts";
import { nextRunAt } from "../../../lib/cron.ts";
import { runSchedules } from "../../../manager/orchestrator/schedules.ts";
import { runTaskReaper } from "../../../manager/orchestrator/task-reaper.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeState,
  ScheduleConcurrency,
  TaskState,
  type Schedule,
  type Service,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;
const { FORBID, REPLACE, ALLOW } = ScheduleConcurrency;

const scheduled = (fields: Fields<Schedule>, totalCompletions = 1): Service => ({
  ...aService("job", {
    spec: {
      mode: "replicatedJob",
      replicatedJob: { maxConcurrent: totalCompletions, totalCompletions },
      schedule: make("Schedule", fields),
    },
  }),
  jobStatus: make("JobStatus", { jobIteration: { index: 0 } }),
});

describe("schedules", () => {
  let cluster: Harness;
  let fate: Fate;
  beforeEach(async () => {
    fate = { ends: { state: TaskState.COMPLETE, afterMs: 10_000 } };
    cluster = await Harness.open({
      loops: [runReplicatedJobs, runGlobalJobs, runSchedules, runTaskReaper],
      fate: () => fate,
    });
    await cluster.clock.advance(HOUR - (cluster.clock.now() % HOUR) + MINUTE);
  });
  afterEach(() => cluster.stop());

  const run = () => cluster.service("job").jobStatus?.jobIteration?.index ?? 0;
  const active = () =>
    cluster
      .tasks("job")
      .filter((t) => t.status?.state === TaskState.RUNNING)
      .map((t) => t.jobIteration?.index);

  it("runs a job at its scheduled times, and not before the first", async () => {
    await cluster.add(scheduled({ cron: "30 * * * *" }));
    await cluster.clock.advance(29 * MINUTE - 1);
    assert.equal(cluster.tasks("job").length, 0);
    await cluster.clock.advance(MINUTE);
    assert.deepEqual(
      cluster.tasks("job").map((t) => t.status?.state),
      [TaskState.COMPLETE],
    );
    await cluster.clock.advance(3 * HOUR);
    assert.equal(run(), 4);
    assert.equal(cluster.tasks("job").length, 4);
  });

  it("keeps to the schedule after the clock was set or the machine slept", async () => {
    await cluster.add(scheduled({ cron: "0 12 * * *" }));
    const noonIn = (): number => (36 * HOUR - (cluster.clock.now() % (24 * HOUR))) % (24 * HOUR);
    cluster.clock.set(noonIn() - 30 * MINUTE);
    await cluster.clock.advance(35 * MINUTE);
    assert.equal(run(), 1);
    // The clock was days ahead.
    cluster.clock.set(-72 * HOUR);
    await cluster.clock.advance(24 * HOUR);
    assert.equal(run(), 2);
    // After a short step back, the job does not run a second time.
    await cluster.clock.advance(noonIn() + 1_000);
    assert.equal(run(), 3);
    cluster.clock.set(-5_000);
    await cluster.clock.advance(HOUR);
    assert.equal(run(), 3);
  });

  it("runs a job only once under a leader whose clock is behind, with any start deadline", async () => {
    await cluster.add(scheduled({ cron: "0 * * * *", startingDeadlineNs: 3 * HOUR * 1e6 }));
    await cluster.clock.advance(HOUR + 5 * MINUTE);
    assert.equal(run(), 1);
    const lastExecutionMs = cluster.clock.now() + 2 * MINUTE;
    await cluster.change("job", (job) => ({
      ...job,
      jobStatus: job.jobStatus && { ...job.jobStatus, lastExecutionMs },
    }));
    await cluster.clock.advance(MINUTE);
    assert.equal(run(), 1);
    await cluster.clock.advance(HOUR);
    assert.equal(run(), 2);
  });

  it("keeps a bounded history of runs", async () => {
    await cluster.add(scheduled({ cron: "* * * * *" }, 2));
    await cluster.clock.advance(HOUR);
    assert.equal(run(), 60);
    await cluster.clock.advance(MINUTE / 2);
    assert.equal(cluster.tasks("job").length, 2 * 5);
  });

  it("forbids concurrent runs, and starts a delayed run only within the deadline", async () => {
    const startingDeadlineNs = 8 * MINUTE * 1e6;
    await cluster.add(scheduled({ cron: "*/10 * * * *", concurrency: FORBID, startingDeadlineNs }));
    fate = { ends: { state: TaskState.COMPLETE, afterMs: 15 * MINUTE } };
    await cluster.clock.advance(10 * MINUTE);
    assert.deepEqual([run(), active()], [1, [1]]);
    // Due at :20, started at :25 when the first run ends. The run of :30 does not end before :40.
    await cluster.clock.advance(13 * MINUTE);
    assert.equal(run(), 1);
    await cluster.clock.advance(2 * MINUTE);
    assert.deepEqual([run(), active()], [2, [2]]);
  });

  it("skips a run that could not start within the deadline", async () => {
    await cluster.add(scheduled({ cron: "*/10 * * * *", concurrency: FORBID }));
    fate = { ends: { state: TaskState.COMPLETE, afterMs: 15 * MINUTE } };
    await cluster.clock.advance(28 * MINUTE);
    assert.deepEqual([run(), active()], [1, []]);
  });

  it("replaces a running job with the next run under the replace policy", async () => {
    await cluster.add(scheduled({ cron: "*/10 * * * *", concurrency: REPLACE }));
    fate = {};
    await cluster.clock.advance(30 * MINUTE);
    assert.deepEqual([run(), active()], [3, [3]]);
  });

  it("allows a bounded number of concurrent runs, each under the restart policy", async () => {
    await cluster.add(scheduled({ cron: "*/10 * * * *", concurrency: ALLOW }));
    fate = {};
    await cluster.clock.advance(20 * MINUTE);
    assert.deepEqual(active(), [1, 2]);
    const [first] = cluster.tasks("job");
    await cluster.store.update((tx) => {
      const status = make("TaskStatus", {
        state: TaskState.FAILED,
        timestampMs: cluster.clock.now(),
      });
      if (first) tx.update("task", { ...first, status });
    });
    await cluster.clock.advance(MINUTE);
    assert.deepEqual(
      active().toSorted((a = 0, b = 0) => a - b),
      [1, 2],
    );
    await cluster.clock.advance(3 * HOUR);
    assert.equal(active().length, 10);
    assert.equal(run(), 10);
  });

  for (const [what, change] of Object.entries({
    "is drained": () => cluster.setAvailability("node2", NodeAvailability.DRAIN),
    "is down": () => cluster.setNodeState("node2", NodeState.DOWN),
    "no longer meets the constraints": () =>
      cluster.changeNode("node2", (node) => ({
        ...node,
        spec: make("NodeSpec", { ...node.spec, annotations: { name: "", labels: { jobs: "no" } } }),
      })),
  }))
    it(`ends all runs of a global job on a node that ${what}`, async () => {
      fate = {};
      const job = scheduled({ cron: "*/10 * * * *", concurrency: ALLOW });
      const placement = make("Placement", { constraints: ["node.labels.jobs!=no"] });
      const spec = make("ServiceSpec", {
        annotations: job.spec?.annotations,
        schedule: job.spec?.schedule,
        mode: "globalJob",
        globalJob: {},
        task: make("TaskSpec", { ...job.spec?.task, placement }),
      });
      await cluster.add({ ...job, spec });
      await cluster.clock.advance(20 * MINUTE);
      assert.equal(active().length, 6);
      await change();
      await cluster.clock.advance(MINUTE);
      const wanted = cluster.tasks("job").filter((t) => t.desiredState < TaskState.SHUTDOWN);
      assert.deepEqual(wanted.map((t) => t.nodeId).toSorted(), [
        "node1",
        "node1",
        "node3",
        "node3",
      ]);
    });

  it("catches up the latest run missed without a leader, within the deadline", async () => {
    await cluster.add(scheduled({ cron: "*/10 * * * *", startingDeadlineNs: 5 * MINUTE * 1e6 }));
    await cluster.clock.advance(10 * MINUTE);
    assert.equal(run(), 1);
    await cluster.stop();
    await cluster.clock.advance(33 * MINUTE);
    cluster.start();
    await cluster.clock.advance(1_000);
    assert.equal(run(), 2);
    await cluster.stop();
    await cluster.clock.advance(15 * MINUTE);
    cluster.start();
    await cluster.clock.advance(1_000);
    assert.equal(run(), 2);
  });

  it("uses the schedule's time zone, UTC by default", () => {
    const at = Date.UTC(2026, 2, 28, 12);
    const daily = (timeZone: string) => make("Schedule", { cron: "30 2 * * *", timeZone });
    assert.equal(nextRunAt(daily(""), at), Date.UTC(2026, 2, 29, 2, 30));
    assert.equal(nextRunAt(daily("Asia/Tokyo"), at), Date.UTC(2026, 2, 28, 17, 30));
    assert.equal(nextRunAt(make("Schedule", { cron: "0 0 30 2 *" }), at), Infinity);
  });

  it("continues with other schedules when one cannot be parsed", async () => {
    await cluster.add({ ...scheduled({ cron: "61 * * * *" }), id: "bad", spec: null });
    const bad = scheduled({ cron: "61 * * * *" });
    const annotations = make("Annotations", { name: "bad" });
    await cluster.change("bad", (s) => ({ ...s, spec: bad.spec && { ...bad.spec, annotations } }));
    await cluster.add(scheduled({ cron: "*/10 * * * *" }));
    await cluster.clock.advance(10 * MINUTE);
    assert.equal(run(), 1);
  });
});
