import assert from "node:assert/strict";
import { VXLAN_IDS } from "../../../manager/store/schema.ts";
import { make } from "../../../proto/codec.ts";
import { TaskState } from "../../../proto/generated.ts";
import { aNode } from "../../fakes/objects.ts";
import {
  aNetwork,
  aNewTask,
  anAbleNode,
  AllocatorHarness,
  aServiceOn,
  aSubnetwork,
} from "./harness.ts";

describe("allocator: networks", () => {
  let harness: AllocatorHarness;
  beforeEach(() => {
    harness = new AllocatorHarness();
  });
  afterEach(() => harness.stop());

  const subnetsOf = (id: string): readonly string[] =>
    (harness.view.network.get(id)?.ipam?.configs ?? []).map(({ subnet }) => subnet);
  const vxlanOf = (id: string) => harness.view.network.get(id)?.driverState?.options[VXLAN_IDS];
  const pools = (...defaultAddressPool: readonly string[]) =>
    harness.put("cluster", make("Cluster", { id: "c", defaultAddressPool, subnetSize: 28 }));
  const on = (name: string) => aNetwork(name, { driver: make("Driver", { name }) });

  it("get a subnet, a gateway and a VXLAN id each", async () => {
    await harness.put("network", aNetwork("ingress", { ingress: true }), aNetwork("back"));
    const { ipam, driverState } = harness.view.network.get("ingress")!;
    const [config] = ipam?.configs ?? [];
    assert.deepEqual([config?.subnet, config?.gateway], ["10.0.0.0/24", "10.0.0.1"]);
    assert.equal(driverState?.name, "overlay");
    assert.deepEqual(["ingress", "back"].map(vxlanOf), ["4096", "4097"]);
    assert.deepEqual(subnetsOf("back"), ["10.0.1.0/24"]);
  });

  it("get unique VXLAN ids if an earlier version stored invalid ones", async () => {
    const asking = (name: string, ids: string) => {
      const driver = make("Driver", { name: "overlay", options: { [VXLAN_IDS]: ids } });
      return aNetwork(name, { driver });
    };
    await harness.put("network", asking("a", "mine"), asking("b", "0,-1,1.5"), asking("c", "7,7"));
    assert.deepEqual(["a", "b", "c"].map(vxlanOf), ["4096", "4097", "7"]);
  });

  it("get no allocation if their driver is node-local", async () => {
    await harness.put("network", ...["host", "bridge", "macvlan", "ipvlan"].map(on), on("overlay"));
    for (const id of ["host", "bridge", "macvlan", "ipvlan"]) {
      const { ipam, driverState } = harness.view.network.get(id)!;
      assert.deepEqual([ipam, driverState], [null, null]);
    }
    assert.deepEqual(subnetsOf("overlay"), ["10.0.0.0/24"]);
  });

  it("get the requested values, and free ones for the rest", async () => {
    const configs = [
      make("IpamConfig", {
        subnet: "10.9.0.0/16",
        range: "10.9.3.0/24",
        reserved: { printer: "10.9.0.1" },
      }),
      make("IpamConfig", { subnet: "10.8.0.0/24", gateway: "10.8.0.9" }),
      make("IpamConfig", { subnet: "fd00:1::/64" }),
    ];
    const ipam = make("IpamOptions", { configs });
    const options = { [VXLAN_IDS]: "5000", "com.docker.network.driver.mtu": "1400" };
    const driver = make("Driver", { name: "overlay", options });
    await harness.put("network", aNetwork("back", { ipam, driver }));
    const { ipam: given, driverState } = harness.view.network.get("back")!;
    assert.deepEqual(
      given?.configs.map(({ subnet, range, gateway }) => [subnet, range, gateway]),
      [
        ["10.9.0.0/16", "10.9.3.0/24", "10.9.0.2"],
        ["10.8.0.0/24", "", "10.8.0.9"],
        ["fd00:1::/64", "", ""],
      ],
    );
    assert.equal(vxlanOf("back"), "5000,4096");
    assert.equal(driverState?.options["com.docker.network.driver.mtu"], "1400");
  });

  it("get an IPv4 subnet if only an IPv6 subnet is specified", async () => {
    await harness.put("network", aSubnetwork("six", "fd00:1::/64"));
    assert.deepEqual(subnetsOf("six"), ["10.0.0.0/24", "fd00:1::/64"]);
  });

  it("avoid the nodes' subnets within the cluster's address pools", async () => {
    const usedSubnets = [make("UsedSubnet", { subnet: "10.7.0.0/27", user: "eth0" })];
    await pools("10.7.0.0/26");
    await harness.put("node", anAbleNode("n1", { usedSubnets }));
    await harness.put("network", ...["a", "b", "c"].map((id) => aNetwork(id)));
    assert.deepEqual(["a", "b", "c"].map(subnetsOf), [["10.7.0.32/28"], ["10.7.0.48/28"], []]);
    const service = aServiceOn("web", ["c"]);
    await harness.put("service", service);
    await harness.put("task", aNewTask("t1", service));
    assert.equal(
      harness.reasonOf("t1"),
      "no subnet left for network c in 10.7.0.0/26 (eth0 on node n1 has 10.7.0.0/27): " +
        "remove unused networks, or create it with --subnet",
    );
    await harness.remove("network", "a");
    assert.deepEqual(subnetsOf("c"), ["10.7.0.32/28"]);
    assert.equal(harness.stateOf("t1"), TaskState.PENDING);
    assert.deepEqual(harness.addressesOf("t1"), ["10.7.0.35/28"]);
  });

  it("use another pool when a node's network covers the whole first pool", async () => {
    const usedSubnets = [make("UsedSubnet", { subnet: "10.0.0.0/8", user: "eth0" })];
    await harness.put("node", anAbleNode("n1", { usedSubnets }));
    await harness.put("network", aNetwork("back"));
    assert.deepEqual(subnetsOf("back"), ["172.16.0.0/24"]);
  });

  it("wait for the first node to report its subnets in a new or just upgraded cluster", async () => {
    const described = anAbleNode("n1", {
      usedSubnets: [make("UsedSubnet", { subnet: "10.0.0.0/16", user: "eth0" })],
    });
    await harness.put("node", { ...described, description: null });
    await harness.put("network", aNetwork("ingress", { ingress: true }));
    assert.deepEqual(subnetsOf("ingress"), []);
    await harness.change("node", "n1", { description: aNode("n1").description });
    assert.deepEqual(subnetsOf("ingress"), []);
    await harness.change("node", "n1", { description: described.description });
    assert.deepEqual(subnetsOf("ingress"), ["10.1.0.0/24", "fd48:7a0a:9a39:38d::/64"]);
  });

  it("do not reuse a removed network's subnet while tasks run on it", async () => {
    await harness.put("network", aNetwork("old"));
    const service = aServiceOn("web", ["old"]);
    await harness.put("service", service);
    await harness.put("task", aNewTask("t1", service));
    await harness.remove("service", "web");
    await harness.remove("network", "old");
    for (const id of ["next", "after"]) {
      await harness.put("network", aNetwork(id));
      await harness.changeLeader();
    }
    assert.deepEqual(["next", "after"].map(subnetsOf), [["10.0.1.0/24"], ["10.0.2.0/24"]]);
    assert.notEqual(vxlanOf("next"), "4096");
    await harness.end("t1");
    await harness.put("network", aNetwork("last"));
    assert.deepEqual(subnetsOf("last"), ["10.0.0.0/24"]);
  });

  it("give a subnet requested twice to the first network, and report the conflict on the second", async () => {
    await harness.put(
      "network",
      aSubnetwork("a", "10.5.0.0/16"),
      aSubnetwork("b", "10.5.9.0/24"),
      aNetwork("c"),
    );
    assert.deepEqual(["a", "b"].map(subnetsOf), [["10.5.0.0/16"], []]);
    const service = aServiceOn("web", ["b"]);
    await harness.put("service", service);
    await harness.put("task", aNewTask("t1", service));
    assert.equal(
      harness.reasonOf("t1"),
      "network b requests 10.5.9.0/24, but network a has 10.5.0.0/16: remove one of the two",
    );
  });

  it("allocate from the next subnet when the earlier ones are full", async () => {
    await harness.put("network", aSubnetwork("back", "10.5.0.0/29"));
    const service = aServiceOn("web", ["back"]);
    await harness.put("service", service);
    const tasks = ["t1", "t2", "t3", "t4", "t5", "t6"];
    await harness.put("task", ...tasks.map((id) => aNewTask(id, service)));
    const own = () => tasks.flatMap((id) => harness.addressesOf(id));
    const first = ["10.5.0.3/29", "10.5.0.4/29", "10.5.0.5/29", "10.5.0.6/29"];
    assert.deepEqual(own(), first);
    assert.match(
      harness.reasonOf("t5"),
      /^no address left in 10\.5\.0\.0\/29 .* --subnet-add CIDR back"$/,
    );

    const { spec } = harness.view.network.get("back")!;
    const configs = ["10.5.0.0/29", "10.6.0.0/24"].map((subnet) => make("IpamConfig", { subnet }));
    await harness.change("network", "back", {
      spec: spec && { ...spec, ipam: make("IpamOptions", { configs }) },
    });
    assert.deepEqual(subnetsOf("back"), ["10.5.0.0/29", "10.6.0.0/24"]);
    assert.equal(vxlanOf("back"), "4096,4097");
    assert.deepEqual(own(), [...first, "10.6.0.2/24", "10.6.0.3/24"]);
    await harness.changeLeader();
    await harness.put("task", aNewTask("t7", service));
    assert.deepEqual(harness.addressesOf("t7"), ["10.6.0.4/24"]);
    await harness.put("node", anAbleNode("n1"));
    await harness.change("task", "t1", { nodeId: "n1" });
    assert.deepEqual(harness.attachmentsOf("n1"), { back: "10.6.0.5/24" });
  });

  it("can add subnets to an automatically assigned one", async () => {
    await harness.put("network", aNetwork("back"), aSubnetwork("other", "10.7.0.0/16"));
    const { spec } = harness.view.network.get("back")!;
    const growBy = async (...subnets: readonly string[]) => {
      const configs = subnets.map((subnet) => make("IpamConfig", { subnet }));
      const ipam = make("IpamOptions", { configs });
      await harness.change("network", "back", { spec: spec && { ...spec, ipam } });
    };
    await growBy("10.6.0.0/24");
    assert.deepEqual(subnetsOf("back"), ["10.0.0.0/24", "10.6.0.0/24"]);
    // Requested concurrently by another network, which got it first.
    await growBy("10.6.0.0/24", "10.7.1.0/24");
    assert.deepEqual(subnetsOf("back"), ["10.0.0.0/24", "10.6.0.0/24"]);
    await harness.remove("network", "other");
    assert.deepEqual(subnetsOf("back"), ["10.0.0.0/24", "10.6.0.0/24", "10.7.1.0/24"]);
  });

  it("wait for an IPv6 subnet held by another network, without blocking others", async () => {
    await harness.put(
      "network",
      aSubnetwork("a", "fd00:1::/32"),
      aSubnetwork("b", "fd00:1:2::/64"),
    );
    const service = aServiceOn("web", ["b"]);
    await harness.put("service", service);
    await harness.put("task", aNewTask("t1", service));
    assert.equal(
      harness.reasonOf("t1"),
      "network b requests fd00:1:2::/64, but network a has fd00:1::/32: remove one of the two",
    );
    await harness.put("network", aNetwork("c"));
    assert.deepEqual(subnetsOf("c"), ["10.0.1.0/24"]);
    await harness.remove("network", "a");
    assert.deepEqual(subnetsOf("b"), ["10.0.0.0/24", "fd00:1:2::/64"]);
    assert.equal(harness.stateOf("t1"), TaskState.PENDING);
  });

  it("wait for a subnet held by another object, without blocking others", async () => {
    const { ipam = null } = aSubnetwork("", "10.5.0.0/24").spec ?? {};
    await harness.put("network", { ...on("macvlan"), ipam });
    await harness.put("network", aSubnetwork("b", "10.5.0.0/24"), aNetwork("c"));
    assert.deepEqual(["b", "c"].map(subnetsOf), [[], ["10.0.0.0/24"]]);
  });
});

describe("store: subnets", () => {
  it("never overlap another network's, whichever component writes them", async () => {
    const harness = new AllocatorHarness();
    const having = (id: string, subnet: string) => {
      const network = aSubnetwork(id, subnet);
      return { ...network, ipam: network.spec?.ipam ?? null };
    };
    const put = (id: string, subnet: string) => harness.put("network", having(id, subnet));
    const held = /is already held by network\/a/;
    await put("a", "10.5.0.0/16");
    for (const subnet of ["10.5.0.0/16", "10.5.9.0/24", "10.0.0.0/8"])
      await assert.rejects(put("b", subnet), held);
    await put("b", "10.6.0.0/16");
    await put("six", "fd00:1::/32");
    await assert.rejects(put("seven", "fd00:1:2::/64"), /held by network\/six/);
    await harness.remove("network", "a");
    await put("c", "10.5.9.0/24");
    await harness.stop();
  });
});
