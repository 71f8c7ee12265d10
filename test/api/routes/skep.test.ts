import assert from "node:assert/strict";
import type { NodeLoss } from "../../../contract/api/skep-types.ts";
import { Departure, NodeState, TaskState } from "../../../proto/generated.ts";
import { make } from "../../../proto/codec.ts";
import { createTestCa } from "../../fakes/certificates.ts";
import type { Json } from "../../fakes/docker-api.ts";
import { aTask } from "../../fakes/objects.ts";
import { ControlHarness } from "../../manager/control/harness.ts";
import { sizedNode, sizedService } from "../../manager/scheduler/cases.ts";
import { Rig } from "../rig.ts";
import { assertRefusal } from "../../assert-error.ts";

describe("/skep/v1", () => {
  let rig: Rig;
  let harness: ControlHarness;
  beforeEach(async () => {
    harness = new ControlHarness();
    await harness.put("node", sizedNode("n1", 2, 4));
    const service = sizedService("web", { cpus: 3 });
    await harness.put("task", aTask("t1", service));
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    await harness.put("task", aTask("t2", sizedService("db", {}), { nodeId: "n1", status }));
    rig = await Rig.open({ control: () => harness.api });
    rig.node.activate();
  });
  afterEach(() => rig.close());

  it("says why a task waits, node by node", async () => {
    const change = "reserve no more than 2 of CPUs, for node n1";
    const lack = { Filter: "resources", What: "CPUs", Needed: "3", Available: "2", Change: change };
    assert.deepEqual((await rig.get("/skep/v1/tasks/t1/why?node=n1")).json(), {
      TaskID: "t1",
      NodeID: "",
      State: "pending",
      Message: "",
      Err: "",
      WaitsFor: "a node that suits it",
      SmallestChange: change,
      PortTroubles: [],
      Nodes: [{ NodeID: "n1", Hostname: "n1", ServiceTasks: 0, Tasks: 1, Lacks: [lack] }],
    });
    assert.equal((await rig.get("/skep/v1/tasks/t9/why")).status, 404);
    assert.equal((await rig.get("/skep/v1/tasks/t1/why?node=n9")).status, 404);
  });

  it("adds subnets to a network", async () => {
    const IPAM = { Config: [{ Subnet: "10.5.0.0/24" }] };
    await rig.post("/networks/create", { Name: "back", Driver: "overlay", IPAM });
    const path = "/skep/v1/networks/back/update";
    const grown = await rig.post(path, { AddSubnets: [{ Subnet: "10.6.0.0/24" }] });
    const subnets = [{ Subnet: "10.5.0.0/24" }, { Subnet: "10.6.0.0/24" }];
    assert.deepEqual((grown.json() as { IPAM: { Config: object[] } }).IPAM.Config, subnets);
    assert.equal((await rig.post(path, { AddSubnets: [{ Subnet: "10.6.0.0/25" }] })).status, 400);
    assert.equal((await rig.post(path, {})).status, 400);
  });

  it("reports the status of this host, the managers and the nodes", async () => {
    rig.node.replaced = ["/var/lib/skep/raft.replaced-1"];
    const Disk = { FreeBytes: 5e9, NeededBytes: 64e6, SyncTime: 2e6 };
    assert.deepEqual((await rig.get("/skep/v1/host")).json(), {
      StateDir: "/var/lib/skep",
      ReplacedStates: rig.node.replaced,
      LostAddresses: [],
      MissingDataTools: ["rsync"],
      PackageManager: "dnf",
      Disk,
    });
    const disk = await rig.node.disk();
    const report = make("ReportResponse", { version: "1.2.3", lastIndex: 7, leaderId: "m1", disk });
    const peer = { addr: "a:1", raftAddr: "a:2", isRaftOpen: true, isLearner: false };
    rig.node.answers = [
      {
        ...peer,
        nodeId: "m1",
        failure: "",
        told: { report, clockAheadMs: -1.5, clockErrorMs: 0.25 },
      },
      { ...peer, nodeId: "m2", isRaftOpen: false, failure: "no answer", told: null },
    ];
    const at = { Addr: "a:1", RaftAddr: "a:2" };
    assert.deepEqual((await rig.get("/skep/v1/managers")).json(), [
      {
        ...at,
        NodeID: "m1",
        RaftReachable: true,
        Report: {
          Version: "1.2.3",
          ClockAhead: -1.5e6,
          ClockError: 250_000,
          Term: 0,
          LastTerm: 0,
          LastIndex: 7,
          Commit: 0,
          LeaderID: "m1",
          ChangedAt: "0001-01-01T00:00:00Z",
          Disk,
        },
      },
      { ...at, NodeID: "m2", RaftReachable: false, Error: "no answer" },
    ]);
    assert.deepEqual((await rig.get("/skep/v1/nodes/times")).json(), [
      { ID: "n1", StateSince: "0001-01-01T00:00:00Z", Certificate: {} },
    ]);
  });

  it("reports a down node's announced shutdown, but not a restart", async () => {
    const status = make("NodeStatus", { state: NodeState.DOWN });
    for (const [id, departure] of [
      ["off", Departure.SHUTDOWN],
      ["late", Departure.RESTART],
    ] as const) {
      const description = make("NodeDescription", { departure });
      await harness.put("node", { ...sizedNode(id, 2, 4), status, description });
    }
    const times = (await rig.get("/skep/v1/nodes/times")).json() as readonly Json[];
    assert.deepEqual(
      times.filter((one) => one["Announced"]).map((one) => one["ID"]),
      ["off"],
    );
  });

  it("plans a recovery, and starts it on the most up-to-date manager", async () => {
    const report = make("ReportResponse", { lastTerm: 2, lastIndex: 7 });
    const at = { addr: "a:1", raftAddr: "a:2", isRaftOpen: true, isLearner: false };
    const told = { report, clockAheadMs: 0, clockErrorMs: 0 };
    rig.node.answers = ["m1", "m2", "m3"].map((nodeId) =>
      nodeId === "m1"
        ? { ...at, nodeId, failure: "", told }
        : { ...at, nodeId, failure: "no answer", told: null },
    );
    const { Managers, ...plan } = (await rig.get("/skep/v1/recovery")).json() as Json;
    assert.equal((Managers as readonly unknown[]).length, 3);
    assert.deepEqual(plan, { Needed: 2, Best: "m1", MayLackChanges: true });
    assert.equal((await rig.post("/skep/v1/recovery", { Best: "m1" })).status, 200);
    assert.deepEqual(rig.node.recovered, ["m1"]);
  });

  it("plans a service without creating it", async () => {
    const spec = { Name: "new", TaskTemplate: { ContainerSpec: { Image: "nginx" } } };
    const reply = await rig.post("/skep/v1/services/plan", spec);
    assert.deepEqual(reply.json(), {
      Placements: [{ NodeID: "n1", Hostname: "n1", Tasks: 1 }],
      Kept: 0,
      Replaced: 0,
      Removed: 0,
      Waiting: 0,
      Explanation: "",
    });
    assert.deepEqual((await rig.get("/services")).json(), []);
    assert.equal((await rig.post("/skep/v1/services/plan", { Name: "" })).status, 400);
    assert.equal((await rig.post("/skep/v1/services/plan?id=nothing", spec)).status, 404);
  });

  it("creates join tokens, lists them without their secrets, and revokes them", async () => {
    const rootCa = make("RootCa", { caCert: (await createTestCa()).root.certificate });
    await harness.put("cluster", make("Cluster", { id: "c1", rootCa }));
    const wish = { Name: "ci", Labels: { zone: "a" }, Role: "manager", UsesMax: 2, From: ["::1"] };
    const made = await rig.post("/skep/v1/join-tokens", { ...wish, Lifetime: 1e9 });
    assert.equal(made.status, 201);
    const { Token, ...shown } = made.json() as Record<string, unknown>;
    assert.match(String(Token), /^SWMTKN-1-/);
    const { ID, ExpiresAt } = shown;
    assert.match(String(ExpiresAt), /^20.*Z$/);
    assert.deepEqual((await rig.get("/skep/v1/join-tokens")).json(), [shown]);
    assert.deepEqual(
      [shown["Availability"], shown["Uses"], shown["From"]],
      ["active", 0, ["::1/128"]],
    );
    const path = `/skep/v1/join-tokens/${String(ID)}`;
    assert.equal((await rig.request("DELETE", path)).status, 204);
    assert.equal((await rig.request("DELETE", path)).status, 404);
    assert.equal((await rig.post("/skep/v1/join-tokens", { Role: "king" })).status, 400);
  });

  it("predicts the effect of losing nodes", async () => {
    const { Services } = (await rig.get("/skep/v1/nodes/what-if?down=n1")).json() as {
      readonly Services: readonly Record<string, unknown>[];
    };
    assert.deepEqual(Services, [
      {
        ServiceID: "db",
        Name: "db",
        Untouched: 0,
        Moved: 0,
        Lost: 1,
        Explanation: "no suitable node",
      },
    ]);
    assert.equal((await rig.get("/skep/v1/nodes/what-if")).status, 400);
    assert.equal((await rig.get("/skep/v1/nodes/what-if?down=n9")).status, 404);
  });

  it("includes the links between the nodes that remain without the leader", async () => {
    const names = ["m1", "m2", "m3"];
    for (const name of names) await harness.put("node", sizedNode(name, 2, 4));
    harness.members = names.map((nodeId, at) => {
      return { id: at + 1, nodeId, addr: "", controlAddr: "", learner: false, reachable: true };
    });
    const without = async (down: string, ofThird: object) => {
      rig.node.answers = names.map((nodeId) => {
        const report = make("ReportResponse", nodeId === "m3" ? ofThird : {});
        const told = { report, clockAheadMs: 0, clockErrorMs: 0 };
        const peer = { addr: `${nodeId}:2377`, raftAddr: "", isRaftOpen: true, isLearner: false };
        return { ...peer, nodeId, failure: "", told };
      });
      const loss = (await rig.get(`/skep/v1/nodes/what-if?down=${down}`)).json() as NodeLoss;
      return [loss.KeepsQuorum, loss.Unreached];
    };
    assert.deepEqual(await without("m1", {}), [true, undefined]);
    assert.deepEqual(await without("m1", { unreachableNodeIds: ["m2"] }), [false, undefined]);
    assert.deepEqual(await without("m2", { unconnectedNodeIds: ["n1"] }), [true, undefined]);
    assert.deepEqual(await without("m1", { unconnectedNodeIds: ["n1", "m1"] }), [
      true,
      [{ Hostname: "m3", Addr: "m3:2377", From: ["n1"] }],
    ]);
  });

  it("requests moves and reports their outcome", async () => {
    const service = sizedService("api", {});
    await harness.put("service", { ...service, id: "api" });
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    for (const slot of [1, 2])
      await harness.put("task", aTask(`a${slot}`, service, { slot, nodeId: "n1", status }));
    await harness.put("node", sizedNode("n2", 2, 4));
    const ask = async (body: object) =>
      (await rig.post("/skep/v1/services/rebalance", body)).json() as { readonly Moves: unknown[] };
    const dry = await ask({ Services: ["api"], DryRun: true });
    assert.equal(dry.Moves.length, 1);
    assert.deepEqual((await rig.get("/skep/v1/moves")).json(), { Moves: [] });
    assert.deepEqual((await ask({ MaxMoves: 1 })).Moves, [
      ...((await rig.get("/skep/v1/moves?services=api")).json() as { Moves: [] }).Moves,
    ]);
    const [move] = (
      (await rig.get("/skep/v1/moves")).json() as { Moves: Record<string, unknown>[] }
    ).Moves;
    const { FromHostname, ToNodeID, State } = move ?? {};
    assert.deepEqual([FromHostname, ToNodeID, State], ["n1", "n2", "waiting"]);
    assert.deepEqual((await ask({})).Moves, [], "a service on its way is left alone");
    const again = await rig.post("/skep/v1/services/rebalance", { Services: ["api"] });
    assertRefusal(again, 400, { reason: "busy", name: "api" });
    const tasks = (await rig.get("/tasks")).json() as { Labels: Record<string, string> }[];
    assert.deepEqual(
      tasks.flatMap(({ Labels }) => Labels["skep.move-to"] ?? []),
      ["n2"],
    );
    const refused = await rig.post("/skep/v1/services/rebalance", { Services: ["nothing"] });
    assert.equal(refused.status, 404);
  });
});
