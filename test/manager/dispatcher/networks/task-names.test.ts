import assert from "node:assert/strict";
import { systemClock } from "../../../../lib/clock.ts";
import { SeededRandom } from "../../../../lib/random.ts";
import { itemOf, networkItem } from "../../../../manager/dispatcher/networks/overlay-items.ts";
import { Store } from "../../../../manager/store/store.ts";
import { make, type Fields } from "../../../../proto/codec.ts";
import {
  TaskState,
  type ContainerStatus,
  type OverlayTask,
  type Task,
} from "../../../../proto/generated.ts";
import { LocalRaft } from "../../../fakes/local-raft.ts";
import { anOverlay, anOverlayNode, anOverlayTask, on } from "../../../fakes/overlays.ts";

const CONTAINER_ID = "0123456789abcdef".repeat(4);
const SHORT_ID = "0123456789ab";

/** A task in slot 2 of `web` as the map of its overlay has it. */
async function mapped(fields: Fields<Task>): Promise<OverlayTask> {
  const store = new Store({ clock: systemClock, random: new SeededRandom("names") });
  store.attach(new LocalRaft(store));
  const networks = [on("front", "10.1.0.9", "alias")];
  await store.update((tx) => {
    tx.create("network", anOverlay("front", 1));
    tx.create("node", anOverlayNode("n1", []));
    tx.create("task", anOverlayTask("t1", "n1", networks, { slot: 2, ...fields }));
  });
  const found = itemOf("task", "t1", networkItem("front", store.view)!, store.view);
  assert.ok(found?.item === "task");
  return found.task;
}

const withHostName = (hostname: string): Task["spec"] =>
  make("TaskSpec", { runtime: "container", container: make("ContainerSpec", { hostname }) });
const running = (container: Fields<ContainerStatus>): Task["status"] =>
  make("TaskStatus", { state: TaskState.RUNNING, container: make("ContainerStatus", container) });

describe("the names of a task on a map", () => {
  const assigned = make("TaskStatus", { state: TaskState.ASSIGNED });

  it("include its host name from its assignment on, for containers and processes", async () => {
    const hostname = "{{.Service.Name}}-{{.Task.Slot}}-{{.Node.Hostname}}";
    const process = make("ProcessSpec", { hostname });
    for (const spec of [withHostName(hostname), make("TaskSpec", { runtime: "process", process })])
      assert.deepEqual((await mapped({ spec, status: assigned })).names, ["web.2.t1", "web-2-n1"]);
  });

  it("include the name that Compose gives the replica, in Compose mode only", async () => {
    const names = async (labels: Record<string, string>) =>
      (await mapped({ serviceAnnotations: { name: "shop_web", labels } })).names;
    const stack = { "com.docker.stack.namespace": "shop" };
    const compose = { "skep.compose": "true" };
    assert.deepEqual(await names({ ...stack, ...compose }), ["shop_web.2.t1", "shop-web-2"]);
    for (const labels of [stack, compose]) assert.deepEqual(await names(labels), ["shop_web.2.t1"]);
  });

  it("omit a host name whose template fails or expands too far", async () => {
    for (const hostname of ["{{.Task.Nothing}}", "{{", "{{.Task.Name}}".repeat(500)])
      assert.deepEqual((await mapped({ spec: withHostName(hostname) })).names, ["web.2.t1"]);
  });

  it("include its container's short id, but no other names reported by its node", async () => {
    const status = running({ containerId: CONTAINER_ID, names: ["db"], stopped: true });
    const { names, stopped, leaving } = await mapped({ status });
    assert.deepEqual([names, stopped, leaving], [["web.2.t1", SHORT_ID], false, false]);
    assert.equal((await mapped({ status, desiredState: TaskState.SHUTDOWN })).leaving, true);
  });

  it("follow a container that joined the network, which serves while it runs", async () => {
    const joined = {
      serviceId: "",
      annotations: make("Annotations", { name: "first" }),
      spec: make("TaskSpec", { runtime: "attachment", attachment: make("AttachmentSpec") }),
    };
    const older = await mapped({ ...joined, status: running({}) });
    assert.deepEqual([older.names, older.serves], [["first", "alias"], true]);
    const container = { containerId: CONTAINER_ID, names: ["second", "host"], stopped: true };
    const now = await mapped({ ...joined, status: running(container) });
    assert.deepEqual(now.names, ["second", "host", SHORT_ID]);
    assert.deepEqual([now.serves, now.stopped, now.containerId], [false, true, SHORT_ID]);
  });
});

describe("the name of a service that has left a network, but still has its address there", () => {
  it("is its id on the proxy's network, where another name could attract the requests for other services", async () => {
    const store = new Store({ clock: systemClock, random: new SeededRandom("names") });
    store.attach(new LocalRaft(store));
    const networkIds = ["sites", "front"];
    await store.update((tx) => {
      const virtualIps = networkIds.map((networkId, at) => {
        tx.create("network", anOverlay(networkId, at + 1));
        return make("VirtualIp", { networkId, addr: `10.${at + 1}.0.9/24` });
      });
      tx.create("proxy", make("Proxy", { id: "proxy", networkId: "sites" }));
      const spec = make("ServiceSpec", { annotations: make("Annotations", { name: "web" }) });
      const endpoint = make("Endpoint", { virtualIps });
      tx.create("service", make("Service", { id: "s1", spec, endpoint }));
    });
    const names = networkIds.map((networkId) => {
      const found = itemOf("service", "s1", networkItem(networkId, store.view)!, store.view);
      return found?.item === "service" && found.service.name;
    });
    assert.deepEqual(names, ["s1", "web"]);
  });
});
