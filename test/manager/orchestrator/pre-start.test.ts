import assert from "node:assert/strict";
import {
  isProven,
  rolledBackService,
  updatedService,
} from "../../../manager/control/service-update.ts";
import { withStepRetried } from "../../../manager/control/retry-step.ts";
import { checkServiceSteps } from "../../../manager/control/validate/extra-containers.ts";
import { STEP_MS_MAX } from "../../../manager/orchestrator/plan/pre-start.ts";
import { runReplicated, runReplicatedJobs } from "../../../manager/orchestrator/service-modes.ts";
import { containersOf } from "../../../model/containers.ts";
import { digestOf } from "../../../model/pre-start.ts";
import { make } from "../../../proto/codec.ts";
import {
  MountType,
  NodeAvailability,
  NodeState,
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type Task,
  UpdateStatusObstacle,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { assertMentions } from "../../assert-error.ts";
import { Harness } from "./harness.ts";

const STEP_MS = 10_000;
const step = (name: string, more = {}) =>
  make("ExtraContainer", { name, container: make("ContainerSpec", { args: [name] }), ...more });
const taskSpec = (image: string, more = {}, preStart = [step("a"), step("b")]) =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image, ...more }),
    preStart,
  });
const nameOf = (task: Task) =>
  containersOf(task.spec)[0]!.image + containersOf(task.spec)[0]!.args.join();

describe("init steps that run once for a service", () => {
  let cluster: Harness;
  /** What has started, in order: `1a` is step a of image 1, and `1` a replica. */
  let started: string[];
  let failing: string;
  let stepMs: number;

  beforeEach(async () => {
    [started, failing, stepMs] = [[], "", STEP_MS];
    cluster = await Harness.open({
      loops: [runReplicated, runReplicatedJobs],
      fate: (task) => {
        const state = nameOf(task) === failing ? TaskState.FAILED : TaskState.COMPLETE;
        return task.serviceId === "web" ? {} : { ends: { state, afterMs: stepMs } };
      },
    });
    const runs = (task?: Task) => task?.status?.state === TaskState.RUNNING;
    cluster.store.onCommit(({ events }) => {
      for (const event of events)
        if (event.kind === "task" && runs(event.object) && !runs(event.old))
          started.push(nameOf(event.object));
    });
  });
  afterEach(() => cluster.stop());

  const create = (spec = {}) =>
    cluster.add(aService("web", { replicas: 2, spec: { task: taskSpec("1"), ...spec } }));
  const update = (change: object) =>
    cluster.change("web", (service) =>
      updatedService(
        service,
        { ...service.spec!, ...change },
        {
          nowMs: cluster.clock.now(),
          registryAuthFromPrevious: false,
          isProven: isProven(service, cluster.store.view),
        },
      ),
    );
  const rollBack = () =>
    cluster.change("web", (service) => rolledBackService(service, cluster.clock.now()));
  const stepTask = () => cluster.tasks(cluster.service("web").preStart!.jobId)[0]!;
  const status = () => cluster.service("web").updateStatus!;
  const retry = () =>
    cluster.store.update((tx) =>
      tx.update("service", withStepRetried(tx, { ...cluster.service("web"), updateStatus: null })),
    );
  async function starts(expected: string, ms = 60_000) {
    await cluster.clock.advance(ms);
    assert.equal(started.splice(0).join(" "), expected);
  }

  it("run in order before the tasks of each new spec, whenever the leader changes", async () => {
    await create();
    await starts("1a 1b 1 1");
    await update({ task: taskSpec("2") });
    for (let round = 0; round < 8; round++) {
      await cluster.clock.advance(3_000);
      await cluster.stop();
      cluster.start();
    }
    await starts("2a 2b 2 2");
    assert.equal(status().state, UpdateStatusState.COMPLETED);
    assert.equal(cluster.store.view.service.size, 1);
  });

  it("do not run for a rollback or for scaling, but for a second release of a spec", async () => {
    await create({ replicated: { replicas: 0 } });
    await starts("");
    await update({ replicated: { replicas: 1 } });
    await starts("1a 1b 1");
    await update({ task: taskSpec("2") });
    await starts("2a 2b 2");
    await rollBack();
    await starts("1");
    await update({ replicated: { replicas: 0 } });
    await starts("");
    await update({ replicated: { replicas: 1 } });
    await starts("1");
    await update({ task: taskSpec("2") });
    await starts("2a 2b 2");
  });

  it("pause the update when one fails, and old tasks stay and are replaced with their own spec", async () => {
    await create();
    await starts("1a 1b 1 1");
    const old = cluster.running("web");
    failing = "2a";
    await update({ task: taskSpec("2") });
    await starts("2a");
    assert.deepEqual(cluster.running("web"), old);
    await update({ replicated: { replicas: 3 } });
    await starts("1");
    await cluster.setAvailability(old[0]!.nodeId, NodeAvailability.DRAIN);
    await cluster.clock.advance(60_000);
    assert.deepEqual([...new Set(started.splice(0))], ["1"]);
    assert.deepEqual(
      [status().state, status().obstacle],
      [UpdateStatusState.PAUSED, UpdateStatusObstacle.INIT_STEP],
    );
    assertMentions(status().message, "pre-start-1");
    failing = "";
    await update({ task: { ...taskSpec("2"), forceUpdate: 1 } });
    await starts("2a 2b 2 2 2");
    assert.equal(cluster.store.view.service.size, 1);
  });

  it("roll back if the service says so, keep the job for its logs, and run again with the next deployment", async () => {
    await create({
      update: make("UpdateConfig", { failureAction: UpdateConfigFailureAction.ROLLBACK }),
    });
    await starts("1a 1b 1 1");
    failing = "2b";
    await update({ task: taskSpec("2") });
    await starts("2a 2b");
    assert.deepEqual(
      [status().state, stepTask().status?.state],
      [UpdateStatusState.ROLLBACK_COMPLETED, TaskState.FAILED],
    );
    failing = "";
    await update({ task: taskSpec("2") });
    await starts("2a 2b 2 2");
  });

  it("never let a task start whose steps have failed, not even by a rollback", async () => {
    failing = "1a";
    await create();
    await starts("1a");
    assert.equal(status().state, UpdateStatusState.PAUSED);
    await update({ task: taskSpec("2") });
    await starts("2a 2b 2 2");
    await rollBack();
    await starts("1a");
    assert.equal(status().state, UpdateStatusState.ROLLBACK_PAUSED);
  });

  it("finish a step before those of a newer spec begin, even on a drained node", async () => {
    await create();
    await starts("1a", 1_000);
    await update({ task: taskSpec("2") });
    await cluster.setAvailability(stepTask().nodeId, NodeAvailability.DRAIN);
    await starts("", STEP_MS - 2_000);
    assert.equal(stepTask().desiredState, TaskState.COMPLETE);
    await starts("2a 2b 2 2");
  });

  it("are not repeated elsewhere when their node is lost", async () => {
    await create();
    await starts("1a", 1_000);
    await cluster.setNodeState(stepTask().nodeId, NodeState.DOWN);
    await starts("");
    assert.match(status().message, /its node is down/);
  });

  it("resume at the failed one when a user retries", async () => {
    failing = "1b";
    await create();
    await starts("1a 1b");
    await retry();
    await starts("1b");
    assert.equal(status().state, UpdateStatusState.PAUSED);
    failing = "";
    await retry();
    await starts("1b 1 1");
    assert.equal(cluster.store.view.service.size, 1);
  });

  it("count a success that a lost node reports late, and are not retried before", async () => {
    await create();
    await starts("1a", 1_000);
    const { nodeId } = stepTask();
    await cluster.setNodeState(nodeId, NodeState.DOWN);
    await starts("");
    await assert.rejects(retry(), /may still be running.*swarm service rm web-a-/);
    await cluster.setNodeState(nodeId, NodeState.READY);
    await starts("1b 1 1");
    assert.equal(cluster.service("web").preStart?.error, "");
  });

  it("are retried after their node was lost only when their job has been removed", async () => {
    await create();
    await starts("1a", 1_000);
    await cluster.setNodeState(stepTask().nodeId, NodeState.DOWN);
    await starts("");
    const job = cluster.service(stepTask().serviceId);
    await cluster.store.update((tx) => tx.remove("service", job));
    await retry();
    await starts("1a 1b 1 1");
  });

  it("do not start beside a lost one when a spec that was rolled back is deployed again", async () => {
    await create({
      update: make("UpdateConfig", { failureAction: UpdateConfigFailureAction.ROLLBACK }),
    });
    await starts("1a 1b 1 1");
    await update({ task: taskSpec("2") });
    await starts("2a", 1_000);
    await cluster.setNodeState(stepTask().nodeId, NodeState.DOWN);
    await cluster.clock.advance(120_000);
    assert.equal(status().state, UpdateStatusState.ROLLBACK_COMPLETED);
    started = [];
    await update({ task: taskSpec("2") });
    await starts("");
    assert.equal(status().state, UpdateStatusState.ROLLBACK_COMPLETED);
  });

  it("wait for the service's dependencies, but not for ever", async () => {
    await create({ dependsOn: [make("ServiceDependency", { serviceName: "db" })] });
    await starts("", 601_000);
    assertMentions(status().message, "10m", "service db");
    assert.equal(cluster.store.view.service.size, 1);
  });

  it("fail at the deadline, but are left running", async () => {
    stepMs = STEP_MS_MAX;
    await create({ release: make("Release", { deadlineNs: 30e9 }) });
    await starts("1a");
    assert.match(status().message, /still running after 30s/);
    await update({ task: taskSpec("2") });
    await starts("");
    assert.equal(stepTask().status?.state, TaskState.RUNNING);
  });

  it("know a spec whatever the order of its labels and its credentials", () => {
    const digest = digestOf(taskSpec("1", { labels: { a: "1", b: "2" } }));
    assert.equal(
      digestOf(taskSpec("1", { labels: { b: "2", a: "1" }, registryAuth: "x" })),
      digest,
    );
    assert.notEqual(digestOf(taskSpec("1", { labels: { a: "2", b: "1" } })), digest);
  });

  it("are refused with a local volume, after a step for each replica, and in a job", () => {
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
    const check =
      (steps: ReturnType<typeof step>[], more = {}) =>
      () =>
        checkServiceSteps(make("ServiceSpec", { task: taskSpec("1", { mounts }, steps), ...more }));
    const [plain, each] = [step("a", { noVolumes: true }), step("b", { perReplica: true })];
    assert.doesNotThrow(check([plain, each]));
    assert.throws(check([step("a")]), /local volume data.*per_replica: true.*volumes: \[\]/);
    assert.throws(check([each, plain]), /list it before those/);
    assert.throws(check([plain], { mode: "globalJob", globalJob: {} }), /a job does not support/);
  });
});
