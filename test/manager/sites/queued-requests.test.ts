import assert from "node:assert/strict";
import { queueFilesOf } from "../../../manager/sites/queued-requests.ts";
import type { StoreView } from "../../../manager/store/tables.ts";
import { make } from "../../../proto/codec.ts";
import {
  NodeState,
  TaskState,
  UpdateConfigOrder,
  UpdateStatusState,
} from "../../../proto/generated.ts";

const { RUNNING, STARTING, FAILED } = TaskState;

/** The files for a service with one task in each of these states. */
function filesFor(
  states: readonly TaskState[],
  update?: UpdateStatusState,
  order: UpdateConfigOrder = UpdateConfigOrder.STOP_FIRST,
  rollbackOrder: UpdateConfigOrder = order,
): readonly string[] {
  const service = make("Service", {
    spec: make("ServiceSpec", {
      update: make("UpdateConfig", { order }),
      rollback: make("UpdateConfig", { order: rollbackOrder }),
    }),
    updateStatus: update === undefined ? null : make("UpdateStatus", { state: update }),
  });
  const tasks = states.map((state) =>
    make("Task", { desiredState: RUNNING, status: make("TaskStatus", { state }) }),
  );
  const node = make("Node", { status: make("NodeStatus", { state: NodeState.READY }) });
  const view = { task: { by: () => tasks }, node: { get: () => node } } as unknown as StoreView;
  const routes = [{ name: "a.test", path: "", port: 80, address: "10.0.0.2", service }];
  const host = { name: "a.test", routes, certificate: undefined, isOwn: false, digest: "" };
  return queueFilesOf(view, [host, host]);
}

describe("the requests for a service", () => {
  it("are queued before and during the gap of an update or a rollback", () => {
    assert.deepEqual(filesFor([RUNNING]), ["hold@10.0.0.2"]);
    for (const state of [UpdateStatusState.UPDATING, UpdateStatusState.ROLLBACK_STARTED])
      assert.deepEqual(filesFor([STARTING], state), ["hold@10.0.0.2"]);
  });

  it("are queued before a rollback that stops first, although updates start first", () => {
    const { START_FIRST, STOP_FIRST } = UpdateConfigOrder;
    assert.deepEqual(filesFor([RUNNING], undefined, START_FIRST, STOP_FIRST), ["hold@10.0.0.2"]);
  });

  it("are not queued if it is stopped or broken", () => {
    assert.deepEqual(filesFor([]), []);
    assert.deepEqual(filesFor([FAILED, STARTING], UpdateStatusState.COMPLETED), []);
    assert.deepEqual(filesFor([FAILED], UpdateStatusState.PAUSED), []);
  });

  it("are not queued if its updates have no gap", () => {
    const { START_FIRST } = UpdateConfigOrder;
    assert.deepEqual(filesFor([RUNNING], UpdateStatusState.UPDATING, START_FIRST), []);
  });
});
