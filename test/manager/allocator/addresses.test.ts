import assert from "node:assert/strict";
import { Allocations } from "../../../manager/allocator/allocations.ts";
import { RECLAIM_PERIOD_MS } from "../../../manager/allocator/allocator.ts";
import { ATTACHMENT_IDLE_MS } from "../../../manager/allocator/node-attachments.ts";
import { make } from "../../../proto/codec.ts";
import { EndpointSpecMode, TaskState, type Task } from "../../../proto/generated.ts";
import {
  aNetwork,
  aNewTask,
  anAbleNode,
  anAttachedTask,
  aServiceOn,
  aSubnetwork,
  AllocatorHarness,
  meshed,
} from "./harness.ts";

let harness: AllocatorHarness;
beforeEach(async () => {
  harness = new AllocatorHarness();
  await harness.put("network", aNetwork("ingress", { ingress: true }), aNetwork("back"));
});
afterEach(() => harness.stop());

/** Creates a service with `tasks` new tasks on `networks`: `web.1`, `web.2` … */
async function serve(
  id: string,
  networks: readonly string[],
  { tasks = 1, ports = [] }: { readonly tasks?: number; readonly ports?: readonly number[] } = {},
): Promise<void> {
  const service = aServiceOn(id, networks, ports.length > 0 ? meshed(...ports) : null);
  await harness.put("service", service);
  await harness.put(
    "task",
    ...Array.from({ length: tasks }, (_, i) => aNewTask(`${id}.${i + 1}`, service)),
  );
}

describe("allocator: tasks", () => {
  it("get an address on each overlay before they are placed, on ingress first", async () => {
    await serve("web", ["back"], { ports: [8080] });
    assert.equal(harness.stateOf("web.1"), TaskState.PENDING);
    const task = harness.view.task.get("web.1");
    assert.deepEqual(
      task?.networks.map(({ networkId, addresses }) => [networkId, ...addresses]),
      [
        ["ingress", "10.0.0.3/24", "fd48:7a0a:9a39:38d::3/64"],
        ["back", "10.0.1.3/24"],
      ],
    );
    assert.equal(task?.endpoint?.ports[0]?.publishedPort, 8080);
  });

  it("keep their names on the network", async () => {
    const service = aServiceOn("web", [{ target: "back", aliases: ["www"] }]);
    await harness.put("service", service);
    await harness.put("task", aNewTask("t1", service));
    assert.deepEqual(harness.view.task.get("t1")?.networks[0]?.aliases, ["www"]);
  });

  it("get a requested address once it is free", async () => {
    const at = (address: string) => ({ target: "back", addresses: [address] });
    await harness.put("task", anAttachedTask("a", "n1", at("10.0.1.77")));
    await harness.put("task", anAttachedTask("b", "n1", at("10.0.1.77")));
    await harness.put("task", anAttachedTask("c", "n1", at("10.0.9.1")));
    assert.deepEqual(harness.addressesOf("a"), ["10.0.1.77/24"]);
    assert.equal(
      harness.reasonOf("b"),
      "address 10.0.1.77 of network back is in use by task a: remove it, or request another address",
    );
    assert.equal(
      harness.reasonOf("c"),
      "address 10.0.9.1 is not in 10.0.1.0/24 of network back: request another",
    );
    for (const reserved of ["10.0.1.0", "10.0.1.1", "10.0.1.255"]) {
      await harness.put("task", anAttachedTask(reserved, "n1", at(reserved)));
      assert.match(harness.reasonOf(reserved), /is reserved: request another$/);
    }
    await harness.end("a");
    assert.deepEqual(harness.addressesOf("b"), ["10.0.1.77/24"]);
    assert.deepEqual([harness.stateOf("b"), harness.reasonOf("b")], [TaskState.PENDING, ""]);
  });

  it("do not get addresses reserved by the user", async () => {
    const reserved = { printer: "10.5.0.2" };
    const configs = [make("IpamConfig", { subnet: "10.5.0.0/29", reserved })];
    await harness.put("network", aNetwork("n", { ipam: make("IpamOptions", { configs }) }));
    await serve("web", ["n"], { tasks: 2 });
    assert.deepEqual(harness.virtualIpsOf("web"), { n: "10.5.0.3/29" });
    assert.deepEqual(harness.addressesOf("web.1"), ["10.5.0.4/29"]);
  });

  it("wait with a reason when all addresses are taken, and continue when one is free", async () => {
    await harness.put("network", aSubnetwork("tiny", "10.5.0.0/29"));
    await serve("web", ["tiny"], { tasks: 6 });
    const ids = ["web.1", "web.2", "web.3", "web.4", "web.5", "web.6"];
    const states = (): readonly (TaskState | undefined)[] => ids.map((id) => harness.stateOf(id));
    const { NEW, PENDING } = TaskState;
    assert.deepEqual(states(), [PENDING, PENDING, PENDING, PENDING, NEW, NEW]);
    assert.equal(
      harness.reasonOf("web.5"),
      "no address left in 10.5.0.0/29 (5 of 5 in use): " +
        'scale down a service on network tiny, or add a subnet with "swarm network update --subnet-add CIDR tiny"',
    );
    await harness.end("web.2");
    assert.deepEqual(harness.addressesOf("web.5"), ["10.5.0.4/29"]);
    assert.equal(harness.reasonOf("web.5"), "");
    assert.equal(harness.stateOf("web.6"), NEW);
    await harness.remove("task", "web.1");
    assert.equal(harness.stateOf("web.6"), PENDING);
  });

  it("are not blocked by earlier waiting tasks that ended or need another network", async () => {
    await harness.put("network", aSubnetwork("one", "10.5.0.0/30"));
    await harness.put("network", aSubnetwork("other", "10.6.0.0/30"));
    const both = anAttachedTask("both", "", "one");
    const networks = ["one", "other"].map((target) => make("NetworkAttachmentConfig", { target }));
    for (const task of [
      anAttachedTask("a", "", "one"),
      anAttachedTask("b", "", "other"),
      anAttachedTask("ended", "", "one"),
      { ...both, spec: both.spec && { ...both.spec, networks } },
      anAttachedTask("last", "", "one"),
    ])
      await harness.put("task", task);
    await harness.change("task", "ended", { desiredState: TaskState.SHUTDOWN });
    assert.equal(harness.stateOf("last"), TaskState.NEW);
    await harness.end("a");
    assert.match(harness.reasonOf("both"), /^no address left in 10\.6\.0\.0\/30 /);
    assert.equal(harness.stateOf("last"), TaskState.PENDING);
  });

  it("do not reuse an address that was just released", async () => {
    await serve("web", ["back"]);
    await harness.end("web.1");
    await serve("api", ["back"]);
    assert.deepEqual(harness.addressesOf("web.1"), ["10.0.1.3/24"]);
    assert.deepEqual(harness.addressesOf("api.1"), ["10.0.1.5/24"]);
    await harness.end("api.1");
    await harness.changeLeader();
    await serve("app", ["back"]);
    assert.deepEqual(harness.addressesOf("app.1"), ["10.0.1.7/24"]);
  });

  it("hold no address if shut down before they were scheduled", async () => {
    await harness.put("network", aSubnetwork("tiny", "10.5.0.0/30"));
    await harness.put("task", anAttachedTask("a", "", "tiny"));
    await harness.put("task", anAttachedTask("b", "", "tiny"));
    await harness.change("task", "a", { desiredState: TaskState.SHUTDOWN });
    assert.deepEqual(harness.addressesOf("b"), harness.addressesOf("a"));
  });

  it("get addresses if left pending by a version without overlays", async () => {
    const service = aServiceOn("web", ["back"]);
    await harness.stop();
    await harness.put("service", service);
    const status = make("TaskStatus", { state: TaskState.PENDING });
    await harness.put("task", aNewTask("t1", service, { status }));
    await harness.changeLeader();
    await harness.settle();
    assert.equal(harness.addressesOf("t1").length, 1);
  });

  it("report the reason when their service is waiting", async () => {
    await serve("web", [], { ports: [8080] });
    const other = aServiceOn("other", [], meshed(...Array.from({ length: 2768 }, () => 0)));
    await harness.put("service", other);
    await serve("late", [], { ports: [0] });
    assert.match(harness.reasonOf("late.1"), /^no port left in 30000-32767: /);
    await harness.remove("service", "other");
    assert.equal(harness.stateOf("late.1"), TaskState.PENDING);
  });
});

describe("allocator: services", () => {
  it("get a virtual address on each overlay, and on ingress with a port", async () => {
    await serve("web", ["back"], { ports: [8080] });
    assert.deepEqual(harness.virtualIpsOf("web"), { ingress: "10.0.0.2/24", back: "10.0.1.2/24" });
  });

  it("get no virtual address in DNSRR mode, and release the one they had", async () => {
    await serve("web", ["back"]);
    const { spec } = harness.view.service.get("web")!;
    const endpoint = make("EndpointSpec", { mode: EndpointSpecMode.DNSRR });
    await harness.change("service", "web", { spec: spec && { ...spec, endpoint } });
    assert.deepEqual(harness.virtualIpsOf("web"), {});
    const request = make("NetworkAttachmentConfig", { target: "back", addresses: ["10.0.1.2"] });
    await harness.put("task", anAttachedTask("a", "n1", request));
    assert.deepEqual(harness.addressesOf("a"), ["10.0.1.2/24"]);
  });

  it("keep their address on networks they stay on, and release it on those they leave", async () => {
    await harness.put("network", aNetwork("front"));
    await serve("web", ["back", "front"]);
    const before = harness.virtualIpsOf("web");
    const moved = aServiceOn("web", ["front", "third"]);
    await harness.put("network", aNetwork("third"));
    await harness.change("service", "web", { spec: moved.spec });
    const after = harness.virtualIpsOf("web");
    assert.deepEqual(Object.keys(after), ["front", "third"]);
    assert.equal(after["front"], before["front"]);
    // Running tasks stay on the networks they were created with.
    assert.equal(harness.view.task.get("web.1")?.networks[0]?.networkId, "back");
    await harness.put("task", aNewTask("next", harness.view.service.get("web")!));
    const ids = harness.view.task.get("next")?.networks.map(({ networkId }) => networkId);
    assert.deepEqual(ids, ["front", "third"]);
  });

  it("get addresses if created by a version without overlays", async () => {
    await harness.stop();
    const service = aServiceOn("web", ["back"]);
    const spec = make("EndpointSpec");
    await harness.put("service", { ...service, endpoint: make("Endpoint", { spec }) });
    await harness.changeLeader();
    await harness.settle();
    assert.deepEqual(Object.keys(harness.virtualIpsOf("web")), ["back"]);
  });
});

describe("allocator: nodes", () => {
  const place = (taskId: string, nodeId: string): Promise<void> =>
    harness.change("task", taskId, {
      nodeId,
      status: make("TaskStatus", { state: TaskState.ASSIGNED }),
    } satisfies Partial<Task>);

  it("get an address on the networks of their tasks, and keep it for a while", async () => {
    await harness.put("node", anAbleNode("n1"), anAbleNode("n2"));
    await serve("web", ["back"]);
    assert.deepEqual(harness.attachmentsOf("n1"), {});
    await place("web.1", "n1");
    const attached = harness.attachmentsOf("n1");
    assert.deepEqual(Object.keys(attached), ["back"]);
    assert.deepEqual(harness.attachmentsOf("n2"), {});
    await harness.end("web.1");
    await harness.clock.advance(ATTACHMENT_IDLE_MS - 1_000);
    assert.deepEqual(harness.attachmentsOf("n1"), attached);
    await serve("api", ["back"]);
    await place("api.1", "n1");
    await harness.clock.advance(ATTACHMENT_IDLE_MS);
    assert.deepEqual(harness.attachmentsOf("n1"), attached);
    await harness.end("api.1");
    await harness.clock.advance(ATTACHMENT_IDLE_MS + 1_000);
    assert.deepEqual(harness.attachmentsOf("n1"), {});
  });

  it("join ingress, if able to, while a service publishes a port there", async () => {
    const unable = anAbleNode("n2", { overlays: false });
    await harness.put("node", anAbleNode("n1"), unable);
    assert.deepEqual(harness.attachmentsOf("n1"), {});
    await serve("web", [], { ports: [8080] });
    assert.deepEqual(Object.keys(harness.attachmentsOf("n1")), ["ingress"]);
    assert.deepEqual(harness.attachmentsOf("n2"), {});
    await harness.put("node", anAbleNode("n3"));
    assert.deepEqual(Object.keys(harness.attachmentsOf("n3")), ["ingress"]);
    await harness.end("web.1");
    await harness.remove("service", "web");
    await harness.clock.advance(ATTACHMENT_IDLE_MS + 1_000);
    assert.deepEqual(harness.attachmentsOf("n1"), {});
  });

  it("do not join ingress if its subnet conflicts with theirs, but stay once attached", async () => {
    const usedSubnets = [make("UsedSubnet", { subnet: "10.0.0.0/27", user: "eth0" })];
    const clashing = anAbleNode("n2", { usedSubnets });
    await harness.put("node", anAbleNode("n1"), clashing);
    await serve("web", [], { ports: [8080] });
    assert.deepEqual(Object.keys(harness.attachmentsOf("n1")), ["ingress"]);
    assert.deepEqual(harness.attachmentsOf("n2"), {});
    await harness.change("node", "n1", { description: clashing.description });
    assert.deepEqual(Object.keys(harness.attachmentsOf("n1")), ["ingress"]);
  });

  it("always get an address for a newly placed task, even when the network is full", async () => {
    await harness.put("node", ...["n1", "n2", "n3"].map((id) => anAbleNode(id)));
    await harness.put("network", aSubnetwork("tiny", "10.5.0.0/29"));
    await serve("web", ["tiny"], { tasks: 4 });
    assert.equal(
      harness.reasonOf("web.3"),
      "no address left in 10.5.0.0/29 (3 of 5 in use, 2 reserved for nodes that may need one): " +
        'scale down a service on network tiny, or add a subnet with "swarm network update --subnet-add CIDR tiny"',
    );
    await place("web.1", "n1");
    await place("web.2", "n2");
    for (const id of ["n1", "n2"])
      assert.deepEqual(Object.keys(harness.attachmentsOf(id)), ["tiny"]);
  });

  it("release their reserved address to a waiting task when they are removed", async () => {
    await harness.put("node", anAbleNode("n1"), anAbleNode("n2"));
    await harness.put("network", aSubnetwork("tiny", "10.5.0.0/29"));
    await serve("web", ["tiny"], { tasks: 3 });
    assert.equal(harness.stateOf("web.3"), TaskState.NEW);
    await place("web.1", "n1");
    await place("web.2", "n1");
    // One address is left, but the third task may need two: one for its node.
    assert.equal(harness.stateOf("web.3"), TaskState.NEW);
    await harness.remove("node", "n2");
    assert.equal(harness.stateOf("web.3"), TaskState.PENDING);
  });

  it("lose their address when the network is removed", async () => {
    await harness.put("node", anAbleNode("n1"));
    await harness.put("task", anAttachedTask("a", "n1", "back"));
    assert.deepEqual(Object.keys(harness.attachmentsOf("n1")), ["back"]);
    await harness.remove("network", "back");
    assert.deepEqual(harness.attachmentsOf("n1"), {});
  });
});

describe("allocator: the reclaim check", () => {
  it("frees only what no stored object holds", async () => {
    await serve("web", ["back"]);
    const allocations = Allocations.of(harness.view);
    for (const task of harness.view.task.all()) allocations.readTask(task);
    assert.deepEqual(allocations.reclaim(harness.view), []);
    const room = allocations.network("back")?.room ?? 0;
    const addresses = [{ networkId: "back", cidr: "10.0.1.77/24" }];
    const lost = { owner: "task/gone", kind: "task", nodeId: "", addresses } as const;
    allocations.put(lost);
    assert.equal(allocations.network("back")?.room, room - 1);
    assert.deepEqual(allocations.reclaim(harness.view), [lost]);
    assert.equal(allocations.network("back")?.room, room);
  });

  it("changes nothing in a consistent cluster", async () => {
    await harness.put("node", anAbleNode("n1"));
    await serve("web", ["back"], { ports: [8080] });
    const { version } = harness.store;
    await harness.clock.advance(2 * RECLAIM_PERIOD_MS);
    assert.equal(harness.store.version, version);
  });
});
