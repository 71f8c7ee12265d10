import assert from "node:assert/strict";
import {
  isProven,
  rolledBackService,
  updatedService,
} from "../../../manager/control/service-update.ts";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeState,
  RestartPolicyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type ServiceSpec,
  type Task,
  type UpdateConfig,
  type Https,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const S = 1e9;
const imageOf = (task: Task): string =>
  task.spec?.runtime === "container" ? task.spec.container.image : "";

const withSecret = (spec: ServiceSpec | null): ServiceSpec | null => {
  if (spec?.task?.runtime !== "container") return spec;
  const secrets = [make("SecretReference", { secretId: "s1" })];
  return { ...spec, task: { ...spec.task, container: { ...spec.task.container, secrets } } };
};

describe("rolling update", () => {
  let cluster: Harness;
  let fates: Record<string, Fate>;
  let fateOf: (task: Task) => Fate;

  const open = async (replicas: number, update: Fields<UpdateConfig>, rollback = update) => {
    fates = {};
    fateOf = (task) => fates[imageOf(task)] ?? {};
    cluster = await Harness.open({
      loops: [runReplicated],
      fate: (task) => fateOf(task),
    });
    await cluster.add(
      aService("web", {
        replicas,
        spec: { update: make("UpdateConfig", update), rollback: make("UpdateConfig", rollback) },
      }),
    );
    await cluster.converged("web", replicas);
  };
  afterEach(() => cluster.stop());

  const status = () => cluster.service("web").updateStatus;
  const state = () => status()?.state ?? UpdateStatusState.UNKNOWN;
  const until = (wanted: UpdateStatusState, limitMs = 600_000) =>
    cluster.clock.until(() => state() === wanted, limitMs);
  const images = () => cluster.running("web").map(imageOf);

  /** The highest number of slots without a running task, and of running tasks in one slot, that were seen. */
  const watchSlots = (replicas: number) => {
    const seen = { missing: 0, doubled: 0 };
    cluster.store.onCommit(() => {
      const perSlot = new Map<number, number>();
      for (const task of cluster.tasks("web"))
        if (task.status?.state === TaskState.RUNNING)
          perSlot.set(task.slot, (perSlot.get(task.slot) ?? 0) + 1);
      seen.missing = Math.max(seen.missing, replicas - perSlot.size);
      seen.doubled = Math.max(seen.doubled, ...perSlot.values());
    });
    return seen;
  };

  it("replaces one slot at a time, and waits only for the last monitor period", async () => {
    await open(10, { parallelism: 1 });
    const seen = watchSlots(10);
    await cluster.newImage("web", "v2");
    assert.equal(await until(UpdateStatusState.COMPLETED), 5_000);
    assert.equal(status()?.message, "update completed");
    assert.deepEqual(images(), Array(10).fill("v2"));
    assert.deepEqual(seen, { missing: 1, doubled: 1 });
    const slots = cluster.running("web").map((t) => t.slot);
    assert.equal(new Set(slots).size, 10);
  });

  it("respects the update delay and parallelism", async () => {
    await open(6, { parallelism: 2, delayNs: 10 * S });
    fates.v2 = { prepareMs: 1_000 };
    const seen = watchSlots(6);
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.UPDATING, 0);
    assert.equal(status()?.message, "update in progress");
    // Three rounds of 1 s, two delays in between, and the monitor period of delay + 1 s at the end.
    assert.equal(await until(UpdateStatusState.COMPLETED), 3_000 + 20_000 + 11_000);
    assert.deepEqual(seen, { missing: 2, doubled: 1 });
  });

  it("never leaves a slot without a task in start-first order", async () => {
    await open(4, { parallelism: 2, order: UpdateConfigOrder.START_FIRST });
    fates.v2 = { prepareMs: 1_000 };
    const seen = watchSlots(4);
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    assert.deepEqual(images(), Array(4).fill("v2"));
    assert.deepEqual(seen, { missing: 0, doubled: 2 });
  });

  it("updates all slots at once with parallelism 0", async () => {
    await open(5, { parallelism: 0 });
    fates.v2 = { prepareMs: 1_000 };
    await cluster.newImage("web", "v2");
    assert.equal(await until(UpdateStatusState.COMPLETED), 6_000);
  });

  it("stops old tasks with the service's current stop grace period", async () => {
    await open(1, {});
    const [old] = cluster.tasks("web");
    const graceNs = { value: 60e9 };
    await cluster.respec("web", (spec) => {
      const { task } = spec;
      assert.ok(task?.runtime === "container");
      return {
        ...spec,
        task: { ...task, container: { ...task.container, stopGracePeriodNs: graceNs } },
      };
    });
    await cluster.clock.until(
      () => cluster.running("web").some(({ id }) => id !== old?.id),
      60_000,
    );
    const ended = cluster.tasks("web").find(({ id }) => id === old?.id);
    assert.deepEqual(ended?.stopGracePeriodNs, graceNs);
  });

  it("pauses when a task fails early, names it, and leaves the rest alone", async () => {
    await open(4, { parallelism: 1 });
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.PAUSED);
    const failed = cluster.tasks("web").filter((t) => t.status?.state === TaskState.FAILED);
    const says = ({ id }: Task): string =>
      `update paused due to failure or early termination of task ${id}`;
    assert.ok(failed.map(says).includes(status()?.message ?? ""), status()?.message);
    await cluster.clock.advance(60_000);
    assert.equal(state(), UpdateStatusState.PAUSED);
    assert(images().filter((image) => image === "busybox").length >= 2);
  });

  it("does not count a task that ran longer than the monitor period", async () => {
    await open(1, { parallelism: 1, monitorNs: { value: 2 * S }, delayNs: 20 * S });
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 3_000 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
  });

  it("monitors a task from when it is seen running, however late its status arrives", async () => {
    await open(1, { parallelism: 1 });
    fates.v2 = { stuckAt: TaskState.READY };
    await cluster.newImage("web", "v2");
    await cluster.clock.advance(20_000);
    await cluster.store.update((tx) => {
      const task = cluster.tasks("web").find((t) => imageOf(t) === "v2");
      const appliedAtMs = cluster.clock.now() - 10_000;
      const late = make("TaskStatus", { state: TaskState.RUNNING, appliedAtMs });
      if (task) tx.update("task", { ...task, status: late });
    });
    assert.equal(await until(UpdateStatusState.COMPLETED), 5_000);
  });

  it("tolerates failures up to the maximum failure ratio", async () => {
    await open(4, { parallelism: 1, maxFailureRatio: 0.5 });
    fateOf = (task) =>
      imageOf(task) === "v2" && task.slot <= 2 && task.origin?.restarts === 0
        ? { ends: { state: TaskState.FAILED, afterMs: 100 } }
        : {};
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    assert.equal(images().filter((image) => image === "v2").length, 4);
    await cluster.stop();
    await open(4, { parallelism: 1, maxFailureRatio: 0.49 });
    fates.v2 = { prepareMs: 1_000, ends: { state: TaskState.FAILED, afterMs: 100 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.PAUSED);
    const failed = cluster.tasks("web").filter((t) => t.status?.state === TaskState.FAILED);
    assert.equal(new Set(failed.map((t) => t.slot)).size, 2);
  });

  it("continues after any failure with the failure action continue", async () => {
    const failureAction = UpdateConfigFailureAction.CONTINUE;
    await open(3, { parallelism: 1, failureAction });
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 100 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    assert.equal(status()?.message, "update completed");
  });

  it("keeps the old task while the new one is retried, within one update", async () => {
    const { CONTINUE } = UpdateConfigFailureAction;
    const { START_FIRST } = UpdateConfigOrder;
    await open(1, { failureAction: CONTINUE, order: START_FIRST });
    fates.v2 = { ends: { state: TaskState.REJECTED, afterMs: 100 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    const started = status()?.startedAtMs;
    await cluster.clock.advance(60_000);
    assert.equal(status()?.startedAtMs, started);
    assert.deepEqual(images(), ["busybox"]);
    fates.v2 = {};
    await cluster.clock.advance(120_000);
    assert.deepEqual(images(), ["v2"]);
  });

  it("does not start over when the restart policy gives up on the new task beside the old one", async () => {
    const { CONTINUE } = UpdateConfigFailureAction;
    const { START_FIRST } = UpdateConfigOrder;
    await open(1, { failureAction: CONTINUE, order: START_FIRST });
    fates.v2 = { ends: { state: TaskState.REJECTED, afterMs: 100 } };
    const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    await cluster.respec("web", (spec) => ({
      ...spec,
      task: spec.task && { ...spec.task, restart },
    }));
    await until(UpdateStatusState.COMPLETED);
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    const started = status()?.startedAtMs;
    await cluster.clock.advance(60_000);
    assert.equal(status()?.startedAtMs, started);
    assert.deepEqual(images(), ["busybox"]);
  });

  it("rolls back to the previous specification automatically", async () => {
    const failureAction = UpdateConfigFailureAction.ROLLBACK;
    await open(4, { parallelism: 2, failureAction }, { parallelism: 1 });
    const version = cluster.service("web").specVersion;
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.ROLLBACK_STARTED);
    assert.match(
      status()?.message ?? "",
      /^update rolled back due to failure or early termination of task [0-9a-z]{25}$/,
    );
    assert.deepEqual(cluster.service("web").specVersion, version);
    assert.equal(cluster.service("web").previousSpec, null);
    await until(UpdateStatusState.ROLLBACK_COMPLETED);
    assert.equal(status()?.message, "rollback completed");
    const failed = cluster.store.view.task.get(status()?.failedTaskId ?? "");
    assert.equal(failed?.status?.state, TaskState.FAILED);
    assert.equal(status()?.failure, `task ${failed.id} failed: scripted`);
    assert.deepEqual(images(), Array(4).fill("busybox"));
    await cluster.newImage("web", "v3");
    await until(UpdateStatusState.COMPLETED);
    await cluster.change("web", (service) => rolledBackService(service, cluster.clock.now()));
    await until(UpdateStatusState.ROLLBACK_COMPLETED);
    assert.equal(status()?.failure, "");
  });

  it("pauses when the previous specification's secret was removed, without blocking other services", async () => {
    const failureAction = UpdateConfigFailureAction.ROLLBACK;
    await open(2, { parallelism: 1, failureAction });
    await cluster.store.update((tx) => tx.create("secret", make("Secret", { id: "s1" })));
    const { spec } = cluster.service("web");
    await cluster.respec("web", () => withSecret(spec));
    await until(UpdateStatusState.COMPLETED);
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    await cluster.respec("web", () => spec);
    await cluster.newImage("web", "v2");
    await cluster.change("web", (web) => ({ ...web, previousSpec: spec && withSecret(spec) }));
    await cluster.store.update((tx) => {
      const secret = tx.view.secret.get("s1");
      if (secret) tx.remove("secret", secret);
    });
    await until(UpdateStatusState.PAUSED);
    assert.match(
      status()?.message ?? "",
      /^update paused due to failure or .*; it cannot be rolled back: secret not found: s1$/,
    );
    await cluster.add(aService("other", { replicas: 1 }));
    await cluster.converged("other", 1);
  });

  describe("with a protection that came with the failed update", () => {
    const siteAt = (path: string, allow: readonly string[] = []) =>
      make("Https", { sites: [{ name: "a.test", path, port: 80 }], allow });
    async function fail(earlier: Https | null): Promise<void> {
      await open(1, { failureAction: UpdateConfigFailureAction.ROLLBACK });
      await cluster.add(aService("api", { replicas: 0 }));
      await cluster.respec("api", (spec) => ({ ...spec, https: siteAt("/api") }));
      fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
      await cluster.newImage("web", "v2");
      await cluster.change("web", (web) => ({
        ...web,
        spec: { ...web.spec!, https: siteAt("", ["10.0.0.0/8"]) },
        previousSpec: { ...web.previousSpec!, https: earlier },
      }));
    }

    it("keeps it in the rollback", async () => {
      await fail(siteAt(""));
      await until(UpdateStatusState.ROLLBACK_COMPLETED);
      assert.deepEqual(cluster.store.view.service.get("web")!.spec!.https!.allow, ["10.0.0.0/8"]);
    });

    it("pauses if the rollback would end the site, and leave a path below it open", async () => {
      await fail(null);
      await until(UpdateStatusState.PAUSED);
      assert.match(status()!.message, /cannot be rolled back: a.test\/api .* would lose/);
    });
  });

  it("pauses a rollback that fails too", async () => {
    const failureAction = UpdateConfigFailureAction.ROLLBACK;
    await open(2, { parallelism: 1, failureAction });
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.ROLLBACK_STARTED);
    fates.busybox = { ends: { state: TaskState.REJECTED, afterMs: 100 } };
    await until(UpdateStatusState.ROLLBACK_PAUSED);
    assert.match(status()?.message ?? "", /^rollback paused due to failure or early termination/);
  });

  it("rolls back on a user's request", async () => {
    await open(3, { parallelism: 1 });
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    await cluster.change("web", (service) => ({
      ...service,
      spec: service.previousSpec,
      specVersion: service.previousSpecVersion,
      previousSpec: service.spec,
      previousSpecVersion: service.specVersion,
      updateStatus: make("UpdateStatus", {
        state: UpdateStatusState.ROLLBACK_STARTED,
        message: "manually requested rollback",
      }),
    }));
    await until(UpdateStatusState.ROLLBACK_COMPLETED);
    assert.deepEqual(images(), Array(3).fill("busybox"));
  });

  it("remembers to the end of a rollback that the service was changed meanwhile", async () => {
    await open(3, { parallelism: 1 });
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED);
    const nowMs = cluster.clock.now();
    const options = { nowMs, registryAuthFromPrevious: false, isProven: true };
    await cluster.change("web", (web) => rolledBackService(web, nowMs));
    await cluster.change("web", (web) => updatedService(web, web.spec!, options));
    await until(UpdateStatusState.ROLLBACK_COMPLETED);
    assert.equal(status()?.isChangedSince, true);
  });

  it("rolls back to the target of a manual rollback when the bad image is deployed again meanwhile", async () => {
    await open(3, { parallelism: 1 });
    fates.bad = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    const update = (
      image: string,
      failureAction: UpdateConfigFailureAction = UpdateConfigFailureAction.ROLLBACK,
    ) =>
      cluster.change("web", (web) => {
        const { task } = web.spec ?? {};
        assert(web.spec && task?.runtime === "container");
        const next = { ...task, container: { ...task.container, image } };
        const spec = { ...web.spec, task: next, update: make("UpdateConfig", { failureAction }) };
        const options = { nowMs: cluster.clock.now(), registryAuthFromPrevious: false };
        return updatedService(web, spec, {
          ...options,
          isProven: isProven(web, cluster.store.view),
        });
      });
    await update("good");
    await until(UpdateStatusState.COMPLETED);
    await update("bad", UpdateConfigFailureAction.PAUSE);
    await until(UpdateStatusState.PAUSED);
    await cluster.change("web", (web) => rolledBackService(web, cluster.clock.now()));
    await cluster.clock.advance(1_000);
    assert.equal(state(), UpdateStatusState.ROLLBACK_STARTED);
    await update("bad");
    await until(UpdateStatusState.ROLLBACK_COMPLETED);
    assert.deepEqual(images(), Array(3).fill("good"));
  });

  it("gives up on a task that never starts, and says why", async () => {
    await open(3, { parallelism: 1, progressDeadlineNs: { value: 120 * S } });
    fates.v2 = { stuckAt: TaskState.PENDING };
    await cluster.newImage("web", "v2");
    assert.equal(await until(UpdateStatusState.PAUSED), 120_000);
    assert.match(
      status()?.message ?? "",
      /^update paused because task [0-9a-z]{25} did not run within 2m0s: PENDING$/,
    );
  });

  it("pauses a rollback whose tasks never start", async () => {
    const failureAction = UpdateConfigFailureAction.ROLLBACK;
    await open(2, { parallelism: 1, failureAction, progressDeadlineNs: { value: 120 * S } });
    fateOf = (task) => {
      if (imageOf(task) === "v2") return { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
      return (task.meta?.createdAtMs ?? 0) > began ? { stuckAt: TaskState.PENDING } : {};
    };
    const began = cluster.clock.now();
    await cluster.clock.advance(1);
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.ROLLBACK_PAUSED);
    assert.match(status()?.message ?? "", /^rollback paused because .* did not run within 2m0s/);
  });

  it("names the tasks that did not start with the failure action continue", async () => {
    const failureAction = UpdateConfigFailureAction.CONTINUE;
    await open(2, { parallelism: 1, failureAction });
    fates.v2 = { stuckAt: TaskState.PENDING };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.COMPLETED, 2_000_000);
    assert.match(status()?.message ?? "", /^update completed; 2 not running, because task/);
  });

  it("applies the progress deadline to a task left in a slot by an earlier update", async () => {
    const config = {
      parallelism: 1,
      order: UpdateConfigOrder.START_FIRST,
      progressDeadlineNs: { value: 60 * S },
    };
    await open(3, config);
    fates.v2 = { stuckAt: TaskState.PENDING };
    await cluster.newImage("web", "v2");
    await until(UpdateStatusState.PAUSED);
    await cluster.respec("web", (spec) => {
      const failureAction = UpdateConfigFailureAction.CONTINUE;
      return { ...spec, update: make("UpdateConfig", { ...config, failureAction }) };
    });
    fateOf = (task) => (task.slot === 1 ? { stuckAt: TaskState.PENDING } : {});
    await cluster.clock.advance(59_000);
    assert.deepEqual(images(), Array(3).fill("busybox"));
    // The deadline, then the monitor period of the last task.
    for (let seconds = 0; seconds < 6; seconds++) await cluster.clock.advance(1_000);
    assert.equal(state(), UpdateStatusState.COMPLETED);
    assert.match(status()?.message ?? "", /^update completed; 1 not running, because task/);
    assert.deepEqual(images().sort(), ["busybox", "v2", "v2"]);
  });

  it("retries a slot whose task was lost before it ran, within the same update", async () => {
    await open(1, { parallelism: 1, order: UpdateConfigOrder.START_FIRST });
    // The restart policy replaces nothing by itself.
    const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    await cluster.respec("web", (spec) => ({
      ...spec,
      task: spec.task && { ...spec.task, restart },
    }));
    await until(UpdateStatusState.COMPLETED);
    fates.v2 = { stuckAt: TaskState.ASSIGNED };
    await cluster.newImage("web", "v2");
    await cluster.clock.advance(1_000);
    const started = status()?.startedAtMs;
    const lost = cluster.tasks("web").find((task) => imageOf(task) === "v2");
    fates.v2 = {};
    await cluster.setNodeState(lost?.nodeId ?? "", NodeState.DOWN);
    await until(UpdateStatusState.COMPLETED);
    assert.deepEqual(images(), ["v2"]);
    assert.equal(status()?.startedAtMs, started);
  });

  it("resumes under a new leader where the old one stopped", async () => {
    await open(6, { parallelism: 1, delayNs: 10 * S });
    fates.v2 = { prepareMs: 1_000 };
    await cluster.newImage("web", "v2");
    await cluster.clock.advance(25_000);
    const before = images().filter((image) => image === "v2").length;
    assert.equal(before, 3);
    const started = status()?.startedAtMs;
    await cluster.stop();
    cluster.start();
    assert.equal(await until(UpdateStatusState.COMPLETED), 31_000 + 11_000);
    assert.equal(status()?.startedAtMs, started);
  });

  it("counts a failure that a new leader finds", async () => {
    await open(2, { parallelism: 1, delayNs: 60 * S });
    await cluster.newImage("web", "v2");
    await cluster.clock.advance(1_000);
    await cluster.stop();
    await cluster.store.update((tx) => {
      const task = cluster.running("web").find((t) => imageOf(t) === "v2");
      const now = cluster.clock.now();
      const end = { state: TaskState.FAILED, timestampMs: now, appliedAtMs: now };
      if (task) tx.update("task", { ...task, status: make("TaskStatus", end) });
    });
    cluster.start();
    await until(UpdateStatusState.PAUSED, 0);
  });

  it("switches to the newest specification when it changes during the update", async () => {
    await open(4, { parallelism: 1, delayNs: 10 * S });
    await cluster.newImage("web", "v2");
    await cluster.clock.advance(15_000);
    await cluster.newImage("web", "v3");
    await until(UpdateStatusState.COMPLETED);
    assert.deepEqual(images(), Array(4).fill("v3"));
  });

  it("does not touch tasks when only the scale or the update's options change", async () => {
    await open(3, { parallelism: 1 });
    const before = cluster.running("web").map((t) => t.id);
    await cluster.respec("web", (spec) => ({ ...spec, update: null }));
    await cluster.clock.advance(60_000);
    assert.deepEqual(
      cluster.running("web").map((t) => t.id),
      before,
    );
    assert.equal(status(), null);
  });
});
