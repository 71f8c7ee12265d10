import assert from "node:assert/strict";
import { countTasks } from "../../../manager/control/service-counts.ts";
import { isServing } from "../../../manager/dispatcher/networks/overlay-items.ts";
import { runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { isWanted } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  ServiceDependencyCondition,
  TaskState,
  UpdateConfigOrder,
  UpdateStatusState,
  type Task,
  type UpdateConfig,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "./harness.ts";

describe("a task that runs but is not ready", () => {
  let cluster: Harness;
  let old: readonly Task[];
  afterEach(() => cluster.stop());

  /** Runs `web` on node1. A task takes a minute to start, unless `report` comes first. */
  async function open(replicas: number, config: Partial<UpdateConfig> = {}) {
    cluster = await Harness.open({
      loops: [runReplicated],
      nodes: 2,
      fate: () => ({ prepareMs: 60_000 }),
    });
    await cluster.setAvailability("node2", NodeAvailability.PAUSE);
    const update = make("UpdateConfig", { parallelism: 1, ...config });
    await cluster.add(aService("web", { replicas, spec: { update } }));
    await cluster.converged("web", replicas, 100_000);
    await cluster.setAvailability("node2", NodeAvailability.ACTIVE);
    old = cluster.running("web");
  }
  const stored = ({ id }: Task) => cluster.store.view.task.get(id)!;
  const oldLeft = () => old.map(stored).filter(isWanted).length;
  const status = () => cluster.service("web").updateStatus;
  const drain = () => cluster.setAvailability("node1", NodeAvailability.DRAIN);
  async function successor() {
    await cluster.clock.advance(1_000);
    return cluster.tasks("web").find((task) => !old.some(({ id }) => id === task.id))!;
  }
  async function report(task: Task, notReady: string) {
    const container = make("ContainerStatus", { notReady });
    const fields = { state: TaskState.RUNNING, container, appliedAtMs: cluster.clock.now() };
    await cluster.store.update((tx) =>
      tx.update("task", { ...stored(task), status: make("TaskStatus", fields) }),
    );
    await cluster.clock.advance(1_000);
  }

  it("stays, gets no traffic, is counted, and holds back what depends on its health", async () => {
    await open(2);
    await report(old[0]!, "503");
    const dependsOn = [{ serviceName: "web", condition: ServiceDependencyCondition.HEALTHY }];
    await cluster.add(aService("front", { replicas: 1, spec: { dependsOn } }));
    await cluster.clock.advance(3_600_000);
    assert.deepEqual(old.map(stored).map(isServing), [false, true]);
    const [counts] = countTasks(cluster.store.view, ["web"]);
    assert.deepEqual([counts?.running, counts?.notReady, oldLeft()], [2, 1, 2]);
    assert.equal(cluster.running("front").length, 0);
    await report(old[0]!, "");
    await cluster.converged("front", 1);
  });

  const move = make("TaskMove", { nodeId: "node2", requestedAtMs: 1 });
  for (const [name, begin] of Object.entries({
    "start-first update": () => cluster.newImage("web", "two"),
    drain,
    move: () => cluster.store.update((tx) => tx.update("task", { ...stored(old[0]!), move })),
  }))
    it(`does not take over in a ${name}`, async () => {
      await open(1, { order: UpdateConfigOrder.START_FIRST });
      await begin();
      const next = await successor();
      await report(next, "503");
      assert.equal(oldLeft(), 1);
      await report(next, "");
      assert.equal(oldLeft(), 0);
    });

  it("leaves before the last ready task in a stop-first drain", async () => {
    await open(2);
    await report(old[1]!, "503");
    await drain();
    const seen: boolean[][] = [];
    cluster.store.onCommit(() => seen.push(old.map(stored).map(isWanted)));
    await cluster.clock.until(() => oldLeft() === 0, 100_000);
    assert.deepEqual([...new Set(seen.map(String))], ["true,true", "true,false", "false,false"]);
  });

  it("fails an update within the monitor period", async () => {
    await open(2);
    await cluster.newImage("web", "two");
    const next = await successor();
    await cluster.clock.until(() => oldLeft() === 1, 60_000);
    await report(next, "");
    await report(next, "503");
    assert.equal(status()?.state, UpdateStatusState.PAUSED);
    assert.match(status()?.message ?? "", /did not stay ready: 503$/);
  });

  it("holds an update after the monitor period, until the progress deadline", async () => {
    await open(2, { delayNs: 120e9 });
    await cluster.newImage("web", "two");
    const next = await successor();
    await cluster.clock.advance(100_000);
    await report(next, "503");
    await cluster.clock.advance(590_000);
    assert.deepEqual([status()?.state, oldLeft()], [UpdateStatusState.UPDATING, 1]);
    await cluster.clock.advance(20_000);
    assert.match(status()?.message ?? "", /^update paused .* not ready within 10m0s: 503$/);
  });
});
