import assert from "node:assert/strict";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  RestartPolicyCondition,
  ServiceDependencyCondition,
  TaskState,
  UpdateConfigFailureAction,
  UpdateServiceRequestRollback,
  UpdateStatusState,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { RuleCluster, taskWith } from "./cluster.ts";

const { HEALTHY, COMPLETED } = ServiceDependencyCondition;
const succeeds = (afterMs: number) => ({ ends: { state: TaskState.COMPLETE, afterMs } });
const FAILS = { ends: { state: TaskState.FAILED, afterMs: 5_000 } };
const ROLLS_BACK = make("UpdateConfig", {
  parallelism: 1,
  failureAction: UpdateConfigFailureAction.ROLLBACK,
});

describe("dependencies of a release", () => {
  let cluster: RuleCluster;
  let id: Record<string, string>;
  beforeEach(async () => {
    cluster = await RuleCluster.open(3);
    id = {};
  });
  afterEach(() => cluster.harness.stop());

  const imageTask = (image: string, more = {}) =>
    taskWith([], { container: make("ContainerSpec", { image }), ...more });

  /** Creates or updates a service through the control API. */
  async function deploy(name: string, fields: Fields<ServiceSpec>): Promise<void> {
    const annotations = make("Annotations", { name });
    const replicated = fields.mode ? {} : { mode: "replicated", replicated: { replicas: 2 } };
    const spec = make("ServiceSpec", {
      annotations,
      ...replicated,
      ...fields,
    } as Fields<ServiceSpec>);
    const { api, call, harness } = cluster;
    const [old] = harness.store.view.service.named(name);
    if (old)
      await api.updateService(
        make("UpdateServiceRequest", { id: old.id, version: old.meta?.version, spec }),
        call,
      );
    else
      id[name] = (
        await api.createService(make("CreateServiceRequest", { spec }), call)
      ).service!.id;
  }
  const images = (name: string) => cluster.images(id[name]!);
  const status = (name: string) => cluster.status(id[name]!);
  const crash = (name: string) => cluster.crash(cluster.running(id[name]!)[0]!);

  describe("with a migration job", () => {
    async function release(version: number): Promise<void> {
      const restart = make("RestartPolicy", { condition: RestartPolicyCondition.NONE });
      const replicatedJob = { maxConcurrent: 1, totalCompletions: 1 };
      const task = imageTask(`migrate${version}`, { restart });
      await deploy("migrate", { mode: "replicatedJob", replicatedJob, task });
      const dependsOn = [{ serviceName: "migrate", condition: COMPLETED }];
      await deploy("app", { task: imageTask(`app${version}`), dependsOn });
    }
    beforeEach(async () => {
      cluster.fates["migrate1"] = succeeds(1_000);
      await release(1);
      await cluster.pass(5);
    });

    it("serves the old release, and restarts its tasks, for as long as the job takes", async () => {
      cluster.fates["migrate2"] = succeeds(1_800_000);
      await release(2);
      await cluster.pass(5);
      await crash("app");
      await cluster.pass(1_700);
      assert.deepEqual(images("app"), ["app1", "app1"]);
      assert.equal(
        status("app")?.message,
        "update in progress, but held until service migrate has completed",
      );
      await cluster.pass(200);
      assert.deepEqual(
        [images("app"), status("app")?.message],
        [["app2", "app2"], "update completed"],
      );
    });

    it("keeps the old release after a failure, also through a crash, a drain and a rollback", async () => {
      cluster.fates["migrate2"] = FAILS;
      await release(2);
      await cluster.pass(10);
      assert.equal(status("app")?.message, "update paused because service migrate has failed");
      const seen = cluster.watch(id["app"]!);
      await crash("app");
      await cluster.pass(10);
      await cluster.drain(cluster.nodes(id["app"]!)[0]!);
      await cluster.pass(5);
      assert.deepEqual(images("app"), ["app1", "app1"]);
      const { meta, spec } = cluster.harness.service(id["app"]!);
      const back = {
        id: id["app"]!,
        version: meta?.version,
        spec,
        rollback: UpdateServiceRequestRollback.PREVIOUS,
      };
      await cluster.api.updateService(make("UpdateServiceRequest", back), cluster.call);
      await crash("app");
      await cluster.pass(10);
      assert.deepEqual([images("app"), seen.fewest], [["app1", "app1"], 1]);
    });

    it("starts the release that follows a failed one", async () => {
      cluster.fates["migrate2"] = FAILS;
      cluster.fates["migrate3"] = succeeds(1_000);
      await release(2);
      await cluster.pass(10);
      await release(3);
      await cluster.pass(10);
      assert.deepEqual(images("app"), ["app3", "app3"]);
    });
  });

  describe("on a service with an init step", () => {
    async function release(version: number, web: Fields<ServiceSpec> = {}): Promise<void> {
      const container = make("ContainerSpec", { image: `step${version}`, args: ["migrate"] });
      const preStart = [make("ExtraContainer", { name: "init-1", container })];
      await deploy("web", { task: imageTask(`web${version}`, { preStart }), ...web });
      const dependsOn = [{ serviceName: "web", condition: HEALTHY }];
      await deploy("worker", { task: imageTask(`worker${version}`), dependsOn });
    }
    beforeEach(async () => {
      cluster.fates["step1"] = succeeds(1_000);
      await release(1);
      await cluster.pass(10);
    });

    it("starts new code after the step", async () => {
      cluster.fates["step2"] = succeeds(30_000);
      await release(2);
      await cluster.pass(25);
      assert.deepEqual(images("worker"), ["worker1", "worker1"]);
      await cluster.pass(25);
      assert.deepEqual(images("worker"), ["worker2", "worker2"]);
    });

    for (const [what, web] of Object.entries({
      "is paused": {},
      "is rolled back": { update: ROLLS_BACK },
    }))
      it(`keeps the old code if the step fails and its service ${what}`, async () => {
        cluster.fates["step2"] = FAILS;
        await release(2, web);
        await cluster.pass(20);
        await crash("worker");
        await cluster.pass(10);
        assert.equal(status("worker")?.state, UpdateStatusState.PAUSED);
        assert.match(status("worker")?.message ?? "", /because service web /);
        assert.deepEqual(images("worker"), ["worker1", "worker1"]);
      });

    it("replaces a task while one task of the dependency serves, and not while none does", async () => {
      cluster.fates["web1"] = { stuckAt: TaskState.ASSIGNED };
      await crash("web");
      await crash("worker");
      await cluster.pass(10);
      assert.equal(images("worker").length, 2);
      await crash("web");
      await crash("worker");
      await cluster.pass(10);
      assert.equal(images("worker").length, 1);
    });
  });
});
