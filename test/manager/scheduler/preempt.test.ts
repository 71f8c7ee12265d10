import assert from "node:assert/strict";
import { openControl } from "../../../manager/control/control.ts";
import { recordsOn } from "../../../manager/volumes/records/removal.ts";
import { checkPriority } from "../../../manager/control/validate/priority.ts";
import { ORCHESTRATORS } from "../../../manager/orchestrator/orchestrators.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  NodeState,
  PlacementStrategy,
  RestartPolicyCondition,
} from "../../../proto/generated.ts";
import type { ServiceSpec, Task, TaskSpec } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "../orchestrator/harness.ts";
import { sizedNode, sizedService, type Wish } from "./cases.ts";

const taskOf = (wish: Wish, more: object = {}) =>
  ({ ...sizedService("any", wish).spec?.task, ...more }) as TaskSpec;
const WITH_VOLUME = taskOf(
  { cpus: 1 },
  {
    container: make("ContainerSpec", {
      image: "busybox",
      mounts: [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })],
    }),
  },
);

describe("preemption", () => {
  let cluster: Harness;
  afterEach(() => cluster.stop());

  const settle = () => cluster.clock.advance(30_000);
  const running = (...ids: readonly string[]) => ids.map((id) => cluster.running(id).length);
  const victims = (id: string) => cluster.tasks(id).filter((task) => task.preemption).length;

  /** Each node has room for two tasks. */
  async function open(...ids: readonly string[]): Promise<void> {
    const loops = [...Object.values(ORCHESTRATORS), runScheduler];
    const fate = ({ serviceId }: Task) => ({ stopMs: serviceId === "slow" ? 120_000 : 0 });
    cluster = await Harness.open({ loops, fate, nodes: 0, hasScheduler: true });
    await cluster.store.update((tx) => ids.forEach((id) => tx.create("node", sizedNode(id, 2, 8))));
  }

  async function add(id: string, replicas: number, spec: Fields<ServiceSpec>): Promise<void> {
    await cluster.add(aService(id, { replicas, spec: { task: taskOf({ cpus: 1 }), ...spec } }));
    await settle();
  }

  function plan(id: string, change: object) {
    const { store, clock, random } = cluster;
    const raft = {
      status: () => ({ ...cluster.raft.status(), members: [] }),
      readBarrier: () => Promise.resolve(0),
    };
    const spec = { ...cluster.service(id).spec, ...change } as ServiceSpec;
    const caller = { nodeId: "n1", role: "manager", clusterId: "c1", addr: "" } as const;
    return openControl({
      store,
      clock,
      random,
      raft,
      recordsOn: (id) => recordsOn(store.view, id),
    }).planService(
      { id, spec, checkOnly: false, imported: null },
      { signal: new AbortController().signal, caller },
    );
  }

  it("keeps a replica with its data while the victim stops slowly, as planned", async () => {
    await open("n1");
    await add("db", 1, { priority: 5, task: WITH_VOLUME });
    await add("slow", 1, { preemptible: true });
    await cluster.store.update((tx) => tx.create("node", sizedNode("n2", 8, 8)));
    const task = { ...WITH_VOLUME, resources: taskOf({ cpus: 2 }).resources };
    const { preempted, withoutData } = await plan("db", { task });
    await cluster.respec("db", (spec) => ({ ...spec, task }));
    await cluster.clock.advance(180_000);
    assert.deepEqual(
      [cluster.running("db").map(({ nodeId }) => nodeId), victims("slow")],
      [["n1"], 1],
    );
    assert.deepEqual([preempted, withoutData], [1, []]);
  });

  it("follows when waiting tasks get a higher priority, as planned", async () => {
    await open("n1");
    await add("batch", 2, { preemptible: true });
    await add("web", 1, {});
    const { preempted } = await plan("web", { priority: 5 });
    await cluster.respec("web", (spec) => ({ ...spec, priority: 5 }));
    await settle();
    assert.deepEqual([running("web", "batch"), preempted], [[1, 1], 1]);
  });

  for (const name of ["SPREAD", "BINPACK", "RANDOM"] as const)
    it(`stops no more tasks than needed with ${name}`, async () => {
      await open("n1", "n2");
      await add("batch", 4, { preemptible: true });
      const task = taskOf({ cpus: 1, placement: { strategy: PlacementStrategy[name] } });
      await add("web", 3, { priority: 5, task });
      assert.deepEqual([running("web", "batch"), victims("batch")], [[3, 1], 3]);
    });

  it("makes room for the tasks of a lost node", async () => {
    await open("n1", "n2");
    await add("web", 2, { priority: 5 });
    await add("batch", 2, { preemptible: true });
    await cluster.setNodeState("n2", NodeState.DOWN);
    await settle();
    assert.deepEqual(running("web", "batch"), [2, 0]);
  });

  it("takes the lowest priority first", async () => {
    await open("n1");
    await add("low", 1, { preemptible: true, priority: 1 });
    await add("middle", 1, { preemptible: true, priority: 2 });
    await add("web", 1, { priority: 5 });
    assert.deepEqual([running("low", "middle", "web"), victims("middle")], [[0, 1, 1], 0]);
  });

  for (const [why, batch, cpus] of [
    ["the service is not preemptible", {}, 1],
    ["the priorities are equal", { preemptible: true, priority: 5 }, 1],
    ["the tasks have local data", { preemptible: true, task: WITH_VOLUME }, 1],
    ["the task would still not fit", { preemptible: true }, 3],
  ] as const)
    it(`stops nothing if ${why}`, async () => {
      await open("n1");
      await add("batch", 2, batch);
      await add("web", 1, { priority: 5, task: taskOf({ cpus }) });
      assert.deepEqual([running("web", "batch"), victims("batch")], [[0, 2], 0]);
    });

  it("replaces a victim even with the restart condition none", async () => {
    await open("n1");
    const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
    await add("batch", 2, { preemptible: true, task: taskOf({ cpus: 1 }, { restart }) });
    await add("web", 2, { priority: 5 });
    assert.deepEqual(running("web", "batch"), [2, 0]);
    await cluster.store.update((tx) => tx.create("node", sizedNode("n2", 2, 8)));
    await settle();
    assert.deepEqual(running("web", "batch"), [2, 2]);
  });
});

describe("a priority or skep.preemptible without an effect", () => {
  for (const [spec, message] of [
    [{ priority: 1, mode: "global", global: {} }, /global tasks/],
    [{ preemptible: true, task: WITH_VOLUME }, /local volumes/],
    [{ priority: 1, task: taskOf({ placement: { scheduler: "own" } }) }, /external scheduler/],
  ] as const)
    it(`is refused: ${message.source}`, () => {
      assert.throws(() => checkPriority(make("ServiceSpec", spec)), message);
    });
});
