import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  MountType,
  NodeAvailability,
  NodeState,
  TaskState,
  UpdateConfigOrder,
  type Node,
  type ServiceSpec,
  type Task,
} from "../../../proto/generated.ts";
import { aService, aTask } from "../../fakes/objects.ts";
import { sizedNode, sizedService, type Wish } from "../scheduler/cases.ts";
import { aMember, aServiceSpec, ControlHarness, refused } from "./harness.ts";

const RUNNING = make("TaskStatus", { state: TaskState.RUNNING });

describe("control: why a task waits", () => {
  let harness: ControlHarness;
  beforeEach(() => {
    harness = new ControlHarness();
  });

  const explain = (ref: string, node = "") => harness.api.explainTask({ ref, node }, harness.call);
  async function pending(wish: Wish, ...nodes: readonly Node[]): Promise<void> {
    for (const node of nodes) await harness.put("node", node);
    await harness.put("task", aTask("t1", sizedService("web", wish)));
  }

  it("reports needed and available resources for each node", async () => {
    await pending({ cpus: 3, gib: 6 }, sizedNode("n1", 2, 8), sizedNode("n2", 2, 4));
    const { nodes, smallestChange } = await explain("t1");
    const lacks = nodes.map((node) =>
      node.lacks.map(({ filter, what, needed, available }) =>
        [filter, what, needed, available].join(" "),
      ),
    );
    assert.deepEqual(lacks, [
      ["resources CPUs 3 2"],
      ["resources CPUs 3 2", "resources memory 6GiB 4GiB"],
    ]);
    assert.equal(smallestChange, "reserve no more than 2 of CPUs, for node n1");
  });

  it("says why a node is used only as a last choice", async () => {
    const node = sizedNode("n1", 2, 8);
    const conditions = ["memory-pressure", "clock-skew"].map((reason) =>
      make("NodeCondition", { reason }),
    );
    await pending({}, { ...node, description: { ...node.description!, conditions } });
    const [verdict] = (await explain("t1")).nodes;
    assert.deepEqual([verdict?.lacks, verdict?.lastChoice], [[], ["memory-pressure"]]);
  });

  it("reports what a task waits for before scheduling", async () => {
    const err = "no address left in 10.0.1.0/24 (253 of 253 in use): scale down a service";
    const status = make("TaskStatus", { state: TaskState.NEW, err });
    await harness.put("node", sizedNode("n1", 2, 8));
    await harness.put("task", aTask("t1", sizedService("web", {}), { status }));
    const answer = await explain("t1");
    assert.deepEqual([answer.state, answer.err], [TaskState.NEW, err]);
    assert.deepEqual(answer.nodes[0]?.lacks, []);
  });

  it("reports where the service's own ports are unreachable, and omits other services", async () => {
    const troubles = ["8080/tcp", "8080/udp", "9090/tcp"].map((port) =>
      make("PortTrouble", { port, reason: "another program has it" }),
    );
    const networking = make("NodeNetworking", { portTroubles: troubles });
    for (const id of ["n1", "n2"]) {
      const node = sizedNode(id, 2, 8);
      const description = node.description && { ...node.description, networking };
      const status = id === "n2" ? make("NodeStatus", { state: NodeState.DOWN }) : node.status;
      await harness.put("node", { ...node, description, status });
    }
    const ports = [make("PortConfig", { publishedPort: 8080 })];
    const endpoint = make("Endpoint", { ports });
    await harness.put("task", aTask("t1", sizedService("web", {}), { endpoint }));
    const { portTroubles } = await explain("t1");
    assert.deepEqual(portTroubles, ["8080/tcp on node n1: another program has it"]);
  });

  it("never suggests freeing more than the node's capacity", async () => {
    const small = sizedNode("n1", 2, 8);
    await pending({ cpus: 3 }, small, sizedNode("n2", 4, 8), sizedNode("n3", 2, 8));
    const other = sizedService("db", { cpus: 2 });
    await harness.put("task", aTask("t2", other, { nodeId: "n1", status: RUNNING }));
    await harness.put("task", aTask("t3", other, { nodeId: "n2", status: RUNNING }));
    const { nodes, smallestChange } = await explain("t1");
    assert.deepEqual(
      nodes.map(({ lacks }) => lacks[0]?.change),
      [
        "reserve no more than 2 of CPUs, and free that on node n1",
        "free 1 of CPUs on node n2",
        "reserve no more than 2 of CPUs, for node n3",
      ],
    );
    assert.equal(smallestChange, "free 1 of CPUs on node n2");
  });

  it("says where a generic resource would have to be advertised", async () => {
    const gpu = (amount: number) => [
      { resource: "discrete", discrete: { kind: "gpu", value: amount } } as const,
    ];
    const having = ({ description, ...node }: Node, amount: number): Node => {
      const resources = make("Resources", { ...description?.resources, generic: gpu(amount) });
      return { ...node, description: description && { ...description, resources } };
    };
    await harness.put("node", sizedNode("n1", 2, 8));
    await harness.put("node", having(sizedNode("n2", 2, 8), 1));
    const service = sizedService("web", {});
    const reservations = make("Resources", { generic: gpu(1) });
    const resources = make("ResourceRequirements", { reservations });
    const spec = service.spec?.task ? { ...service.spec.task, resources } : null;
    const assignedGenericResources = gpu(1);
    const user = { slot: 2, nodeId: "n2", status: RUNNING, spec, assignedGenericResources };
    await harness.put("task", aTask("t0", service, user));
    await harness.put("task", aTask("t1", service, { spec }));
    const { nodes, smallestChange } = await explain("t1");
    assert.deepEqual(
      nodes.map(({ lacks }) => lacks[0]?.change),
      ["offer 1 of gpu on node n1 (swarmd --generic-resource gpu=1)", "free 1 of gpu on node n2"],
    );
    assert.equal(smallestChange, "free 1 of gpu on node n2");
  });

  it("shows a missing node label as none", async () => {
    await pending({ placement: { constraints: ["engine.labels.tier==a"] } }, sizedNode("n1", 1, 1));
    const [node] = (await explain("t1")).nodes;
    assert.deepEqual(
      [node?.lacks[0]?.needed, node?.lacks[0]?.available],
      ["engine.labels.tier==a", "none"],
    );
  });

  it("counts what other tasks have reserved, but not the task itself", async () => {
    await harness.put("node", sizedNode("n1", 4, 8));
    const service = sizedService("web", { cpus: 3 });
    await harness.put("task", aTask("t1", service, { nodeId: "n1", status: RUNNING }));
    await harness.put("task", aTask("t2", service, { slot: 2 }));
    assert.deepEqual((await explain("t1")).nodes[0]?.lacks, []);
    const [node] = (await explain("t2")).nodes;
    assert.deepEqual([node?.serviceTasks, node?.tasks], [1, 1]);
    assert.equal(node?.lacks[0]?.available, "1");
  });

  it("names every filter that refuses a node, not just the first", async () => {
    const drained = make("NodeSpec", { availability: NodeAvailability.DRAIN });
    const placement = { constraints: ["node.labels.zone==a"], maxReplicas: 1 };
    await pending({ cpus: 9, placement }, sizedNode("n1", 2, 8, { spec: drained }));
    const other = aTask("t0", sizedService("web", {}), { slot: 2, nodeId: "n1", status: RUNNING });
    await harness.put("task", other);
    const [node] = (await explain("t1")).nodes;
    assert.deepEqual(
      node?.lacks.map(({ filter, change }) => `${filter}: ${change}`),
      [
        "ready: activate node n1 (swarm node activate n1)",
        "resources: reserve no more than 2 of CPUs, for node n1",
        "constraints: set label zone=a on node n1 (swarm node update --label-add zone=a n1)",
        "max-replicas: raise the service's replicas per node over 1, for node n1",
      ],
    );
  });

  it("lists a task's unavailable volumes for each node", async () => {
    const volume = make("Volume", {
      id: "v1",
      spec: make("VolumeSpec", {
        annotations: make("Annotations", { name: "data" }),
        driver: make("Driver", { name: "ebs" }),
        accessMode: make("VolumeAccessMode"),
        availability: NodeAvailability.ACTIVE,
      }),
      volumeInfo: make("VolumeInfo", { volumeId: "ebs-1" }),
    });
    await harness.put("volume", volume);
    const csiInfo = [make("CsiNodeInfo", { pluginName: "ebs" })];
    for (const id of ["n1", "n2", "n3"]) {
      const { description, ...node } = sizedNode(id, 2, 4);
      const csi = id === "n3" ? [] : csiInfo;
      await harness.put("node", {
        ...node,
        description: description && { ...description, csiInfo: csi },
      });
    }
    const service = sizedService("web", {});
    const spec = service.spec?.task;
    assert(spec?.runtime === "container");
    const mounts = [make("Mount", { type: MountType.CLUSTER, source: "data", target: "/d" })];
    const withMount = { ...spec, container: { ...spec.container, mounts } };
    const volumes = [{ id: "v1", source: "data", target: "/d" }];
    const user = { slot: 2, nodeId: "n1", status: RUNNING, spec: withMount, volumes };
    await harness.put("task", aTask("t0", service, user));
    await harness.put("task", aTask("t1", service, { spec: withMount }));
    const available = async (ref: string) =>
      (await explain(ref)).nodes.map(({ lacks }) => lacks[0]?.available);
    assert.deepEqual(await available("t1"), [
      "in use",
      "in use on another node",
      "driver ebs is not on the node",
    ]);
    assert.deepEqual(await available("t0"), [
      undefined,
      undefined,
      "driver ebs is not on the node",
    ]);
    await harness.store.update((tx) => {
      const message = "ebs: there is no such tier";
      tx.update("volume", { ...harness.stored("volume", "v1"), volumeInfo: null, message });
    });
    const reason = "not created yet: ebs: there is no such tier";
    assert.deepEqual(await available("t1"), [reason, reason, reason]);
  });

  it("answers for one node, and suggests nothing when the task fits", async () => {
    await pending({ cpus: 2 }, sizedNode("n1", 1, 8), sizedNode("n2", 2, 8));
    const { nodes, smallestChange } = await explain("t1", "n2");
    assert.deepEqual(
      nodes.map(({ nodeId, lacks }) => [nodeId, lacks.length]),
      [["n2", 0]],
    );
    assert.equal(smallestChange, "");
  });

  it("refuses tasks and nodes that do not exist", async () => {
    await pending({}, sizedNode("n1", 1, 1));
    await refused(explain("nothing"), "not-found", "task nothing not found");
    await refused(explain("t1", "n9"), "not-found", "node n9 not found");
  });
});

describe("control: forecasts", () => {
  let harness: ControlHarness;
  beforeEach(async () => {
    harness = new ControlHarness();
    for (const id of ["n1", "n2", "n3"]) await harness.put("node", sizedNode(id, 4, 8));
  });

  const plan = async (id: string, spec: ServiceSpec) => {
    const answer = await harness.api.planService(
      { id, spec, checkOnly: false, imported: null },
      harness.call,
    );
    const { kept, replaced, removed, waiting, explanation } = answer;
    const shares = Object.fromEntries(answer.placements.map((p) => [p.nodeId, p.tasks]));
    return { kept, replaced, removed, waiting, explanation, shares };
  };
  async function running(count: number, fields: Fields<ServiceSpec> = {}): Promise<ServiceSpec> {
    const spec = aServiceSpec("web", { replicated: { replicas: count }, ...fields } as never);
    const service = { ...aService("s1"), spec };
    await harness.put("service", service);
    for (let slot = 1; slot <= count; slot++) {
      const place = { slot, nodeId: `n${1 + ((slot - 1) % 3)}`, status: RUNNING };
      await harness.put("task", aTask(`t${slot}`, service, place));
    }
    return spec;
  }
  const sized = (spec: ServiceSpec, cpus: number, replicas: number): ServiceSpec => ({
    ...spec,
    task: { ...sizedService("x", { cpus }).spec!.task! },
    mode: "replicated",
    replicated: { replicas },
  });

  it("places the tasks of a new service, and writes nothing", async () => {
    const before = harness.store.version;
    const seen = await plan("", sized(aServiceSpec("new"), 3, 4));
    assert.deepEqual(seen, {
      kept: 0,
      replaced: 0,
      removed: 0,
      waiting: 1,
      explanation: "no suitable node (insufficient resources on 3 nodes)",
      shares: { n1: 1, n2: 1, n3: 1 },
    });
    assert.equal(harness.store.version, before);
  });

  it("places thousands of tasks with volumes, yielding so that the store may change", async () => {
    const mounts = [
      make("Mount", { type: MountType.VOLUME, source: "v{{.Task.Slot}}", target: "/v" }),
    ];
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { image: "x", mounts }),
    });
    const { shares } = await plan("", { ...sized(aServiceSpec("new"), 0, 3_000), task });
    assert.deepEqual(shares, { n1: 1_000, n2: 1_000, n3: 1_000 });
  });

  it("keeps tasks when only their number changes", async () => {
    const spec = await running(2);
    const more = { ...spec, replicated: { replicas: 5 } } as ServiceSpec;
    const { kept, replaced, removed, shares } = await plan("s1", more);
    assert.deepEqual([kept, replaced, removed], [2, 0, 0]);
    assert.deepEqual(shares, { n3: 1, n1: 1, n2: 1 });
    const fewer = { ...spec, replicated: { replicas: 1 } } as ServiceSpec;
    assert.equal((await plan("s1", fewer)).removed, 1);
  });

  it("replaces tasks whose spec changes, start-first ones where there is room beside the old task", async () => {
    const spec = await running(3);
    await harness.store.update((tx) => {
      for (const task of tx.view.task.all())
        tx.update("task", { ...task, spec: sized(spec, 3, 3).task });
    });
    const stopFirst = await plan("s1", sized(spec, 2, 3));
    assert.deepEqual([stopFirst.replaced, stopFirst.waiting], [3, 0]);
    const order = UpdateConfigOrder.START_FIRST;
    const update = make("UpdateConfig", { order });
    const startFirst = await plan("s1", { ...sized(spec, 2, 3), update });
    assert.deepEqual([startFirst.replaced, startFirst.waiting], [3, 0]);
    assert.match(startFirst.explanation, /^3 of them start only when the old one has stopped/);
  });

  describe("with local volumes", () => {
    const withData = (cpus: number, stickyVolumes: boolean): ServiceSpec => {
      const placement = { stickyVolumes, startsEmpty: !stickyVolumes };
      const { task } = sizedService("db", { cpus, placement }).spec!;
      const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
      const container = make("ContainerSpec", { image: "busybox", mounts });
      return aServiceSpec("db", {
        task: { ...task, container },
        replicated: { replicas: 1 },
      } as never);
    };
    /** The replica shares n2 with a task of two CPUs, so the scheduler would prefer another node. */
    async function deploy(isSticky: boolean, volumeNodeId = ""): Promise<void> {
      const service = { ...aService("s1"), spec: withData(1, isSticky) };
      const place = { slot: 1, nodeId: "n2", status: RUNNING };
      await harness.put("service", service);
      await harness.put("task", aTask("t1", service, { ...place, volumeNodeId }));
      await harness.put("task", aTask("other", sizedService("other", { cpus: 2 }), place));
    }
    const lostWithN2 = async () => {
      const { services } = await harness.api.whatIf({ down: ["n2"] }, harness.call);
      return services.find(({ serviceId }) => serviceId === "s1")?.lost;
    };

    it("leaves an updated replica with its data, unless it does not fit there", async () => {
      await deploy(false);
      assert.deepEqual((await plan("s1", withData(2, false))).shares, { n2: 1 });
      assert.deepEqual((await plan("s1", withData(3, false))).shares, { n1: 1 });
    });

    it("lets a replica with sticky volumes wait for its node", async () => {
      await deploy(true);
      const { shares, waiting, explanation } = await plan("s1", withData(3, true));
      assert.deepEqual([shares, waiting], [{}, 1]);
      assert.match(explanation, /insufficient resources/);
      assert.equal(await lostWithN2(), 1);
    });

    it("moves a replica that may start empty when its node is lost", async () => {
      await deploy(false, "n2");
      assert.equal(await lostWithN2(), 0);
    });
  });

  it("puts a task of a global service on each node that fits", async () => {
    const placement = make("Placement", { constraints: ["node.id!=n2"] });
    const spec = aServiceSpec("all", { mode: "global", global: {} } as never);
    const seen = await plan("", { ...spec, task: { ...spec.task!, placement } });
    assert.deepEqual(seen.shares, { n1: 1, n3: 1 });
  });

  it("rejects a spec that writing the service would reject", async () => {
    await refused(plan("s9", aServiceSpec("web")), "not-found", "service s9 not found");
    await refused(plan("", aServiceSpec("")), "invalid", /name/);
    await running(1);
    await refused(plan("", aServiceSpec("web")), "exists", /service web already exists/);
  });

  it("reports which services survive node failures", async () => {
    const web = sizedService("web", { cpus: 2 });
    const db = sizedService("db", { cpus: 4 });
    const on = (id: string, nodeId: string, service = web, slot = 1): Task =>
      aTask(id, service, { nodeId, slot, status: RUNNING });
    const tasks = [on("w1", "n1"), on("w2", "n2", web, 2), on("d1", "n3", db)];
    for (const task of tasks) await harness.put("task", task);
    const fate = async (...down: readonly string[]) =>
      (await harness.api.whatIf({ down }, harness.call)).services.map((each) =>
        [each.name, each.untouched, each.moved, each.lost].join(" "),
      );
    assert.deepEqual(await fate("n1"), ["web 1 1 0"]);
    assert.deepEqual(await fate("n3"), ["db 0 0 1"]);
    assert.deepEqual(await fate("n1", "n2"), ["web 0 0 2"]);
    await harness.put("task", aTask("w3", web, { slot: 3 }));
    assert.deepEqual(await fate("n1"), ["web 1 1 0"], "a task that waits is not untouched");
    await refused(fate(), "invalid", "name at least one node that goes down");
    await refused(fate("n9"), "not-found", "node n9 not found");
  });
});

describe("control: the quorum in what-if", () => {
  it("needs a majority of all managers, not of those that remain", async () => {
    const harness = new ControlHarness();
    const keeps = async (managers: number, ...down: readonly string[]) => {
      harness.members = Array.from({ length: managers }, (_, at) => aMember(at + 1, `n${at + 1}`));
      return (await harness.api.whatIf({ down }, harness.call)).keepsQuorum;
    };
    for (const id of ["n1", "n2"]) await harness.put("node", sizedNode(id, 2, 8));
    assert.deepEqual(
      [await keeps(2, "n1"), await keeps(3, "n1"), await keeps(4, "n1", "n2")],
      [false, true, false],
    );
  });
});
