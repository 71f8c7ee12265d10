import assert from "node:assert/strict";
import { COMPOSE_LABEL, SHARES_DATA_LABEL } from "../../../contract/api/labels.ts";
import type { ControlModules } from "../../../manager/control/context.ts";
import { dataNotices } from "../../../manager/control/data-notices.ts";
import { forecastTasks } from "../../../manager/control/explain.ts";
import { replicaWaitOf } from "../../../manager/control/replica-waits.ts";
import { factsOf } from "../../../manager/scheduler/cluster-facts.ts";
import { databaseServerFilter } from "../../../manager/scheduler/filters/database-servers.ts";
import { NodeSet } from "../../../manager/scheduler/node-set.ts";
import { checkServiceWrites } from "../../../manager/store/service-guards.ts";
import { askedPaths } from "../../../model/data/bind-sources.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { volumeSources } from "../../../model/data/volume-mounts.ts";
import { isRunning } from "../../../model/task-state.ts";
import { make } from "../../../proto/codec.ts";
import {
  BindSourceState,
  NodeAvailability,
  ServiceDependencyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateConfigOrder,
  UpdateStatusState,
  type Mount,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { errorWith } from "../../assert-error.ts";
import { aService } from "../../fakes/objects.ts";
import { bind, RuleCluster, taskWith, volume } from "./cluster.ts";

function server(name: string, source = "rows", image = "postgres") {
  const mounts = [{ ...volume(source), target: "/var/lib/postgresql/data" }];
  return {
    annotations: { name, labels: { [COMPOSE_LABEL]: "true" } },
    task: taskWith([], { container: make("ContainerSpec", { image, mounts }) }),
  };
}

describe("two database servers with one volume", () => {
  let cluster: RuleCluster;
  beforeEach(async () => (cluster = await RuleCluster.open(1)));
  afterEach(() => cluster.harness.stop());

  const ENDINGS: Record<string, Partial<ServiceSpec>> = {
    stopped: { stopped: true },
    "scaled to 0": { replicated: { replicas: 0 } },
    "given another volume": server("old", "other"),
  };
  const SOURCES = [
    ["rows", "rows"],
    ["rows-{{.Task.Slot}}", "rows-1"],
    ["rows-1", "rows-{{.Task.Slot}}"],
  ] as const;
  for (const [ending, change] of Object.entries(ENDINGS))
    for (const [old, next] of SOURCES)
      it(`do not overlap on ${next} while the first, on ${old} until it was ${ending}, shuts down`, async () => {
        cluster.fates["old:postgres"] = { stopMs: 8_000 };
        await cluster.add("old", 1, server("old", old));
        await cluster.harness.respec("old", (spec) => ({ ...spec, ...change }) as ServiceSpec);
        await cluster.add("new", 1, server("new", next));
        const [first] = cluster.harness.store.view.task.by("service", "old");
        assert.deepEqual([first?.status?.state, cluster.images("new")], [TaskState.RUNNING, []]);
        await cluster.pass(10);
        assert.deepEqual(cluster.images("new"), ["postgres"]);
      });

  it("do not come from an automatic rollback", async () => {
    const update = make("UpdateConfig", { failureAction: UpdateConfigFailureAction.ROLLBACK });
    cluster.fates["postgres:bad"] = { ends: { state: TaskState.FAILED, afterMs: 3_000 } };
    await cluster.add("old", 1, { ...server("old"), update });
    await cluster.harness.respec("old", (spec) => ({
      ...spec,
      ...server("old", "other", "postgres:bad"),
    }));
    await cluster.add("new", 1, server("new"));
    await cluster.pass(10);
    assert.equal(cluster.harness.service("old").updateStatus?.state, UpdateStatusState.PAUSED);
  });

  it("do not come from a request that follows a cancelled one, which is still being replicated", async () => {
    const { store, raft } = cluster.harness;
    const create = (name: string, signal?: AbortSignal) =>
      store.update((tx) => {
        tx.create("service", aService(name, { replicas: 1, spec: server(name) }));
        checkServiceWrites(tx);
      }, signal);
    const first = new AbortController();
    raft.hold();
    const cancelled = assert.rejects(create("a", first.signal), { name: "AbortError" });
    first.abort();
    await cancelled;
    const second = assert.rejects(create("b"), errorWith({ reason: "second-writer" }));
    raft.release();
    await second;
    assert.ok(store.view.service.get("a"));
  });
});

describe("replicas of a database with one name for their files", () => {
  let cluster: RuleCluster;
  afterEach(() => cluster.harness.stop());

  function replicas(mount: Mount, labels: Record<string, string> = {}) {
    const mounts = [{ ...mount, target: "/var/lib/postgresql/data" }];
    const container = make("ContainerSpec", { image: "postgres", mounts });
    return { annotations: { name: "db", labels }, task: taskWith([], { container }) };
  }

  const label = (labels: Record<string, string>): Promise<void> =>
    cluster.harness.respec("db", (spec) => ({ ...spec, annotations: { name: "db", labels } }));

  async function openWithShare(): Promise<void> {
    cluster = await RuleCluster.open(3, "wait");
    await cluster.report("/mnt/db", "network", "network", "network");
  }

  it("run one server on a node, and the other says why it waits, until the label allows it", async () => {
    cluster = await RuleCluster.open(1, "wait");
    await cluster.add("db", 2, replicas(volume("rows")));
    assert.deepEqual(cluster.nodes("db"), ["node1"]);
    assert.match(cluster.waiting("db")?.status?.err ?? "", /another database server/);
    await cluster.crash(cluster.running("db")[0]!);
    await cluster.pass(20);
    assert.deepEqual(cluster.nodes("db"), ["node1"]);
    await label({ [SHARES_DATA_LABEL]: "db" });
    await cluster.pass(3);
    assert.deepEqual(cluster.nodes("db"), ["node1", "node1"]);
  });

  for (const [where, mount, count] of [
    ["a node's own directory", bind("/srv/db"), 2],
    ["a share", bind("/mnt/db"), 1],
  ] as const)
    it(`also keep another service's server off their files on ${where}, until one has stopped`, async () => {
      await openWithShare();
      await cluster.report("/srv/db", "filled", "filled", "filled");
      const { task } = replicas(mount);
      const on = (...constraints: string[]) => ({
        task: { ...task, placement: make("Placement", { constraints }) },
      });
      await cluster.add("db", 1, on("node.id==node1"));
      await cluster.add("beside", 1, on("node.id==node1"));
      await cluster.add("apart", 1, on("node.id==node2"));
      assert.equal(["db", "beside", "apart"].flatMap((id) => cluster.running(id)).length, count);
      assert.match(cluster.waiting("beside")?.status?.err ?? "", /uses the same files/);
      for (const id of ["apart", "db"])
        await cluster.harness.respec(id, (spec) => ({ ...spec, stopped: true }));
      await cluster.pass(20);
      assert.deepEqual(cluster.nodes("beside"), ["node1"]);
    });

  it("are not advised to start empty while another service's server has their data", async () => {
    cluster = await RuleCluster.open(1, "wait");
    const { store } = cluster.harness;
    await store.update((tx) => {
      const stored = tx.view.cluster.resolve("c1");
      tx.update("cluster", { ...stored, spec: make("ClusterSpec") });
    });
    const { task } = replicas(bind("/srv/db"));
    for (const id of ["db", "second"]) await cluster.add(id, 1, { task });
    const waiting = { ...cluster.waiting("second")!, volumeNodeId: "node1" };
    const { next, alternatives } = replicaWaitOf(store.view, waiting) ?? {};
    assert.match(next ?? "", /swarm stop db/);
    assert.deepEqual(alternatives, []);
  });

  it("keep another service's server off a share while the first one's node is silent", async () => {
    await openWithShare();
    const { task } = replicas(bind("/mnt/db"));
    await cluster.add("db", 1, { task });
    await cluster.add("beside", 1, { task });
    await cluster.down(cluster.nodes("db")[0]!);
    await cluster.pass(120);
    assert.deepEqual(cluster.nodes("beside"), []);
  });

  const nfs = (name: string, options: Record<string, string>): Mount =>
    volume(name, { type: "nfs", ...options });
  const SAME_FILES: Record<string, readonly [Mount, Mount]> = {
    "one directory": [bind("/mnt/db"), bind("/mnt/db")],
    "a volume that binds the directory": [
      bind("/mnt/db"),
      volume("bound", { type: "none", o: "bind", device: "/mnt/db/" }),
    ],
    "two volumes for one export": [
      nfs("a", { o: "addr=files,rw", device: ":/db" }),
      nfs("b", { device: "files:/db/" }),
    ],
    "a template for the slot": [bind("/mnt/db/{{.Task.Slot}}"), bind("/mnt/db/1")],
    "templates for the service and the slot": [
      bind("/mnt/db/{{.Service.Name}}{{.Task.Slot}}"),
      bind("/mnt/db/db{{ .Task.Slot }}"),
    ],
  };
  const OTHER_FILES: typeof SAME_FILES = {
    "one path of two file servers": [
      nfs("a", { o: "addr=one", device: ":/db" }),
      nfs("b", { o: "addr=two", device: ":/db" }),
    ],
    "a template for another slot": [bind("/mnt/db/{{.Task.Slot}}"), bind("/mnt/db/2")],
    "a template for the service": [
      bind("/mnt/db/{{.Service.Name}}"),
      bind("/mnt/db/{{.Service.Name}}"),
    ],
  };
  for (const [count, pairs] of [
    [1, SAME_FILES],
    [2, OTHER_FILES],
  ] as const)
    for (const [what, [first, second]] of Object.entries(pairs))
      for (const mode of ["true", "false"])
        it(`of two services on two nodes, run ${count} on a share with ${what} (Compose: ${mode})`, async () => {
          await openWithShare();
          for (const path of ["/mnt/db/", "/mnt/db/1", "/mnt/db/2"])
            await cluster.report(path, "network", "network", "network");
          const add = (name: string, mount: Mount, nodeId: string): Promise<void> => {
            const placement = make("Placement", { constraints: [`node.id==${nodeId}`] });
            const task = { ...replicas(mount).task, placement };
            return cluster.add(name, 1, {
              annotations: { name, labels: { [COMPOSE_LABEL]: mode } },
              task,
            });
          };
          await add("db", first, "node1");
          await add("other", second, "node2");
          await cluster.pass(20);
          const nodes = [...cluster.nodes("db"), ...cluster.nodes("other")];
          assert.deepEqual(nodes, ["node1", "node2"].slice(0, count));
          if (count === 1)
            assert.match(cluster.waiting("other")?.status?.err ?? "", /uses the same files/);
        });

  function addJob(name: string, dependsOn: ServiceSpec["dependsOn"] = []): Promise<void> {
    cluster.fates[`${name}:postgres`] = { ends: { state: TaskState.COMPLETE, afterMs: 5_000 } };
    const replicatedJob = { maxConcurrent: 1, totalCompletions: 1 };
    const spec = { ...replicas(volume("rows")), annotations: { name, labels: {} }, dependsOn };
    const service = aService(name, { spec: { ...spec, mode: "replicatedJob", replicatedJob } });
    return cluster.harness.add({
      ...service,
      jobStatus: make("JobStatus", { jobIteration: { index: 1 } }),
    });
  }

  /** From now on, notes the services that were running together. */
  function watchServers(): ReadonlySet<string> {
    const seen = new Set<string>();
    const { store } = cluster.harness;
    store.onCommit(() => {
      const running = [...store.view.task.all()].filter(isRunning);
      if (running.length > 0) seen.add(running.map(({ serviceId }) => serviceId).join());
    });
    return seen;
  }

  for (const [state, prepareMs] of [
    ["runs", 1_000],
    ["is still starting", 5_000],
  ] as const)
    it(`keep a job's server off the files of one that ${state}`, async () => {
      cluster = await RuleCluster.open(1, "wait");
      const seen = watchServers();
      cluster.fates["db:postgres"] = { prepareMs };
      await cluster.add("db", 1, replicas(volume("rows")));
      await addJob("job");
      await cluster.pass(30);
      assert.deepEqual([...seen], ["db"]);
      assert.match(cluster.waiting("job")?.status?.err ?? "", /uses the same files/);
    });

  it("take turns with the jobs that they wait for, also through another job", async () => {
    cluster = await RuleCluster.open(1, "wait");
    const seen = watchServers();
    const after = (serviceName: string) => [
      { serviceName, condition: ServiceDependencyCondition.COMPLETED },
    ];
    await cluster.add("db", 1, { ...replicas(volume("rows")), dependsOn: after("second") });
    await addJob("second", after("first"));
    await addJob("first");
    await cluster.pass(60);
    assert.deepEqual([...seen], ["first", "second", "db"]);
  });

  it("do not start beside a running job when they no longer depend on it", async () => {
    cluster = await RuleCluster.open(1, "wait");
    const seen = watchServers();
    await addJob("job");
    cluster.fates["job:postgres"] = { ends: { state: TaskState.COMPLETE, afterMs: 20_000 } };
    const dependsOn = [{ serviceName: "job", condition: ServiceDependencyCondition.COMPLETED }];
    await cluster.add("db", 1, { ...replicas(volume("rows")), dependsOn });
    await cluster.harness.respec("db", (spec) => ({ ...spec, dependsOn: [] }));
    await cluster.pass(60);
    assert.deepEqual([...seen], ["job", "db"]);
  });

  for (const steps of [
    ["stop", "add", "start"],
    ["add", "stop"],
  ] as const)
    it(`never run beside another service's server that shuts down slowly: ${steps.join(", ")}`, async () => {
      cluster = await RuleCluster.open(1, "wait");
      const seen = watchServers();
      const { task } = replicas(volume("rows"));
      cluster.fates["old:postgres"] = { stopMs: 30_000 };
      await cluster.add("old", 1, { task });
      for (const step of steps) {
        if (step === "add") await cluster.add("new", 1, { task });
        else await cluster.harness.respec("old", (spec) => ({ ...spec, stopped: step === "stop" }));
        await cluster.pass(1);
      }
      await cluster.pass(60);
      assert.deepEqual([...seen], ["old", "new"]);
    });

  for (const mode of ["true", "false"])
    it(`start after an init step that is a server too (Compose: ${mode})`, async () => {
      cluster = await RuleCluster.open(1, "wait");
      const seen = watchServers();
      const preStart = ["alpine", "pgautoupgrade"].map((image) => {
        cluster.fates[image] = { ends: { state: TaskState.COMPLETE, afterMs: 3_000 } };
        return make("ExtraContainer", { name: image, container: make("ContainerSpec", { image }) });
      });
      const spec = replicas(volume("rows"), { [COMPOSE_LABEL]: mode });
      await cluster.add("db", 1, { ...spec, task: { ...spec.task, preStart } });
      await cluster.pass(60);
      assert.deepEqual([seen.size, [...seen].at(-1)], [3, "db"]);
    });

  it("of two jobs run one after the other when both are released together", async () => {
    cluster = await RuleCluster.open(1, "wait");
    const seen = watchServers();
    const dependsOn = [{ serviceName: "first", condition: ServiceDependencyCondition.COMPLETED }];
    for (const name of ["a", "b"]) await addJob(name, dependsOn);
    await cluster.pass(3);
    await addJob("first");
    await cluster.pass(60);
    assert.deepEqual([...seen].toSorted(), ["a", "b", "first"]);
  });

  it("keep running while their update waits for another service's files, and follow the advice", async () => {
    cluster = await RuleCluster.open(1, "wait");
    await cluster.add("a", 1, server("a", "one"));
    await cluster.add("b", 1, server("b", "two"));
    const sources = (): readonly string[] =>
      ["a", "b"].flatMap((id) => cluster.running(id).flatMap(({ spec }) => volumeSources(spec)));
    await cluster.harness.respec("a", (spec) => ({ ...spec, ...server("a", "two") }));
    await cluster.harness.respec("b", (spec) => ({ ...spec, ...server("b", "one") }));
    await cluster.pass(60);
    assert.deepEqual(sources(), ["one", "two"]);
    assert.match(cluster.waiting("b")?.status?.err ?? "", /uses the same files/);
    for (const stopped of [true, false]) {
      await cluster.harness.respec("a", (spec) => ({ ...spec, stopped }));
      await cluster.pass(30);
    }
    assert.deepEqual(sources(), ["two", "one"]);
  });

  for (const [labels, doubled] of [
    [{}, 1],
    [{ [SHARES_DATA_LABEL]: "db" }, 2],
  ] as const)
    it(`have ${doubled} in a slot during a start-first update, with the labels ${JSON.stringify(labels)}`, async () => {
      cluster = await RuleCluster.open(1, "start-empty");
      const update = make("UpdateConfig", { order: UpdateConfigOrder.START_FIRST });
      await cluster.add("db", 1, { ...replicas(volume("rows"), labels), update });
      const seen = cluster.watch("db");
      await cluster.deploy("db", "postgres:17");
      await cluster.pass(30);
      assert.deepEqual([seen.doubled, cluster.images("db")], [doubled, ["postgres:17"]]);
      const { view } = cluster.harness.store;
      const notices = dataNotices(view, [{ service: cluster.harness.service("db") }]);
      assert.equal(notices.join().includes("in spite of start-first"), doubled === 1);
    });

  it("are forecast to run in place of the server that the same deployment removes", async () => {
    cluster = await RuleCluster.open(1, "wait");
    await cluster.add("db", 1, replicas(volume("rows")));
    const { task } = replicas(volume("rows"));
    const renamed = aService("new", { replicas: 1, spec: { task } });
    const waiting = async (...removed: string[]): Promise<number> => {
      const changes = new Map([["new", renamed], ...removed.map((id) => [id, null] as const)]);
      const modules = cluster.harness as unknown as ControlModules;
      return (await forecastTasks(modules, renamed, cluster.call.signal, changes)).waiting;
    };
    assert.deepEqual([await waiting(), await waiting("db")], [1, 0]);
  });

  it("all run if each has a node or a volume of its own", async () => {
    cluster = await RuleCluster.open(2, "wait");
    await cluster.add("db", 2, replicas(volume("rows")));
    assert.deepEqual(cluster.nodes("db").toSorted(), ["node1", "node2"]);
    const own = replicas(volume("own-{{.Task.Slot}}"));
    await cluster.add("own", 4, { task: own.task });
    assert.equal(cluster.running("own").length, 4);
  });

  for (const [how, fields, count] of [
    ["all run if a variable", { env: ["PGDATA=/pg/{{.Task.Slot}}"] }, 2],
    ["run one server if only an unexpanded argument", { args: ["-D", "/pg/{{.Task.Slot}}"] }, 1],
  ] as const)
    it(`${how} gives each a directory of its own`, async () => {
      cluster = await RuleCluster.open(1, "wait");
      const mounts = [{ ...volume("rows"), target: "/pg" }];
      const container = make("ContainerSpec", { image: "postgres", mounts, ...fields });
      await cluster.add("db", 2, { task: taskWith([], { container }) });
      assert.equal(cluster.running("db").length, count);
    });

  it("are placed without comparing each node with each server, unless some node reports a share", async () => {
    cluster = await RuleCluster.open(3, "wait");
    await cluster.add("db", 2, replicas(volume("rows")));
    const { store } = cluster.harness;
    const nodes = new NodeSet({ ...factsOf(store), sharesOn: () => assert.fail("compared") });
    for (const node of store.view.node.all())
      nodes.putNode(node, store.view.task.by("node", node.id));
    const check = databaseServerFilter.prepare({ ...cluster.running("db")[0]!, slot: 3 })!;
    assert.equal([...nodes.all()].filter(check).length, 1);
  });

  it("run one server on a volume that is a share by its record alone", async () => {
    cluster = await RuleCluster.open(2, "start-empty");
    await cluster.add("db", 1, replicas(volume("rows")));
    const [nodeId = ""] = cluster.nodes("db");
    const name = { runtime: "docker", name: "rows" };
    const copy = { ...name, id: copyId(nodeId, name), nodeId, isRemote: true, isPresent: true };
    await cluster.harness.store.update((tx) => tx.create("volumeCopy", make("VolumeCopy", copy)));
    await cluster.harness.respec(
      "db",
      (spec) => ({ ...spec, replicated: { replicas: 2 } }) as ServiceSpec,
    );
    await cluster.pass(10);
    assert.deepEqual(cluster.nodes("db"), [nodeId]);
    assert.match(cluster.waiting("db")?.status?.err ?? "", /same files on 2 nodes/);
  });

  it("do not meet on the node that is left", async () => {
    cluster = await RuleCluster.open(2, "start-empty");
    await cluster.add("db", 2, replicas(volume("rows")));
    await cluster.down("node2", "evicted");
    await cluster.pass(60);
    assert.equal(cluster.nodes("db").filter((id) => id === "node1").length, 1);
    assert.match(cluster.waiting("db")?.status?.err ?? "", /another database server/);
  });

  it("keep running where they have met already", async () => {
    cluster = await RuleCluster.open(1, "wait");
    await cluster.add("db", 2, replicas(volume("rows"), { [SHARES_DATA_LABEL]: "db" }));
    const before = cluster.running("db").map(({ id }) => id);
    await label({});
    await cluster.pass(60);
    assert.deepEqual([before.length, cluster.running("db").map(({ id }) => id)], [2, before]);
  });

  for (const mode of ["replicated", "global"] as const)
    it(`run one ${mode} server on a share that only the nodes report, also while its node is silent`, async () => {
      await openWithShare();
      const spec = replicas(bind("/mnt/db"));
      await cluster.add("db", 3, mode === "global" ? { ...spec, mode, global: {} } : spec);
      const [first = "", ...others] = cluster.nodes("db");
      assert.deepEqual([first !== "", others], [true, []]);
      const elsewhere = (): number => cluster.nodes("db").filter((id) => id !== first).length;
      await cluster.down(first);
      await cluster.pass(60);
      assert.equal(elsewhere(), 0);
      await cluster.down(first, "evicted");
      await cluster.pass(20);
      assert.equal(elsewhere(), 1);
    });

  for (const [what, labels, count] of [
    ["waits", {}, 1],
    ["runs already", { [SHARES_DATA_LABEL]: "db" }, 2],
  ] as const)
    it(`pause an update with the reason, and stop no server, while the second one ${what}`, async () => {
      cluster = await RuleCluster.open(1, "wait");
      await cluster.add("db", 2, replicas(volume("rows"), labels));
      await label({});
      const counts = new Set<number>();
      cluster.harness.store.onCommit(() => void counts.add(cluster.running("db").length));
      await cluster.deploy("db", "postgres:18");
      await cluster.pass(900);
      assert.deepEqual([...counts], [count]);
      assert.match(cluster.status("db")?.message ?? "", /^update paused .*another database server/);
    });

  it("of a global service wait until the nodes, which are asked, have reported the share", async () => {
    cluster = await RuleCluster.open(3, "wait");
    await cluster.report("/other", "empty", "empty", "empty");
    const global = { mode: "global", global: {} } as const;
    await cluster.add("agent", 3, { task: taskWith([bind("/srv/agent")]), ...global });
    await cluster.harness.add(
      aService("db", { spec: { ...replicas(bind("/mnt/db")), ...global } }),
    );
    await cluster.pass(1);
    assert.deepEqual(askedPaths(cluster.harness.store.view.service.all()), ["/mnt/db"]);
    await cluster.report("/mnt/db", "network", "network", "network");
    await cluster.pass(10);
    assert.equal(cluster.running("db").length, 1);
  });

  for (const [state, count] of [
    ["network", 1],
    ["filled", 3],
  ] as const)
    it(`run one server while the nodes' reports are late, and then ${count} on a directory that is ${state}`, async () => {
      cluster = await RuleCluster.open(3, "wait");
      await cluster.report("/other", "empty", "empty", "empty");
      const spec = { ...replicas(bind("/mnt/db")), mode: "global", global: {} } as const;
      await cluster.harness.add(aService("db", { spec }));
      await cluster.pass(60);
      assert.equal(cluster.running("db").length, 1);
      assert.match(cluster.waiting("db")?.status?.err ?? "", /not yet reported/);
      await cluster.report("/mnt/db", state, state, state);
      await cluster.pass(10);
      assert.equal(cluster.running("db").length, count);
    });

  for (const [state, count] of [
    ["network", 1],
    ["filled", 2],
  ] as const)
    it(`start none on a possible file server while the first server's node is late, and run ${count} once its directory is ${state}`, async () => {
      cluster = await RuleCluster.open(2, "wait");
      await cluster.report("/other", "empty", "empty");
      await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
      const spec = { ...replicas(bind("/mnt/db")), mode: "global", global: {} } as const;
      await cluster.harness.add(aService("db", { spec }));
      await cluster.pass(60);
      await cluster.report("/mnt/db", "filled");
      await cluster.harness.setAvailability("node1", NodeAvailability.ACTIVE);
      await cluster.pass(60);
      assert.deepEqual(cluster.nodes("db"), ["node2"]);
      await cluster.harness.changeNode("node2", (node) => {
        const isNetwork = state === "network";
        const sources = [{ path: "/mnt/db", state: BindSourceState.FILLED, isNetwork }];
        return { ...node, description: { ...node.description!, binds: { sources } } };
      });
      await cluster.pass(10);
      assert.equal(cluster.running("db").length, count);
    });

  it("keep the server when they are scaled to one", async () => {
    await openWithShare();
    await cluster.add("db", 3, replicas(bind("/mnt/db")));
    const before = cluster.running("db");
    await cluster.harness.respec(
      "db",
      (spec) => ({ ...spec, replicated: { replicas: 1 } }) as ServiceSpec,
    );
    await cluster.pass(10);
    assert.deepEqual([cluster.running("db"), cluster.waiting("db")], [before, undefined]);
  });
});
