import assert from "node:assert/strict";
import { COMPOSE_LABEL } from "../../contract/api/labels.ts";
import { rolledBackService, updatedService } from "../../manager/control/service-update.ts";
import { rolloutsOf, type Wait } from "../../model/rollout.ts";
import { make } from "../../proto/codec.ts";
import {
  NodeState,
  ServiceDependencyCondition,
  TaskState,
  UpdateStatusState as Update,
  type Rollout,
  type Service,
  type ServiceSpec,
  type Task,
} from "../../proto/generated.ts";
import { aNode, aService } from "../fakes/objects.ts";

const { RUNNING, READY, PREPARING, PENDING, COMPLETE, FAILED, SHUTDOWN, REMOVE } = TaskState;
const START_MS = 1_000_000;
const ms = (second: number): number => START_MS + second * 1_000;
const metaAt = (second: number) => make("Meta", { createdAtMs: ms(second), version: { index: 7 } });

function serviceOf(
  spec: Partial<ServiceSpec> = {},
  more: Partial<Service> = {},
  name = "web",
): Service {
  const plain = aService(name, { replicas: 1 });
  return {
    ...plain,
    meta: metaAt(0),
    specVersion: { index: 1 },
    spec: { ...plain.spec, ...spec } as ServiceSpec,
    ...more,
  };
}
const replicas = (count: number) =>
  ({ mode: "replicated", replicated: { replicas: count } }) as const;
const JOB = {
  mode: "replicatedJob",
  replicatedJob: { maxConcurrent: 1, totalCompletions: 2 },
} as const;
const GLOBAL = { mode: "global", global: {} } as const;
const COMPOSE = { annotations: { name: "web", labels: { [COMPOSE_LABEL]: "true" } } };
const update = (state: Update, more: object = {}): Partial<Service> => ({
  previousSpec: serviceOf().spec,
  updateStatus: make("UpdateStatus", { state, startedAtMs: ms(0), message: "why", ...more }),
});
const OLD = { specVersion: { index: 0 }, spec: make("TaskSpec", { forceUpdate: 9 }) };

let made = 0;
/** A task of `web` that was created at `second`, and has been in `state` since. */
function taskOf(state: TaskState, second = 0, more: Partial<Task> = {}, status: object = {}): Task {
  return make("Task", {
    id: `t${String(++made).padStart(6, "0")}`,
    meta: metaAt(second),
    serviceId: "web",
    slot: 1,
    nodeId: "one",
    specVersion: { index: 1 },
    desiredState: state > RUNNING ? SHUTDOWN : RUNNING,
    status: make("TaskStatus", { state, appliedAtMs: ms(second), ...status }),
    ...more,
  });
}

const NODES = new Map(["one", "two"].map((id) => [id, aNode(id)]));
NODES.set("lost", { ...aNode("lost"), status: make("NodeStatus", { state: NodeState.DOWN }) });

function allAt(
  second: number,
  services: readonly Service[],
  tasks: readonly Task[],
  wait: Partial<Wait> = {},
) {
  const view = {
    node: NODES,
    task: { by: (_: string, id: string) => tasks.filter((one) => one.serviceId === id) },
  };
  return rolloutsOf(view, services, { nowMs: ms(second), ...wait });
}
const at = (
  second: number,
  service: Service,
  tasks: readonly Task[],
  wait?: Partial<Wait>,
): Rollout => allAt(second, [service], tasks, wait)[0]!;
const UNCHANGED: Partial<Wait> = { asked: () => "nothing", sinceMs: ms(50) };

/** The seconds at which the default restart policy starts a crashing task. */
const ATTEMPTS = [0, 6, 12, 18, 29, 50, 91, 172, 333, 634, 935];

/** Each task that starts before `until` runs for one second. */
const crashing =
  (until = Infinity, more: Partial<Task> = {}) =>
  (second: number): readonly Task[] => {
    const quickFailures = ATTEMPTS.filter((one) => one < Math.min(second, until)).length;
    const next = ATTEMPTS[quickFailures]!;
    const endedAt = (ATTEMPTS[quickFailures - 1] ?? -1) + 1;
    const own = { origin: make("TaskOrigin", { quickFailures, restarts: quickFailures }), ...more };
    return [
      ...(quickFailures > 0 ? [taskOf(FAILED, endedAt, more, { err: "exit 3" })] : []),
      second >= next
        ? taskOf(RUNNING, next, own)
        : taskOf(READY, endedAt, { ...own, desiredState: READY }),
    ];
  };

/** The verdicts, and the first second at which all services have one. */
function watch(services: readonly Service[], life: (second: number) => readonly Task[]): string {
  for (let second = 0; second < 1_000; second++) {
    const states = allAt(second, services, life(second)).map(({ state }) => state);
    if (!states.includes("converging")) return `${states.join()} at ${second}`;
  }
  return "no verdict";
}

describe("the rollout of a service", () => {
  const web = serviceOf();
  const db = serviceOf({}, {}, "db");

  it("is over when every task has run for the monitor period", () => {
    const two = serviceOf(replicas(2));
    const half = at(9, two, [taskOf(RUNNING), taskOf(PREPARING, 0, { slot: 2 })]);
    assert.deepEqual([half.state, half.done, half.total], ["converging", 1, 2]);
    assert.deepEqual(
      half.slots.map(({ name, state }) => [name, state]),
      [
        ["1/2", RUNNING],
        ["2/2", PREPARING],
      ],
    );
    assert.equal(
      watch([two], () => [taskOf(RUNNING), taskOf(RUNNING, 0, { slot: 2 })]),
      "running at 5",
    );
    assert.equal(at(3, web, [taskOf(RUNNING, 1)]).watchMs, 3_000);
    const quick = serviceOf({ update: make("UpdateConfig", { monitorNs: { value: 1e9 } }) });
    assert.equal(
      watch([quick], () => [taskOf(RUNNING)]),
      "running at 1",
    );
    assert.deepEqual(at(0, serviceOf(replicas(21)), [taskOf(RUNNING)]).slots, []);
  });

  it("counts no task of another spec, of a lost node, or that is told to stop", () => {
    for (const more of [OLD, { nodeId: "lost" }, { desiredState: SHUTDOWN }])
      assert.equal(at(60, web, [taskOf(RUNNING, 0, more)]).done, 0);
  });

  it("does not wait for a clock that is far ahead on the leader", () => {
    assert.equal(at(6, web, [taskOf(RUNNING, 3_600)], { sinceMs: ms(0) }).state, "running");
  });

  it("ends with the managers' watch, but not with that of an earlier update", () => {
    const passed = serviceOf({}, update(Update.UPDATING, { hasConverged: true }));
    assert.equal(
      watch([passed], () => [taskOf(RUNNING)]),
      "running at 0",
    );
    const revisions = [make("ServiceRevision", { timeMs: ms(1) })];
    assert.equal(
      watch([{ ...passed, revisions }], () => [taskOf(RUNNING)]),
      "running at 7",
    );
    const inSteps = serviceOf({ release: make("Release") }, update(Update.UPDATING));
    assert.equal(at(60, inSteps, [taskOf(RUNNING)]).state, "converging");
  });

  it("fails with a paused update, unless the service is unchanged and runs", () => {
    for (const state of [Update.PAUSED, Update.ROLLBACK_PAUSED]) {
      const paused = serviceOf({}, update(state));
      assert.equal(at(60, paused, [taskOf(RUNNING)]).state, "failed");
      assert.equal(at(60, paused, [taskOf(RUNNING)], UNCHANGED).state, "running");
      assert.equal(at(50, paused, crashing()(50), UNCHANGED).state, "failed");
    }
  });

  describe("that is rolled back", () => {
    const done = update(Update.ROLLBACK_COMPLETED, {
      completedAtMs: ms(9),
      failure: "task t failed",
    });
    const byItself = serviceOf({}, { ...done, previousSpec: null });
    const byUser = rolledBackService(
      serviceOf({}, { previousSpec: web.spec, previousSpecVersion: { index: 1 } }),
      ms(0),
    );

    it("has failed, unless a user has asked for that or it is history", () => {
      const { state, reason, isUndone } = at(60, byItself, [taskOf(RUNNING)]);
      assert.deepEqual([state, isUndone], ["failed", true]);
      assert.match(reason, /task t failed/);
      assert.equal(at(60, byItself, [taskOf(RUNNING)], UNCHANGED).state, "running");
      assert.equal(
        at(60, byItself, [taskOf(RUNNING)], { ...UNCHANGED, sinceMs: ms(5) }).state,
        "failed",
      );
      assert.equal(at(60, byUser, [taskOf(RUNNING)]).state, "running");
      assert.equal(at(60, byUser, [taskOf(RUNNING)], { asked: () => "update" }).state, "failed");
    });

    it("is no failure of a later change", () => {
      const options = { nowMs: ms(1), registryAuthFromPrevious: false, isProven: true };
      const labelled = updatedService(byUser, { ...web.spec!, ...COMPOSE }, options);
      const tasks = [taskOf(RUNNING, 0, { spec: web.spec!.task })];
      assert.equal(
        at(60, labelled, tasks, { asked: () => "update", sinceMs: ms(1) }).state,
        "running",
      );
    });

    it("is not over while a task of the bad spec answers", () => {
      const bad = { ...OLD, desiredState: SHUTDOWN };
      assert.equal(at(60, byUser, [taskOf(RUNNING, 0, bad), taskOf(RUNNING)]).state, "converging");
      assert.equal(at(60, byUser, [taskOf(SHUTDOWN, 0, bad), taskOf(RUNNING)]).state, "running");
    });

    it("is over if it is stopped", () => {
      assert.equal(
        at(0, { ...byUser, spec: { ...web.spec!, stopped: true } }, []).state,
        "running",
      );
    });
  });

  it("is scaled to 0 only when its last task has ended", () => {
    const after = (state: TaskState) =>
      at(60, serviceOf(replicas(0)), [taskOf(state, 0, { desiredState: REMOVE })]);
    assert.deepEqual([after(RUNNING).state, after(RUNNING).slots.length], ["converging", 1]);
    assert.equal(after(SHUTDOWN).state, "running");
  });

  describe("whose tasks are not restarted", () => {
    it("has failed if one has, and is over if all have completed", () => {
      const two = (state: TaskState) =>
        at(0, serviceOf(replicas(2)), [
          taskOf(RUNNING),
          taskOf(state, 0, { slot: 2 }, { err: "exit 1" }),
        ]);
      assert.equal(two(COMPLETE).state, "running");
      assert.deepEqual([two(FAILED).state, two(FAILED).isRetried], ["failed", false]);
      assert.match(two(FAILED).reason, /^1 of 2 .*exit 1$/);
    });

    it("waits while a successor may still come", () => {
      const held = serviceOf({}, { holds: [make("SlotHold", { slot: 1 })] });
      for (const [service, tasks] of [
        [held, [taskOf(SHUTDOWN)]],
        [web, [taskOf(SHUTDOWN, 0, { desiredState: REMOVE })]],
        [web, [taskOf(FAILED, 0, { desiredState: RUNNING })]],
        [serviceOf(replicas(2)), [taskOf(FAILED)]],
        [serviceOf({}, update(Update.UPDATING)), [taskOf(FAILED)]],
        [serviceOf({}, { starts: 1 }), [taskOf(SHUTDOWN)]],
        [web, [taskOf(FAILED), taskOf(FAILED, 1, OLD)]],
      ] as const)
        assert.equal(at(2, service, tasks).state, "converging");
    });

    it("is complete in Compose mode, unless it has a port", () => {
      const { state, isComplete, done } = at(0, serviceOf(COMPOSE), [taskOf(COMPLETE)]);
      assert.deepEqual([state, isComplete, done], ["running", true, 1]);
      const endpoint = make("EndpointSpec", { ports: [make("PortConfig", { targetPort: 80 })] });
      assert.equal(at(0, serviceOf({ ...COMPOSE, endpoint }), [taskOf(COMPLETE)]).state, "failed");
    });
  });

  it("counts a global service by the nodes that should have a task", () => {
    const on = (nodeId: string, more = {}) => ({ slot: 0, nodeId, ...more });
    const first = taskOf(RUNNING, 0, on("one"));
    const counts = (...tasks: Task[]) => {
      const { state, done, total } = at(60, serviceOf(GLOBAL), tasks);
      return `${state} ${done}/${total}`;
    };
    assert.equal(counts(), "converging 0/0");
    assert.equal(counts(first, taskOf(SHUTDOWN, 0, on("two"))), "running 1/1");
    assert.equal(counts(first, taskOf(RUNNING, 0, on("two", OLD))), "converging 1/2");
    const old = taskOf(RUNNING, 0, on("two", OLD));
    const earlierAttempt = { specVersion: { index: 2 }, spec: web.spec!.task };
    assert.equal(
      counts(first, old, taskOf(FAILED, 1, on("two", earlierAttempt))),
      "converging 1/2",
    );
    assert.equal(counts(first, old, taskOf(FAILED, 1, on("two"))), "failed 1/2");
    assert.equal(
      watch([serviceOf(GLOBAL)], (second) => [first, ...crashing(Infinity, on("two"))(second)]),
      "failed at 173",
    );
  });

  it("waits for a long job, but not for a schedule or the node of a completed task", () => {
    const run = (state: TaskState, slot: number, nodeId = "one") =>
      taskOf(state, 0, { slot, nodeId, desiredState: COMPLETE });
    const life = (second: number) => [
      run(COMPLETE, 1, "lost"),
      run(second < 900 ? RUNNING : COMPLETE, 2),
    ];
    assert.equal(watch([serviceOf(JOB)], life), "running at 900");
    assert.equal(
      at(0, serviceOf(JOB), [run(COMPLETE, 1), taskOf(FAILED, 0, { slot: 2 })]).state,
      "failed",
    );
    const nightly = serviceOf({ ...JOB, schedule: make("Schedule") });
    assert.equal(at(0, nightly, []).state, "running");
    assert.equal(at(0, nightly, [], { awaitsSchedules: true }).state, "converging");
  });

  it("reports repeated failures with their count", () => {
    assert.equal(at(2, web, crashing()(2)).trouble, null);
    const { trouble, slots } = at(8, web, crashing()(8));
    assert.deepEqual([trouble?.kind, slots[0]?.delay], ["fails", "failed 2 times: exit 3"]);
  });

  it("reports no slot that has recovered, even if it has crashed more often", () => {
    const recovered = crashing(20, { slot: 2 })(600);
    assert.equal(at(600, web, crashing(20)(600)).trouble, null);
    const { trouble } = at(600, serviceOf(replicas(2)), [...recovered, ...crashing()(8)]);
    assert.match(trouble?.text ?? "", /\.1 failed 2 times/);
  });

  it("gives up on a crash loop, and on services that depend on it", () => {
    const dependsOn = [{ serviceName: "db", condition: ServiceDependencyCondition.HEALTHY }];
    const held = taskOf(READY, 0, {
      desiredState: READY,
      origin: make("TaskOrigin", { held: true }),
    });
    const life = (second: number) => [held, ...crashing(Infinity, { serviceId: "db" })(second)];
    assert.equal(watch([serviceOf({ dependsOn }), db], life), "failed,failed at 173");
    assert.equal(at(173, web, crashing()(173)).isRetried, true);
    assert.equal(at(173, web, crashing()(173), { sinceMs: ms(100) }).state, "converging");
  });

  it("lets tasks crash until their database is up", () => {
    assert.equal(watch([web], crashing(110)), "running at 177");
    const life = (second: number) => [
      second < 700
        ? taskOf(PREPARING, 0, { serviceId: "db" })
        : taskOf(RUNNING, 700, { serviceId: "db" }),
      ...crashing(720)(second),
    ];
    assert.equal(watch([db, web], life), "running,running at 940");
  });

  it("gives up on a task that is never ready, or fits on no node", () => {
    const unready = taskOf(
      RUNNING,
      0,
      { serviceId: "db" },
      { container: make("ContainerStatus", { notReady: "503" }) },
    );
    assert.equal(
      watch([db], () => [unready]),
      "failed at 600",
    );
    assert.equal(
      watch([db, web], (second) => [unready, ...crashing()(second)]),
      "failed,failed at 600",
    );
    const pending = taskOf(PENDING, 0, { nodeId: "" }, { err: "no suitable node" });
    assert.equal(
      watch([web], () => [pending]),
      "unplaceable at 30",
    );
    assert.equal(at(0, web, [pending]).slots[0]?.delay, "no suitable node");
  });
});
