import assert from "node:assert/strict";
import { isSwarmError } from "../../../lib/errors.ts";
import { SeededRandom } from "../../../lib/random.ts";
import { attach, ATTACH_MAX_MS, detach } from "../../../manager/dispatcher/attachments.ts";
import { Store } from "../../../manager/store/store.ts";
import type { Call } from "../../../proto/call.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState, type Task } from "../../../proto/generated.ts";
import { LocalRaft } from "../../fakes/local-raft.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { SimClock } from "../../fakes/sim-clock.ts";
import { storeUntil } from "../../fakes/store-until.ts";

const network = (id: string, attachable: boolean) =>
  make("Network", {
    id,
    spec: make("NetworkSpec", { annotations: make("Annotations", { name: id }), attachable }),
  });

function callFrom(nodeId: string, signal = new AbortController().signal): Call {
  return { signal, caller: { nodeId, role: "worker", clusterId: "c", addr: "" } };
}

describe("standalone containers on an overlay", () => {
  const clock = new SimClock();
  let store: Store;
  let modules: Parameters<typeof attach>[2];

  beforeEach(async () => {
    store = new Store({ clock, random: new SeededRandom("store") });
    store.attach(new LocalRaft(store));
    modules = { store, clock, random: new SeededRandom("attachments") };
    await store.update((tx) => {
      tx.create("node", aNode("n1"));
      tx.create("network", network("open", true));
      tx.create("network", network("closed", false));
      tx.create("task", aTask("t1", aService("web"), { nodeId: "n1" }));
    });
  });

  const request = (name: string, names: readonly string[] = ["db", "store"], address = "") =>
    make("AttachRequest", { network: name, names, address });
  const only = (): Task | undefined =>
    [...store.view.task.all()].find(({ spec }) => spec?.runtime === "attachment");
  /** Updates the task as allocator, scheduler and node would. */
  const become = (fields: Partial<Task>, state: TaskState, err = ""): Promise<void> =>
    store.update((tx) => {
      const task = only();
      assert.ok(task);
      tx.update("task", { ...task, ...fields, status: make("TaskStatus", { state, err }) });
    });

  it("are attached as tasks with their own names once the node is ready", async () => {
    const attached = attach(request("open", ["db", "store"], "10.0.1.9"), callFrom("n1"), modules);
    await storeUntil(store, () => only() !== undefined);
    const task = only();
    assert.equal(task?.nodeId, "n1");
    assert.equal(task.serviceId, "");
    assert.equal(task.annotations?.name, "db");
    assert.equal(task.desiredState, TaskState.RUNNING);
    const [config] = task.spec?.networks ?? [];
    assert.deepEqual(
      [config?.target, config?.aliases, config?.addresses],
      ["open", ["store"], ["10.0.1.9"]],
    );
    const networks = [make("NetworkAttachment", { networkId: "open", addresses: ["10.0.1.9/24"] })];
    await become({ networks }, TaskState.RUNNING);
    assert.deepEqual(await attached, {
      taskId: task.id,
      networkId: "open",
      networkName: "open",
      address: "10.0.1.9/24",
      ipv6: "",
      shared: false,
    });
    await assert.rejects(detach({ taskId: task.id }, callFrom("n2"), modules), /of this node/);
    await detach({ taskId: task.id }, callFrom("n1"), modules);
    assert.equal(only(), undefined);
    await detach({ taskId: task.id }, callFrom("n1"), modules);
  });

  it("share an address with a container on the same node where allowed", async () => {
    const first = attach(request("open"), callFrom("n1"), modules);
    await storeUntil(store, () => only() !== undefined);
    const addresses = ["10.0.1.9/24", "fd00::9/64"];
    const networks = [make("NetworkAttachment", { networkId: "open", addresses })];
    await become({ networks }, TaskState.RUNNING);
    const asked = (address: string, mayShare = true) => ({
      ...request("open", ["new"], address),
      mayShare,
    });
    for (const address of ["10.0.1.9", "FD00:0::9"])
      assert.deepEqual(await attach(asked(address), callFrom("n1"), modules), {
        ...(await first),
        shared: true,
      });
    const others = [
      attach(asked("10.0.1.9"), callFrom("n2"), modules),
      attach(asked("10.0.1.9", false), callFrom("n1"), modules),
      attach(asked(""), callFrom("n1"), modules),
    ].map((waiting) => assert.rejects(waiting, /waited 15 s/));
    await storeUntil(store, () => [...store.view.task.all()].length === 5);
    await clock.advance(ATTACH_MAX_MS);
    await Promise.all(others);
  });

  it("are refused with Docker's error if the network is not attachable", async () => {
    const refused = (name: string, code: "denied" | "not-found", text: string): Promise<void> =>
      assert.rejects(attach(request(name), callFrom("n1"), modules), (error) => {
        assert.ok(isSwarmError(error, code));
        assert.equal(error.message, text);
        return true;
      });
    await refused("closed", "denied", "network closed not manually attachable");
    await refused("none", "not-found", "network none not found");
    assert.equal(only(), undefined);
    await assert.rejects(
      detach({ taskId: "t1" }, callFrom("n1"), modules),
      /does not represent a container/,
    );
  });

  it("leave nothing behind when the node cannot be made ready, and say why", async () => {
    const failed = attach(request("open"), callFrom("n1"), modules);
    await storeUntil(store, () => only() !== undefined);
    await become({}, TaskState.REJECTED, "no room");
    await assert.rejects(failed, /no room/);
    assert.equal(only(), undefined);
    const late = attach(request("open"), callFrom("n1"), modules);
    await storeUntil(store, () => only() !== undefined);
    await become({}, TaskState.PENDING, "1 node not available for new tasks");
    const refused = assert.rejects(late, /not available for new tasks \(waited 15 s\)/);
    await clock.advance(ATTACH_MAX_MS);
    await refused;
    assert.equal(only(), undefined);
  });
});
