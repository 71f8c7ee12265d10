import assert from "node:assert/strict";
import {
  isProven,
  rolledBackService,
  startedService,
  updatedService,
} from "../../../manager/control/service-update.ts";
import {
  runGlobal,
  runReplicated,
  runReplicatedJobs,
} from "../../../manager/orchestrator/service-modes.ts";
import { hasEnded } from "../../../model/task-state.ts";
import { containersOf } from "../../../model/containers.ts";
import { hasStarted } from "../../../model/data/volume-use.ts";
import { make } from "../../../proto/codec.ts";
import {
  RestartPolicyCondition,
  ServiceDependencyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateStatusState,
  type ServiceSpec,
  type Task,
  type TaskSpec,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "./harness.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";

const taskOf = (image: string): TaskSpec =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image }),
    restart: make("RestartPolicy", { condition: RestartPolicyCondition.NONE }),
  });
const imageOf = (task: Pick<Task, "spec">): string => containersOf(task.spec)[0]?.image ?? "";

const FATES: Readonly<Record<string, Fate>> = {
  bad: { ends: { state: TaskState.REJECTED, afterMs: 0 } },
  once: { ends: { state: TaskState.COMPLETE, afterMs: 5_000 } },
};

describe("a stopped service", () => {
  let cluster: Harness;
  beforeEach(async () => {
    cluster = await Harness.open({
      loops: [runReplicated, runGlobal, runReplicatedJobs],
      fate: (task) => FATES[imageOf(task)] ?? {},
    });
  });
  afterEach(() => cluster.stop());

  async function set(id: string, change: object): Promise<void> {
    await cluster.change(id, (service) =>
      updatedService(service, { ...service.spec, ...change } as ServiceSpec, {
        nowMs: cluster.clock.now(),
        registryAuthFromPrevious: false,
        isProven: isProven(service, cluster.store.view),
      }),
    );
  }
  async function add(id: string, replicas: number, spec: object = {}): Promise<void> {
    await cluster.add(aService(id, { replicas, spec: { task: taskOf("old"), ...spec } }));
    await cluster.clock.advance(20_000);
  }
  async function stop(id: string): Promise<void> {
    await set(id, { stopped: true });
    await cluster.clock.until(() => cluster.tasks(id).every(hasEnded), 60_000);
  }
  async function running(id: string): Promise<string> {
    await cluster.clock.advance(120_000);
    const tasks = cluster.running(id).map((task) => `${task.slot || task.nodeId}:${imageOf(task)}`);
    return tasks.toSorted().join(" ");
  }

  it("stays stopped under a new leader, and starts in the same slots under any restart policy", async () => {
    await add("db", 3, { minAvailable: 1 });
    await cluster.store.update((tx) => {
      tx.remove(
        "task",
        cluster.tasks("db").find(({ slot }) => slot === 1)!,
      );
      const db = cluster.service("db");
      tx.update("service", {
        ...db,
        spec: { ...db.spec, replicated: { replicas: 2 } } as ServiceSpec,
      });
    });
    await stop("db");
    await cluster.stop();
    cluster.start();
    assert.equal(await running("db"), "");
    assert.equal(cluster.tasks("db").length, 2);
    await set("db", { stopped: false });
    assert.equal(await running("db"), "2:old 3:old");
    assert.equal(cluster.service("db").previousSpec, null);
  });

  it("starts on every node if it is global", async () => {
    await add("agent", 0, { mode: "global", global: {} });
    await stop("agent");
    assert.equal(await running("agent"), "");
    await set("agent", { stopped: false });
    assert.equal(await running("agent"), "node1:old node2:old node3:old");
  });

  it("gives its tasks the timeout of the stop", async () => {
    await add("db", 1);
    await set("db", { stopped: true, stopTimeoutNs: { value: 0 } });
    await cluster.converged("db", 0);
    assert.deepEqual(cluster.tasks("db")[0]?.stopGracePeriodNs, { value: 0 });
  });

  const JOB = { mode: "replicatedJob", replicatedJob: { maxConcurrent: 2, totalCompletions: 2 } };
  for (const [kind, spec, count] of [
    ["replicated service", { minAvailable: 1 }, 2],
    ["global service", { mode: "global", global: {} }, 3],
    ["completed service", { task: taskOf("once") }, 2],
    ["job", JOB, 2],
    ["completed job", { ...JOB, task: taskOf("once") }, 2],
  ] as const)
    it(`gives each slot of a ${kind} one new task if one write stops and starts it`, async () => {
      await add("db", 2, spec);
      const old = new Map(cluster.tasks("db").map((task) => [task.id, hasEnded(task)]));
      await cluster.change("db", (db) => {
        const nowMs = cluster.clock.now();
        const stopped = { ...db.spec!, stopped: true, stopTimeoutNs: { value: 3e9 } };
        const options = { nowMs, registryAuthFromPrevious: false, isProven: true };
        return startedService(updatedService(db, stopped, options), nowMs);
      });
      await cluster.clock.advance(120_000);
      const added = cluster.tasks("db").filter(({ id }) => !old.has(id));
      assert.deepEqual([old.size, added.length, added.every(hasStarted)], [count, count, true]);
      for (const task of cluster.tasks("db").filter(({ id }) => old.get(id) === false))
        assert.deepEqual([hasEnded(task), task.stopGracePeriodNs], [true, { value: 3e9 }]);
      assert.equal(cluster.service("db").previousSpec, null);
    });

  it("stays stopped through updates and a rollback, whose target is what ran last", async () => {
    await add("web", 2);
    await stop("web");
    for (const image of ["a", "b"]) await set("web", { task: taskOf(image) });
    await cluster.change("web", (web) => rolledBackService(web, cluster.clock.now()));
    assert.equal(await running("web"), "");
    await set("web", { stopped: false });
    assert.equal(await running("web"), "1:old 2:old");
  });

  for (const [image, failureAction, tasks, state] of [
    ["new", UpdateConfigFailureAction.ROLLBACK, "1:new 2:new", UpdateStatusState.COMPLETED],
    [
      "bad",
      UpdateConfigFailureAction.ROLLBACK,
      "1:old 2:old",
      UpdateStatusState.ROLLBACK_COMPLETED,
    ],
    ["bad", UpdateConfigFailureAction.PAUSE, "2:old", UpdateStatusState.PAUSED],
  ] as const)
    it(`watches a release that comes with the start, and ends with ${tasks}`, async () => {
      await add("web", 2, { update: make("UpdateConfig", { parallelism: 1, failureAction }) });
      await stop("web");
      await set("web", { stopped: false, task: taskOf(image) });
      assert.equal(await running("web"), tasks);
      assert.equal(cluster.service("web").updateStatus?.state, state);
    });

  it("does not hold back a dependent, which waits for a migration that starts with it", async () => {
    const { COMPLETED, HEALTHY } = ServiceDependencyCondition;
    await add("db", 1);
    await add("migrate", 1, { task: taskOf("once") });
    const dependsOn = [
      { serviceName: "db", condition: HEALTHY },
      { serviceName: "migrate", condition: COMPLETED },
    ];
    await add("web", 1, { dependsOn });
    for (const id of ["web", "migrate", "db"]) await stop(id);
    for (const id of ["migrate", "web"]) await set(id, { stopped: false });
    await cluster.converged("web", 1);
    const states = cluster.tasks("migrate").map(({ status }) => status?.state);
    assert.deepEqual(states, [TaskState.COMPLETE, TaskState.COMPLETE]);
  });
});
