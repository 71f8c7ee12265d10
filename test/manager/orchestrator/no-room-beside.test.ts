import assert from "node:assert/strict";
import { runGlobal, runReplicated } from "../../../manager/orchestrator/service-modes.ts";
import { runScheduler } from "../../../manager/scheduler/scheduler.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  PublishMode,
  TaskState,
  UpdateConfigOrder,
  UpdateStatusState,
  type Placement,
  type ServiceSpec,
  type Task,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { Harness } from "./harness.ts";

const GIB = 2 ** 30;
const update = make("UpdateConfig", {
  parallelism: 1,
  order: UpdateConfigOrder.START_FIRST,
  monitorNs: { value: 1e9 },
});
const global: Fields<ServiceSpec> = { mode: "global", global: {} };
const hostPort = make("EndpointSpec", {
  ports: [make("PortConfig", { targetPort: 80, publishedPort: 80, publishMode: PublishMode.HOST })],
});
const task = (placement: Fields<Placement>, memoryBytes = 0) =>
  make("TaskSpec", {
    runtime: "container",
    container: make("ContainerSpec", { image: "busybox" }),
    placement: make("Placement", placement),
    resources: make("ResourceRequirements", {
      reservations: make("Resources", { memoryBytes }),
    }),
  });

/** Nodes have 8 GiB each. */
describe("a start-first update without room for two tasks", () => {
  let cluster: Harness;
  afterEach(() => cluster.stop());

  const open = async (nodes: number, replicas: number, spec: Fields<ServiceSpec>) => {
    cluster = await Harness.open({
      nodes,
      loops: [runReplicated, runGlobal, runScheduler],
      // These tests let the scheduler choose the nodes.
      fate: () => ({ stuckAt: TaskState.PENDING, stopMs: 2_000 }),
    });
    await cluster.add(
      aService("web", { replicas, spec: { update, ...spec } as Fields<ServiceSpec> }),
    );
    await cluster.converged("web", replicas);
  };
  /** Updates the service. Returns the lowest number of tasks that ran at once, and the tasks that gave a reason. */
  const updated = async () => {
    let fewest = Infinity;
    cluster.store.onCommit(() => {
      fewest = Math.min(fewest, cluster.running("web").length);
    });
    await cluster.newImage("web", "busybox:2");
    const isDone = () => cluster.service("web").updateStatus?.state === UpdateStatusState.COMPLETED;
    await cluster.clock.until(isDone, 60_000);
    const saysSo = ({ origin }: Task) => origin?.reason.includes("stop-first") ?? false;
    return { fewest, stopFirst: cluster.running("web").filter(saysSo).length };
  };

  for (const [what, replicas, spec] of [
    ["port of the host", 2, { endpoint: hostPort }],
    ["port of the host, on every node", 2, { ...global, endpoint: hostPort }],
    ["memory", 2, { task: task({}, 5 * GIB) }],
    ["place", 4, { task: task({ maxReplicas: 2 }) }],
  ] as const)
    it(`stops the old task first if the new one needs its ${what}`, async () => {
      await open(2, replicas, spec as Fields<ServiceSpec>);
      assert.deepEqual(await updated(), { fewest: replicas - 1, stopFirst: replicas });
    });

  it("starts first if another node has room, or soon will", async () => {
    await open(3, 2, { endpoint: hostPort });
    assert.deepEqual(await updated(), { fewest: 2, stopFirst: 0 });
  });
});
