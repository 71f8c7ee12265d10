import assert from "node:assert/strict";
import { copyFindings } from "../../../manager/health/copy-findings.ts";
import type { Facts } from "../../../manager/health/facts.ts";
import { nodeVolumeJson } from "../../../api/translate/data.ts";
import {
  COMPOSE_LABEL,
  FILES_OF_LABEL,
  FORMER_NAME_LABEL,
  STACK_LABEL,
} from "../../../contract/api/labels.ts";
import { ORDER_FIELDS } from "../../../contract/api/stack-record-types.ts";
import type { KnownFinding } from "../../../contract/api/skep-types.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { imageVolumeName, imageVolumeOwner } from "../../../contract/image-volume.ts";
import { CONDITIONS } from "../../../contract/node-conditions.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { removeNode } from "../../../manager/control/node-removal.ts";
import { AssignmentSet } from "../../../manager/dispatcher/assignment-set.ts";
import { chooseDirectory } from "../../../manager/volumes/choose-directory.ts";
import { chooseVolume } from "../../../manager/volumes/choose.ts";
import { listVolumes, recordedVolumes } from "../../../manager/volumes/inventory.ts";
import { planMoves } from "../../../manager/volumes/moves/move-survey.ts";
import { pruneClassOf } from "../../../manager/volumes/records/removal.ts";
import { ruleContextOf } from "../../../manager/store/rule-context.ts";
import { imageVolumeUseOf } from "../../../model/data/image-volume-policy.ts";
import { hasImageVolumes, imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { inUse } from "../../../manager/store/unstorable.ts";
import { unstorable } from "../../../proto/storable.ts";
import { volumeLookupOf } from "../../../manager/store/volume-lookup.ts";
import { neededFiles } from "../../../model/data/needed-files.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  BindSourceState,
  Departure,
  ImageVolumeUse,
  Interruption,
  MountType,
  NodeAvailability,
  NodeState,
  PruneClass,
  TaskState,
  UpdateConfigOrder,
  UpdateStatusState,
  VolumePolicy,
  type ContainerSpec,
  type Service,
  type ServiceSpec,
  type Stack,
} from "../../../proto/generated.ts";
import { generationsDigest, volumesDigest } from "../../../proto/volumes-digest.ts";
import { aService } from "../../fakes/objects.ts";
import { MoveCluster } from "./move-fixture.ts";
import { assertMentions } from "../../assert-error.ts";

const { signal } = new AbortController();
const LABELS = { [STACK_LABEL]: "shop" };
const VOLUME = imageVolumeName("shop_db.1", "data");
const ALL = { name: "", node: "" };

function serviceOf(name: string, labels: Record<string, string> = {}, replicas = 1): Service {
  const container = make("ContainerSpec", { image: "db:1" });
  const spec = {
    annotations: { name, labels: { ...LABELS, ...labels } },
    task: make("TaskSpec", { runtime: "container", container }),
    update: make("UpdateConfig", { parallelism: 1, order: UpdateConfigOrder.START_FIRST }),
  };
  return aService(name, { replicas, spec });
}

function withContainer({ spec }: Service, fields: Fields<ContainerSpec>): ServiceSpec {
  const task = make("TaskSpec", { runtime: "container", container: make("ContainerSpec", fields) });
  return make("ServiceSpec", { ...spec, task });
}

describe("a volume that only the image declares", () => {
  let cluster: MoveCluster;
  /** The most tasks that have run on one volume at once. */
  let mostWriters: number;

  beforeEach(async () => {
    cluster = await MoveCluster.open();
    const { store, agents } = cluster.harness;
    agents.imageVolumes = (task) =>
      task.spec?.runtime === "container" && task.spec.container.image.startsWith("db:")
        ? [imageVolumeName(imageReplicaOf(task), "data")]
        : [];
    mostWriters = 0;
    store.onCommit(() => {
      const places = [...store.view.task.all()]
        .filter((task) => task.status?.state === TaskState.RUNNING && hasImageVolumes(task))
        .map((task) => `${task.nodeId}/${imageReplicaOf(task)}`);
      mostWriters = Math.max(mostWriters, 1 + places.length - new Set(places).size);
    });
  });
  afterEach(() => cluster.stop());

  const pass = (ms = 20_000): Promise<void> => cluster.harness.clock.advance(ms);
  const homeOf = (name = "shop_db"): string | undefined => cluster.harness.running(name)[0]?.nodeId;
  const list = () => listVolumes(cluster.modules, { ...ALL, withSizes: false }, signal);

  /** Starts it on node2, where the scheduler would not put its successor by itself. */
  async function start(service = serviceOf("shop_db")): Promise<void> {
    await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
    await cluster.harness.add(service, aService("other", { replicas: 3 }));
    await pass();
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    await list();
  }

  /** Starts a program that has written nothing yet. */
  async function startEmpty({ savesAtStop }: { readonly savesAtStop: boolean }): Promise<void> {
    cluster.writesRows = false;
    cluster.disks.set(`node2/${VOLUME}`, { rows: [] });
    cluster.harness.agents.filledImageVolumes = ({ nodeId }, state) => {
      if (savesAtStop && state === TaskState.SHUTDOWN)
        cluster.disks.set(`${nodeId}/${VOLUME}`, { rows: ["dump"] });
      return cluster.rows()[`${nodeId}/${VOLUME}`] ? [VOLUME] : [];
    };
    await start();
  }

  function startsEmpty(): Service {
    const { spec, ...service } = serviceOf("shop_db");
    const task = make("TaskSpec", {
      ...spec?.task,
      placement: make("Placement", { startsEmpty: true }),
    });
    return { ...service, spec: make("ServiceSpec", { ...spec, task }) };
  }

  function announceShutdown(state: NodeState): Promise<void> {
    return cluster.harness.changeNode("node2", (node) => ({
      ...node,
      status: make("NodeStatus", { ...node.status, state }),
      description: make("NodeDescription", { ...node.description, departure: Departure.SHUTDOWN }),
    }));
  }

  async function drain(node: string): Promise<void> {
    await cluster.harness.setAvailability(node, NodeAvailability.DRAIN);
    await pass();
    await cluster.harness.setAvailability(node, NodeAvailability.ACTIVE);
    await list();
  }

  async function scale(replicas: number): Promise<void> {
    await cluster.harness.change("shop_db", (service) => ({
      ...service,
      spec: make("ServiceSpec", { ...service.spec, mode: "replicated", replicated: { replicas } }),
    }));
    await pass();
  }

  function choose(node: string, empty = false): Promise<void> {
    const work = make("ChooseVolumeWork", { volume: { runtime: "", name: VOLUME }, node, empty });
    return cluster.run((client) => chooseVolume(work, cluster.modules, client));
  }

  function findings(): readonly KnownFinding[] {
    const volumes = recordedVolumes(cluster.modules, { ...ALL, troubled: true });
    const nodes = [...cluster.harness.store.view.node.all()].map(({ id, status }) => ({
      ID: id,
      Spec: { Availability: "active" },
      Status: { State: status?.state === NodeState.READY ? "ready" : "down" },
    }));
    return copyFindings(volumes.map(nodeVolumeJson), { nodes, nowMs: 0 } as unknown as Facts);
  }

  const nextCommands = (): readonly string[] => findings().map(({ Next }) => Next);

  it("is named after the service's first name, if that is of its own stack", () => {
    const ownerWith = (former: string): string =>
      imageVolumeOwner("shop_pg", { ...LABELS, [FORMER_NAME_LABEL]: former });
    assert.deepEqual(["shop_db", "bank_db", "shopx_db", "shop_../x"].map(ownerWith), [
      "shop_db",
      "shop_pg",
      "shop_pg",
      "shop_pg",
    ]);
    assert.equal(imageVolumeOwner("pg", { [FORMER_NAME_LABEL]: "undefined_db" }), "pg");
  });

  it("is kept by every service that has successors, unless it may start empty and starts first", () => {
    const db = serviceOf("db");
    const waits = make("Cluster", {
      spec: make("ClusterSpec", { volumePolicy: VolumePolicy.WAIT }),
    });
    const stopsFirst = {
      ...db,
      spec: make("ServiceSpec", { ...startsEmpty().spec, update: null }),
    };
    const isKept = (one: Service): boolean =>
      imageVolumeUseOf(one, undefined, undefined) === ImageVolumeUse.KEPT;
    assert.deepEqual([db, stopsFirst].map(isKept), [true, true]);
    assert.equal(imageVolumeUseOf(startsEmpty(), waits, undefined), ImageVolumeUse.KEPT);
    const others = [
      startsEmpty(),
      { ...db, isOneOff: true },
      { ...db, stepOf: "web" },
      serviceOf("db-run", { [FILES_OF_LABEL]: "db" }),
      serviceOf("skep-proxy"),
    ];
    assert.deepEqual(others.filter(isKept), []);
  });

  it("is kept by a project's service that may start empty, unless its files ask for start-first", () => {
    const { spec, ...service } = startsEmpty();
    const annotations = { name: "shop_db", labels: { ...LABELS, [COMPOSE_LABEL]: "true" } };
    const db = { ...service, spec: make("ServiceSpec", { ...spec, annotations }) };
    const stackWith = (...inferred: readonly string[]): Stack => {
      const services = [make("StackService", { name: "shop_db", inferred })];
      return make("Stack", { spec: make("StackSpec", { services }) });
    };
    assert.deepEqual(
      [stackWith(ORDER_FIELDS.update), undefined, stackWith()].map((stack) =>
        imageVolumeUseOf(db, undefined, stack),
      ),
      [ImageVolumeUse.KEPT, ImageVolumeUse.KEPT, ImageVolumeUse.ANONYMOUS],
    );
  });

  it("goes to the successor of a crash and of a start-first update, which never runs beside its predecessor", async () => {
    await start();
    await cluster.harness.store.update((tx) => {
      for (const task of cluster.harness.running("shop_db"))
        tx.update("task", {
          ...task,
          status: make("TaskStatus", { ...task.status, state: TaskState.FAILED }),
        });
    });
    await pass();
    await cluster.harness.newImage("shop_db", "db:2");
    await pass();
    assert.deepEqual(cluster.rows(), { [`node2/${VOLUME}`]: "shop_db,shop_db,shop_db" });
    assert.deepEqual([mostWriters, findings()], [1, []]);
  });

  it("is protected and found again while its service is scaled to 0", async () => {
    await start();
    await scale(0);
    const [listed] = (await list()).volumes;
    assert.ok(listed?.volume);
    const { view } = cluster.harness.store;
    assert.equal(pruneClassOf(view, { ...listed, volume: listed.volume }), PruneClass.KEPT);
    assert.deepEqual([listed.users[0]?.serviceName, listed.record?.owner], ["shop_db", "shop"]);
    await scale(1);
    assert.equal(homeOf(), "node2");
  });

  it("goes to a renamed service, whose task waits until the removed one's has stopped", async () => {
    await start();
    cluster.stopMs = 10_000;
    const { store } = cluster.harness;
    await store.update((tx) => tx.remove("service", cluster.harness.service("shop_db")));
    await cluster.harness.add(serviceOf("shop_pg", { [FORMER_NAME_LABEL]: "shop_db" }));
    await pass();
    assert.equal(mostWriters, 1);
    await pass();
    assert.deepEqual(cluster.rows(), { [`node2/${VOLUME}`]: "shop_db,shop_pg" });
    const [listed] = (await list()).volumes;
    assert.deepEqual(
      [listed?.users.map(({ serviceName }) => serviceName), findings()],
      [["shop_pg"], []],
    );
  });

  it("makes its replica wait for a lost node, and for one that was removed, until a user goes on without it", async () => {
    await start();
    await cluster.harness.setNodeState("node2", NodeState.DOWN);
    await pass(120_000);
    assert.equal(homeOf(), undefined);
    const { store } = cluster.harness;
    await store.update((tx) => {
      const status = make("TaskStatus", { state: TaskState.ORPHANED });
      for (const task of tx.view.task.by("node", "node2"))
        tx.update("task", {
          ...task,
          status: { ...status, container: task.status?.container ?? null },
        });
      tx.remove("node", tx.view.node.resolve("node2"));
    });
    await pass(120_000);
    assert.equal(homeOf(), undefined);
    await choose("node1", true);
    assert.deepEqual([homeOf(), findings()], ["node1", []]);
  });

  it("lets a service that may start empty leave a lost node, and is reported until a user goes on without it", async () => {
    await start(startsEmpty());
    await cluster.harness.setNodeState("node2", NodeState.DOWN);
    await pass();
    assert.equal(homeOf(), "node1");
    assert.deepEqual(nextCommands(), ["swarm volume ls -o wide"]);
    assertMentions(
      findings()[0]?.Evidence,
      `To go back: start node node2, then swarm volume choose ${VOLUME} --node node2`,
    );
    await choose("node1");
    assert.deepEqual(findings(), []);
  });

  it("lets its replica leave a lost node if it was empty at the node's last report", async () => {
    await startEmpty({ savesAtStop: false });
    await cluster.harness.setNodeState("node2", NodeState.DOWN);
    await pass();
    assert.deepEqual([homeOf(), findings()], ["node1", []]);
  });

  for (const savesAtStop of [false, true])
    it(`${savesAtStop ? "keeps its replica on" : "lets its replica leave"} a paused node in an update, if it is ${savesAtStop ? "filled at" : "empty after"} the stop`, async () => {
      await startEmpty({ savesAtStop });
      await cluster.harness.setAvailability("node2", NodeAvailability.PAUSE);
      await cluster.harness.newImage("shop_db", "db:2");
      await pass(savesAtStop ? 120_000 : 5_000);
      assert.equal(homeOf(), savesAtStop ? undefined : "node1");
    });

  it("delays no replacement of a task whose engine has failed, while it is empty", async () => {
    cluster.writesRows = false;
    const { store, agents } = cluster.harness;
    agents.filledImageVolumes = () => [];
    await cluster.harness.add(serviceOf("shop_db", {}, 2));
    await pass();
    const conditions = [
      make("NodeCondition", { reason: "engine-down", type: CONDITIONS["engine-down"].type }),
    ];
    await cluster.harness.changeNode("node2", (node) => ({
      ...node,
      description: make("NodeDescription", { ...node.description, conditions }),
    }));
    await store.update((tx) => {
      const ended = { state: TaskState.SHUTDOWN, interruption: Interruption.NODE };
      const appliedAtMs = cluster.harness.clock.now();
      for (const task of tx.view.task.by("node", "node2"))
        tx.update("task", {
          ...task,
          status: make("TaskStatus", { ...task.status, ...ended, appliedAtMs }),
        });
    });
    await pass(DEFAULTS.statelessGraceMs + 3_000);
    const homes = cluster.harness.running("shop_db").map(({ nodeId }) => nodeId);
    assert.deepEqual(homes, ["node1", "node1"]);
  });

  it("does not keep its replica from following a directory, while it is empty", async () => {
    const path = "/srv/data";
    const binds = { sources: [{ path, state: BindSourceState.FILLED, isNetwork: false }] };
    for (const id of ["node1", "node2"])
      await cluster.harness.changeNode(id, (node) => ({
        ...node,
        description: make("NodeDescription", { ...node.description, binds }),
      }));
    cluster.writesRows = false;
    cluster.disks.set(`node2/${VOLUME}`, { rows: [] });
    cluster.harness.agents.filledImageVolumes = () => [];
    const { spec, ...service } = serviceOf("shop_db");
    const mounts = [make("Mount", { type: MountType.BIND, source: path, target: "/db" })];
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "db:1", mounts }),
    });
    await start({ ...service, spec: make("ServiceSpec", { ...spec, task }) });
    const work = make("ChooseVolumeWork", { volume: { runtime: "", name: path }, node: "node1" });
    await cluster.run((client) => chooseDirectory(work, cluster.modules, client));
    assert.deepEqual([homeOf(), findings()], ["node1", []]);
  });

  it("keeps its replica on a drained node if the program fills it when it stops", async () => {
    await startEmpty({ savesAtStop: true });
    cluster.stopMs = 5_000;
    await cluster.harness.setAvailability("node2", NodeAvailability.DRAIN);
    await pass(120_000);
    const { view } = cluster.harness.store;
    const elsewhere = [...view.task.by("node", "node1")].filter(hasImageVolumes);
    assert.deepEqual([homeOf(), elsewhere], [undefined, []]);
    // The node has listed nothing since.
    assert.equal(view.volumeCopy.get(`node2/docker/${VOLUME}`)?.isEmpty, false);
    await cluster.harness.setAvailability("node2", NodeAvailability.ACTIVE);
    await pass();
    assert.equal(homeOf(), "node2");
  });

  for (const isReported of [true, false])
    it(`keeps its replica through a reboot, ${isReported ? "if the program fills it when it stops" : "if the node has not reported the stop"}`, async () => {
      await startEmpty({ savesAtStop: true });
      cluster.stopMs = isReported ? 0 : 600_000;
      await announceShutdown(NodeState.READY);
      await pass(5_000);
      await announceShutdown(NodeState.DOWN);
      await pass(600_000);
      assert.equal(homeOf(), undefined);
      await cluster.harness.changeNode("node2", (node) => ({
        ...node,
        status: make("NodeStatus", { state: NodeState.READY }),
        description: make("NodeDescription", { ...node.description, departure: Departure.NONE }),
      }));
      await pass();
      assert.equal(homeOf(), "node2");
    });

  it("keeps its replica waiting after the removal of a node that has not reported the stop", async () => {
    await startEmpty({ savesAtStop: true });
    cluster.stopMs = 600_000;
    await announceShutdown(NodeState.READY);
    await pass(5_000);
    await announceShutdown(NodeState.DOWN);
    const { store, clock } = cluster.harness;
    const modules = { store, clock, raft: { status: () => ({ members: [] }) } };
    await removeNode(modules as never, { ref: "node2", force: false, seen: "" }, {
      signal,
    } as never);
    await pass(60_000);
    assert.equal(homeOf(), undefined);
    assert.equal(store.view.volumeCopy.get(`node2/docker/${VOLUME}`)?.isEmpty, false);
  });

  it("lets its replica leave a drained node if the program empties it when it stops", async () => {
    cluster.harness.agents.filledImageVolumes = (_, state) =>
      state === TaskState.RUNNING ? [VOLUME] : [];
    await start();
    await cluster.harness.setAvailability("node2", NodeAvailability.DRAIN);
    await pass(2_000);
    assert.equal(homeOf(), "node1");
  });

  it("gives its node the time to boot, unless it is empty", async () => {
    await start();
    const absence = { countedMs: 60_000, held: false, mayBeBooting: true };
    const isGivenUp = async (): Promise<boolean> => {
      const { store } = cluster.harness;
      await cluster.harness.changeNode("node2", (node) => ({
        ...node,
        status: make("NodeStatus", { ...node.status, state: NodeState.DOWN, absence }),
      }));
      return ruleContextOf(cluster.harness.service("shop_db"), store.view).isGivenUp("node2", null);
    };
    assert.equal(await isGivenUp(), false);
    await cluster.harness.setNodeState("node2", NodeState.READY);
    cluster.disks.set(`node2/${VOLUME}`, { rows: [] });
    await list();
    assert.equal(await isGivenUp(), true);
  });

  it("is named by a drain without data, whose replica waits", async () => {
    await start();
    const plan = make("PlanMovesWork", { node: "node2", withoutData: true });
    const { left } = await planMoves(plan, cluster.modules, signal);
    assert.deepEqual(
      left.map(({ kind, name }) => [kind, name]),
      [["waits", VOLUME]],
    );
    await drain("node2");
    await pass();
    assert.deepEqual(
      [cluster.rows(), findings()],
      [{ [`node2/${VOLUME}`]: "shop_db,shop_db" }, []],
    );
  });

  it("is named by a drain that leaves it behind, and the finding's command brings the replica back to it", async () => {
    await start(startsEmpty());
    const plan = make("PlanMovesWork", { node: "node2", withoutData: true });
    const { left } = await planMoves(plan, cluster.modules, signal);
    assert.deepEqual(
      left.map(({ kind, name }) => [kind, name]),
      [["starts-empty", VOLUME]],
    );
    await drain("node2");
    assertMentions(
      findings()[0]?.Evidence,
      `To go back: swarm volume choose ${VOLUME} --node node2`,
    );
    await choose("node2");
    assert.deepEqual([cluster.rows()[`node2/${VOLUME}`], findings()], ["shop_db,shop_db", []]);
  });

  it("is not advised as the way back if nobody knows which copy is newer, as after a restore of the state", async () => {
    await start(startsEmpty());
    await drain("node2");
    await cluster.harness.store.update((tx) => {
      for (const copy of tx.view.volumeCopy.by("node", "node2"))
        tx.update("volumeCopy", { ...copy, dataId: "" });
    });
    assert.deepEqual(nextCommands(), ["swarm volume ls -o wide"]);
  });

  it("is not reported while it is empty, and refuses no drain", async () => {
    await startEmpty({ savesAtStop: false });
    await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
    const plan = await planMoves(make("PlanMovesWork", { node: "node2" }), cluster.modules, signal);
    assert.deepEqual(plan, { moves: [], left: [], directories: [], separateDirectories: [] });
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    await drain("node2");
    assert.deepEqual([homeOf(), findings()], ["node1", []]);
  });

  it("is moved by a drain with data while it is empty, with what the program saves when it stops", async () => {
    await startEmpty({ savesAtStop: true });
    const plan = await planMoves(make("PlanMovesWork", { node: "node2" }), cluster.modules, signal);
    assert.deepEqual(
      plan.moves.map(({ volumes }) => volumes),
      [[VOLUME]],
    );
    await cluster.move({ service: "shop_db" });
    assert.deepEqual([homeOf(), cluster.rows()[`node1/${VOLUME}`]], ["node1", "dump"]);
  });

  it("is not moved to a node of 0.6.0, which would not mount it", async () => {
    await start();
    await cluster.harness.changeNode("node1", (node) => ({
      ...node,
      description: make("NodeDescription", { ...node.description, capabilityVersion: 1 }),
    }));
    await assert.rejects(cluster.move({ service: "shop_db", node: "node1" }), {
      code: "failed-precondition",
      message: /upgrade node/,
    });
    assert.equal(homeOf(), "node2");
  });

  it("moves without a question if it stands for a mount without a source", async () => {
    const name = imageVolumeAt("shop_db.1", "", "/data");
    cluster.harness.agents.imageVolumes = ({ serviceId }) =>
      serviceId === "shop_db" ? [name] : [];
    const { spec, ...service } = serviceOf("shop_db");
    const mounts = [make("Mount", { type: MountType.VOLUME, target: "/data/" })];
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "db:1", mounts }),
    });
    await start({ ...service, spec: make("ServiceSpec", { ...spec, task }) });
    await cluster.move({ service: "shop_db" });
    assert.equal(cluster.rows()[`node1/${name}`], "shop_db,shop_db");
  });

  for (const [target, home] of [
    ["/data", undefined],
    ["/tmp", "node1"],
    ["/var/log/audit", undefined],
  ] as const)
    it(`${home ? "lets its replica leave" : "makes its replica wait for"} a lost node of 0.6.0 that has listed anonymous files at ${target}`, async () => {
      cluster.harness.agents.imageVolumes = () => [];
      const { spec, ...service } = serviceOf("shop_db");
      const task = make("TaskSpec", { ...spec?.task, dataTargets: ["/var/log/audit"] });
      await start({ ...service, spec: make("ServiceSpec", { ...spec, task }) });
      await cluster.harness.changeNode("node2", (node) => ({
        ...node,
        description: make("NodeDescription", { ...node.description, capabilityVersion: 1 }),
      }));
      const taskId = cluster.harness.running("shop_db")[0]?.id ?? "";
      cluster.disks.set(`node2/${"a".repeat(64)}`, { rows: ["row"], taskId, target });
      cluster.modules.records.onHeartbeat("node2", volumesDigest([]), generationsDigest([]));
      await pass(1_000);
      await cluster.harness.setNodeState("node2", NodeState.DOWN);
      await pass(120_000);
      assert.equal(homeOf(), home);
    });

  it("moves with its replica, and a return to the old copy is reported, even from an empty one", async () => {
    await start();
    await cluster.move({ service: "shop_db" });
    assert.deepEqual([cluster.rows()[`node1/${VOLUME}`], findings()], ["shop_db,shop_db", []]);
    await cluster.harness.newImage("shop_db", "db:2");
    await pass();
    assert.equal(homeOf(), "node1");
    cluster.disks.set(`node1/${VOLUME}`, { rows: [] });
    cluster.harness.agents.filledImageVolumes = () => [];
    await drain("node1");
    assertMentions(
      findings()[0]?.Evidence ?? "",
      "node node2",
      "older",
      "swarm backup volume save",
    );
    await choose("node2");
    assert.deepEqual(findings(), []);
  });

  it("is reported while its replica no longer mounts it, and is used again after a rollback", async () => {
    await start();
    await cluster.harness.newImage("shop_db", "plain");
    await pass();
    assert.deepEqual(nextCommands(), [`swarm backup volume save ${VOLUME} --node node2 files.tar`]);
    await cluster.harness.newImage("shop_db", "db:1");
    await pass();
    assert.deepEqual([cluster.rows()[`node2/${VOLUME}`], findings()], ["shop_db,shop_db", []]);
  });

  describe("is among those that the node must give to the next task", () => {
    /** By image, what the node was first told for the latest task. */
    let needed: Record<string, readonly string[]>;

    beforeEach(() => {
      const { store } = cluster.harness;
      const seen = new Set<string>();
      needed = {};
      store.onCommit(() => {
        for (const { assignment } of new AssignmentSet("node2").complete(store.view).changes) {
          const task = assignment?.item === "task" ? assignment.task : undefined;
          if (task?.spec?.runtime !== "container" || seen.has(task.id)) continue;
          seen.add(task.id);
          needed[task.spec.container.image] = task.neededImageVolumes;
        }
      });
    });

    async function update(image: string): Promise<readonly string[] | undefined> {
      await cluster.harness.newImage("shop_db", image);
      await pass();
      return needed[image];
    }

    it("until one has run without it, also if that has crashed", async () => {
      await start();
      assert.deepEqual([needed["db:1"], await update("db:2")], [[], [VOLUME]]);
      assert.deepEqual(await update("plain"), [VOLUME]);
      await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
      const container = make("ContainerStatus", { containerId: "c1" });
      const status = make("TaskStatus", { state: TaskState.FAILED, container });
      await cluster.harness.store.update((tx) => {
        for (const task of cluster.harness.running("shop_db"))
          tx.update("task", { ...task, status });
      });
      await pass();
      assert.deepEqual(needed["plain"], []);
    });

    it("while it is empty, since the program may fill it when it stops", async () => {
      await startEmpty({ savesAtStop: true });
      assert.deepEqual(await update("plain"), [VOLUME]);
    });

    it("after an update while the service was scaled to 0", async () => {
      await start();
      await scale(0);
      await update("plain");
      await scale(1);
      assert.deepEqual(needed["plain"], [VOLUME]);
    });

    it("unless the service may start empty", async () => {
      await start(startsEmpty());
      assert.deepEqual(await update("plain"), []);
    });

    for (const [title, state, expected] of [
      ["unless the update is a rollback to an image that has run", TaskState.COMPLETE, []],
      ["in a rollback to an image that the node has refused", TaskState.REJECTED, [VOLUME]],
      ["in a rollback to an image that the history does not show", undefined, [VOLUME]],
    ] as const)
      it(title, async () => {
        await start();
        const { store } = cluster.harness;
        const [task] = cluster.harness.running("shop_db");
        const spec = withContainer(store.view.service.resolve("shop_db"), { image: "plain" });
        if (state) {
          const status = make("TaskStatus", { state, neverRan: state === TaskState.REJECTED });
          const old = { id: "old", spec: spec.task, status, desiredState: TaskState.SHUTDOWN };
          await store.update((tx) => tx.create("task", make("Task", { ...task, ...old })));
        }
        await cluster.harness.change("shop_db", (service) => ({
          ...service,
          spec,
          specVersion: service.meta?.version ?? null,
          updateStatus: make("UpdateStatus", { state: UpdateStatusState.ROLLBACK_STARTED }),
        }));
        await pass();
        assert.deepEqual(needed["plain"], expected);
      });

    it("also if it stood for a mount without a source, which the update removes", async () => {
      const name = imageVolumeAt("shop_db.1", "", "/data");
      cluster.harness.agents.imageVolumes = ({ serviceId }) =>
        serviceId === "shop_db" ? [name] : [];
      const service = serviceOf("shop_db");
      const mounts = [make("Mount", { type: MountType.VOLUME, target: "/data/" })];
      await start({ ...service, spec: withContainer(service, { image: "db:1", mounts }) });
      await cluster.harness.respec("shop_db", () => withContainer(service, { image: "plain" }));
      await pass();
      assert.deepEqual(needed["plain"], [name]);
    });
  });

  it("may cover files of a named volume only if its replica has never run on that", async () => {
    const { store } = cluster.harness;
    const told = new Set<string>();
    store.onCommit(() => {
      for (const { assignment } of new AssignmentSet("node2").complete(store.view).changes)
        if (assignment?.item === "task")
          for (const target of assignment.task.writtenMountTargets) told.add(target);
    });
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "code", target: "/app" })];
    const service = serviceOf("shop_db");
    await start({ ...service, spec: withContainer(service, { image: "db:1", mounts }) });
    assert.deepEqual([...told], []);
    await scale(0);
    await store.update((tx) => {
      // The record has nothing that release 0.6.0 would not have written, so its claims count too.
      for (const copy of tx.view.volumeCopy.all()) assert.deepEqual(copy.unstartedReplicas, []);
      for (const task of tx.view.task.by("service", "shop_db")) tx.remove("task", task);
    });
    await scale(1);
    assert.deepEqual([...told], ["/app"]);
  });

  describe("inside a bind mount", () => {
    function withDirectory(name: string, image: string, replicas = 1): Service {
      const mounts = [make("Mount", { type: MountType.BIND, source: "/srv/app/", target: "/app" })];
      const service = serviceOf(name, {}, replicas);
      return { ...service, spec: withContainer(service, { image, mounts }) };
    }

    /** What the first task of that slot of the service would be told. */
    function needsOf(service: Service, slot = 1): readonly (readonly string[])[] {
      const { spec } = service;
      const task = make("Task", { slot, spec: spec?.task, serviceAnnotations: spec?.annotations });
      const volumes = volumeLookupOf(cluster.harness.store.view);
      const needs = neededFiles(task, [], { service, volumes, cluster: undefined });
      return [needs.writtenMountTargets, needs.neededImageVolumes];
    }

    for (const replicas of [1, 4])
      it(`is checked after a service with ${replicas} replicas has run there, but not for another service`, async () => {
        const next = withDirectory("shop_db", "db:2");
        assert.deepEqual(needsOf(next), [[], []]);
        await cluster.harness.add(withDirectory("shop_db", "plain", replicas));
        await pass();
        await scale(0);
        assert.deepEqual(needsOf(next), [["/app"], []]);
        assert.deepEqual(needsOf(withDirectory("shop_other", "db:2")), [[], []]);
      });

    it("is not new to an added replica", async () => {
      const service = withDirectory("shop_db", "db:1");
      await start(service);
      assert.deepEqual(needsOf(service, 2), [["/app"], [imageVolumeName("shop_db.2", "data")]]);
    });

    it("does not keep a manager of 0.6.0 from joining", async () => {
      await start(withDirectory("shop_db", "plain"));
      const { view } = cluster.harness.store;
      assert.ok(view.directory.get("shop_db:/srv/app")?.lastUse);
      assert.deepEqual([...inUse(new Set(unstorable("")), view).values()], []);
    });

    it("is not checked after a run on release 0.6.0, which reports no image volumes", async () => {
      for (const id of ["node1", "node2"])
        await cluster.harness.changeNode(id, (node) => ({
          ...node,
          description: make("NodeDescription", { ...node.description, capabilityVersion: 0 }),
        }));
      await start(withDirectory("shop_db", "plain"));
      assert.equal(cluster.harness.running("shop_db").length, 1);
      assert.deepEqual(needsOf(withDirectory("shop_db", "db:2")), [[], []]);
    });
  });

  describe("inside a named volume", () => {
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "code", target: "/app" })];
    const withCode = (): Service => {
      const service = serviceOf("shop_db");
      return { ...service, spec: withContainer(service, { image: "db:1", mounts }) };
    };

    /** From now on, collects that field of the tasks that are sent to node2 before they start. */
    function told(field: "writtenMountTargets" | "neededImageVolumes"): ReadonlySet<string> {
      const { store } = cluster.harness;
      const all = new Set<string>();
      store.onCommit(() => {
        for (const { assignment } of new AssignmentSet("node2").complete(store.view).changes)
          if (assignment?.item === "task" && !assignment.task.status?.container)
            for (const one of assignment.task[field]) all.add(one);
      });
      return all;
    }

    for (const [what, before, expected] of [
      ["is not checked for a sidecar that is added", [], ["/app"]],
      ["is checked for a sidecar that is renamed", ["old"], ["/app", "side/app"]],
    ] as const)
      it(what, async () => {
        const container = make("ContainerSpec", { image: "side:1", mounts });
        const withSidecars = (names: readonly string[]): ServiceSpec => {
          const { spec } = withCode();
          const sidecars = names.map((name) => make("ExtraContainer", { name, container }));
          return { ...spec, task: { ...spec?.task, sidecars } } as ServiceSpec;
        };
        await start({ ...withCode(), spec: withSidecars(before) });
        const targets = told("writtenMountTargets");
        await cluster.harness.respec("shop_db", () => withSidecars(["side"]));
        await pass();
        assert.deepEqual([...targets], expected);
      });

    it("does not count as new after a user has removed it", async () => {
      await start(withCode());
      await scale(0);
      await cluster.harness.store.update((tx) => {
        for (const task of tx.view.task.by("service", "shop_db")) tx.remove("task", task);
        for (const copy of tx.view.volumeCopy.all())
          if (copy.name === VOLUME) tx.remove("volumeCopy", copy);
      });
      const names = told("neededImageVolumes");
      await scale(1);
      assert.deepEqual([...names], [VOLUME]);
    });
  });

  it("stays with each of several replicas in an update", async () => {
    await cluster.harness.add(serviceOf("shop_db", {}, 3));
    await pass();
    await cluster.harness.newImage("shop_db", "db:2");
    await pass(120_000);
    assert.deepEqual(Object.values(cluster.rows()), Array(3).fill("shop_db,shop_db"));
    assert.equal(mostWriters, 1);
  });
});
