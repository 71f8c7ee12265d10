import assert from "node:assert/strict";
import { nodeForRun } from "../../../manager/one-off/run-place.ts";
import { SCHEMAS } from "../../../manager/store/schema.ts";
import { Table } from "../../../manager/store/table.ts";
import { Tables, type StoreView } from "../../../manager/store/tables.ts";
import { dataOf } from "../../../manager/store/volume-lookup.ts";
import { leftBy, superseded, usedBy } from "../../../model/data/copy-state.ts";
import { copyId } from "../../../model/data/volume-copies.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type Service, type VolumeCopy } from "../../../proto/generated.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";

const DB = { service: "db", slot: 1 };
const VOLUME = { runtime: "docker", name: "data" };

function serviceWith(type: MountType, source: string, replicas = 1): Service {
  const mounts = [make("Mount", { type, source, target: "/data" })];
  const container = make("ContainerSpec", { mounts });
  return aService("db", {
    replicas,
    spec: { task: make("TaskSpec", { runtime: "container", container }) },
  });
}

function viewOf(objects: Partial<Record<keyof typeof SCHEMAS, readonly object[]>>): StoreView {
  const node = ["n1", "n2"].map((id) => aNode(id));
  const tables = Object.entries({ node, ...objects }).map(([kind, all]) => {
    const table = new Table<never>(kind as never, SCHEMAS[kind as never]);
    for (const object of all) table.add(object as never);
    return [kind, table];
  });
  return { ...new Tables().view, ...Object.fromEntries(tables) };
}

const on = (nodeId: string, fields: Partial<VolumeCopy> = {}) =>
  make("VolumeCopy", { ...VOLUME, id: copyId(nodeId, VOLUME), nodeId, isPresent: true, ...fields });

const ranOn = (service: Service, nodeId: string) =>
  aTask("t1", service, { nodeId, status: make("TaskStatus", { state: TaskState.RUNNING }) });

describe("the locator", () => {
  const db = serviceWith(MountType.VOLUME, "data");
  const own = (fields = {}) => usedBy(on("n1", fields), DB);
  const cases: [string, VolumeCopy[], [node: string | undefined, why: string, trust: string]][] = [
    ["no copy", [], [undefined, "none", "unchecked"]],
    ["a claimed copy and another", [own(), on("n2")], ["n1", "claim", "confirmed"]],
    ["one filled copy of that name", [on("n2")], ["n2", "name", "confirmed"]],
    ["two such copies", [on("n1"), on("n2")], [undefined, "none", "ambiguous"]],
    ["only a superseded copy", [superseded(own())], [undefined, "none", "unchecked"]],
    ["a deleted copy", [own({ isPresent: false, lostAtMs: 1 })], ["n1", "claim", "deleted"]],
    ["a copy that has gone back", [own({ hasGoneBack: true })], ["n1", "claim", "gone-back"]],
    ["an unconfirmed record", [own({ restoredVersion: 3 })], ["n1", "claim", "awaited"]],
    ["a claim on a removed node", [usedBy(on("gone"), DB)], ["gone", "claim", "confirmed"]],
  ];
  for (const [what, volumeCopy, expected] of cases)
    it(`answers for ${what}`, () => {
      const [one] = dataOf(viewOf({ service: [db], volumeCopy }), db, 1).volumes;
      assert.deepEqual([one?.copy?.nodeId, one?.why, one?.trust], expected);
    });

  it("lists the copy that a replica has left beside its own", () => {
    const volumeCopy = [own(), leftBy(on("n2"), DB)];
    const [one] = dataOf(viewOf({ service: [db], volumeCopy }), db, 1).volumes;
    assert.deepEqual([one?.copy?.nodeId, one?.left.map(({ nodeId }) => nodeId)], ["n1", ["n2"]]);
  });

  it("goes by the last task while the records lag, also if its node was removed", () => {
    for (const nodeId of ["n2", "gone"]) {
      const view = viewOf({ service: [db], volumeCopy: [own()], task: [ranOn(db, nodeId)] });
      const { volumes, lastNode } = dataOf(view, db, 1);
      assert.deepEqual([volumes[0]?.trust, lastNode.copy?.nodeId], ["lagging", nodeId]);
    }
  });

  describe("for replicas with directories of their own", () => {
    const files = serviceWith(MountType.BIND, "/srv/data", 2);
    const replicas = [
      make("ReplicaDirectory", { ...DB, nodeId: "n2" }),
      make("ReplicaDirectory", { ...DB, slot: 2, nodeId: "n1" }),
    ];
    const objects = {
      service: [files],
      directory: [make("Directory", { id: "/srv/data", replicas })],
    };

    it("goes by the directory's record only if the slot has no task", () => {
      const answers = [[], [ranOn(files, "n1")]]
        .map((task) => dataOf(viewOf({ ...objects, task }), files, 1).directories)
        .map(({ copy, why }) => [copy?.nodeId, why]);
      assert.deepEqual(answers, [
        ["n2", "record"],
        ["n1", "task"],
      ]);
    });

    it("sends a one-off command to the first replica's directory", () => {
      assert.equal(nodeForRun(files, viewOf(objects)), "n2");
    });
  });
});
