import assert from "node:assert/strict";
import { steered } from "../../../manager/control/steer-update.ts";
import { updatedService } from "../../../manager/control/service-update.ts";
import { runGlobal, runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  GateReportVerdict,
  NodeAvailability,
  NodeState,
  SteerUpdateRequestAction,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Release,
  type ReleaseStep,
  type Task,
  type UpdateConfig,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { assertMentions } from "../../assert-error.ts";
import { Harness } from "./harness.ts";

const S = 1e9;
const { CONTINUE, PAUSE, ABORT } = SteerUpdateRequestAction;
const { UPDATING, PAUSED, COMPLETED, ROLLBACK_COMPLETED } = UpdateStatusState;

const share = (perCent: number): ReleaseStep => make("ReleaseStep", { action: "perCent", perCent });
const pause = (seconds: number): ReleaseStep =>
  make("ReleaseStep", { action: "pauseNs", pauseNs: seconds * S });
const wait: ReleaseStep = make("ReleaseStep", { action: "wait", wait: {} });
const metric = make("MetricGate", { url: "http://monitoring.example/errors", limit: 1 });
const imageOf = (task: Task): string =>
  task.spec?.runtime === "container" ? task.spec.container.image : "";

describe("release", () => {
  let cluster: Harness;
  let fates: Record<string, Fate>;

  const open = async (
    replicas: number,
    release: Fields<Release>,
    update: Fields<UpdateConfig> = {},
  ) => {
    fates = {};
    cluster = await Harness.open({
      loops: [runReplicated, runGlobal],
      nodes: 4,
      fate: (task) => fates[imageOf(task)] ?? {},
    });
    const config = make("UpdateConfig", { parallelism: 0, ...update });
    const spec = { update: config, release: make("Release", release) };
    await cluster.add(aService("web", { replicas, spec }));
    await cluster.converged("web", replicas);
  };
  afterEach(() => cluster.stop());

  const service = () => cluster.service("web");
  const status = () => service().updateStatus;
  const until = (wanted: UpdateStatusState, limitMs = 600_000) =>
    cluster.clock.until(() => status()?.state === wanted, limitMs);
  const says = (text: string, limitMs = 600_000) =>
    cluster.clock.until(() => status()?.message.includes(text) ?? false, limitMs);
  const running = (image: string) =>
    cluster.running("web").filter((task) => imageOf(task) === image).length;
  const steer = (action: SteerUpdateRequestAction) =>
    cluster.change("web", (stored) => steered(stored, action, cluster.clock.now()));
  const answer = (verdict: GateReportVerdict, reason = "") =>
    cluster.change("web", (stored) => {
      const gatesSinceMs = stored.updateStatus?.release?.gatesSinceMs ?? 0;
      return { ...stored, gateReport: make("GateReport", { gatesSinceMs, verdict, reason }) };
    });
  const scale = (replicas: number) =>
    cluster.change("web", (stored) =>
      updatedService(
        stored,
        { ...stored.spec!, mode: "replicated", replicated: { replicas } },
        { nowMs: cluster.clock.now(), registryAuthFromPrevious: false, isProven: false },
      ),
    );

  it("replaces one share after another, pauses and waits in between, and completes", async () => {
    await open(10, { steps: [share(10), pause(300), share(50), wait] });
    await cluster.newImage("web", "v2");
    await says("step 1 of 4, 10%", 0);
    await says("step 2 of 4, pause 5m");
    assert.equal(running("v2"), 1);
    assert.equal(await says("step 3 of 4, 50%"), 300_000);
    await until(PAUSED);
    assert.equal(running("v2"), 5);
    assert.match(
      status()!.message,
      /waits at step 4 of 4: .* 'swarm service update --continue web'/,
    );
    await cluster.clock.advance(24 * 3_600_000);
    assert.equal(running("v2"), 5);
    await steer(CONTINUE);
    await until(COMPLETED);
    assert.equal(running("v2"), 10);
  });

  it("rounds a share up to whole tasks, and runs every step for a small service too", async () => {
    await open(3, { steps: [share(1), pause(10), share(34)] });
    await cluster.newImage("web", "v2");
    await says("step 2 of 3");
    assert.equal(running("v2"), 1);
    await says("step 3 of 3");
    await cluster.clock.advance(1_000);
    assert.equal(running("v2"), 2);
    await until(COMPLETED);
  });

  it("measures a global service's share in nodes", async () => {
    await open(1, { steps: [share(50), wait] });
    const global = { mode: "global", global: {} } as const;
    const { update, release } = service().spec!;
    await cluster.add(aService("agent", { spec: { ...global, update, release } }));
    await cluster.converged("agent", 4);
    await cluster.newImage("agent", "v2");
    await cluster.clock.until(
      () => cluster.service("agent").updateStatus?.state === PAUSED,
      60_000,
    );
    const images = cluster.running("agent").map(imageOf);
    assert.equal(images.filter((image) => image === "v2").length, 2);
  });

  it("leaves a global service's tasks alone until its end on nodes that the new specification excludes", async () => {
    await open(1, { steps: [share(50), wait] });
    const { update, release } = service().spec!;
    await cluster.add(aService("agent", { spec: { mode: "global", global: {}, update, release } }));
    await cluster.converged("agent", 4);
    const before = cluster.running("agent").map(({ id }) => id);
    const placement = make("Placement", {
      constraints: [`node.id==${cluster.running("agent")[0]!.nodeId}`],
    });
    await cluster.change("agent", (stored) =>
      updatedService(
        stored,
        { ...stored.spec!, task: { ...stored.spec!.task!, forceUpdate: 1, placement } },
        {
          nowMs: cluster.clock.now(),
          registryAuthFromPrevious: false,
          isProven: true,
        },
      ),
    );
    await cluster.clock.until(
      () => cluster.service("agent").updateStatus?.state === PAUSED,
      60_000,
    );
    const after = cluster.running("agent").map(({ id }) => id);
    assert.deepEqual(
      [after.length, before.filter((id) => after.includes(id))],
      [4, before.slice(1)],
    );
  });

  it("reaches nodes that match only the new specification", async () => {
    await open(1, { steps: [share(50), wait] });
    const { update, release } = service().spec!;
    const { spec } = aService("agent", {
      spec: { mode: "global", global: {}, update, release },
    });
    const constrained = (constraints: readonly string[], forceUpdate = 0) => ({
      ...spec!,
      task: { ...spec!.task!, forceUpdate, placement: make("Placement", { constraints }) },
    });
    await cluster.add({ ...aService("agent"), spec: constrained(["node.labels.disk==ssd"]) });
    await cluster.clock.advance(10_000);
    assert.equal(cluster.running("agent").length, 0);
    await cluster.change("agent", (stored) =>
      updatedService(stored, constrained([], 1), {
        nowMs: cluster.clock.now(),
        registryAuthFromPrevious: false,
        isProven: true,
      }),
    );
    await cluster.converged("agent", 4);
  });

  it("counts tasks on paused nodes, and completes without them", async () => {
    await open(1, { steps: [share(25), wait] });
    const { update, release } = service().spec!;
    await cluster.add(aService("agent", { spec: { mode: "global", global: {}, update, release } }));
    await cluster.converged("agent", 4);
    const fresh = () => cluster.running("agent").filter((task) => imageOf(task) === "v2");
    const state = () => cluster.service("agent").updateStatus?.state;
    await cluster.newImage("agent", "v2");
    await cluster.clock.until(() => fresh().length === 1, 60_000);
    await cluster.setAvailability(fresh()[0]!.nodeId, NodeAvailability.PAUSE);
    await cluster.clock.until(() => state() === PAUSED, 60_000);
    assert.equal(fresh().length, 1);
    const old = cluster.running("agent").find((task) => imageOf(task) !== "v2")!;
    await cluster.setAvailability(old.nodeId, NodeAvailability.PAUSE);
    await cluster.change("agent", (stored) => steered(stored, CONTINUE, cluster.clock.now()));
    await cluster.clock.until(() => state() === COMPLETED, 60_000);
    assert.equal(fresh().length, 3);
  });

  it("restarts and adds tasks with the last good specification until a share includes their slots", async () => {
    await open(4, { steps: [share(25), wait] });
    const old = imageOf(cluster.tasks("web")[0]!);
    await cluster.newImage("web", "v2");
    await until(PAUSED);
    const [lost] = cluster.running("web").filter((task) => imageOf(task) === old);
    await cluster.setNodeState(lost!.nodeId, NodeState.DOWN);
    await cluster.converged("web", 4);
    assert.deepEqual([running("v2"), running(old)], [1, 3]);
    await scale(8);
    await cluster.converged("web", 8);
    await cluster.clock.advance(30_000);
    assert.deepEqual([running("v2"), running(old)], [2, 6]);
    assert.equal(status()?.state, PAUSED);
    await steer(CONTINUE);
    await until(COMPLETED);
    assert.equal(running("v2"), 8);
  });

  it("respects the update order in each slot while a node is drained midway", async () => {
    await open(6, { steps: [share(30), wait] }, { order: UpdateConfigOrder.START_FIRST });
    await cluster.newImage("web", "v2");
    await until(PAUSED);
    const [task] = cluster.running("web");
    await cluster.setAvailability(task!.nodeId, NodeAvailability.DRAIN);
    await steer(CONTINUE);
    await until(COMPLETED);
    await cluster.converged("web", 6);
    assert.equal(running("v2"), 6);
  });

  it("rolls back when a new task fails, however long after it began to run", async () => {
    await open(
      4,
      { steps: [share(25), pause(600)] },
      { failureAction: UpdateConfigFailureAction.ROLLBACK },
    );
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 400_000 } };
    await cluster.newImage("web", "v2");
    await until(ROLLBACK_COMPLETED);
    assert.equal(running("v2"), 0);
    assert.equal(running(imageOf(cluster.running("web")[0]!)), 4);
  });

  it("does not count unreplaced tasks towards the failure ratio", async () => {
    await open(10, { steps: [share(10), wait] }, { maxFailureRatio: 0.3 });
    fates.v2 = { ends: { state: TaskState.FAILED, afterMs: 1_000 } };
    await cluster.newImage("web", "v2");
    await says("update paused due to failure");
    assert.equal(status()?.state, PAUSED);
  });

  it("checks its gates after each share and its pause, and at the end", async () => {
    await open(4, { steps: [share(25), pause(60)], gateMetric: metric });
    await cluster.newImage("web", "v2");
    await says("step 2 of 2, pause 1m, checks its gates");
    await answer(GateReportVerdict.UNKNOWN, "the query has no result yet");
    await says("checks its gates: the query has no result yet");
    assert.equal(running("v2"), 1);
    await answer(GateReportVerdict.OPEN);
    await says("all other tasks, checks its gates");
    assert.equal(running("v2"), 4);
    await answer(GateReportVerdict.OPEN);
    await until(COMPLETED);
  });

  it("pauses at a closed gate, and checks it again when a user continues", async () => {
    await open(2, { gateMetric: metric });
    await cluster.newImage("web", "v2");
    await says("checks its gates");
    await answer(GateReportVerdict.CLOSED, "its gate's metric is 3, not < 1");
    await until(PAUSED);
    assert.equal(status()?.message, "update paused because its gate's metric is 3, not < 1");
    await steer(CONTINUE);
    await says("checks its gates");
    await answer(GateReportVerdict.OPEN);
    await until(COMPLETED);
  });

  it("treats undecided gates as closed after five minutes", async () => {
    await open(2, { gateMetric: metric }, { failureAction: UpdateConfigFailureAction.ROLLBACK });
    await cluster.newImage("web", "v2");
    await says("checks its gates");
    const took = await cluster.clock.until(() => status()?.state !== UPDATING, 600_000);
    assert.equal(took, 300_000);
    assert.equal(status()!.state, UpdateStatusState.ROLLBACK_STARTED);
    assertMentions(status()!.message, "gates", "5m");
    await until(ROLLBACK_COMPLETED);
  });

  it("fails at its deadline, even while it waits for a user", async () => {
    await open(2, { steps: [share(50), wait], deadlineNs: 3_600 * S });
    await cluster.newImage("web", "v2");
    await says("waits at step 2");
    await says("was not completed within 1h", 3_600_000);
    assert.equal(status()?.state, PAUSED);
    await steer(CONTINUE);
    await says("waits at step 2", 10_000);
  });

  it("is continued by the next leader where the last one stopped", async () => {
    await open(4, { steps: [share(25), pause(100), share(50), wait] });
    await cluster.newImage("web", "v2");
    await says("pause");
    await cluster.stop();
    await cluster.clock.advance(50_000);
    cluster.start();
    assert.equal(await says("step 3"), 50_000);
    await until(PAUSED);
    await cluster.stop();
    cluster.start();
    assert.equal(running("v2"), 2);
    await steer(CONTINUE);
    await until(COMPLETED);
  });

  it("skips a pause when a user continues", async () => {
    await open(2, { steps: [share(50), pause(36_000)] });
    await cluster.newImage("web", "v2");
    await says("pause");
    await steer(CONTINUE);
    await until(COMPLETED, 60_000);
  });

  it("stays as it is while a user pauses it, also when it is scaled", async () => {
    await open(4, { steps: [share(25), pause(60)] });
    await cluster.newImage("web", "v2");
    await says("pause");
    await steer(PAUSE);
    await scale(5);
    await cluster.clock.advance(3_600_000);
    assert.deepEqual([status()?.message, running("v2")], ["update paused by a user", 1]);
    await steer(CONTINUE);
    await until(COMPLETED);
    assert.equal(running("v2"), 5);
  });

  it("replaces all remaining tasks when its steps are removed", async () => {
    await open(4, { steps: [share(25), wait] });
    await cluster.newImage("web", "v2");
    await until(PAUSED);
    await cluster.change("web", (stored) =>
      updatedService(
        stored,
        { ...stored.spec!, release: null },
        { nowMs: cluster.clock.now(), registryAuthFromPrevious: false, isProven: false },
      ),
    );
    await until(COMPLETED);
    assert.equal(running("v2"), 4);
  });

  it("restores the last good specification when a user aborts it", async () => {
    await open(4, { steps: [share(50), wait] });
    await cluster.newImage("web", "v2");
    await until(PAUSED);
    await steer(ABORT);
    await until(ROLLBACK_COMPLETED);
    assert.equal(running("v2"), 0);
    assert.equal(service().previousSpec, null);
  });

  it("eventually replaces every task, even one that returned during two overlapping releases", async () => {
    await open(4, { steps: [share(50), wait] });
    const respec = (image: string, release: Fields<Release>) =>
      cluster.change("web", (stored) => {
        const { task } = stored.spec!;
        assert.ok(task?.runtime === "container");
        const wanted = { ...task, container: { ...task.container, image } };
        return updatedService(
          stored,
          { ...stored.spec!, task: wanted, release: make("Release", release) },
          { nowMs: cluster.clock.now(), registryAuthFromPrevious: false, isProven: image === "v2" },
        );
      });
    await respec("v2", { steps: [share(50), wait] });
    await until(PAUSED);
    await respec("v3", { steps: [share(25), wait] });
    await until(PAUSED);
    assert.deepEqual([running("v3"), running("v2")], [1, 1]);
    const [task] = cluster.running("web").filter((one) => imageOf(one) === "v2");
    await cluster.setNodeState(task!.nodeId, NodeState.DOWN);
    await cluster.converged("web", 4);
    assert.deepEqual([running("v3"), running("v2")], [1, 0]);
    await steer(CONTINUE);
    await until(COMPLETED);
    assert.equal(running("v3"), 4);
  });

  it("restarts with a newer specification, and rolls back to the last good one", async () => {
    await open(4, { steps: [share(50), wait] });
    const old = imageOf(cluster.tasks("web")[0]!);
    await cluster.newImage("web", "v2");
    await until(PAUSED);
    await cluster.change("web", (stored) => {
      const { task } = stored.spec!;
      assert.ok(task?.runtime === "container");
      const wanted = { ...task, container: { ...task.container, image: "v3" } };
      return updatedService(
        stored,
        { ...stored.spec!, task: wanted },
        { nowMs: cluster.clock.now(), registryAuthFromPrevious: false, isProven: false },
      );
    });
    await says("waits");
    assert.deepEqual([running("v3"), running("v2"), running(old)], [2, 0, 2]);
    await steer(ABORT);
    await until(ROLLBACK_COMPLETED);
    assert.equal(running(old), 4);
  });
});
