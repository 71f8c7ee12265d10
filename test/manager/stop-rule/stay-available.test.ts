import assert from "node:assert/strict";
import { checkMinAvailable } from "../../../manager/control/validate/min-available.ts";
import type { DataModules } from "../../../manager/volumes/modules.ts";
import { mustBeHoldable } from "../../../manager/volumes/replicas.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  NodeAvailability,
  UpdateConfigOrder,
  UpdateStatusState,
  type ServiceSpec,
} from "../../../proto/generated.ts";
import { aService } from "../../fakes/objects.ts";
import { NFS, RuleCluster, taskWith, volume } from "./cluster.ts";

const STICKY = taskWith([volume("etcd-{{.Task.Slot}}")], {
  placement: make("Placement", { stickyVolumes: true, maxReplicas: 1 }),
});
const BELOW = "service db would have 1 available task, and needs 2 (skep.min-available)";

describe("the stop rule: stay available", () => {
  let cluster: RuleCluster;
  let nodes: readonly string[];
  afterEach(() => cluster.harness.stop());

  async function open(spec: Fields<ServiceSpec>, replicas = 3): Promise<void> {
    cluster = await RuleCluster.open(3);
    await cluster.add("db", replicas, spec);
    nodes = cluster.nodes("db");
  }
  const refusedDrain = (node: string) =>
    assert.rejects(cluster.drain(node), (error: Error) => error.message.includes(BELOW));

  for (const lost of [0, 1, 2])
    it(`counts the replica on a silent node against an update's parallelism (slot ${lost + 1})`, async () => {
      await open({ task: STICKY });
      await cluster.down(nodes[lost]!);
      const seen = cluster.watch("db");
      await cluster.harness.newImage("db", "v2");
      await cluster.pass(60);
      assert.equal(seen.fewest, 2);
      await cluster.up(nodes[lost]!);
      await cluster.pass(20);
      assert.deepEqual([seen.fewest, cluster.images("db")], [2, ["v2", "v2", "v2"]]);
    });

  it("does so for a replica that it has updated already, and pauses at its deadline with the cause", async () => {
    await open({ task: STICKY, update: make("UpdateConfig", { parallelism: 1, delayNs: 20e9 }) });
    await cluster.harness.newImage("db", "v2");
    await cluster.pass(10);
    await cluster.down(nodes[0]!);
    const seen = cluster.watch("db");
    await cluster.pass(640);
    assert.equal(seen.fewest, 2);
    assert.equal(cluster.status("db")?.state, UpdateStatusState.PAUSED);
    assert.match(
      cluster.status("db")?.message ?? "",
      new RegExp(`replica on node ${nodes[0]} is missing`),
    );
  });

  for (const minAvailable of [0, 2])
    for (const hasLostPower of [true, false])
      it(`gives a node that is back time to report on its task (limit ${minAvailable}, power lost: ${hasLostPower})`, async () => {
        await open({ task: STICKY, minAvailable });
        const [first, , absent] = cluster.running("db");
        await cluster.down(nodes[2]!);
        await cluster.harness.newImage("db", "v2");
        await cluster.pass(30);
        await cluster.up(nodes[2]!, cluster.harness.clock.now());
        await cluster.pass(2);
        assert.equal(cluster.running("db")[0]?.id, first?.id);
        const seen = cluster.watch("db");
        if (hasLostPower) await cluster.crash(absent!);
        await cluster.pass(30);
        assert.deepEqual([seen.fewest, cluster.images("db")], [2, ["v2", "v2", "v2"]]);
      });

  it("lets the limit overrule the parallelism", async () => {
    await open({ minAvailable: 2, update: make("UpdateConfig", { parallelism: 0 }) });
    const seen = cluster.watch("db");
    await cluster.harness.newImage("db", "v2");
    await cluster.pass(10);
    assert.deepEqual([seen.fewest, cluster.images("db")], [2, ["v2", "v2", "v2"]]);
  });

  it("refuses a second drain, also before the first is over, until it is forced", async () => {
    await open({ task: STICKY, minAvailable: 2 });
    await cluster.drain(nodes[0]!);
    await refusedDrain(nodes[1]!);
    await cluster.pass(5);
    await refusedDrain(nodes[1]!);
    const { services } = await cluster.api.whatIf({ down: [nodes[1]!] }, cluster.call);
    assert.equal(services[0]?.belowMinimum, BELOW);
    await cluster.drain(nodes[1]!, true);
    await cluster.pass(5);
    assert.deepEqual(cluster.nodes("db"), [nodes[2]]);
  });

  it("refuses a drain while a node is silent", async () => {
    await open({ task: STICKY, minAvailable: 2 });
    await cluster.down(nodes[0]!);
    await refusedDrain(nodes[1]!);
  });

  for (const [mode, spec] of Object.entries({
    replicated: { task: STICKY },
    global: { mode: "global", global: {} } as const,
  }))
    it(`holds the drain of a ${mode} service if a node fails at that moment, and says why`, async () => {
      await open({ ...spec, minAvailable: 2 });
      await cluster.down(nodes[0]!);
      await cluster.harness.setAvailability(nodes[1]!, NodeAvailability.DRAIN);
      await cluster.pass(3_600);
      const task = cluster.running("db").find(({ nodeId }) => nodeId === nodes[1]);
      assert.equal(await cluster.why(task!), `its turn to stop, because ${BELOW}`);
      await cluster.up(nodes[0]!);
      await cluster.pass(5);
      assert.deepEqual(cluster.nodes("db").toSorted(), [nodes[0]!, nodes[2]!].toSorted());
    });

  it("moves the replicas of drained nodes one after the other", async () => {
    await open({ task: taskWith([NFS]), minAvailable: 2 });
    const seen = cluster.watch("db");
    await cluster.drain(nodes[0]!);
    await cluster.drain(nodes[1]!);
    await cluster.pass(10);
    assert.deepEqual(
      [seen, cluster.nodes("db")],
      [{ doubled: 1, fewest: 2 }, Array(3).fill(nodes[2])],
    );
  });

  it("forecasts a reboot, in which replicas wait for their volumes instead of moving", async () => {
    cluster = await RuleCluster.open(2);
    await cluster.add("db", 3, { minAvailable: 2, task: taskWith([volume("db-{{.Task.Slot}}")]) });
    const crowded = cluster.nodes("db").toSorted()[1]!;
    const { services } = await cluster.api.whatIf({ down: [crowded] }, cluster.call);
    assert.match(services[0]?.belowMinimum ?? "", /db would have 1 available task/);
  });

  it("forecasts whether the replicas that serve elsewhere meet the limit", async () => {
    await open({ task: STICKY, minAvailable: 2 });
    const fate = async () => {
      const [db] = (await cluster.api.whatIf({ down: [nodes[0]!] }, cluster.call)).services;
      return [db?.untouched, db?.lost, db?.keepsMinimum];
    };
    assert.deepEqual(await fate(), [2, 1, true]);
    await cluster.down(nodes[1]!);
    assert.deepEqual(await fate(), [1, 1, false]);
  });

  it("names the limit to a backup of a replica whose update waits for it", async () => {
    await open({ task: STICKY, minAvailable: 2 });
    await cluster.down(nodes[2]!);
    await cluster.harness.newImage("db", "v2");
    await cluster.pass(10);
    const { store, clock } = cluster.harness;
    const task = cluster.running("db").find(({ stopsFirst }) => stopsFirst);
    assert.throws(() => mustBeHoldable({ store, clock } as unknown as DataModules, task!), {
      message: `db.${task?.slot} cannot be stopped: its replacement waits, because ${BELOW}. Next: swarm service ps db`,
    });
  });

  it("limits preemption", async () => {
    const resources = make("ResourceRequirements", {
      reservations: make("Resources", { memoryBytes: 5 * 2 ** 30 }),
    });
    await open({ task: taskWith([], { resources }), minAvailable: 2, preemptible: true });
    await cluster.add("urgent", 3, { task: taskWith([], { resources }), priority: 9 });
    await cluster.pass(20);
    assert.deepEqual([cluster.running("db").length, cluster.running("urgent").length], [2, 1]);
  });

  it("keeps the available replicas when the service is scaled down", async () => {
    await open({ task: STICKY, minAvailable: 1 });
    await cluster.down(nodes[0]!);
    await cluster.harness.respec("db", (spec) => ({
      ...spec,
      mode: "replicated",
      replicated: { replicas: 2 },
    }));
    await cluster.pass(3);
    assert.deepEqual(cluster.nodes("db"), nodes.slice(1));
  });

  it("shows in a plan that an update would wait", async () => {
    await open({ task: STICKY });
    await cluster.down(nodes[0]!);
    const spec = { ...cluster.harness.service("db").spec!, task: { ...STICKY, forceUpdate: 1 } };
    const request = make("PlanServiceRequest", { id: "db", spec });
    assert.deepEqual((await cluster.api.planService(request, cluster.call)).replacement, [
      "Each old task stops when its successor is prepared.",
      `The update would wait, because the replica on node ${nodes[0]} is missing.`,
    ]);
  });

  it("refuses a limit that the service could not keep", async () => {
    await open({});
    const check = (replicas: number, spec: Fields<ServiceSpec> = {}) =>
      checkMinAvailable(aService("db", { replicas, spec: { minAvailable: 2, ...spec } }).spec!);
    check(3);
    const update = make("UpdateConfig", { order: UpdateConfigOrder.START_FIRST });
    check(2, { update, rollback: update });
    assert.throws(() => check(2, { update }), /none could be stopped/);
    assert.throws(() => check(0), /needs 2 available .* would have 0 replicas/);
    assert.throws(() => check(3, { mode: "globalJob", globalJob: {} }), /not for jobs/);
  });
});
