import assert from "node:assert/strict";
import { KEPT_ADDRESSES_LABEL } from "../../../contract/fixed-address.ts";
import { itemOf, networkItem } from "../../../manager/dispatcher/networks/overlay-items.ts";
import { make } from "../../../proto/codec.ts";
import { EndpointSpecMode, TaskState, type Service } from "../../../proto/generated.ts";
import {
  aNetwork,
  aNewTask,
  anAbleNode,
  anAttachedTask,
  aServiceOn,
  aSubnetwork,
  AllocatorHarness,
} from "./harness.ts";

describe("allocator: fixed addresses", () => {
  let harness: AllocatorHarness;
  beforeEach(() => (harness = new AllocatorHarness()));
  afterEach(() => harness.stop());

  const NET = aSubnetwork("net", "10.5.0.0/28");
  const at = (id: string, ...fixedAddresses: string[]): Service => {
    const service = aServiceOn(id, ["net"]);
    return { ...service, spec: { ...service.spec!, fixedAddresses } };
  };
  const fix = (id: string, ...addresses: string[]) =>
    harness.change("service", id, { spec: at(id, ...addresses).spec });
  /** The addresses at which nodes lead to the service. Its name resolves to the first of each IP version. */
  function mapped(id: string): string {
    const found = itemOf("service", id, networkItem("net", harness.view)!, harness.view);
    assert.ok(found?.item === "service");
    const { virtualIp, virtualIpv6, otherVirtualIps } = found.service;
    return [virtualIp, virtualIpv6, ...otherVirtualIps].filter(Boolean).join(" ");
  }

  it("are kept from services that come first, and from tasks and nodes, under any leader", async () => {
    await harness.put("node", anAbleNode("n1"));
    await harness.put("network", NET);
    const web = at("web");
    await harness.put("service", web, at("dns", "10.5.0.2"), at("db", "10.5.0.14"));
    assert.deepEqual(["web", "dns"].map(mapped), ["10.5.0.3", "10.5.0.2 10.5.0.4"]);
    await harness.changeLeader();
    const tasks = Array.from({ length: 12 }, (_, n) => aNewTask(`t${n}`, web, { nodeId: "n1" }));
    await harness.put("task", ...tasks);
    const given = [
      ...tasks.flatMap(({ id }) => harness.addressesOf(id)),
      harness.attachmentsOf("n1")["net"],
    ];
    assert.deepEqual(
      new Set(given),
      new Set([6, 7, 8, 9, 10, 11, 12, 13].map((n) => `10.5.0.${n}/28`)),
    );
  });

  it("are kept by the network's label for a service that is deployed later", async () => {
    const annotations = { name: "net", labels: { [KEPT_ADDRESSES_LABEL]: "10.5.0.2" } };
    await harness.put("network", aSubnetwork("net", "10.5.0.0/28", { annotations }));
    await harness.put("service", at("web"));
    await harness.put(
      "task",
      anAttachedTask("c", "n1", { target: "net", addresses: ["10.5.0.2"] }),
    );
    assert.match(harness.reasonOf("c"), /is kept for a service/);
    await harness.put("service", at("dns", "10.5.0.2"));
    assert.equal(mapped("dns"), "10.5.0.2 10.5.0.4");
  });

  it("come as soon as they are free, while the service runs and keeps its former address", async () => {
    await harness.put("network", NET);
    const dns = at("dns");
    await harness.put("service", dns);
    await harness.put("task", aNewTask("old", dns));
    await fix("dns", "10.5.0.3");
    await harness.put("task", aNewTask("new", dns));
    assert.deepEqual([mapped("dns"), harness.stateOf("new")], ["10.5.0.2", TaskState.PENDING]);
    await harness.end("old");
    assert.equal(mapped("dns"), "10.5.0.3 10.5.0.2");
  });

  it("can be the service's former address, be exchanged, and be given up", async () => {
    await harness.put("network", NET);
    await harness.put("service", at("a"), at("b", "10.5.0.9"));
    await fix("a", "10.5.0.2");
    assert.equal(mapped("a"), "10.5.0.2");
    await fix("a", "10.5.0.8");
    await fix("a", "10.5.0.9");
    await fix("b", "10.5.0.8");
    assert.deepEqual(["a", "b"].map(mapped), ["10.5.0.9 10.5.0.2", "10.5.0.8 10.5.0.3"]);
    await fix("a");
    await harness.put(
      "task",
      anAttachedTask("c", "n1", { target: "net", addresses: ["10.5.0.9"] }),
    );
    assert.deepEqual([mapped("a"), harness.addressesOf("c")], ["10.5.0.2", ["10.5.0.9/28"]]);
  });

  it("need not be a pair of IPv4 and IPv6", async () => {
    const configs = ["10.5.0.0/24", "fd00:5::/64"].map((subnet) => make("IpamConfig", { subnet }));
    const ipam = make("IpamOptions", { configs });
    await harness.put("network", aNetwork("net", { ipv6Enabled: true, ipam }));
    await harness.put("service", at("a", "10.5.0.2", "fd00:5::3"), at("b", "fd00:5::2"));
    assert.deepEqual(["a", "b"].map(mapped), [
      "10.5.0.2 fd00:5::3 10.5.0.4 fd00:5::4",
      "10.5.0.5 fd00:5::2 fd00:5::5",
    ]);
  });

  it("lead to a service with DNS round robin too", async () => {
    await harness.put("network", NET);
    const { spec, ...service } = at("dns", "10.5.0.9");
    const endpoint = make("EndpointSpec", { mode: EndpointSpecMode.DNSRR });
    await harness.put("service", { ...service, spec: { ...spec!, endpoint } });
    assert.match(mapped("dns"), /^10\.5\.0\.9 /);
  });

  it("do not hold the subnet of a removed network", async () => {
    const annotations = { name: "net", labels: { [KEPT_ADDRESSES_LABEL]: "10.5.0.2" } };
    await harness.put("network", aSubnetwork("net", "10.5.0.0/28", { annotations }));
    await harness.put("service", at("dns", "10.5.0.2"));
    await harness.remove("service", "dns");
    await harness.remove("network", "net");
    await harness.put("network", aSubnetwork("next", "10.5.0.0/28"));
    assert.equal(harness.view.network.get("next")?.ipam?.configs[0]?.subnet, "10.5.0.0/28");
  });
});
