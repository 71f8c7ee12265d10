import assert from "node:assert/strict";
import { copyFindings } from "../../../manager/health/copy-findings.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { nodeVolumeJson } from "../../../api/translate/data.ts";
import { COMPOSE_LABEL, STACK_LABEL } from "../../../contract/api/labels.ts";
import { fileVolumeName } from "../../../contract/file-volume.ts";
import { drillSpec } from "../../../manager/backups/drill-spec.ts";
import { planRecovery } from "../../../manager/backups/recover-plan.ts";
import type { ControlModules } from "../../../manager/control/context.ts";
import { forecastTasks } from "../../../manager/control/explain.ts";
import { removeNode } from "../../../manager/control/node-removal.ts";
import { replicaWaitsOf } from "../../../manager/control/replica-waits.ts";
import { chooseVolume } from "../../../manager/volumes/choose.ts";
import { listVolumes, recordedVolumes } from "../../../manager/volumes/inventory.ts";
import { planMoves } from "../../../manager/volumes/moves/move-survey.ts";
import { dataOf } from "../../../manager/store/volume-lookup.ts";
import { usesOf } from "../../../manager/store/volume-uses.ts";
import { ownCapabilities } from "../../../model/capability.ts";
import { stepJob } from "../../../model/pre-start.ts";
import { make } from "../../../proto/codec.ts";
import {
  Departure,
  NodeAvailability,
  NodeState,
  TaskState,
  UpdateConfigOrder,
  VolumePolicy,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { assertMentions } from "../../assert-error.ts";
import { aSecret, aService } from "../../fakes/objects.ts";
import { MoveCluster } from "./move-fixture.ts";

const { signal } = new AbortController();
const VOLUME = fileVolumeName("shop", "shop_users");
const ALL = { name: "", node: "" };

interface Shape {
  readonly replicas?: number;
  readonly isReadOnly?: boolean;
  readonly startsEmpty?: boolean;
}

function serviceOf(name: string, shape: Shape = {}): Service {
  const { replicas = 1, isReadOnly = false } = shape;
  const file = make("FileTarget", { name: "/users" });
  const container = make("ContainerSpec", {
    image: "web:1",
    secrets: [make("SecretReference", { secretId: "users", secretName: "shop_users.2", file })],
    writableSecrets: isReadOnly ? [] : ["/users"],
  });
  const placement = make("Placement", { startsEmpty: shape.startsEmpty ?? false });
  const spec = {
    annotations: { name, labels: { [COMPOSE_LABEL]: "true", [STACK_LABEL]: "shop" } },
    task: make("TaskSpec", { runtime: "container", container, placement }),
    update: make("UpdateConfig", { parallelism: 1, order: UpdateConfigOrder.START_FIRST }),
  };
  return aService(name, { replicas, spec });
}

describe("a file that is mounted without :ro", () => {
  let cluster: MoveCluster;
  /** The most tasks of shop_web that have run at once. */
  let mostRunning: number;

  beforeEach(async () => {
    cluster = await MoveCluster.open();
    const { store, agents } = cluster.harness;
    agents.imageVolumes = ({ nodeId }) =>
      cluster.disks.has(`${nodeId}/${VOLUME}`) ? [VOLUME] : [];
    store.onCommit(() => {
      const running = [...store.view.task.all()].filter(
        ({ serviceId, status }) => serviceId === "shop_web" && status?.state === TaskState.RUNNING,
      );
      mostRunning = Math.max(mostRunning, running.length);
    });
    await store.update((tx) => tx.create("secret", aSecret("users", "shop_users.2")));
    for (const id of ["node1", "node2"]) await describeAs(id, ownCapabilities().capabilityVersion);
  });
  afterEach(() => cluster.stop());

  const pass = (ms = 20_000): Promise<void> => cluster.harness.clock.advance(ms);
  const homeOf = (name = "shop_web"): string | undefined =>
    cluster.harness.running(name)[0]?.nodeId;
  const list = () => listVolumes(cluster.modules, { ...ALL, withSizes: false }, signal);
  const setNode2 = (availability: NodeAvailability): Promise<void> =>
    cluster.harness.setAvailability("node2", availability);

  function describeAs(id: string, capabilityVersion: number): Promise<void> {
    return cluster.harness.changeNode(id, (node) => ({
      ...node,
      description: make("NodeDescription", { ...node.description, capabilityVersion }),
    }));
  }

  /** Starts them on node2, where the scheduler would not put their successors by itself. */
  async function start(...services: readonly Service[]): Promise<void> {
    await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
    const own = services.length > 0 ? services : [serviceOf("shop_web")];
    await cluster.harness.add(...own, aService("other", { replicas: 3 }));
    await pass();
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    mostRunning = 0;
  }

  /** Reports the change as the node of `tasks` would. */
  async function write(
    tasks: readonly Task[],
    state: TaskState = TaskState.RUNNING,
  ): Promise<void> {
    cluster.disks.set(`${tasks[0]!.nodeId}/${VOLUME}`, { rows: ["written"] });
    await cluster.harness.store.update((tx) => {
      for (const task of tasks.map(({ id }) => tx.view.task.resolve(id))) {
        const container = make("ContainerStatus", { imageVolumes: [VOLUME] });
        tx.update("task", { ...task, status: { ...task.status!, state, container } });
      }
    });
    await pass();
  }

  async function startAndWrite(): Promise<void> {
    await start();
    await write(cluster.harness.running("shop_web"));
  }

  function findings(): readonly string[] {
    const volumes = recordedVolumes(cluster.modules, { ...ALL, troubled: true });
    const facts = { nodes: [], nowMs: 0 } as unknown as Facts;
    return copyFindings(volumes.map(nodeVolumeJson), facts).map(({ Code }) => Code);
  }

  it("is planned to stay on the node where it was changed", async () => {
    await startAndWrite();
    const { store } = cluster.harness;
    const service = store.view.service.resolve("shop_web");
    const task = { ...service.spec!.task!, forceUpdate: 1 };
    const planned = { ...service, spec: { ...service.spec!, task }, specVersion: { index: 999 } };
    const plan = await forecastTasks(cluster.modules as unknown as ControlModules, planned, signal);
    assert.deepEqual([plan.replaced, plan.placements.map(({ nodeId }) => nodeId)], [1, ["node2"]]);
  });

  it("holds nothing while no task has changed it", async () => {
    await start();
    await cluster.harness.newImage("shop_web", "web:2");
    await pass();
    assert.deepEqual([homeOf(), mostRunning], ["node1", 1]);
    await cluster.harness.setNodeState("node1", NodeState.DOWN);
    await pass(30_000);
    assert.deepEqual([homeOf(), findings(), cluster.rows()], ["node2", [], {}]);
  });

  for (const [shape, policy, most] of [
    [{ isReadOnly: true }, "WAIT", 2],
    [{ startsEmpty: true }, "UNSET", 2],
    [{ startsEmpty: true }, "WAIT", 1],
  ] as const)
    it(`lets ${most} run at once in an update, with ${JSON.stringify(shape)} and policy ${policy}`, async () => {
      const spec = make("ClusterSpec", {
        annotations: { name: "default", labels: {} },
        volumePolicy: VolumePolicy[policy],
      });
      await cluster.harness.store.update((tx) =>
        tx.create("cluster", make("Cluster", { id: "cluster", spec })),
      );
      await start(serviceOf("shop_web", shape));
      await cluster.harness.newImage("shop_web", "web:2");
      await pass();
      assert.equal(mostRunning, most);
    });

  it("holds its replica while it is unknown what the task saved as its machine shut down", async () => {
    await start();
    await cluster.harness.changeNode("node2", (node) => ({
      ...node,
      status: make("NodeStatus", { ...node.status, state: NodeState.DOWN }),
      description: make("NodeDescription", { ...node.description, departure: Departure.SHUTDOWN }),
    }));
    await pass(600_000);
    const { view } = cluster.harness.store;
    const waits = replicaWaitsOf(view, cluster.harness.service("shop_web"), []);
    assert.deepEqual(
      waits.map(({ nodeId, cause }) => [nodeId, cause]),
      [["node2", "down"]],
    );
    assert.notEqual(homeOf(), "node1");
    const { store, clock } = cluster.harness;
    const modules = { store, clock, raft: { status: () => ({ members: [] }) } };
    await removeNode(modules as never, { ref: "node2", force: false, seen: "" }, {
      signal,
    } as never);
    await pass(60_000);
    assert.equal(homeOf(), "node1");
  });

  it("holds its replica through an update, a drain and an outage once it was changed", async () => {
    await startAndWrite();
    await cluster.harness.newImage("shop_web", "web:2");
    await pass();
    assert.deepEqual([homeOf(), mostRunning], ["node2", 1]);
    const plan = make("PlanMovesWork", { node: "node2", withoutData: true });
    const { left } = await planMoves(plan, cluster.modules, signal);
    assert.deepEqual(
      left.map(({ kind, name }) => [kind, name]),
      [["waits", VOLUME]],
    );
    await setNode2(NodeAvailability.DRAIN);
    await pass(600_000);
    assert.equal(homeOf(), undefined);
    await setNode2(NodeAvailability.ACTIVE);
    await pass();
    await cluster.harness.setNodeState("node2", NodeState.DOWN);
    await pass(600_000);
    assert.notEqual(homeOf(), "node1");
    await cluster.harness.setNodeState("node2", NodeState.READY);
    await pass(60_000);
    assert.deepEqual([homeOf(), mostRunning, findings()], ["node2", 1, []]);
    assert.deepEqual(Object.keys(cluster.rows()), [`node2/${VOLUME}`]);
  });

  it("tells a team that it takes an admin to end the wait for a node", async () => {
    const volumeAccess = make("VolumeAccess", { team: "red", teamId: "red" });
    await start({ ...serviceOf("shop_web"), volumeAccess });
    await write(cluster.harness.running("shop_web"));
    await setNode2(NodeAvailability.DRAIN);
    await pass();
    const { view } = cluster.harness.store;
    const [wait] = replicaWaitsOf(view, cluster.harness.service("shop_web"), []);
    assert.match(wait?.next ?? "", /^team red needs an admin for this: swarm node activate /);
  });

  it("is among the volumes that are backed up and recovered", async () => {
    await startAndWrite();
    const { view } = cluster.harness.store;
    const uses = usesOf(view, cluster.harness.service("shop_web"));
    const names = uses.flatMap(({ volume, isWritten }) => (isWritten ? volume.name : []));
    assert.deepEqual([...new Set(names)], [VOLUME]);
    await cluster.harness.setNodeState("node2", NodeState.DOWN);
    await pass(60_000);
    const { groups } = planRecovery(cluster.harness.store.view, "node2");
    assert.deepEqual(
      groups.flatMap(({ copies }) => copies.map(({ name }) => name)),
      [VOLUME],
    );
  });

  it("is the same file for an init step that runs once for its service", async () => {
    await startAndWrite();
    const step = make("ExtraContainer", { name: "migrate" });
    const job = stepJob(cluster.harness.service("shop_web"), step, 0);
    const { volumes } = dataOf(cluster.harness.store.view, job, 1);
    assert.deepEqual(
      volumes.map(({ copy }) => copy?.id),
      [`node2/docker/${VOLUME}`],
    );
  });

  it("comes from the backup in a restore drill", () => {
    const volumes = new Map([[VOLUME, "scratch"]]);
    const site = { id: "drill", nodeId: "node1", slot: 1, home: undefined, bridgeId: "", volumes };
    const { task } = drillSpec(serviceOf("shop_web"), site);
    assert.ok(task?.runtime === "container");
    const { mounts, secrets, writableSecrets } = task.container;
    assert.deepEqual(
      [
        mounts.map(({ source, target, volume }) => [source, volume?.subpath, target]),
        secrets,
        writableSecrets,
      ],
      [[["scratch", "file", "/users"]], [], []],
    );
  });

  it("moves with all services that share it, but not to a node of release 0.6.0", async () => {
    await start(serviceOf("shop_web"), serviceOf("shop_admin"));
    await write(["shop_web", "shop_admin"].flatMap((name) => cluster.harness.running(name)));
    await describeAs("node1", 0);
    await assert.rejects(cluster.move({ service: "shop_web" }), (error: Error) => {
      assertMentions(error.message, "node1", "upgrade");
      return true;
    });
    await describeAs("node1", ownCapabilities().capabilityVersion);
    await cluster.move({ service: "shop_web" });
    assert.deepEqual([homeOf(), homeOf("shop_admin"), findings()], ["node1", "node1", []]);
    assert.match(cluster.rows()[`node1/${VOLUME}`]!, /^written/);
  });

  it("brings back a successor that waits elsewhere, if it is first changed at the stop, despite start-first", async () => {
    await start();
    const old = cluster.harness.running("shop_web");
    cluster.stopMs = 10_000;
    await cluster.harness.newImage("shop_web", "web:2");
    await pass(5_000);
    await write(old, TaskState.SHUTDOWN);
    await pass();
    assert.deepEqual([homeOf(), findings()], ["node2", []]);
  });

  it("is kept and reported if it is first changed when the successor runs elsewhere, and can be chosen", async () => {
    await start(serviceOf("shop_web", { startsEmpty: true }));
    const old = cluster.harness.running("shop_web");
    cluster.stopMs = 60_000;
    await cluster.harness.newImage("shop_web", "web:2");
    await pass(10_000);
    await write(old, TaskState.SHUTDOWN);
    assert.deepEqual([homeOf(), findings()], ["node1", ["volumes-left-behind"]]);
    const work = make("ChooseVolumeWork", { volume: { runtime: "", name: VOLUME }, node: "node2" });
    await cluster.run((client) => chooseVolume(work, cluster.modules, client));
    assert.deepEqual([homeOf(), findings()], ["node2", []]);
  });

  it("lets its replica wait if the volume is deleted, until a user does without it", async () => {
    await startAndWrite();
    await list();
    cluster.disks.clear();
    await list();
    await cluster.harness.newImage("shop_web", "web:2");
    await pass();
    assert.deepEqual(findings(), ["volume-deleted"]);
    const volume = { runtime: "", name: VOLUME };
    const work = make("ChooseVolumeWork", { volume, node: "node2", empty: true });
    await cluster.run((client) => chooseVolume(work, cluster.modules, client));
    await list();
    await setNode2(NodeAvailability.DRAIN);
    await pass(60_000);
    assert.deepEqual([homeOf(), findings()], ["node1", []]);
  });

  it("draws a new service to its node, and is reported while a task has another version", async () => {
    await startAndWrite();
    await cluster.harness.add(serviceOf("shop_admin"));
    await pass();
    assert.deepEqual([homeOf("shop_admin"), findings()], ["node2", []]);
    await cluster.harness.add(serviceOf("shop_viewer", { isReadOnly: true }));
    await pass();
    assert.deepEqual(findings(), ["file-changed"]);
  });

  it("holds only the replicas on its node, and reports that the others lack the changes", async () => {
    await cluster.harness.add(serviceOf("shop_web", { replicas: 2 }));
    await pass();
    const nodes = (): readonly string[] =>
      cluster.harness.running("shop_web").map(({ nodeId }) => nodeId);
    assert.deepEqual(nodes().toSorted(), ["node1", "node2"]);
    await write(cluster.harness.running("shop_web").filter(({ nodeId }) => nodeId === "node2"));
    assert.deepEqual(findings(), ["file-changed"]);
    await cluster.harness.setAvailability("node1", NodeAvailability.DRAIN);
    await pass();
    assert.deepEqual([nodes(), findings()], [["node2", "node2"], []]);
  });
});
