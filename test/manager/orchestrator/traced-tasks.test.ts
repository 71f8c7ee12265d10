import assert from "node:assert/strict";
import { runReplicated, runReplicatedJobs } from "../../../manager/orchestrator/service-modes.ts";
import { runSchedules } from "../../../manager/orchestrator/schedules.ts";
import { make } from "../../../proto/codec.ts";
import {
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type Task,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const imageOf = ({ spec }: Task): string =>
  spec?.runtime === "container" ? spec.container.image : "";
const FAILS: Fate = { ends: { state: TaskState.FAILED, afterMs: 100 } };

describe("the trace of a change", () => {
  let cluster: Harness;
  let fateOf: (task: Task) => Fate;
  beforeEach(async () => {
    fateOf = () => ({});
    const loops = [runReplicated, runReplicatedJobs, runSchedules];
    cluster = await Harness.open({ loops, fate: (task) => fateOf(task) });
  });
  afterEach(() => cluster.stop());

  /** The traces that the service's tasks belong to. */
  const traces = (id: string): readonly string[] =>
    cluster.tasks(id).map(({ traceparent }) => traceparent);

  it("includes the tasks created for it, but not replacements of failed tasks", async () => {
    fateOf = (task) => (task.origin ? {} : FAILS);
    await cluster.add({ ...aService("web", { replicas: 1 }), traceparent: "first" });
    await cluster.clock.until(() => cluster.tasks("web").length === 2, 60_000);
    await cluster.converged("web", 1);
    assert.deepEqual(traces("web").toSorted(), ["", "first"]);
    assert.equal(cluster.running("web")[0]?.traceparent, "");
  });

  it("includes the tasks of an update and of its rollback", async () => {
    const update = make("UpdateConfig", { failureAction: UpdateConfigFailureAction.ROLLBACK });
    const service = aService("web", { replicas: 1, spec: { update } });
    await cluster.add({ ...service, traceparent: "first" });
    await cluster.converged("web", 1);
    fateOf = (task) => (imageOf(task) === "broken" ? FAILS : {});
    await cluster.change("web", (stored) => ({ ...stored, traceparent: "second" }));
    await cluster.newImage("web", "broken");
    const isBack = (): boolean =>
      cluster.service("web").updateStatus?.state === UpdateStatusState.ROLLBACK_COMPLETED;
    await cluster.clock.until(isBack, 600_000);
    assert.equal(cluster.running("web")[0]?.traceparent, "second");
    const broken = cluster.tasks("web").filter((task) => imageOf(task) === "broken");
    assert.equal(broken[0]?.traceparent, "second");
  });

  it("excludes scheduled runs", async () => {
    const job = aService("job", {
      spec: {
        mode: "replicatedJob",
        replicatedJob: { maxConcurrent: 1, totalCompletions: 1 },
        schedule: make("Schedule", { cron: "* * * * *" }),
      },
    });
    const jobStatus = make("JobStatus", { jobIteration: { index: 0 } });
    await cluster.add({ ...job, jobStatus, traceparent: "first" });
    await cluster.clock.advance(60_000);
    assert.deepEqual(traces("job"), [""]);
  });
});
