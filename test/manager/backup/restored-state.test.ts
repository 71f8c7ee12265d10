import assert from "node:assert/strict";
import { originNode, restoreTables } from "../../../manager/state-backup/restored-state.ts";
import { Tables } from "../../../manager/store/tables.ts";
import { make } from "../../../proto/codec.ts";
import {
  DataOperationPhase as Phase,
  MountType,
  NodeRole,
  NodeState,
  TaskState,
  TokenPurpose,
} from "../../../proto/generated.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { errorWith } from "../../assert-error.ts";

const ORIGIN = {
  clusterId: "c1",
  takenAtMs: 1,
  nodeId: "n1",
  hostname: "one",
  managers: [],
  index: 42,
  isCurrent: true,
};

describe("the state of a restored cluster", () => {
  const certificate = make("Certificate", { cn: "n1", certificate: "new" });

  function tablesWith(states: Readonly<Record<string, TaskState>>): Tables {
    const tables = new Tables();
    const service = aService("web");
    tables.load("service", service);
    for (const id of ["n1", "n2"]) tables.load("node", aNode(id));
    for (const [id, state] of Object.entries(states)) {
      const nodeId = id.startsWith("other") ? "n2" : "n1";
      const status = make("TaskStatus", { state });
      tables.load("task", aTask(id, service, { nodeId, status }));
    }
    return tables;
  }

  it("starts at a much higher index, with the origin node as a newly certified manager", () => {
    const tables = tablesWith({});
    const index = restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    // The backup is 6 ms old. A later restore of it must not repeat the versions of this one.
    assert.equal(index, 1_000_000_048);
    const node = tables.view.node.get("n1");
    assert.deepEqual(node?.certificate, certificate);
    assert.deepEqual([node?.role, node?.spec?.desiredRole], [NodeRole.MANAGER, NodeRole.MANAGER]);
    assert.equal(node?.meta?.version?.index, index);
    assert.deepEqual(tables.view.node.get("n2"), aNode("n2"));
  });

  it("has no logins, sessions or invitations, which may have been revoked since", () => {
    const tables = tablesWith({});
    for (const [id, purpose] of Object.entries(TokenPurpose)) {
      const spec = make("AccessTokenSpec", { user: "ada", purpose });
      tables.load("accessToken", make("AccessToken", { id, spec, digest: id }));
    }
    restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    assert.deepEqual(
      [...tables.view.accessToken.all()].map(({ id }) => id),
      ["PROGRAM"],
    );
  });

  it("has no ready node if it comes from an off-site copy, even before a leader has looked", () => {
    const tables = tablesWith({});
    const states = () => [...tables.view.node.all()].map(({ status }) => status?.state);
    assert.deepEqual(states(), [NodeState.READY, NodeState.READY]);
    restoreTables(
      { origin: ORIGIN, tables },
      { certificate: { ...certificate, cn: "n3" }, timeMs: 7, offsite: make("OffsiteSpec") },
    );
    assert.deepEqual(states(), Array(3).fill(NodeState.UNKNOWN));
  });

  it("goes on with a start or a restart, but with no stop or removal", () => {
    const tables = tablesWith({});
    const actions = ["stop", "remove", "start", "restart"];
    for (const action of actions) {
      const intent = make("ServiceIntent", { action, phase: "waiting" });
      tables.load("service", { ...aService(action), intent });
    }
    restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    assert.deepEqual(
      actions.filter((id) => tables.view.service.resolve(id).intent),
      ["start", "restart"],
    );
  });

  it("does not repeat an operation on volumes that was under way", () => {
    const tables = tablesWith({});
    for (const phase of [Phase.WAITING, Phase.RUNNING, Phase.SUCCEEDED]) {
      const meta = aNode("n1").meta;
      tables.load("dataOperation", make("DataOperation", { id: `${phase}`, meta, phase }));
    }
    restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    assert.deepEqual(
      [...tables.view.dataOperation.all()].map(({ phase }) => phase),
      [Phase.FAILED, Phase.FAILED, Phase.SUCCEEDED],
    );
  });

  it("restarts only the tasks of the origin node", () => {
    const { ASSIGNED, RUNNING, STARTING, COMPLETE, PENDING } = TaskState;
    const states = {
      ran: RUNNING,
      began: STARTING,
      done: COMPLETE,
      waits: PENDING,
      other: RUNNING,
    };
    const tables = tablesWith(states);
    restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    const after = [...tables.view.task.all()].map(({ id, status }) => [id, status?.state]);
    assert.deepEqual(Object.fromEntries(after), { ...states, ran: ASSIGNED, began: ASSIGNED });
  });

  it("starts no task on a volume before its record is confirmed", () => {
    const tables = tablesWith({});
    const mounts = [make("Mount", { type: MountType.VOLUME, source: "data", target: "/data" })];
    const task = make("TaskSpec", {
      runtime: "container",
      container: make("ContainerSpec", { mounts }),
    });
    const db = aService("db", { replicas: 3, spec: { task } });
    tables.load("service", db);
    tables.load("volumeCopy", make("VolumeCopy", { id: "n1/docker/data", meta: db.meta }));
    const { READY, RUNNING, SHUTDOWN } = TaskState;
    for (const [slot, nodeId, state] of [
      [1, "n1", RUNNING],
      [2, "n2", READY],
      [3, "n2", RUNNING],
    ] as const)
      tables.load(
        "task",
        aTask(`t${slot}`, db, {
          slot,
          nodeId,
          desiredState: RUNNING,
          status: make("TaskStatus", { state }),
        }),
      );
    restoreTables({ origin: ORIGIN, tables }, { certificate, timeMs: 7 });
    const { view } = tables;
    assert.deepEqual(
      [...view.task.all()].map(({ desiredState }) => desiredState),
      [SHUTDOWN, SHUTDOWN, RUNNING],
    );
    assert.deepEqual(
      view.service.resolve("db").holds.map(({ slot, isReleased }) => [slot, isReleased]),
      [
        [1, true],
        [2, true],
      ],
    );
    assert.equal(view.volumeCopy.get("n1/docker/data")?.restoredVersion, ORIGIN.index);
  });

  it("needs the node that the backup was taken from", () => {
    const backup = { origin: { ...ORIGIN, nodeId: "gone" }, tables: tablesWith({}) };
    assert.throws(
      () => originNode(backup),
      errorWith({ code: "invalid", mentions: ["node gone"] }),
    );
  });
});
