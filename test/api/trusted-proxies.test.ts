import assert from "node:assert/strict";
import { send } from "../../client/api.ts";
import { isAddressIn } from "../../lib/subnet.ts";
import { trustedAmong } from "../../model/trusted-proxies.ts";
import { make } from "../../proto/codec.ts";
import { runSwarm, assertEnding, type Ending } from "../cli/harness.ts";
import { errorWith } from "../assert-error.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("trusted proxies", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  async function cli(line: string, expected: Ending = 0) {
    const env = { SWARM_HOST: swarm.cluster.server.addresses[0]! };
    return assertEnding(await runSwarm(line.split(" "), undefined, { env }), expected);
  }
  const settings = async () => {
    const { TrustedProxies, ProxyProtocol } = await send(swarm.admin, "GET /skep/v1/proxy");
    return [TrustedProxies, ProxyProtocol];
  };
  const create = (more = {}) => {
    const Labels = { "skep.https": "a.example.com:80", "skep.https.tls": "front", ...more };
    const body = { Name: "web", Labels, TaskTemplate: { ContainerSpec: { Image: "web:1" } } };
    return send(swarm.admin, "POST /services/create", { body });
  };

  before(async () => {
    swarm = await openTeamCluster();
    await cli("proxy enable -d --own-ca");
  });
  after(() => swarm.close());

  for (const [flags, message] of [
    ["--trusted-proxy cdn.example.com", /not an address or a range/],
    ["--trusted-proxy {env.A}", /not an address or a range/],
    ["--trusted-proxy 0.0.0.0/0", /every visitor could forge/],
    ["--trusted-proxy ::/0", /every visitor could forge/],
    ["--trusted-proxy 127.0.0.1", /that node's own address/],
    ["--proxy-protocol", /only from trusted proxies: add --trusted-proxy/],
  ] as const)
    it(`refuse ${flags}`, async () =>
      assert.match(await cli(`proxy enable -d ${flags}`, 1), message));

  it("are bounded", async () => {
    const many = Array.from({ length: 257 }, (_, at) => `2001:db8::${at}`).join(",");
    assert.match(await cli(`proxy enable -d --trusted-proxy ${many}`, 1), /256 ranges/);
  });

  it("stay until a request names others, and while a site or the PROXY protocol needs them", async () => {
    await assert.rejects(
      create(),
      errorWith({
        reason: "site-unavailable",
        mentions: ["swarm proxy enable --trusted-proxy RANGE"],
      }),
    );
    await cli("proxy enable -d --trusted-proxy 192.0.2.9/24 --trusted-proxy 2001:db8::1");
    await cli("proxy enable -d --proxy-protocol");
    await send(swarm.admin, "POST /skep/v1/proxy", { body: { Image: "caddy:2" } });
    assert.deepEqual(await settings(), [["192.0.2.0/24", "2001:db8::1/128"], true]);
    assert.match(await cli("proxy enable -d --trusted-proxy=", 1), /--proxy-protocol=false/);
    await assert.rejects(create({ "skep.https.certificate": "tls" }), /is not used: remove one/);
    await create();
    const clear = "proxy enable -d --trusted-proxy= --proxy-protocol=false";
    await cli(clear, {
      reason: "in-use",
      mentions: ["swarm service update --https-tls proxy web"],
    });
    await cli("service update -d --https-tls proxy web");
    await cli(clear);
    assert.deepEqual(await settings(), [[], false]);
  });

  it("never include the ingress network, from which relayed visitors arrive", () => {
    const configs = ["10.0.1.0/24", "fd00:1::/64"].map((subnet) => make("IpamConfig", { subnet }));
    const spec = make("NetworkSpec", { ingress: true });
    const networks = [make("Network", { spec, ipam: make("IpamOptions", { configs }) })];
    const trusted = trustedAmong(["10.0.0.0/8", "fd00::/8", "192.0.2.0/24"], networks);
    for (const address of ["10.0.1.0", "10.0.1.255", "fd00:1::2", "11.0.0.0"])
      assert.equal(isAddressIn(address, trusted), false, address);
    for (const address of ["10.0.0.255", "10.0.2.0", "10.255.0.1", "fd00:1:0:1::", "192.0.2.1"])
      assert.equal(isAddressIn(address, trusted), true, address);
    assert.deepEqual(trustedAmong(["10.0.1.2/32"], networks), []);
  });
});
