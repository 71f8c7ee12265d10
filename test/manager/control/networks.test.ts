import assert from "node:assert/strict";
import { systemClock } from "../../../lib/clock.ts";
import { make, type Fields } from "../../../proto/codec.ts";
import {
  PublishMode,
  TaskState,
  UpdateStatusState,
  type ContainerStatus,
  type IpamConfig,
  type NetworkSpec,
  type Service,
  type Task,
} from "../../../proto/generated.ts";
import { MTU_OPTION } from "../../../model/overlay.ts";
import { aNode, aService, aTask } from "../../fakes/objects.ts";
import { errorWith } from "../../assert-error.ts";
import { ControlHarness, refused } from "./harness.ts";

describe("control: networks", () => {
  let harness: ControlHarness;
  beforeEach(() => {
    harness = new ControlHarness();
  });

  const create = async (
    name: string,
    fields: Fields<NetworkSpec> = {},
    labels: Record<string, string> = {},
  ): Promise<string> => {
    const annotations = make("Annotations", { name, labels });
    const spec = make("NetworkSpec", { annotations, ...fields });
    const request = make("CreateNetworkRequest", { spec });
    const { network } = await harness.api.createNetwork(request, harness.call);
    return network?.id ?? "";
  };
  const remove = (ref: string) =>
    harness.api.removeNetwork(make("RemoveNetworkRequest", { ref }), harness.call);
  const pool = (fields: Fields<IpamConfig>): Fields<NetworkSpec> => ({
    ipam: make("IpamOptions", { configs: [make("IpamConfig", fields)] }),
  });
  const attached = (id: string, network: string): Service =>
    aService(id, {
      spec: {
        task: make("TaskSpec", {
          runtime: "container",
          container: make("ContainerSpec", { image: "busybox" }),
          networks: [make("NetworkAttachmentConfig", { target: network })],
        }),
      },
    });

  it("counts the addresses of many tasks in slices, as of one moment", async () => {
    const ipam = make("IpamOptions", { configs: [make("IpamConfig", { subnet: "10.1.0.0/16" })] });
    const spec = make("NetworkSpec", {
      annotations: make("Annotations", { name: "wide" }),
      driver: make("Driver", { name: "overlay" }),
    });
    const holder = (id: string, n: number): Task => {
      const addresses = [`10.1.${1 + (n >> 8)}.${n & 255}/16`];
      const networks = [make("NetworkAttachment", { networkId: "wide", addresses })];
      return aTask(id, aService("web"), { slot: n + 1, networks });
    };
    let turns = 0;
    const turn = async (): Promise<void> => {
      if (turns++ > 0) return;
      await harness.store.update((tx) => {
        tx.remove("task", harness.stored("task", "t0"));
        tx.create("task", holder("successor", 0));
      });
    };
    harness = new ControlHarness({ clock: { ...systemClock, turn } });
    await harness.put("network", make("Network", { id: "wide", spec, ipam }));
    await harness.store.update((tx) => {
      for (let n = 0; n < 2_500; n++) tx.create("task", holder(`t${n}`, n));
    });
    const request = make("GetAddressUsageRequest");
    const { networks } = await harness.api.getAddressUsage(request, harness.call);
    assert.ok(turns > 0);
    assert.equal(networks[0]?.subnets[0]?.inUse, 2_500);
  });

  it("have unique names and are found by name", async () => {
    const id = await create("back");
    await refused(create("back"), "exists", "network with name back already exists");
    const request = make("GetNetworkRequest", { ref: "back" });
    const { network } = await harness.api.getNetwork(request, harness.call);
    assert.equal(network?.id, id);
    const list = await harness.api.listNetworks(make("ListNetworksRequest"), harness.call);
    assert.equal(list.networks.length, 1);
  });

  it("must have valid DNS names", async () => {
    await refused(create(""), "invalid", "meta: name must be provided");
    await refused(create("-a"), "invalid", "name must be valid as a DNS name component");
    await refused(create("a".repeat(64)), "invalid", "name must be 63 characters or fewer");
  });

  it("allow one ingress network, which cannot be attached to manually", async () => {
    await refused(
      create("ingress", { ingress: true, attachable: true }),
      "invalid",
      "ingress network cannot be attachable",
    );
    const id = await create("ingress", { ingress: true });
    await refused(
      create("other", { ingress: true }),
      "exists",
      `ingress network (${id}) is already present`,
    );
  });

  it("cannot claim to be predefined", async () => {
    const labels = { "com.docker.swarm.predefined": "true" };
    await refused(create("host", {}, labels), "denied", /reserved/);
  });

  it("must have ranges and gateways inside their subnets", async () => {
    const subnet = "10.5.0.0/24";
    const bad: [Fields<IpamConfig>, RegExp][] = [
      [{ subnet: "10.5.0.0" }, /invalid subnet 10\.5\.0\.0/],
      [{ subnet: "" }, /subnet is required/],
      [{ subnet, range: "10.6.0.0/25" }, /does not contain range 10\.6\.0\.0\/25/],
      [{ subnet, range: "10.5.0.0/16" }, /does not contain range/],
      [{ subnet, gateway: "10.5.1.1" }, /does not contain gateway 10\.5\.1\.1/],
      [{ subnet, gateway: "fd00::1" }, /does not contain gateway/],
      [{ subnet, gateway: "nobody" }, /invalid gateway nobody/],
    ];
    for (const [fields, text] of bad) await refused(create("n", pool(fields)), "invalid", text);
    await create("n", pool({ subnet, range: "10.5.0.128/25", gateway: "10.5.0.1" }));
    await create("six", pool({ subnet: "fd00:1::/64", gateway: "fd00:1::1" }));
  });

  it("need an IPv6 address for each IPv4 address if IPv6 is enabled", async () => {
    const configs = (...subnets: readonly string[]) => ({
      ipv6Enabled: true,
      ipam: make("IpamOptions", {
        configs: subnets.map((subnet) => make("IpamConfig", { subnet })),
      }),
    });
    await assert.rejects(
      create("small", configs("10.5.0.0/16", "fd00:1::/120")),
      /fd00:1::\/120 has fewer addresses than 10\.5\.0\.0\/16: use \/112 or a larger block/,
    );
    await assert.rejects(create("small", configs("fd00:1::/121")), /use \/120 or a larger/);
    await create("enough", configs("10.5.0.0/16", "fd00:1::/112"));
  });

  it("must not overlap the IPv6 addresses that nodes use", async () => {
    const usedSubnets = [make("UsedSubnet", { subnet: "fd00:9::/64", user: "eth0" })];
    const networking = make("NodeNetworking", { usedSubnets });
    const node = aNode("n1");
    const description = node.description && { ...node.description, networking };
    await harness.put("node", { ...node, description });
    await assert.rejects(
      create("back", pool({ subnet: "fd00:9::/48" })),
      errorWith({ reason: "subnet-overlaps", mentions: ["fd00:9::/48", "fd00:9::/64", "eth0"] }),
    );
  });

  it("must not have overlapping subnets", async () => {
    const configs = ["10.5.0.0/16", "10.5.9.0/24"].map((subnet) => make("IpamConfig", { subnet }));
    const ipam = make("IpamOptions", { configs });
    await refused(create("n", { ipam }), "invalid", /overlap/);
  });

  it("allow overlays up to sixteen IPv4 subnets, plus IPv6", async () => {
    const pools = (...subnets: readonly string[]) => ({
      ipam: make("IpamOptions", {
        configs: subnets.map((subnet) => make("IpamConfig", { subnet })),
      }),
    });
    const many = Array.from({ length: 17 }, (_, at) => `10.6.${at}.0/24`);
    await refused(
      create("back", pools(...many)),
      "invalid",
      "network back requests 17 IPv4 subnets, and an overlay has at most 16: use larger ones, or a second network",
    );
    await create("back", pools(...many.slice(1), "fd00:1::/64"));
    const driver = make("Driver", { name: "macvlan" });
    await create("local", { ...pools(...many), driver });
  });

  it("must not overlap other networks or the nodes' subnets, and the error names both", async () => {
    const usedSubnets = [make("UsedSubnet", { subnet: "10.1.0.0/16", user: "eth0" })];
    const networking = make("NodeNetworking", { overlays: true, usedSubnets });
    const description = make("NodeDescription", { hostname: "n1", networking });
    await harness.put("node", make("Node", { id: "n1", description }));
    await refused(
      create("back", pool({ subnet: "10.1.7.0/24" })),
      "failed-precondition",
      "subnet 10.1.7.0/24 of network back overlaps with 10.1.0.0/16 of eth0 on node n1: " +
        "choose another --subnet, or none",
    );
    await create("back", pool({ subnet: "10.2.0.0/24" }));
    await refused(
      create("front", pool({ subnet: "10.2.0.0/16" })),
      "failed-precondition",
      /of network front overlaps with 10\.2\.0\.0\/24 of network back/,
    );
    const driver = make("Driver", { name: "macvlan" });
    await create("local", { ...pool({ subnet: "10.1.0.0/16" }), driver });
  });

  it("must not overlap other networks' IPv6 subnets", async () => {
    await create("back", pool({ subnet: "fd00:1::/32" }));
    await refused(
      create("front", pool({ subnet: "fd00:1:2::/64" })),
      "failed-precondition",
      "subnet fd00:1:2::/64 of network front overlaps with fd00:1::/32 of network back: " +
        "choose another --subnet, or none",
    );
    await create("front", pool({ subnet: "fd00:2::/64" }));
  });

  it("must have allocatable addresses and valid VXLAN ids", async () => {
    await refused(create("n", pool({ subnet: "10.5.0.0/31" })), "invalid", /no address left/);
    for (const ids of ["0", "5000,x", "16777216", "7,7"]) {
      const options = { "com.docker.network.driver.overlay.vxlanid_list": ids };
      const driver = make("Driver", { name: "overlay", options });
      await refused(create("n", { driver }), "invalid", /vxlanid_list/);
    }
  });

  it("report the usage of each subnet, and the nodes that use it", async () => {
    const id = await create("back");
    const ipam = make("IpamOptions", {
      configs: [make("IpamConfig", { subnet: "10.5.0.0/29", gateway: "10.5.0.1" })],
    });
    await harness.store.update((tx) =>
      tx.update("network", { ...harness.stored("network", id), ipam }),
    );
    const at = (host: number) => [
      make("NetworkAttachment", { networkId: id, addresses: [`10.5.0.${host}/29`] }),
    ];
    const virtualIps = [{ networkId: id, addr: "10.5.0.2/29", ipv6: "", fixed: [] }];
    await harness.put("service", {
      ...attached("web", id),
      endpoint: make("Endpoint", { virtualIps }),
    });
    await harness.put("task", aTask("t1", null, { networks: at(3) }));
    const status = make("TaskStatus", { state: TaskState.FAILED });
    await harness.put("task", aTask("t2", null, { networks: at(4), status }));
    await harness.put("node", aNode("n1", { attachments: at(5) }));
    await harness.put("node", aNode("n2"));
    const request = make("GetNetworkRequest", { ref: "back" });
    const { subnets, peers } = await harness.api.getNetwork(request, harness.call);
    assert.deepEqual(subnets, [{ subnet: "10.5.0.0/29", inUse: 3, available: 2, reserved: 3 }]);
    assert.deepEqual(peers, [{ nodeId: "n1", hostname: "n1", address: "127.0.0.1" }]);
  });

  it("cannot be removed while a service refers to them", async () => {
    const id = await create("back");
    await harness.put("service", attached("s1", id));
    await refused(remove("back"), "failed-precondition", `network ${id} is in use by service s1`);
  });

  it("cannot be removed while a service's rollback may need them", async () => {
    const id = await create("back");
    const { spec: previousSpec } = attached("s1", id);
    const updateStatus = make("UpdateStatus", { state: UpdateStatusState.UPDATING });
    await harness.put("service", { ...aService("s1"), previousSpec, updateStatus });
    await refused(
      remove("back"),
      "failed-precondition",
      `network ${id} is kept for a rollback of service s1, until its update has completed`,
    );
    await harness.store.update((tx) => {
      tx.update("service", { ...harness.stored("service", "s1"), updateStatus: null });
    });
    await remove("back");
  });

  it("cannot be removed while a live task, with or without a service, has an address on them", async () => {
    const id = await create("back");
    const networks = [make("NetworkAttachment", { networkId: id })];
    await harness.put("task", aTask("t1", null, { networks }));
    await refused(remove("back"), "failed-precondition", `network ${id} is in use by task t1`);
    await harness.store.update((tx) => {
      const status = make("TaskStatus", { state: TaskState.SHUTDOWN });
      tx.update("task", { ...harness.stored("task", "t1"), status });
    });
    await remove("back");
  });

  describe("with a standalone container", () => {
    let id: string;
    const put = async (container: Fields<ContainerStatus>): Promise<void> => {
      id = await create("back");
      const status = make("TaskStatus", {
        state: TaskState.RUNNING,
        container: make("ContainerStatus", { containerId: "c1", names: ["db"], ...container }),
      });
      const spec = make("TaskSpec", { runtime: "attachment", attachment: make("AttachmentSpec") });
      const networks = [make("NetworkAttachment", { networkId: id })];
      await harness.put("task", aTask("t1", null, { nodeId: "n1", spec, status, networks }));
    };
    const removeSeeing = (nodeId: string, ...containerIds: readonly string[]) =>
      harness.api.removeNetwork({ ref: "back", running: { nodeId, containerIds } }, harness.call);
    const inUse = (): string =>
      `network ${id} is in use by task t1: container db runs on node n1. Stop it there first: docker stop db`;
    const left = () => [harness.store.view.network.size, harness.store.view.task.size];

    it("cannot be removed while it runs, unless its node has just seen it stop", async () => {
      await put({});
      await refused(remove("back"), "failed-precondition", inUse());
      await refused(removeSeeing("n2"), "failed-precondition", inUse());
      await removeSeeing("n1");
      assert.deepEqual(left(), [0, 0]);
    });

    it("are removed with its task if it has stopped, unless its node has just seen it start", async () => {
      await put({ stopped: true });
      await refused(removeSeeing("n1", "c1"), "failed-precondition", inUse());
      await remove("back");
      assert.deepEqual(left(), [0, 0]);
    });

    it("cannot be removed while it is being created", async () => {
      await put({ containerId: "", stopped: true });
      await refused(removeSeeing("n1"), "failed-precondition", inUse());
    });
  });

  it("can be removed right after their services, while tasks are still stopping", async () => {
    const id = await create("back");
    const service = attached("s1", id);
    await harness.put("service", service);
    const networks = [make("NetworkAttachment", { networkId: id })];
    await harness.put("task", aTask("t1", service, { networks }));
    await harness.api.removeService(make("RemoveServiceRequest", { ref: "s1" }), harness.call);
    await remove("back");
    assert.equal(harness.store.view.network.size, 0);
  });

  it("keep the ingress network while a service publishes a port on it", async () => {
    await create("ingress", { ingress: true });
    const ports = (publishMode: PublishMode) => ({
      endpoint: make("EndpointSpec", {
        ports: [make("PortConfig", { targetPort: 80, publishMode })],
      }),
    });
    await harness.put("service", aService("host", { spec: ports(PublishMode.HOST) }));
    await harness.put("service", aService("web", { spec: ports(PublishMode.INGRESS) }));
    await refused(
      remove("ingress"),
      "failed-precondition",
      "ingress network cannot be removed because service web depends on it",
    );
    await harness.api.removeService(make("RemoveServiceRequest", { ref: "web" }), harness.call);
    await remove("ingress");
  });

  it("cannot be removed if predefined", async () => {
    const labels = { "com.docker.swarm.predefined": "true" };
    const annotations = make("Annotations", { name: "host", labels });
    const spec = make("NetworkSpec", { annotations });
    await harness.put("network", make("Network", { id: "n1", spec }));
    await refused(remove("host"), "failed-precondition", /predefined network/);
  });

  it("can be extended with unused subnets", async () => {
    const add = (ref: string, ...subnets: readonly string[]) => {
      const addSubnets = subnets.map((subnet) => make("IpamConfig", { subnet }));
      return harness.api.updateNetwork({ ref, addSubnets }, harness.call);
    };
    const id = await create("back", pool({ subnet: "10.5.0.0/24" }));
    await create("other", pool({ subnet: "10.7.0.0/16" }));
    await create("local", { driver: make("Driver", { name: "macvlan" }) });
    await add("back", "10.6.0.0/24");
    const { network } = await add(id, "10.8.0.0/24");
    assert.deepEqual(
      network?.spec?.ipam?.configs.map(({ subnet }) => subnet),
      ["10.5.0.0/24", "10.6.0.0/24", "10.8.0.0/24"],
    );
    const failures = [
      [add("back"), /needs a subnet to add/],
      [add("back", "10.9.0.0"), /subnet "10\.9\.0\.0" cannot be added: it must be an IPv4 one/],
      [add("back", "fd00::/64"), /must be an IPv4 one/],
      [add("back", "10.9.0.0/24", "10.9.0.128/25"), /subnets of one network overlap/],
      [add("back", "10.9.0.0/32"), /has no address left for tasks/],
    ] as const;
    for (const [adding, reason] of failures) await refused(adding, "invalid", reason);
    await refused(
      add("back", "10.5.0.0/25"),
      "failed-precondition",
      /overlaps with 10\.5\.0\.0\/24 of network back/,
    );
    await refused(
      add("back", "10.7.3.0/24"),
      "failed-precondition",
      /overlaps with 10\.7\.0\.0\/16 of network other/,
    );
    await refused(add("local", "10.9.0.0/24"), "failed-precondition", /local is not an overlay/);
    await refused(add("nobody", "10.9.0.0/24"), "not-found", /nobody/);
  });

  it("cannot outgrow their IPv6 subnet, even with an automatically assigned subnet", async () => {
    const id = await create("back", { ...pool({ subnet: "fd00:1::/119" }), ipv6Enabled: true });
    const configs = ["10.0.0.0/24", "fd00:1::/119"].map((subnet) => make("IpamConfig", { subnet }));
    const given = { ipam: make("IpamOptions", { configs }), ipv6: true };
    await harness.store.update((tx) =>
      tx.update("network", { ...harness.stored("network", id), ...given }),
    );
    const add = (subnet: string) => {
      const addSubnets = [make("IpamConfig", { subnet })];
      return harness.api.updateNetwork({ ref: "back", addSubnets }, harness.call);
    };
    await refused(
      add("10.6.0.0/23"),
      "invalid",
      "ipam configuration: fd00:1::/119 has fewer addresses than 10.0.0.0/24 and 10.6.0.0/23: " +
        "use /118 or a larger block",
    );
    await add("10.6.0.0/24");
  });

  it("accept only a valid MTU", async () => {
    const sized = (mtu: string): Fields<NetworkSpec> => ({
      driver: make("Driver", { name: "overlay", options: { [MTU_OPTION]: mtu } }),
    });
    await create("jumbo", sized("8950"));
    await create("small", sized("1200"));
    const dual = { ...sized("1200"), ipv6Enabled: true };
    await refused(create("n", dual), "invalid", /invalid MTU "1200" .* use 1280 to 65535/);
    for (const mtu of ["", "67", "65536", "1e3", "many"])
      await refused(create("n", sized(mtu)), "invalid", /invalid MTU ".*" in com\.docker/);
  });
});
