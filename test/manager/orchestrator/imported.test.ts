import assert from "node:assert/strict";
import {
  runGlobalJobs,
  runReplicated,
  runReplicatedJobs,
} from "../../../manager/orchestrator/service-modes.ts";
import { countTasks } from "../../../manager/control/service-counts.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, TaskState, type ServiceSpec } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "./harness.ts";

describe("services imported from another swarm", () => {
  let cluster: Harness;
  beforeEach(async () => {
    const loops = [runReplicated, runReplicatedJobs, runGlobalJobs];
    cluster = await Harness.open({ loops, nodes: 3 });
  });
  afterEach(() => cluster.stop());

  const addWeb = async (slotNodes: readonly string[]): Promise<void> => {
    const service = aService("web", { replicas: slotNodes.length });
    await cluster.add({ ...service, imported: make("Imported", { slotNodes }) });
    await cluster.converged("web", slotNodes.length);
  };
  const boundTo = (): readonly string[] =>
    cluster
      .running("web")
      .toSorted((a, b) => a.slot - b.slot)
      .map((task) => task.volumeNodeId);

  it("bind the first task of each slot to its node, if that node is known and available", async () => {
    await cluster.setAvailability("node2", NodeAvailability.DRAIN);
    await addWeb(["node3", "", "node2", "node3", "gone"]);
    assert.deepEqual(boundTo(), ["node3", "", "", "node3", ""]);
  });

  it("do not bind the later tasks of a stateless slot", async () => {
    await addWeb(["node3"]);
    const [first] = cluster.running("web");
    await cluster.respec("web", (spec) => ({
      ...spec,
      task: make("TaskSpec", { ...spec.task, forceUpdate: 1 }),
    }));
    await cluster.clock.until(
      () => cluster.running("web").some(({ id }) => id !== first?.id),
      60_000,
    );
    await cluster.converged("web", 1);
    assert.deepEqual(boundTo(), [""]);
  });

  for (const mode of [
    { mode: "replicatedJob", replicatedJob: { maxConcurrent: 1, totalCompletions: 2 } },
    { mode: "globalJob", globalJob: {} },
  ] as const)
    it(`do not run an ended ${mode.mode} again, until its next run`, async () => {
      const service = aService("job", { spec: mode as Partial<ServiceSpec> });
      const run = (index: number) =>
        make("JobStatus", { jobIteration: { index }, lastExecutionMs: 1 });
      const imported = make("Imported", { completions: { value: 2 } });
      await cluster.add({ ...service, jobStatus: run(0), imported });
      await addWeb([""]);
      assert.deepEqual(cluster.tasks("job"), []);
      assert.equal(countTasks(cluster.store.view, [service.id])[0]?.completed, 2);
      await cluster.store.update((tx) =>
        tx.update("service", { ...tx.view.service.get(service.id)!, jobStatus: run(1) }),
      );
      await cluster.clock.until(() => cluster.tasks("job").length > 0, 60_000);
      assert.equal(cluster.tasks("job")[0]?.desiredState, TaskState.COMPLETE);
      assert.equal(countTasks(cluster.store.view, [service.id])[0]?.completed, 0);
    });
});
