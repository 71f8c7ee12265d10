import assert from "node:assert/strict";
import { SwarmError } from "../../../../lib/errors.ts";
import { replacedName } from "../../../../contract/local-volume.ts";
import { planMoves } from "../../../../manager/volumes/moves/move-survey.ts";
import { noteChoice } from "../../../../manager/volumes/records/choice.ts";
import { CopyDraft, type PlacedVolume } from "../../../../manager/volumes/records/copy-draft.ts";
import { handOver } from "../../../../manager/volumes/records/operation-records.ts";
import { NO_TEAM } from "../../../../model/data/volume-access.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  BindSourceState,
  MountType,
  NodeAvailability,
  TaskState,
  VolumeCopyState as State,
  VolumePolicy,
  VolumeWorkStep as Step,
  type Mount,
  type PlanMovesWork,
  type Service,
} from "../../../../proto/generated.ts";
import { aNode, aService, aTask } from "../../../fakes/objects.ts";
import { JOB_MS, MoveCluster } from "../move-fixture.ts";
import { allowEmptyStarts } from "../../../fakes/volume-policy.ts";
import { assertMentions, errorWith } from "../../../assert-error.ts";

const { signal } = new AbortController();
const KEPT = `node2/${replacedName("data", 0)}`;

function placed(nodeId: string): PlacedVolume {
  return { nodeId, volume: { runtime: "docker", name: "data" } };
}

function serviceOf(name: string, ...given: readonly (string | Fields<Mount>)[]): Service {
  const mounts = given.map((one) =>
    make("Mount", typeof one === "string" ? { type: MountType.VOLUME, source: one } : one),
  );
  const container = make("ContainerSpec", { image: "busybox", mounts });
  return aService(name, { spec: { task: make("TaskSpec", { runtime: "container", container }) } });
}

function jobOf(name: string, volume: string): Service {
  const service = serviceOf(name, volume);
  const replicatedJob = { maxConcurrent: 1, totalCompletions: 1 };
  const spec = make("ServiceSpec", { ...service.spec, mode: "replicatedJob", replicatedJob });
  return { ...service, spec, jobStatus: make("JobStatus", { jobIteration: { index: 0 } }) };
}

describe("a move", () => {
  let cluster: MoveCluster;
  beforeEach(async () => (cluster = await MoveCluster.open()));
  afterEach(() => cluster.stop());

  const pass = (ms = 1_000): Promise<void> => cluster.harness.clock.advance(ms);
  const homeOf = (name: string): string | undefined => cluster.harness.running(name)[0]?.nodeId;
  const stateOn = (node: string): State | undefined =>
    cluster.harness.store.view.volumeCopy.get(`${node}/docker/data`)?.state;

  /** Starts the services on node1, one after another. */
  async function start(...services: readonly Service[]): Promise<void> {
    await cluster.harness.setAvailability("node2", NodeAvailability.PAUSE);
    for (const service of services) {
      await cluster.harness.add(service);
      await pass();
    }
    await cluster.harness.setAvailability("node2", NodeAvailability.ACTIVE);
  }

  async function scale(name: string, replicas: number): Promise<void> {
    await cluster.harness.change(name, (service) => ({
      ...service,
      spec: make("ServiceSpec", { ...service.spec, mode: "replicated", replicated: { replicas } }),
    }));
    await pass();
  }

  async function setWaitPolicy(): Promise<void> {
    const spec = make("ClusterSpec", {
      annotations: make("Annotations", { name: "default" }),
      volumePolicy: VolumePolicy.WAIT,
    });
    await cluster.harness.store.update((tx) =>
      tx.create("cluster", make("Cluster", { id: "c1", spec })),
    );
  }

  function runAgain(name: string): Promise<void> {
    const jobStatus = make("JobStatus", { jobIteration: { index: 1 } });
    return cluster.harness.change(name, (service) => ({ ...service, jobStatus }));
  }

  function constrain(name: string, ...constraints: readonly string[]): Promise<void> {
    const placement = make("Placement", { constraints });
    return cluster.harness.change(name, (service) => ({
      ...service,
      spec: make("ServiceSpec", {
        ...service.spec,
        task: make("TaskSpec", { ...service.spec?.task, placement }),
      }),
    }));
  }

  /** Does something when a node has done `step` for the first time. */
  function once(step: Step, act: () => unknown): void {
    cluster.afterStep = (done) => {
      if (done !== step) return undefined;
      cluster.afterStep = () => {};
      return act();
    };
  }
  const fail = (): never => {
    throw new SwarmError("unavailable", "the connection is lost");
  };

  it("is refused below the service's minimum of available tasks, unless it is forced", async () => {
    const db = serviceOf("db", "data");
    await start({ ...db, spec: make("ServiceSpec", { ...db.spec, minAvailable: 1 }) });
    const move = { service: "db", node: "node2" };
    await assert.rejects(cluster.move(move), /db would have 0 available tasks.*--force/);
    assert.deepEqual(cluster.rows(), { "node1/data": "db" });
    await cluster.move(move, true);
    assert.equal(homeOf("db"), "node2");
    assertMentions(cluster.told.join("\n"), "--force", "service db", " 0 ");
  });

  it("tries a direct connection only once, and says why the data goes through the leader", async () => {
    await start(serviceOf("db", "data"));
    await cluster.move({ service: "db" });
    assert.deepEqual([homeOf("db"), cluster.grants], ["node2", 1]);
    assert.match(cluster.told.join(), /got no connection \(no network\)/);
  });

  it("includes services that share a volume, directly or indirectly", async () => {
    await start(serviceOf("db", "data"), serviceOf("both", "data", "logs"));
    await start(serviceOf("tail", "logs"), serviceOf("other", "own"));
    await cluster.move({ service: "db" });
    assert.deepEqual(["db", "both", "tail", "other"].map(homeOf), [
      "node2",
      "node2",
      "node2",
      "node1",
    ]);
    assert.match(cluster.rows()["node2/data"] ?? "", /^db,both,(db,both|both,db)$/);
    assert.match(cluster.rows()["node2/logs"] ?? "", /^both,tail,(tail,both|both,tail)$/);
    assert.deepEqual([stateOn("node1"), stateOn("node2")], [State.SUPERSEDED, State.CURRENT]);
  });

  it("waits for a running job, whose next run uses the new copy", async () => {
    await start(serviceOf("db", "data"), jobOf("nightly", "data"));
    await cluster.move({ service: "db" });
    assert.ok(cluster.told.includes("wait nightly.1"));
    assert.equal(cluster.harness.tasks("nightly")[0]?.status?.state, TaskState.COMPLETE);
    await runAgain("nightly");
    await pass();
    assert.equal(cluster.rows()["node2/data"], "db,nightly,db,nightly");
  });

  it("keeps a job that becomes due meanwhile from using the old copy", async () => {
    await start(serviceOf("db", "data"), jobOf("nightly", "data"));
    await pass(JOB_MS);
    once(Step.COMPARE, async () => {
      await runAgain("nightly");
      await new Promise<void>((resolve) => cluster.harness.clock.after(1_000, resolve));
    });
    await cluster.move({ service: "db" });
    await pass();
    assert.equal(cluster.rows()["node1/data"], "db,nightly");
    assert.match(cluster.rows()["node2/data"] ?? "", /^db,nightly,(db,nightly|nightly,db)$/);
  });

  it("is aborted if a task has used the old copy anyway", async () => {
    await start(serviceOf("db", "data"));
    const status = make("TaskStatus", { state: TaskState.COMPLETE });
    const late = aTask("late", serviceOf("late", "data"), {
      nodeId: "node1",
      status,
      serviceId: "",
    });
    once(Step.COMMIT, () => cluster.harness.store.update((tx) => tx.create("task", late)));
    await assert.rejects(
      cluster.move({ service: "db" }),
      errorWith({ reason: "changed-meanwhile", kind: "replica", name: "late.1" }),
    );
    await pass();
    assert.deepEqual([homeOf("db"), stateOn("node2")], ["node1", State.INCOMING]);
  });

  it("uses the volume's record for a service scaled to 0", async () => {
    await start(serviceOf("db", "data"));
    await scale("db", 0);
    await cluster.move({ service: "db" });
    assert.ok(cluster.told.includes("moved-stopped db.1"));
    await scale("db", 1);
    assert.deepEqual(cluster.rows(), { "node1/data": "db", "node2/data": "db,db" });
  });

  for (const [name, node, home] of [
    ["worker", "", "node2"],
    ["worker", "node1", "node1"],
    ["worker", "node2", "node2"],
    ["renamed", "", "node2"],
    ["renamed", "node1", "node1"],
  ] as const)
    it(`brings together the volumes that service ${name} finds on two nodes, on ${node || "the one that was used last"}`, async () => {
      const { harness } = cluster;
      await setWaitPolicy();
      await start(serviceOf("web", "data"), serviceOf("worker", "data", "index"));
      await harness.store.update((tx) => tx.remove("service", tx.view.service.resolve("worker")));
      await pass();
      await cluster.move({ service: "web" });
      await harness.add({ ...serviceOf(name, "data", "index"), id: "again" });
      await pass();
      assert.match(harness.tasks("again")[0]?.status?.err ?? "", /on different nodes/);
      await cluster.move({ service: name, node });
      await pass();
      assert.deepEqual([homeOf("web"), homeOf("again")], [home, home]);
      assert.equal(cluster.rows()[`${home}/index`], "worker,again");
      assert.match(cluster.rows()[`${home}/data`]!, /^web,worker,web,.*again/);
    });

  it("respects each service's current constraints", async () => {
    await start(serviceOf("db", "data"), serviceOf("web", "data"));
    await constrain("web", "node.hostname==node1");
    await assert.rejects(
      cluster.move({ service: "db" }),
      errorWith({ reason: "unsuitable-node", name: "web.1", mentions: ["db.1"] }),
    );
    await constrain("web");
    await cluster.move({ service: "db" });
    assert.equal(homeOf("web"), "node2");
  });

  it("says for each of several nodes why it cannot take the replica", async () => {
    await start(serviceOf("db", "data"));
    await cluster.harness.store.update((tx) => {
      const description = { ...tx.view.node.resolve("node2").description!, hostname: "node3" };
      tx.create("node", aNode("node3", { description }));
    });
    await constrain("db", "node.hostname!=node2");
    await cluster.harness.setAvailability("node3", NodeAvailability.PAUSE);
    await assert.rejects(
      cluster.move({ service: "db" }),
      /on node node2\. First drop the constraint.*\n.*on node node3\. First /,
    );
  });

  it("replaces its own old copy when moving back, without accumulating copies", async () => {
    await start(serviceOf("db", "data"));
    for (let moves = 0; moves < 3; moves++) await cluster.move({ service: "db" });
    assert.deepEqual(cluster.rows(), { "node1/data": "db,db,db", "node2/data": "db,db,db,db" });
  });

  it("keeps a newer copy that the user did not choose", async () => {
    await start(serviceOf("db", "data"));
    await cluster.move({ service: "db" });
    await scale("db", 0);
    await cluster.harness.store.update((tx) => {
      const draft = new CopyDraft(tx.view);
      noteChoice({ ...placed("node1"), replica: undefined, empty: false }, draft, () => "new");
      draft.write(tx);
    });
    await cluster.move({ service: "db" });
    assert.deepEqual(cluster.rows(), { "node1/data": "db", "node2/data": "db", [KEPT]: "db,db" });
  });

  it("keeps an old copy that may be newer than the backup from which the data was recovered", async () => {
    await start(serviceOf("db", "data"));
    await cluster.move({ service: "db" });
    await scale("db", 0);
    const node3 = { ...cluster.harness.store.view.node.resolve("node2"), id: "node3", meta: null };
    await cluster.harness.store.update((tx) => tx.create("node", node3));
    cluster.disks.set("node3/data", { rows: ["backup"] });
    await cluster.harness.store.update((tx) =>
      handOver(tx, placed("node2"), placed("node3"), 1, { isLeftBehind: true }),
    );
    await cluster.move({ service: "db", node: "node1" });
    assert.equal(cluster.rows()[KEPT.replace("node2", "node1")], "db");
  });

  it("replaces unrelated data only on request, and keeps a copy of it", async () => {
    await start(serviceOf("db", "data"));
    cluster.disks.set("node2/data", { rows: ["foreign"] });
    await assert.rejects(cluster.move({ service: "db", node: "node2" }), /--overwrite/);
    await cluster.move({ service: "db", overwrite: true });
    assert.deepEqual(cluster.rows(), {
      "node1/data": "db",
      "node2/data": "db,db",
      [KEPT]: "foreign",
    });
    assert.ok(cluster.told.includes(`replaced ${replacedName("data", 0)}`));
  });

  describe("over another team's data", () => {
    const teamOf = (id: string): string | undefined =>
      cluster.harness.store.view.volumeCopy.get(id)?.teamId;

    beforeEach(async () => {
      await start(serviceOf("db", "data"));
      cluster.disks.set("node2/data", { rows: ["foreign"] });
      await assert.rejects(cluster.move({ service: "db", node: "node2" }), /--overwrite/);
      await cluster.harness.store.update((tx) => {
        for (const [node, teamId] of Object.entries({ node1: "red", node2: "blue" }))
          tx.update("volumeCopy", { ...tx.view.volumeCopy.resolve(`${node}/docker/data`), teamId });
      });
    });

    it("leaves what it sets aside with that team", async () => {
      await cluster.move({ service: "db", node: "node2", overwrite: true });
      await pass();
      assert.equal(teamOf("node2/docker/data"), "red");
      assert.equal(teamOf(`node2/docker/${replacedName("data", 0)}`), "blue");
    });

    it("gives the target to neither team if it fails at the end", async () => {
      once(Step.COMMIT, fail);
      const move = cluster.move({ service: "db", node: "node2", overwrite: true });
      await assert.rejects(move, /connection is lost/);
      await pass();
      assert.equal(teamOf("node2/docker/data"), NO_TEAM);
    });
  });

  it("leaves no copy that looks current if it fails at the end, and can be repeated", async () => {
    await start(serviceOf("db", "data"));
    once(Step.COMMIT, fail);
    await assert.rejects(cluster.move({ service: "db" }), /connection is lost/);
    await pass();
    assert.deepEqual(
      [homeOf("db"), stateOn("node1"), stateOn("node2")],
      ["node1", State.CURRENT, State.INCOMING],
    );
    await cluster.move({ service: "db" });
    assert.deepEqual(cluster.rows(), { "node1/data": "db,db", "node2/data": "db,db,db" });
  });

  it("does not mistake unrelated data for its own after a failed attempt to replace it", async () => {
    await start(serviceOf("db", "data"));
    cluster.disks.set("node2/data", { rows: ["foreign"] });
    once(Step.COMMIT, () => {
      cluster.disks.delete(KEPT);
      cluster.disks.set("node2/data", { rows: ["foreign"] });
      fail();
    });
    await assert.rejects(cluster.move({ service: "db", overwrite: true }), /connection is lost/);
    await pass();
    await cluster.move({ service: "db" });
    assert.equal(cluster.rows()[KEPT], "foreign");
  });

  it("continues with warnings if the image cannot be sent ahead or there is a bind mount", async () => {
    await allowEmptyStarts(cluster.harness.store);
    await start(serviceOf("db", "data", { type: MountType.BIND, source: "/srv" }));
    cluster.sendAhead = fail;
    await cluster.move({ service: "db" });
    assert.equal(homeOf("db"), "node2");
    assert.match(
      cluster.told.join("\n"),
      /bind mount \/srv of db\.1 is not copied[^]*not sent ahead/,
    );
  });

  it("leaves a bind mount only on request under the policy wait", async () => {
    await setWaitPolicy();
    await start(serviceOf("db", "data", { type: MountType.BIND, source: "/srv" }));
    await assert.rejects(cluster.move({ service: "db" }), /bind mount \/srv .* add --leave-data/);
    assert.equal(homeOf("db"), "node1");
    await cluster.move({ service: "db", leaveData: true });
    assert.equal(homeOf("db"), "node2");
  });

  it("does not count a directory on a network file system as left behind", async () => {
    const binds = { sources: [{ path: "/srv", state: BindSourceState.FILLED, isNetwork: true }] };
    for (const id of ["node1", "node2"])
      await cluster.harness.changeNode(id, (node) => ({
        ...node,
        description: make("NodeDescription", { ...node.description, binds }),
      }));
    await start(serviceOf("db", "data", { type: MountType.BIND, source: "/srv" }));
    await cluster.move({ service: "db" });
    assert.equal(homeOf("db"), "node2");
    assert.doesNotMatch(cluster.told.join("\n"), /bind mount/);
  });

  it("lists non-empty anonymous volumes and device volumes, and leaves them only on request", async () => {
    cluster.disks.set("node1/disk", { rows: [], isLocal: false });
    await start(serviceOf("db", "data", "disk"));
    const taskId = cluster.harness.running("db")[0]?.id ?? "";
    cluster.disks.set(`node1/${"a".repeat(64)}`, { rows: ["key"], taskId, target: "/cache" });
    cluster.disks.set(`node1/${"b".repeat(64)}`, { rows: [], taskId, target: "/empty" });
    await assert.rejects(
      cluster.move({ service: "db" }),
      /volume disk of db\.1 has driver options[^;]*; the anonymous volume at \/cache [^;]*--leave-data/,
    );
    assert.deepEqual(cluster.told, []);
    await cluster.move({ service: "db", leaveData: true });
    assert.equal(cluster.rows()["node2/data"], "db,db");
    const left = cluster.harness.store.view.volumeCopy.get("node1/docker/disk");
    assert.equal(left?.state, State.LEFT_BEHIND);
  });

  it("is not blocked by a shared NFS volume that was created beforehand on both nodes", async () => {
    const nfs = { rows: [], isLocal: false, isRemote: true };
    cluster.disks.set("node1/nfs", nfs);
    await start(serviceOf("db", "data", "nfs"), serviceOf("web", "nfs"));
    await assert.rejects(cluster.move({ service: "db" }), /node node2 has no such volume/);
    cluster.disks.set("node2/nfs", nfs);
    await cluster.move({ service: "db" });
    assert.deepEqual(["db", "web"].map(homeOf), ["node2", "node1"]);
  });

  describe("of everything on a node", () => {
    async function plan(fields: Fields<PlanMovesWork> = {}): Promise<readonly string[]> {
      const request = make("PlanMovesWork", { node: "node1", ...fields });
      const { moves, left } = await planMoves(request, cluster.modules, signal);
      return [
        ...moves.map(
          ({ replicas }) =>
            `move ${replicas
              .map((one) => one.serviceName)
              .toSorted()
              .join()}`,
        ),
        ...left.map(({ kind, name, serviceName }) => `${kind} ${name} ${serviceName}`.trim()),
      ].toSorted();
    }

    it("lists in its plan everything that would stay behind", async () => {
      const wiki = serviceOf("wiki", { type: MountType.BIND, source: "/srv" });
      await start(serviceOf("db", "data"), jobOf("nightly", "data"), serviceOf("old", "archive"));
      await start(wiki, serviceOf("pinned", "pin"), serviceOf("stateless"));
      await scale("old", 0);
      await constrain("pinned", "node.hostname==node1");
      cluster.disks.set("node1/stray", { rows: ["row"] });
      cluster.disks.set("node1/blank", { rows: [] });
      const stays = ["bind /srv wiki", "blocked pin pinned", "unused stray"];
      assert.deepEqual(await plan(), [...stays, "move db,nightly", "move old"].toSorted());
      await cluster.move({ service: "db" });
      await cluster.move({ service: "old" });
      assert.deepEqual(await plan(), stays);
    });

    it("takes along the volume of a stopped service, and leaves its bind mount only on request", async () => {
      await start(
        serviceOf("db", "data"),
        serviceOf("wiki", { type: MountType.BIND, source: "/srv" }),
      );
      const { store } = cluster.harness;
      await store.update((tx) => {
        for (const one of ["db", "wiki"].map((id) => tx.view.service.resolve(id)))
          tx.update("service", { ...one, spec: { ...one.spec!, stopped: true } });
      });
      await pass(10_000);
      assert.deepEqual(
        ["db", "wiki"].map((id) => store.view.task.by("running", id).size),
        [0, 0],
      );
      assert.deepEqual(await plan(), ["bind /srv wiki", "move db"]);
      await cluster.move({ service: "db" });
      assert.equal(cluster.rows()["node2/data"], "db");
    });

    it("names the service that mounts the name of an unused volume", async () => {
      await start(serviceOf("db", "data-{{.Task.Slot}}"));
      cluster.disks.set("node1/data-2", { rows: ["row"] });
      assert.deepEqual(await plan(), ["move db", "unused data-2 db"]);
    });

    it("takes along the services of a stack that keeps to one machine", async () => {
      const tied = (service: Service): Service => {
        const labels = { "com.docker.stack.namespace": "home", "skep.compose": "true" };
        const affinities = [make("Affinity", { serviceLabel: "com.docker.stack.namespace=home" })];
        const { annotations, task } = service.spec!;
        const spec = make("ServiceSpec", {
          ...service.spec,
          annotations: { ...annotations!, labels },
          task: { ...task!, placement: make("Placement", { affinities }) },
        });
        return { ...service, spec };
      };
      await start(tied(serviceOf("db", "data")), tied(serviceOf("hub")), serviceOf("stateless"));
      await pass(10_000);
      assert.deepEqual(await plan(), ["move db,hub"]);
      await cluster.move({ service: "db" });
      assert.deepEqual(["db", "hub"].map(homeOf), ["node2", "node2"]);
      await cluster.harness.store.update((tx) =>
        tx.remove("service", tx.view.service.resolve("db")),
      );
      await cluster.harness.setAvailability("node1", NodeAvailability.PAUSE);
      assert.deepEqual(await plan({ node: "node2" }), [
        "unused data",
        "waits-for-machine hub.1 hub",
      ]);
    });

    it("is not part of a plain drain, whose plan lists the replicas that lose their volumes", async () => {
      await start(serviceOf("db", "data"), serviceOf("stateless"));
      assert.deepEqual(await plan({ withoutData: true }), ["waits data db"]);
      await allowEmptyStarts(cluster.harness.store);
      assert.deepEqual(await plan({ withoutData: true }), ["starts-empty data db"]);
    });
  });
});
