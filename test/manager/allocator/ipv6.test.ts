import assert from "node:assert/strict";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import {
  aNetwork,
  aNewTask,
  anAbleNode,
  anAttachedTask,
  aServiceOn,
  AllocatorHarness,
} from "./harness.ts";

let harness: AllocatorHarness;
beforeEach(() => {
  harness = new AllocatorHarness();
});
afterEach(() => harness.stop());

const subnets = (...configs: readonly { subnet: string; reserved?: Record<string, string> }[]) => ({
  ipv6Enabled: true,
  ipam: make("IpamOptions", { configs: configs.map((config) => make("IpamConfig", config)) }),
});
const DUAL = subnets({ subnet: "10.5.0.0/24" }, { subnet: "fd00:5::/64" });

describe("allocator: IPv6", () => {
  it("is in a unique local subnet if the user names none, with a gateway", async () => {
    await harness.put("network", aNetwork("a", { ipv6Enabled: true }), aNetwork("b"));
    const [ipv4, ipv6, ...others] = harness.view.network.get("a")?.ipam?.configs ?? [];
    assert.equal(ipv4?.subnet, "10.0.0.0/24");
    const [, prefix] = /^(fd[\da-f]{2}:.*)::\/64$/.exec(ipv6?.subnet ?? "") ?? [];
    assert.equal(ipv6?.gateway, `${prefix}::1`);
    assert.deepEqual(others, []);
    assert.equal(harness.view.network.get("b")?.ipam?.configs.length, 1);
  });

  it("is assigned with each IPv4 address of tasks, services and nodes that support it", async () => {
    await harness.put("node", anAbleNode("new", { ipv6: true }), anAbleNode("old"));
    await harness.put("network", aNetwork("back", DUAL));
    const service = aServiceOn("web", ["back"]);
    await harness.put("service", service);
    const tasks = ["new", "old"].map((nodeId) => aNewTask(nodeId, service, { nodeId }));
    await harness.put("task", ...tasks);
    const [virtual] = harness.view.service.get("web")?.endpoint?.virtualIps ?? [];
    assert.deepEqual([virtual?.addr, virtual?.ipv6], ["10.5.0.2/24", "fd00:5::2/64"]);
    assert.deepEqual(harness.addressesOf("new"), ["10.5.0.3/24", "fd00:5::3/64"]);
    assert.deepEqual(harness.attachmentsOf("new"), { back: "10.5.0.5/24,fd00:5::5/64" });
    assert.deepEqual(harness.attachmentsOf("old"), { back: "10.5.0.6/24" });
  });

  it("is numbered across all IPv4 subnets, so adding a subnet changes no address", async () => {
    const small = [{ subnet: "10.5.0.0/29" }, { subnet: "fd00:5::/64" }];
    await harness.put("node", anAbleNode("n1", { ipv6: true }));
    await harness.put("network", aNetwork("back", subnets(...small)));
    const start = async (...ids: readonly string[]) => {
      await harness.put("task", ...ids.map((id) => anAttachedTask(id, "n1", "back")));
      return ids.map((id) => harness.addressesOf(id));
    };
    const earlier = [
      ["10.5.0.2/29", "fd00:5::2/64"],
      ["10.5.0.3/29", "fd00:5::3/64"],
    ];
    assert.deepEqual(await start("t1", "t2"), earlier);
    const node = harness.attachmentsOf("n1");
    await start("t3", "t4");
    const grown = subnets(...small, { subnet: "10.6.0.0/24" }, { subnet: "10.7.0.0/24" });
    await harness.change("network", "back", { spec: aNetwork("back", grown).spec });
    assert.deepEqual(
      ["t1", "t2"].map((id) => harness.addressesOf(id)),
      earlier,
    );
    assert.deepEqual(harness.attachmentsOf("n1"), node);
    assert.deepEqual(await start("t5"), [["10.6.0.2/24", "fd00:5::a/64"]]);
    const asked = { target: "back", addresses: ["fd00:5::10c"] };
    await harness.put("task", anAttachedTask("t6", "n1", asked));
    assert.deepEqual(harness.addressesOf("t6"), ["10.7.0.4/24", "fd00:5::10c/64"]);
  });

  it("can be requested, and skips addresses reserved by the user", async () => {
    const reserved = { printer: "fd00:5::2" };
    const kept = subnets({ subnet: "10.5.0.0/24" }, { subnet: "fd00:5::/64", reserved });
    await harness.put("node", anAbleNode("n1", { ipv6: true }));
    await harness.put("network", aNetwork("back", kept));
    const asking = (id: string, address: string) =>
      anAttachedTask(id, "n1", { target: "back", addresses: [address] });
    await harness.put("task", asking("t1", "fd00:5::63"), asking("t2", "fd00:5::2"));
    assert.deepEqual(harness.addressesOf("t1"), ["10.5.0.99/24", "fd00:5::63/64"]);
    assert.equal(harness.stateOf("t2"), TaskState.NEW);
    assert.match(harness.reasonOf("t2"), /fd00:5::2 of network back is reserved/);
  });

  it("is a lease: two objects cannot have one address", async () => {
    await harness.put("network", aNetwork("back", DUAL));
    const at = (...addresses: readonly string[]) => [
      make("NetworkAttachment", { networkId: "back", addresses }),
    ];
    const status = make("TaskStatus", { state: TaskState.RUNNING });
    const one = aNewTask("t1", null, { status, networks: at("10.5.0.7/24", "fd00:5::7/64") });
    const other = aNewTask("t2", null, { status, networks: at("10.5.0.8/24", "fd00:5::7/64") });
    await harness.put("task", one);
    await assert.rejects(harness.put("task", other), /fd00:5::7/);
  });

  it("is not assigned on a network created by a version without IPv6", async () => {
    const { spec } = aNetwork("back", DUAL);
    const ipam = DUAL.ipam;
    await harness.put("node", anAbleNode("n1", { ipv6: true }));
    await harness.put("network", make("Network", { id: "back", spec, ipam }));
    await harness.put("task", anAttachedTask("t1", "n1", "back"));
    assert.equal(harness.addressesOf("t1").length, 1);
    assert.doesNotMatch(harness.attachmentsOf("n1")["back"] ?? "", /:/);
  });
});
