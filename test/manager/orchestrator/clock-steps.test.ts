import assert from "node:assert/strict";
import { steered } from "../../../manager/control/steer-update.ts";
import { runSchedules } from "../../../manager/orchestrator/schedules.ts";
import { runReplicated, runReplicatedJobs } from "../../../manager/orchestrator/service-modes.ts";
import { runTaskReaper } from "../../../manager/orchestrator/task-reaper.ts";
import { newestOf } from "../../../model/newest-task.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  SteerUpdateRequestAction,
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type Release,
  type ServiceSpec,
  type Task,
  type UpdateConfig,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const S = 1e9;
const HOUR = 3_600_000;
const STEPS = { "40 seconds": 40_000, "3 hours": 3 * HOUR, "2 years": 17_520 * HOUR };
const { COMPLETED, ROLLBACK_COMPLETED, UPDATING } = UpdateStatusState;

const CASES = Object.entries(STEPS).flatMap(([size, ms]) => [
  { title: `the clock is set forward by ${size}`, byMs: ms, isNewLeader: false },
  { title: `the clock is set back by ${size}`, byMs: -ms, isNewLeader: false },
  { title: `the next leader's clock is ${size} ahead`, byMs: ms, isNewLeader: true },
  { title: `the next leader's clock is ${size} behind`, byMs: -ms, isNewLeader: true },
]);

const isNew = (task: Task): boolean =>
  task.spec?.runtime === "container" && task.spec.container.image === "v2";
const fails = (afterMs: number): Fate => ({ ends: { state: TaskState.FAILED, afterMs } });

for (const { title, byMs, isNewLeader } of CASES)
  describe(`when ${title}`, () => {
    let cluster: Harness;
    let fate: (task: Task) => Fate;
    beforeEach(async () => {
      fate = () => ({});
      cluster = await Harness.open({
        loops: [runReplicated, runReplicatedJobs, runSchedules, runTaskReaper],
        fate: (task) => fate(task),
      });
    });
    afterEach(() => cluster.stop());

    const step = async (): Promise<void> => {
      if (isNewLeader) await cluster.stop();
      cluster.clock.set(byMs);
      if (isNewLeader) cluster.start();
      // Any event makes the orchestrator plan again.
      for (const { id } of cluster.store.view.service.all())
        await cluster.change(id, (same) => same);
    };
    const state = () => cluster.service("web").updateStatus?.state;
    const until = (wanted: UpdateStatusState, limitMs: number) =>
      cluster.clock.until(() => state() === wanted, limitMs);
    const update = async (config: Fields<UpdateConfig>, release?: Fields<Release>) => {
      const failureAction = UpdateConfigFailureAction.ROLLBACK;
      const spec = {
        update: make("UpdateConfig", { parallelism: 1, failureAction, ...config }),
        release: release ? make("Release", release) : null,
      };
      await cluster.add(aService("web", { replicas: 2, spec }));
      await cluster.converged("web", 2);
      await cluster.newImage("web", "v2");
      await cluster.clock.advance(10_000);
    };
    const addJob = (spec: Partial<ServiceSpec>, lastExecutionMs: number) => {
      const replicatedJob = { maxConcurrent: 1, totalCompletions: 1 };
      const all = { ...spec, mode: "replicatedJob", replicatedJob } as Partial<ServiceSpec>;
      const jobStatus = make("JobStatus", { jobIteration: { index: 0 }, lastExecutionMs });
      return cluster.add({ ...aService("job", { spec: all }), jobStatus });
    };

    it("a failed task is restarted within its delay", async () => {
      fate = () => fails(20_000);
      await cluster.add(aService("web", { replicas: 1 }));
      await cluster.clock.advance(21_000);
      fate = () => ({});
      assert.equal(cluster.running("web").length, 0);
      await step();
      await cluster.converged("web", 1, 5_000);
    });

    it("a healthy update completes, without waiting for the clock", async () => {
      fate = (task) => ({ prepareMs: isNew(task) ? 30_000 : 0 });
      await update({ delayNs: 20 * S }, { deadlineNs: 125 * S });
      await cluster.clock.advance(25_000);
      await step();
      await until(COMPLETED, 75_000);
    });

    it("a slow start does not count as a failure, but one that never ends still does", async () => {
      fate = (task) => (isNew(task) ? { stuckAt: TaskState.ASSIGNED } : {});
      await update({});
      await step();
      await cluster.clock.advance(589_000);
      assert.equal(state(), UPDATING);
      // No old task was stopped, so the rollback has nothing to do.
      await until(ROLLBACK_COMPLETED, 51_000);
    });

    it("a task that ends long after its monitor period does not fail the update", async () => {
      fate = (task) =>
        isNew(task) && task.slot === 1 && !task.origin?.restarts ? fails(45_000) : {};
      await update({ delayNs: 60 * S, monitorNs: { value: 4 * S } });
      await step();
      await until(COMPLETED, 240_000);
    });

    it("a user can skip the pause of a release", async () => {
      const steps = [
        make("ReleaseStep", { action: "perCent", perCent: 50 }),
        make("ReleaseStep", { action: "pauseNs", pauseNs: 1e6 * S * 100 }),
      ];
      await update({ monitorNs: { value: S } }, { steps });
      await step();
      await cluster.clock.advance(60_000);
      assert.equal(cluster.running("web").filter(isNew).length, 1);
      await cluster.change("web", (stored) =>
        steered(stored, SteerUpdateRequestAction.CONTINUE, cluster.clock.now()),
      );
      await until(COMPLETED, 10_000);
    });

    it("the only task of a drained node runs until its successor does", async () => {
      await cluster.add(aService("web", { replicas: 1 }));
      await cluster.converged("web", 1);
      const [first] = cluster.running("web");
      fate = (task) => (task.id === first?.id ? {} : { prepareMs: 20_000 });
      await cluster.setAvailability(first?.nodeId ?? "", NodeAvailability.DRAIN);
      await cluster.clock.advance(1_000);
      await step();
      await cluster.clock.advance(15_000);
      assert.deepEqual(cluster.running("web"), [first]);
      await cluster.clock.until(() => cluster.running("web")[0]?.id !== first?.id, 10_000);
    });

    it("a job that fails before the clock step and succeeds after it does not run again", async () => {
      const done = { ends: { state: TaskState.COMPLETE, afterMs: 1_000 } };
      fate = (task) => (task.origin?.restarts ? done : fails(20_000));
      await addJob({}, 1);
      await cluster.clock.advance(1_000);
      await step();
      await cluster.clock.advance(120_000);
      assert.equal(cluster.tasks("job").length, 2);
      assert.equal(newestOf(cluster.tasks("job"))?.status?.state, TaskState.COMPLETE);
    });

    it("the history of a slot loses its oldest tasks", async () => {
      fate = () => fails(15_000);
      await cluster.add(aService("web", { replicas: 1 }));
      await cluster.clock.advance(90_000);
      await step();
      await cluster.clock.advance(100_000);
      const restarts = cluster.tasks("web").map(({ origin }) => origin?.restarts ?? 0);
      assert.ok(Math.max(...restarts) >= 8);
      assert.equal(Math.max(...restarts) - Math.min(...restarts), 4);
    });

    it("a scheduled job continues, and catches up at most one run", async () => {
      fate = () => ({ ends: { state: TaskState.COMPLETE, afterMs: 1_000 } });
      const startingDeadlineNs = 86_400 * S;
      await addJob({ schedule: make("Schedule", { cron: "* * * * *", startingDeadlineNs }) }, 0);
      const runs = () => cluster.service("job").jobStatus?.jobIteration?.index ?? 0;
      await cluster.clock.until(() => runs() === 1, 60_000);
      await step();
      await cluster.clock.advance(180_000);
      assert.ok(runs() >= 3 && runs() <= 5, `${runs()} runs`);
    });
  });
