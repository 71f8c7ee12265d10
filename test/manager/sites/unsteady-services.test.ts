import assert from "node:assert/strict";
import { unsteadyFilesOf } from "../../../manager/sites/unsteady-services.ts";
import type { Route } from "../../../manager/sites/site-lookup.ts";
import type { StoreView } from "../../../manager/store/tables.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import { NodeState, TaskState, UpdateStatusState, type Service } from "../../../proto/generated.ts";
import { hostWith, routeTo } from "./real-caddy.ts";

const FILES = ["unsteady@127.0.0.1"];

/** The files for a service with one task. */
function filesFor(state: TaskState, service: Fields<Service> = {}, more: Partial<Route> = {}) {
  const status = make("TaskStatus", { state });
  const tasks = [make("Task", { desiredState: TaskState.RUNNING, status })];
  const node = make("Node", { status: make("NodeStatus", { state: NodeState.READY }) });
  const view = { task: { by: () => tasks }, node: { get: () => node } } as unknown as StoreView;
  const host = hostWith(routeTo(80, {}, { service: make("Service", service), ...more }));
  return unsteadyFilesOf(view, [host, host]);
}

describe("a service", () => {
  it("is steady only while it works", () => {
    assert.deepEqual(filesFor(TaskState.RUNNING), []);
    assert.deepEqual(filesFor(TaskState.FAILED), FILES);
  });

  it("is unsteady during an update or a hand-over", () => {
    const updateStatus = make("UpdateStatus", { state: UpdateStatusState.UPDATING });
    assert.deepEqual(filesFor(TaskState.RUNNING, { updateStatus }), FILES);
    const giver = { handover: make("Handover"), passage: make("Passage") };
    assert.deepEqual(filesFor(TaskState.RUNNING, {}, { giver }), FILES);
  });

  it("is unsteady while a site shows a page, although its task still serves", () => {
    const maintenance = make("SiteMaintenance");
    assert.deepEqual(filesFor(TaskState.RUNNING, {}, { maintenance }), FILES);
    const spec = make("ServiceSpec", { stopped: true });
    assert.deepEqual(filesFor(TaskState.RUNNING, { spec }), FILES);
  });
});
