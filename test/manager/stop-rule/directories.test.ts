import assert from "node:assert/strict";
import {
  COMPOSE_LABEL,
  CREATE_PATHS_LABEL,
  createdPaths,
  MAY_CREATE_LABEL,
  STACK_LABEL,
} from "../../../contract/api/labels.ts";
import { directoriesOn } from "../../../manager/store/volume-lookup.ts";
import { obstacleOn } from "../../../manager/volumes/replicas.ts";
import { leftDirectoriesOf } from "../../../model/data/task-notes.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { make } from "../../../proto/codec.ts";
import { NodeAvailability, NodeState, type Mount } from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { bind, NFS, RuleCluster, taskWith, volume } from "./cluster.ts";

const DATA = bind("/srv/data");
const CONFIG = bind("/srv/app.json", { target: "/app.json", readOnly: true });
const BOUND = volume("bound", { type: "none", o: "bind", device: "/srv/data" });
const SHARED = { placement: make("Placement", { sharedDirectories: true }) };

describe("the storage of a task", () => {
  const kindOf = (mount: Mount, more = {}) => storageOf(taskWith([mount], more)).kind;

  it("is on the node for named volumes and writable directories", () => {
    const files = ["/srv/db.sqlite", "/run/media/disk/db", "/etc/letsencrypt", "/srv/kafka-logs"];
    for (const mount of [
      volume("data"),
      BOUND,
      DATA,
      ...files.map((one) => bind(one, { target: one })),
    ])
      assert.equal(kindOf(mount), "node", mount.source);
  });

  it("is shared on a file server, and for directories if the service says so", () => {
    assert.deepEqual(
      [kindOf(NFS), kindOf(DATA, SHARED), kindOf(BOUND, SHARED)],
      Array(3).fill("shared"),
    );
    assert.equal(kindOf(bind("/mnt/kafka", { target: "/kafka/logs" }), SHARED), "shared");
    assert.equal(kindOf(volume("data"), SHARED), "node", "the label does not cover a plain volume");
  });

  it("is none for the system's directories, temporary files, logs and anonymous volumes", () => {
    const paths = ["/var/run/docker.sock", "/dev/dri", "/var/log", "/var/cache/nginx", "/tmp"];
    const mounts = paths.flatMap((path) => [bind(path), bind("/srv/x", { target: path })]);
    for (const mount of [...mounts, CONFIG, volume("")])
      assert.equal(kindOf(mount), "none", `${mount.source}:${mount.target}`);
  });

  it("is on the node for any other writable bind mount, whatever its name", () => {
    const paths = [
      "/kafka/logs",
      "/srv/nginx.conf",
      "/srv/a.log",
      "/srv/a.sock",
      "/tmp/kafka-logs",
    ];
    for (const path of paths) assert.equal(kindOf(bind(path, { target: path })), "node", path);
  });
});

describe("tasks with bind mounts", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  const left = (id = "db") =>
    leftDirectoriesOf(cluster.running(id)[0]!).map(({ nodeId }) => nodeId);
  const scale = (replicas: number) =>
    cluster.harness.respec("db", (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas },
    }));

  /** `db` runs on node2, which other tasks make the fullest node. */
  async function open(policy: "wait" | "start-empty", task = taskWith([DATA])): Promise<void> {
    cluster = await RuleCluster.open(2, policy);
    await cluster.report("/srv/data", "empty", "filled");
    await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
    await cluster.add("db", 1, { task });
    await cluster.add("other", 3);
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    await cluster.report("/srv/data", "filled", "filled");
  }

  for (const [what, mode] of [
    ["global", { mode: "global", global: {} }],
    ["spread", {}],
  ] as const)
    it(`leave a record on each node of a ${what} service, which counts once that is removed`, async () => {
      cluster = await RuleCluster.open(2, "wait");
      await cluster.report("/srv/data", "filled", "filled");
      await cluster.add("db", 2, { task: taskWith([DATA]), ...mode });
      const { store } = cluster.harness;
      const named = () => ["node1", "node2"].map((id) => directoriesOn(store.view, id));
      const each = (separateDirectories: string[]) =>
        Array(2).fill({ directories: [], separateDirectories });
      assert.deepEqual(named(), each([]));
      await store.update((tx) => tx.remove("service", tx.view.service.resolve("db")));
      await cluster.pass(5);
      assert.deepEqual(named(), each(["/srv/data"]));
    });

  it("leave a record that counts while the service runs only on other nodes", async () => {
    cluster = await RuleCluster.open(2, "wait");
    await cluster.report("/srv/data", "filled", "filled");
    await cluster.add("old", 2, { task: taskWith([DATA]), mode: "global", global: {} });
    const { store } = cluster.harness;
    await store.update((tx) => tx.remove("service", tx.view.service.resolve("old")));
    await cluster.pass(5);
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    const named = ["node1", "node2"].map((id) => directoriesOn(store.view, id));
    assert.deepEqual(
      named.map(({ directories, separateDirectories }) => [...directories, ...separateDirectories]),
      [["/srv/data"], ["/srv/data"]],
    );
  });

  it("leave a record that counts on a node that a global service's constraints exclude", async () => {
    cluster = await RuleCluster.open(2, "wait");
    await cluster.report("/srv/data", "filled", "filled");
    await cluster.add("old", 2, { task: taskWith([DATA]), mode: "global", global: {} });
    await cluster.remove("old");
    const placement = make("Placement", { constraints: ["node.id==node1"] });
    await cluster.add("db", 1, {
      task: taskWith([DATA], { placement }),
      mode: "global",
      global: {},
    });
    const { view } = cluster.harness.store;
    assert.deepEqual(
      ["node1", "node2"].map((id) => directoriesOn(view, id).separateDirectories),
      [[], ["/srv/data"]],
    );
  });

  it("go to the nodes that have their sources, and anywhere if none has", async () => {
    cluster = await RuleCluster.open(3);
    await cluster.report("/srv/app.json", "missing", "filled", "filled");
    await cluster.report("/nowhere", "missing", "missing", "missing");
    await cluster.add("web", 4, { task: taskWith([CONFIG]) });
    await cluster.add("lost", 1, { task: taskWith([bind("/nowhere")]) });
    assert.deepEqual(cluster.nodes("web").toSorted(), ["node2", "node2", "node3", "node3"]);
    assert.equal(cluster.nodes("lost").length, 1);
  });

  for (const [what, mount, advice] of [
    [
      "a directory with data",
      DATA,
      /^stop the service, copy \/srv\/data from node node2 to node node1,/,
    ],
    ["a volume that binds one", BOUND, /^stop the service, copy \/srv\/data from node node2 /],
    ["a read-only directory", { ...DATA, readOnly: true }, /^create \/srv\/data on node node1$/],
  ] as const)
    it(`say how another node gets ${what}, in a move and in task why`, async () => {
      cluster = await RuleCluster.open(2);
      await cluster.report("/srv/data", "missing", "filled");
      await cluster.add("db", 1, { task: taskWith([mount]) });
      const { store } = cluster.harness;
      const [task] = cluster.running("db");
      assert.match(obstacleOn(store, task!, store.view.node.resolve("node1")), advice);
      await cluster.drain("node2");
      await cluster.pass(10);
      const ref = cluster.waiting("db")!.id;
      const { nodes } = await cluster.api.explainTask({ ref, node: "node1" }, cluster.call);
      assert.match(
        nodes[0]?.lacks.find(({ filter }) => filter === "bind-sources")?.change ?? "",
        advice,
      );
    });

  it("are placed only when all nodes have answered, or after three seconds", async () => {
    cluster = await RuleCluster.open(2);
    await cluster.report("/other", "empty", "empty");
    await cluster.harness.add(aService("web", { replicas: 2, spec: { task: taskWith([CONFIG]) } }));
    await cluster.report("/srv/app.json", "filled");
    await cluster.pass(2);
    assert.deepEqual(cluster.harness.tasks("web"), []);
    await cluster.pass(3);
    assert.deepEqual(cluster.nodes("web"), ["node1", "node1"]);
  });

  it("may create a directory only if no node has it, and the replica has not written to it", async () => {
    cluster = await RuleCluster.open(2);
    await cluster.report("/srv/data", "missing", "missing");
    await cluster.report("/srv/logs", "missing", "empty");
    const labels = { [CREATE_PATHS_LABEL]: "/srv/data:/srv/logs" };
    const task = taskWith([DATA, bind("/srv/logs", { target: "/logs" })]);
    await cluster.add("db", 1, { annotations: { name: "db", labels }, task });
    const creatable = () =>
      createdPaths(cluster.running("db")[0]!.serviceAnnotations?.labels, MAY_CREATE_LABEL);
    assert.deepEqual([cluster.nodes("db"), creatable()], [["node2"], ["/srv/data"]]);
    // The disk with the directory is not mounted when the task starts again.
    await cluster.crash(cluster.running("db")[0]!);
    await cluster.pass(10);
    assert.deepEqual(creatable(), []);
    await cluster.remove("db");
    await cluster.pass(10);
    await cluster.add("db", 1, { annotations: { name: "db", labels }, task });
    assert.deepEqual(creatable(), [], "a new service of the same stack");
  });

  it("create no directory while a node has not said whether it has it, nor again in any of several replicas", async () => {
    cluster = await RuleCluster.open(2);
    await cluster.report("/srv/data", "missing");
    const labels = { [CREATE_PATHS_LABEL]: "/srv/data" };
    const add = (name: string) =>
      cluster.add(name, 2, { annotations: { name, labels }, task: taskWith([DATA]) });
    const creatable = (id: string) =>
      cluster.running(id).map((one) => one.serviceAnnotations?.labels[MAY_CREATE_LABEL]);
    await add("early");
    assert.deepEqual(creatable("early"), ["", ""]);
    await cluster.report("/srv/data", "missing", "missing");
    await add("db");
    assert.deepEqual(creatable("db"), ["/srv/data", "/srv/data"]);
    await cluster.crash(cluster.running("db")[0]!);
    await cluster.pass(10);
    assert.deepEqual(creatable("db"), ["", "/srv/data"]);
  });

  it("begin on the only node whose directory has files", async () => {
    cluster = await RuleCluster.open(3);
    await cluster.report("/srv/data", "empty", "empty", "filled");
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    assert.deepEqual(cluster.nodes("db"), ["node3"]);
  });

  it("avoid a mount point whose share is not mounted", async () => {
    cluster = await RuleCluster.open(3);
    await cluster.report("/srv/data", "empty", "network", "network");
    await cluster.add("web", 4, { task: taskWith([DATA]) });
    assert.deepEqual(cluster.nodes("web").toSorted(), ["node2", "node2", "node3", "node3"]);
  });

  for (const [what, act] of Object.entries({
    "an update": () => cluster.harness.newImage("db", "v2"),
    "a crash": () => cluster.crash(cluster.running("db")[0]!),
    "scaling to 0 and back": () =>
      scale(0)
        .then(() => cluster.pass(5))
        .then(() => scale(1)),
    "a pause of the node": async () => {
      await cluster.harness.setAvailability("node2", NodeAvailability.PAUSE);
      await cluster.crash(cluster.running("db")[0]!);
      await cluster.pass(600);
      await cluster.harness.setAvailability("node2", NodeAvailability.ACTIVE);
    },
  }))
    it(`stay with their directory through ${what}`, async () => {
      await open("start-empty");
      const [old] = cluster.running("db");
      await act();
      await cluster.pass(10);
      assert.deepEqual([cluster.nodes("db"), left()], [["node2"], []]);
      assert.notEqual(cluster.running("db")[0]?.id, old?.id);
    });

  it("remember each directory that they have left, also after updates and after going back", async () => {
    await open("start-empty");
    await cluster.drain("node2");
    await cluster.pass(5);
    assert.deepEqual([cluster.nodes("db"), left()], [["node1"], ["node2"]]);
    await cluster.harness.setAvailability("node2", NodeAvailability.ACTIVE);
    await cluster.harness.newImage("db", "v2");
    await cluster.pass(5);
    assert.deepEqual([cluster.nodes("db"), left()], [["node1"], ["node2"]]);
    await cluster.drain("node1");
    await cluster.pass(5);
    assert.deepEqual([cluster.nodes("db"), left()], [["node2"], ["node1"]]);
  });

  for (const [what, leave] of Object.entries({
    "is drained": () => cluster.drain("node2"),
    "is down": () => cluster.down("node2", "evicted"),
    "was removed": async () => {
      await cluster.down("node2", "evicted");
      await cluster.api.removeNode({ ref: "node2", force: true, seen: "" }, cluster.call);
    },
  })) {
    it(`wait under the policy wait if the node with their directory ${what}`, async () => {
      await open("wait");
      await leave();
      await cluster.pass(3_600);
      assert.deepEqual([cluster.nodes("db"), cluster.waiting("db")?.volumeNodeId], [[], "node2"]);
    });

    for (const [how, task] of Object.entries({
      "the nodes report a network file system": taskWith([DATA]),
      "the service says that it is shared": taskWith([DATA], SHARED),
      "the service says that its volume's directory is shared": taskWith([BOUND], SHARED),
    }))
      it(`move if their node ${what} and ${how}`, async () => {
        await open("wait", task);
        if (!task.placement) await cluster.report("/srv/data", "network", "network");
        await leave();
        await cluster.pass(5);
        assert.deepEqual([cluster.nodes("db"), left()], [["node1"], []]);
      });
  }

  it("do not leave a volume because its node lacks a new bind source", async () => {
    await open("start-empty", taskWith([volume("data")]));
    await cluster.report("/srv/app.json", "filled", "missing");
    await cluster.harness.respec("db", (spec) => ({
      ...spec,
      task: taskWith([volume("data"), CONFIG]),
    }));
    await cluster.pass(300);
    assert.deepEqual(cluster.nodes("db"), ["node2"]);
  });

  describe("that are linked", () => {
    async function deploy(services: Record<string, readonly Mount[]>): Promise<readonly string[]> {
      for (const [name, mounts] of Object.entries(services)) {
        const annotations = make("Annotations", { name, labels: { [STACK_LABEL]: "app" } });
        await cluster.harness.add(
          aService(name, { spec: { annotations, task: taskWith(mounts) } }),
        );
        await cluster.pass(0.3);
      }
      await cluster.pass(5);
      return Object.keys(services).flatMap((name) => cluster.nodes(name));
    }

    it("share the node that suits them all, also if the last of a stack links the others", async () => {
      cluster = await RuleCluster.open(3);
      await cluster.report("/srv/app.json", "missing", "missing", "filled");
      const nodes = await deploy({
        db: [volume("a")],
        files: [volume("b")],
        app: [volume("a"), volume("b")],
        proxy: [volume("b"), CONFIG],
      });
      assert.deepEqual(nodes, Array(4).fill("node3"));
    });

    it("share one node if their stack needs one machine, and that has what the last of them needs", async () => {
      cluster = await RuleCluster.open(3);
      await cluster.report("/srv/app.json", "missing", "missing", "filled");
      const affinities = [{ serviceLabel: `${STACK_LABEL}=app`, apart: false }];
      const labels = { [STACK_LABEL]: "app", [COMPOSE_LABEL]: "true" };
      const services = { web: [], db: [volume("a")], proxy: [CONFIG] };
      for (const [name, mounts] of Object.entries(services)) {
        const task = taskWith(mounts, { placement: make("Placement", { affinities }) });
        await cluster.harness.add(
          aService(name, { spec: { annotations: { name, labels }, task } }),
        );
        await cluster.pass(0.3);
      }
      await cluster.pass(5);
      const nodes = Object.keys(services).flatMap((name) => cluster.nodes(name));
      assert.deepEqual(nodes, Array(3).fill("node3"));
    });

    it("share the node with a directory that one of them writes to", async () => {
      cluster = await RuleCluster.open(3);
      await cluster.report("/srv/data", "empty", "empty", "empty");
      const nodes = await deploy({
        reader: [{ ...DATA, readOnly: true }],
        db: [DATA],
        dump: [DATA],
      });
      assert.deepEqual(nodes, Array(3).fill(nodes[0]));
    });
  });
});

describe("a directory that a service has not written to", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());
  beforeEach(async () => {
    cluster = await RuleCluster.open(3);
    await cluster.report(DATA.source, "empty", "filled", "empty");
  });

  it("is awaited if the only node with files is away for a moment", async () => {
    await cluster.harness.setNodeState("node2", NodeState.DISCONNECTED);
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    await cluster.up("node2");
    await cluster.pass(5);
    assert.deepEqual(cluster.nodes("db"), ["node2"]);
  });

  it("is looked for when an update adds it", async () => {
    const placement = make("Placement", { constraints: ["node.id==node2"] });
    await cluster.add("load", 2, { task: taskWith([], { placement }) });
    await cluster.add("db", 1);
    await cluster.harness.respec("db", (spec) => ({ ...spec, task: taskWith([DATA]) }));
    await cluster.pass(10);
    assert.deepEqual(cluster.nodes("db"), ["node2"]);
  });

  it("keeps a reader with its writers, in an update and in a drain", async () => {
    const places = () => ["app", "worker", "nginx"].flatMap((name) => cluster.nodes(name));
    for (const name of ["app", "worker"]) await cluster.add(name, 1, { task: taskWith([DATA]) });
    await cluster.add("nginx", 1, { task: taskWith([{ ...DATA, readOnly: true }]) });
    await cluster.deploy("nginx", "v2");
    await cluster.pass(10);
    assert.deepEqual(places(), Array(3).fill("node2"));
    await cluster.drain("node2");
    await cluster.pass(10);
    assert.deepEqual(places(), Array(3).fill(cluster.nodes("app")[0]));
    assert.notEqual(places()[0], "node2");
  });

  it("does not bind a replica whose share is no longer mounted there", async () => {
    await cluster.report(DATA.source, "network", "network", "network");
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    const task = cluster.running("db")[0]!;
    const states = [1, 2, 3].map((n) => (`node${n}` === task.nodeId ? "empty" : "network"));
    await cluster.report(DATA.source, ...states);
    await cluster.crash(task);
    await cluster.pass(10);
    assert.deepEqual(
      cluster.nodes("db").map((node) => node === task.nodeId),
      [false],
    );
  });
});

describe("the record of a directory", () => {
  let cluster: RuleCluster;
  beforeEach(async () => (cluster = await RuleCluster.open(3, "wait")));
  afterEach(() => cluster.harness.stop());

  const report = (...states: Parameters<RuleCluster["report"]>[1][]) =>
    cluster.report(DATA.source, ...states);

  async function writeOnNode3AndRemove(): Promise<void> {
    await report("empty", "empty", "filled");
    await cluster.add("old", 1, { task: taskWith([DATA]) });
    await cluster.remove("old");
    await cluster.pass(3);
  }

  it("leads a new service to the data of a removed one, and not to an older copy", async () => {
    await writeOnNode3AndRemove();
    await report("filled", "filled", "filled");
    await cluster.down("node3");
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    await cluster.pass(60);
    assert.deepEqual(cluster.nodes("db"), []);
    await cluster.up("node3");
    await cluster.pass(3);
    assert.deepEqual(cluster.nodes("db"), ["node3"]);
  });

  it("does not count once the files have been moved away", async () => {
    await writeOnNode3AndRemove();
    await report("empty", "filled", "empty");
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    assert.deepEqual(cluster.nodes("db"), ["node2"]);
  });

  it("keeps a replica off the mount points of a share that no node has mounted, until one has", async () => {
    await report("network", "network", "network");
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    const task = cluster.running("db")[0]!;
    await report("empty", "missing", "empty");
    await cluster.crash(task);
    await cluster.pass(60);
    assert.deepEqual(cluster.nodes("db"), []);
    const other = task.nodeId === "node3" ? "node1" : "node3";
    await report(
      other === "node1" ? "network" : "empty",
      "missing",
      other === "node3" ? "network" : "empty",
    );
    await cluster.pass(3);
    assert.deepEqual(cluster.nodes("db"), [other]);
  });

  for (const [what, task] of Object.entries({
    "a bind mount": taskWith([DATA]),
    "a bind mount with a final slash": taskWith([bind(`${DATA.source}/`)]),
    "a bind mount that is labelled as shared": taskWith([DATA], SHARED),
    "a volume that binds it": taskWith([BOUND]),
  }))
    it(`keeps a replica off the files below the mount points of a share, with ${what}`, async () => {
      await report("network", "network", "network");
      await cluster.add("db", 1, { task });
      await report("filled", "filled", "empty");
      await cluster.crash(cluster.running("db")[0]!);
      await cluster.pass(60);
      assert.deepEqual(cluster.nodes("db"), []);
      await report("network", "network", "empty");
      await cluster.pass(3);
      assert.match(cluster.nodes("db").join(), /^node[12]$/);
    });

  it("lets a replica run on the file server, which has the share on its own disk", async () => {
    await report("filled", "network", "empty");
    await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
    await cluster.add("db", 1, { task: taskWith([DATA], SHARED) });
    await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
    await cluster.drain("node2");
    await cluster.pass(10);
    assert.deepEqual(cluster.nodes("db"), ["node1"]);
  });

  it("places a service that mounts a part of another's directory with that one", async () => {
    const part = bind(`${DATA.source}/uploads`);
    await report("empty", "empty", "empty");
    await cluster.report(part.source, "empty", "empty", "empty");
    await cluster.add("thumbs", 1, { task: taskWith([part]) });
    await cluster.add("db", 1, { task: taskWith([DATA]) });
    await cluster.add("viewer", 1, { task: taskWith([{ ...part, readOnly: true }]) });
    const places = ["thumbs", "db", "viewer"].flatMap((name) => cluster.nodes(name));
    assert.deepEqual(places, Array(3).fill(places[0]));
  });
});
