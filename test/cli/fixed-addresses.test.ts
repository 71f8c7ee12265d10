import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { KEPT_ADDRESSES_LABEL } from "../../contract/fixed-address.ts";
import { until } from "../system/until.ts";
import { assertMentions } from "../assert-error.ts";
import { openProjectRig, type ProjectRig } from "./project-rig.ts";

const OWN = "networks: { net: { ipam: { config: [{ subnet: 10.77.0.0/24 }] } } }";
const EXTERNAL = "networks: { net: { external: true } }";
const service = (name: string, address = "", more = "") =>
  `  ${name}: { image: "${name}:1", networks: { net: { ${address && `ipv4_address: ${address}`} } }, ${more} }\n`;

describe("ipv4_address with swarm up", function () {
  this.timeout(30_000);
  let rig: ProjectRig;

  beforeEach(async () => (rig = await openProjectRig()));
  afterEach(() => rig.close());

  const stored = (name: string) => rig.cluster.store.view.service.resolve(name);
  const missing = async () =>
    (await send(rig.admin, "GET /skep/v1/health")).Findings.filter(
      ({ Code }) => Code === "fixed-address-missing",
    ).length;
  const given = (name: string) =>
    until(
      `${name} has an address`,
      async () => stored(name).endpoint?.virtualIps[0]?.addr.split("/")[0],
    );

  it("refuses mistakes in the file before it creates anything", async () => {
    for (const [text, why] of [
      [service("dns", "10.78.0.9") + OWN, /10\.78\.0\.9 is not in 10\.77\.0\.0\/24/],
      [service("dns", "10.77.0.1") + OWN, /is the gateway/],
      [service("dns", "10.77.0.255") + OWN, /broadcast address/],
      [service("dns", "10.77.0") + OWN, /is not an IPv4 address/],
      [service("dns", "10.77.0.9", "scale: 2") + OWN, /is for one replica/],
      [
        service("dns", "10.77.0.9") + service("db", "10.77.0.9") + OWN,
        /shop_dns has 10\.77\.0\.9 too/,
      ],
      [`${service("dns", "10.77.0.9")}networks: { net: {} }`, /has no subnet/],
    ] as const)
      assert.match(await rig.up(text, "", 1), why);
    assert.equal(rig.cluster.store.view.network.named("shop_net").size, 0);
  });

  it("goes on deploying a service that runs without an address which it cannot have", async () => {
    await rig.swarm("network create --subnet 10.78.0.0/24 net");
    const file = (address: string) =>
      service("dns", address, "scale: 2") + service("db", address) + EXTERNAL;
    await rig.up(file(""));
    const before = await rig.specs();
    const said = await rig.up(file("10.77.0.9"));
    assert.match(said, /shop_dns goes on without its fixed address: .* is for one replica/);
    assert.match(said, /shop_db goes on without its fixed address: .*net has 10\.78\.0\.0/);
    assert.doesNotMatch(said, /Updating/);
    assert.deepEqual(await rig.specs(), before);
    await rig.up(file("10.78.0.99"));
    assert.match(await rig.up(file("10.78.0"), "", 1), /is not an IPv4 address/);
  });

  it("keeps the addresses of services that are deployed later, and says what a program cannot do", async () => {
    const dns = service("dns", "10.77.0.2", "command: serve --listen 10.77.0.2:53");
    assert.match(await rig.up(service("web") + dns + OWN, "web"), /cannot listen on it/);
    const { spec } = rig.cluster.store.view.network.resolve("shop_net");
    assert.equal(spec?.annotations?.labels[KEPT_ADDRESSES_LABEL], "10.77.0.2");
  });

  it("gives the addresses on a new network, and lets two services exchange them", async () => {
    for (const [dns, db] of [
      ["10.77.0.2", "10.77.0.3"],
      ["10.77.0.3", "10.77.0.2"],
    ]) {
      await rig.up(service("app") + service("dns", dns) + service("db", db) + OWN);
      const fixed = (name: string) => stored(name).endpoint?.virtualIps[0]?.fixed.join();
      await until(
        "both have theirs",
        async () => fixed("shop_dns") === `${dns}/24` && fixed("shop_db") === `${db}/24`,
      );
    }
  });

  it("changes no task of a deployed service, and says so while its address is taken", async () => {
    await rig.up(service("web") + service("dns") + OWN);
    const before = stored("shop_dns").spec?.task;
    const taken = await given("shop_web");
    const said = await rig.up(service("web") + service("dns", taken) + OWN);
    assertMentions(said, "shop_dns", "fixed address", "service shop_web", "Next: ");
    assert.equal(await missing(), 1);
    assert.doesNotMatch(
      await rig.up(service("web") + service("dns", "10.77.0.200") + OWN),
      /fixed/,
    );
    await until("it has the address", async () => (await missing()) === 0);
    assert.deepEqual(stored("shop_dns").spec?.task, before);
    const withNew = service("web") + service("dns") + service("db", taken) + OWN;
    assert.match(await rig.up(withNew, "", 1), /is in use by service shop_web/);
    assert.match(await rig.swarm("service scale -d shop_dns=2", 1), /is for one replica/);
  });

  it("is checked by the managers on an external network, where a team needs to be alone", async () => {
    await rig.swarm("network create --subnet 10.77.0.0/24 net");
    assert.match(
      await rig.up(service("dns", "10.78.0.9") + EXTERNAL, "", 1),
      /net has 10\.77\.0\.0\/24/,
    );
    assert.match(await rig.up(service("dns", "10.77.0.1") + EXTERNAL, "", 1), /is the gateway/);
    await rig.swarm("team assign network net red");
    const red = await rig.as("operator", "red");
    const create = (Name: string, address: string) =>
      send(red, "POST /services/create", {
        body: {
          Name,
          Labels: { "skep.network.addresses": address },
          TaskTemplate: { ContainerSpec: { Image: "web:1" }, Networks: [{ Target: "net" }] },
        },
      });
    await create("first", "10.77.0.9");
    assert.match(
      await rig.up(service("dns", "10.77.0.9") + EXTERNAL, "", 1),
      /fixed address of service first/,
    );
    await rig.swarm("team share network net");
    await assert.rejects(create("second", "10.77.0.10"), /could capture/);
  });
});
