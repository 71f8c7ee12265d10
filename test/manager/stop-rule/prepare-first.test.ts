import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  PublishMode,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type ServiceSpec,
  type UpdateConfig,
} from "../../../proto/generated.ts";
import { updateOptions } from "../../../model/update-options.ts";
import { aService } from "../../fakes/objects.ts";
import { RuleCluster, S, taskWith } from "./cluster.ts";

const { PAUSED, COMPLETED, ROLLBACK_COMPLETED } = UpdateStatusState;
const NO_IMAGE = { stuckAt: TaskState.ASSIGNED };
const config = (fields: Fields<UpdateConfig>) =>
  make("UpdateConfig", { parallelism: 1, ...fields });
const reserving = (gib: number) =>
  taskWith([], {
    resources: make("ResourceRequirements", {
      reservations: make("Resources", { memoryBytes: gib * 2 ** 30 }),
    }),
  });
const HOST_PORT = make("EndpointSpec", {
  ports: [make("PortConfig", { targetPort: 80, publishedPort: 80, publishMode: PublishMode.HOST })],
});

describe("the stop rule: prepare first", () => {
  let cluster: RuleCluster;
  beforeEach(async () => (cluster = await RuleCluster.open(3)));
  afterEach(() => cluster.harness.stop());

  const ids = (id: string) => cluster.running(id).map((task) => task.id);
  async function reject(id: string): Promise<void> {
    const status = make("TaskStatus", { state: TaskState.REJECTED, err: "no such image" });
    await cluster.harness.store.update((tx) =>
      tx.update("task", { ...cluster.waiting(id)!, status }),
    );
  }

  const SHAPES: Record<string, Fields<ServiceSpec>> = {
    "needs nothing of it": {},
    "needs its memory": { task: reserving(5) },
    "needs its port": { endpoint: HOST_PORT },
    "needs its port, in a global service": { mode: "global", global: {}, endpoint: HOST_PORT },
    "needs its port, although updates are start-first": {
      endpoint: HOST_PORT,
      update: config({ order: UpdateConfigOrder.START_FIRST }),
    },
    "needs its place": { task: taskWith([], { placement: make("Placement", { maxReplicas: 1 }) }) },
  };
  for (const [shape, spec] of Object.entries(SHAPES)) {
    it(`keeps the old task if the image is missing for a successor that ${shape}`, async () => {
      await cluster.add("web", 3, spec);
      const before = ids("web");
      cluster.fates["v2"] = NO_IMAGE;
      await cluster.harness.newImage("web", "v2");
      await cluster.pass(5);
      assert.notEqual(cluster.waiting("web")?.nodeId, "", "the successor has a node");
      await reject("web");
      await cluster.pass(20);
      assert.equal(cluster.status("web")?.state, PAUSED);
      assert.deepEqual(ids("web"), before);
      assert.equal(cluster.waiting("web"), undefined, "the paused update has withdrawn");
    });

    it(`counts each replica once in what-if, with a successor that ${shape}`, async () => {
      await cluster.add("web", 3, spec);
      const fates = () =>
        Promise.all(
          ["node1", "node2", "node3"].map(async (node) => {
            const [web] = (await cluster.api.whatIf({ down: [node] }, cluster.call)).services;
            return [web?.untouched, web?.moved, web?.lost];
          }),
        );
      const before = await fates();
      cluster.fates["v2"] = NO_IMAGE;
      await cluster.harness.newImage("web", "v2");
      await cluster.pass(5);
      assert.ok(cluster.waiting("web")?.nodeId);
      assert.deepEqual(await fates(), before);
    });

    it(`replaces one task at a time, on all nodes, with a successor that ${shape}`, async () => {
      await cluster.add("web", 3, spec);
      const seen = cluster.watch("web");
      await cluster.harness.newImage("web", "v2");
      await cluster.pass(15);
      assert.equal(cluster.status("web")?.state, COMPLETED);
      assert.deepEqual(seen, { doubled: 1, fewest: 2 });
      assert.deepEqual(cluster.images("web"), ["v2", "v2", "v2"]);
      assert.deepEqual(cluster.nodes("web").toSorted(), ["node1", "node2", "node3"]);
    });
  }

  it("keeps the old task if no node suits the successor, and says what it waits for", async () => {
    const update = config({ failureAction: UpdateConfigFailureAction.ROLLBACK });
    await cluster.add("web", 1, { update });
    const [old] = cluster.running("web");
    await cluster.harness.respec("web", (spec) => ({ ...spec, task: reserving(100) }));
    await cluster.pass(5);
    assert.match(await cluster.why(old!), /^its successor \w+ to be prepared/);
    await cluster.pass(620);
    assert.equal(cluster.status("web")?.state, ROLLBACK_COMPLETED);
    assert.deepEqual(
      cluster.running("web").map(({ id, stopsFirst }) => [id, stopsFirst]),
      [[old?.id, false]],
    );
  });

  for (const [mode, spec] of Object.entries({
    replicated: {},
    global: { mode: "global", global: {} } as const,
  }))
    it(`does not advise to free the port of the old task of a ${mode} service`, async () => {
      await cluster.add("web", 3, { ...spec, endpoint: HOST_PORT });
      await cluster.harness.respec("web", (old) => ({ ...old, task: reserving(100) }));
      await cluster.pass(5);
      const ref = cluster.waiting("web")!.id;
      const { smallestChange } = await cluster.api.explainTask({ ref, node: "" }, cluster.call);
      assert.match(smallestChange, /^reserve no more than 8GiB of memory, for node node\d$/);
    });

  it("prepares the next successor while a task stops, and does not count its wait as a delay", async () => {
    cluster.fates["v1"] = { stopMs: 50_000 };
    cluster.fates["v2"] = { prepareMs: 20_000 };
    await cluster.add("web", 3, { update: config({ progressDeadlineNs: { value: 60 * S } }) });
    await cluster.harness.newImage("web", "v2");
    // One preparation, three stops and the monitor period.
    await cluster.pass(20 + 3 * 50 + 5 + 15);
    assert.equal(cluster.status("web")?.message, "update completed");
  });

  describe("a task with a priority that finds no room", () => {
    let before: readonly string[];
    beforeEach(async () => {
      await cluster.add("batch", 3, { task: reserving(5), preemptible: true });
      before = ids("batch");
    });

    it("displaces nothing until it has its image", async () => {
      cluster.fates["web:v1"] = NO_IMAGE;
      await cluster.add("web", 1, { task: reserving(5), priority: 9 });
      await reject("web");
      await cluster.pass(10);
      assert.deepEqual(ids("batch"), before);
      delete cluster.fates["web:v1"];
      await reject("web");
      await cluster.pass(20);
      assert.deepEqual([ids("web").length, ids("batch").length], [1, 2]);
    });

    it("displaces nothing, and keeps no room, while it waits for a dependency", async () => {
      const dependsOn = [{ serviceName: "db", condition: 0 as const }];
      await cluster.add("web", 3, { task: reserving(5), priority: 9, dependsOn });
      assert.deepEqual(ids("batch"), before);
      await cluster.crash(cluster.running("batch")[0]!);
      await cluster.pass(10);
      assert.equal(ids("batch").length, 3);
      await cluster.add("db", 1);
      await cluster.pass(10);
      assert.deepEqual([ids("web").length, ids("batch").length], [3, 0]);
    });
  });

  describe("a release that crashes", () => {
    for (const order of [UpdateConfigOrder.STOP_FIRST, UpdateConfigOrder.START_FIRST])
      it(`costs one replica if the service sets a monitor period (order ${order})`, async () => {
        const update = config({ order, parallelism: 2, monitorNs: { value: 30 * S } });
        await cluster.add("web", 4, { update });
        cluster.fates["v2"] = { ends: { state: TaskState.FAILED, afterMs: 25_000 } };
        await cluster.harness.newImage("web", "v2");
        await cluster.pass(10);
        await cluster.crash(cluster.running("web")[1]!);
        await cluster.pass(30);
        assert.equal(cluster.status("web")?.state, PAUSED);
        await cluster.drain(cluster.nodes("web").at(-1)!);
        await cluster.pass(5);
        assert.equal(cluster.images("web").filter((image) => image === "v1").length, 3);
      });

    it("lets the others follow at full speed after the watch", async () => {
      await cluster.add("web", 5, {
        update: config({ parallelism: 4, monitorNs: { value: 30 * S } }),
      });
      await cluster.harness.newImage("web", "v2");
      await cluster.pass(30);
      assert.deepEqual(cluster.images("web"), ["v2", "v1", "v1", "v1", "v1"]);
      await cluster.pass(6);
      assert.deepEqual(cluster.images("web"), Array(5).fill("v2"));
    });

    it("is monitored by default until its slowest check can have failed", () => {
      const monitorOf = (task: object, update = {}) =>
        updateOptions(
          aService("web", { spec: { task: taskWith([], task), update: config(update) } }),
        ).monitorMs;
      const healthcheck = make("HealthConfig", {
        test: ["CMD", "x"],
        intervalNs: 20 * S,
        timeoutNs: S,
      });
      const readiness = make("Probe", { target: "tcp:80" });
      assert.equal(monitorOf({}), 5_000);
      assert.equal(monitorOf({ readiness }), 5_000 + 3 * 12_000);
      assert.equal(
        monitorOf({ readiness }, { monitorNs: { value: 5 * S } }),
        41_000,
        "Docker's default",
      );
      assert.equal(monitorOf({ readiness }, { monitorNs: { value: 7 * S } }), 7_000);
      assert.equal(
        monitorOf({ readiness, container: make("ContainerSpec", { healthcheck }) }),
        68_000,
      );
    });
  });
});
