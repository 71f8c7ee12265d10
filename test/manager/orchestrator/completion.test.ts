import assert from "node:assert/strict";
import { countTasks } from "../../../manager/control/service-counts.ts";
import { troubled } from "../../../manager/control/troubled-tasks.ts";
import { runGlobal, runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { runTaskReaper } from "../../../manager/orchestrator/task-reaper.ts";
import { imagesOf } from "../../../model/containers.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  NodeState,
  RestartPolicyCondition,
  ServiceDependencyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import type { Fate } from "../../fakes/scripted-agents.ts";
import { Harness } from "./harness.ts";

const FATES: Readonly<Record<string, Fate>> = {
  ends: { ends: { state: TaskState.COMPLETE, afterMs: 1_000 } },
  "ends-at-once": { ends: { state: TaskState.COMPLETE, afterMs: 0 } },
  crashes: { ends: { state: TaskState.FAILED, afterMs: 1_000 } },
  stopped: { ends: { state: TaskState.SHUTDOWN, afterMs: 1_000 } },
};
const LONG_MS = 900_000;

describe("a service in Compose mode without a restart policy", () => {
  let cluster: Harness;
  /** The image of each task that was ever created for the service `keys`. */
  let created: Map<string, string>;
  beforeEach(async () => {
    created = new Map();
    cluster = await Harness.open({
      loops: [runReplicated, runGlobal, runTaskReaper],
      fate: (task) => {
        const [image = ""] = imagesOf(task.spec);
        if (task.serviceId === "keys") created.set(task.id, image);
        return FATES[image] ?? {};
      },
    });
  });
  afterEach(() => cluster.stop());

  const runs = (): string => [...created.values()].join(" ");
  const taskOf = (image: string, condition?: RestartPolicyCondition) =>
    make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image }),
      restart: condition === undefined ? null : make("RestartPolicy", { condition }),
    });
  async function deploy(image: string, more: Partial<ServiceSpec> = {}): Promise<void> {
    const annotations = make("Annotations", { name: "keys", labels: { "skep.compose": "true" } });
    const update = make("UpdateConfig", {
      parallelism: 1,
      order: UpdateConfigOrder.START_FIRST,
      failureAction: UpdateConfigFailureAction.ROLLBACK,
    });
    const spec = { annotations, update, task: taskOf(image), ...more };
    await cluster.add(aService("keys", { spec } as never));
    await cluster.clock.advance(LONG_MS);
  }
  async function release(image: string): Promise<UpdateStatusState | undefined> {
    await cluster.newImage("keys", image);
    await cluster.clock.advance(LONG_MS);
    return cluster.service("keys").updateStatus?.state;
  }

  it("is complete after an exit with 0, also for a new leader and without its node", async () => {
    await deploy("ends");
    const [task] = cluster.tasks("keys");
    await cluster.setAvailability(task!.nodeId, NodeAvailability.DRAIN);
    await cluster.setNodeState(task!.nodeId, NodeState.DOWN);
    await cluster.stop();
    cluster.start();
    await cluster.clock.advance(LONG_MS);
    assert.equal(runs(), "ends");
    assert.equal(countTasks(cluster.store.view, ["keys"])[0]?.completed, 1);
    assert.ok(troubled(() => cluster.store.view)(task!), "the doctor sees it");
  });

  it("is started again on each node if it is global", async () => {
    await deploy("ends", { mode: "global", global: {} } as never);
    assert.ok(created.size > 3 * cluster.store.view.node.size, runs());
  });

  it("lets its dependents start, and their replacements", async () => {
    await deploy("ends");
    const dependsOn = [{ serviceName: "keys", condition: ServiceDependencyCondition.STARTED }];
    await cluster.add(aService("app", { spec: { dependsOn } }));
    await cluster.converged("app", 1);
    await cluster.setNodeState(cluster.running("app")[0]!.nodeId, NodeState.DOWN);
    await cluster.newImage("app", "next");
    await cluster.clock.advance(LONG_MS);
    assert.deepEqual(imagesOf(cluster.running("app").at(-1)?.spec), ["next"]);
    assert.equal(runs(), "ends");
  });

  for (const [what, image, more] of [
    ["a crash", "crashes", {}],
    ["a stop from outside", "stopped", {}],
    ["any exit with restart: always", "ends", { task: taskOf("ends", RestartPolicyCondition.ANY) }],
    ["any exit outside that mode", "ends", { annotations: make("Annotations", { name: "keys" }) }],
  ] as const)
    it(`is started again after ${what}`, async () => {
      await deploy(image, more);
      assert.ok(created.size > 3, runs());
      assert.equal(countTasks(cluster.store.view, ["keys"])[0]?.completed, 0);
    });

  for (const [before, after] of [
    ["ends", "ends-at-once"],
    ["ends-at-once", "ends"],
    ["hangs", "ends"],
    ["hangs", "ends-at-once"],
  ] as const)
    it(`runs once for an update from an image that ${before} to one that ${after}`, async () => {
      await deploy(before);
      assert.equal(await release(after), UpdateStatusState.COMPLETED);
      assert.equal(runs(), `${before} ${after}`);
      assert.deepEqual(cluster.running("keys"), []);
    });

  it("runs once more when a failed release is rolled back", async () => {
    await deploy("ends");
    assert.equal(await release("crashes"), UpdateStatusState.ROLLBACK_COMPLETED);
    assert.match(runs(), /^ends( crashes)+ ends$/);
  });

  it("is rolled back if it has a port, and its release ends at once", async () => {
    const endpoint = make("EndpointSpec", { ports: [make("PortConfig", { targetPort: 80 })] });
    await deploy("serves", { endpoint });
    assert.equal(await release("ends"), UpdateStatusState.ROLLBACK_COMPLETED);
    assert.deepEqual(
      cluster.running("keys").flatMap(({ spec }) => imagesOf(spec)),
      ["serves"],
    );
  });
});
