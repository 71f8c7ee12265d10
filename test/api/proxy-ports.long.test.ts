import assert from "node:assert/strict";
import type { Facts } from "../../manager/health/facts.ts";
import { proxyPorts } from "../../manager/health/proxy-checks.ts";
import { send } from "../../client/api.ts";
import { readService } from "../../client/calls/services.ts";
import { make } from "../../proto/codec.ts";
import { NodeAvailability, NodeState } from "../../proto/generated.ts";
import { runSwarm } from "../cli/harness.ts";
import { openTeamCluster, type TeamCluster } from "./team-cluster.ts";

describe("the proxy's ports", function () {
  this.timeout(30_000);
  let swarm: TeamCluster;
  beforeEach(async () => void (swarm = await openTeamCluster()));
  afterEach(() => swarm.close());

  async function enable(flags = "") {
    const env = { SWARM_HOST: swarm.cluster.server.addresses[0]! };
    return runSwarm(`proxy enable -d ${flags}`.trim().split(" "), undefined, { env });
  }
  async function enabled(flags = ""): Promise<string> {
    const { status, err } = await enable(flags);
    assert.equal(status, 0, err);
    return err;
  }
  /** The node `old`, on which a web server has port 80. */
  const join = (availability: NodeAvailability = NodeAvailability.ACTIVE) =>
    swarm.cluster.store.update((tx) => {
      const node = make("Node", {
        id: "old".padEnd(25, "0"),
        spec: make("NodeSpec", { availability }),
        status: make("NodeStatus", { state: NodeState.READY }),
        description: make("NodeDescription", { hostname: "old", hostPorts: ["80/tcp"] }),
      });
      tx.create("node", node);
    });
  async function findings() {
    const proxy = await send(swarm.admin, "GET /skep/v1/proxy");
    return proxyPorts({ proxy } as Facts)!.findings.map(({ Evidence }) => Evidence);
  }
  async function published() {
    const { Ports } = (await readService(swarm.admin, "skep-proxy")).Spec.EndpointSpec!;
    return Ports!.map(({ PublishedPort, TargetPort }) => `${PublishedPort}:${TargetPort}`);
  }

  it("are not taken from another program, and each way out works", async () => {
    await join();
    const { status, err } = await enable();
    assert.equal(status, 1);
    assert.match(err, /port 80\/tcp on node old.*stop that program.*hostname!=old.*--http-port/);
    assert.deepEqual(await send(swarm.admin, "GET /services"), []);
    await enabled("--constraint node.hostname!=old");
    assert.deepEqual(await findings(), []);
    assert.equal((await enable("--constraint=")).status, 1);
    await enabled("--constraint= --http-port 8080");
    assert.deepEqual(await findings(), []);
  });

  it("are not claimed on a drained node", async () => {
    await join(NodeAvailability.DRAIN);
    await enabled();
    assert.deepEqual(await findings(), []);
  });

  it("are a finding if a node that uses one joins later", async () => {
    await enabled();
    await join();
    assert.deepEqual(await findings(), ["another program uses port 80/tcp on node old"]);
    const { Findings } = await send(swarm.admin, "GET /skep/v1/health");
    assert.ok(Findings.some(({ Code }) => Code === "proxy-port-in-use"));
    await enabled("--skip-dns-check");
    const member = await swarm.as("viewer", "red");
    assert.deepEqual((await send(member, "GET /skep/v1/proxy")).PortClashes, []);
  });

  it("are a finding on a node whose firewall closes them", async () => {
    await enabled();
    const rules = [
      { allows: true, protocol: "tcp", firstPort: 443, lastPort: 443 },
      { allows: false, protocol: "", firstPort: 0, lastPort: 65_535 },
    ];
    await swarm.cluster.store.update((tx) => {
      const networking = make("NodeNetworking", { firewall: { name: "ufw", rules, doubts: [] } });
      const node = make("Node", {
        id: "edge".padEnd(25, "0"),
        spec: make("NodeSpec"),
        status: make("NodeStatus", { state: NodeState.READY }),
        description: make("NodeDescription", { hostname: "edge", networking }),
      });
      tx.create("node", node);
    });
    const closed = async () => {
      const { Findings } = await send(swarm.admin, "GET /skep/v1/health");
      return Findings.filter(({ Code }) => Code === "proxy-port-closed").map(({ Next }) => Next);
    };
    assert.match((await closed()).join(), /^on edge: ufw allow 80\/tcp\. /);
    await enabled("--constraint node.hostname!=edge");
    assert.deepEqual(await closed(), []);
  });

  it("are not taken from a service", async () => {
    const EndpointSpec = { Ports: [{ TargetPort: 80, PublishedPort: 443 }] };
    const body = { Name: "web", TaskTemplate: { ContainerSpec: { Image: "a" } }, EndpointSpec };
    await send(swarm.admin, "POST /services/create", { body });
    assert.match((await enable()).err, /in use by service 'web'.*--https-port/);
  });

  it("can be others, which are remembered and appear in URLs", async () => {
    assert.match(await enabled("--http-port 8080 --https-port 8443"), /calls only port 80/);
    await enabled("--own-ca");
    assert.deepEqual(await published(), ["8080:80", "8443:443"]);
    const Labels = { "skep.https": "a.test/api:80" };
    const body = { Name: "web", Labels, TaskTemplate: { ContainerSpec: { Image: "a" } } };
    await send(swarm.admin, "POST /services/create", { body });
    const url = async () => (await send(swarm.admin, "GET /skep/v1/sites"))[0]!.URL;
    assert.equal(await url(), "https://a.test:8443/api");
    for (const flags of ["--http-port 8443", "--http-port 0", "--https-port 65536"])
      assert.notEqual((await enable(flags)).status, 0, flags);
    for (const HTTPPort of [-1, 65_536, 2 ** 32 + 81])
      await assert.rejects(
        send(swarm.admin, "POST /skep/v1/proxy", { body: { Image: "caddy:2", HTTPPort } }),
        { code: "invalid" },
      );
    await enabled("--https-port 443");
    assert.deepEqual(await published(), ["8080:80", "443:443"]);
    assert.equal(await url(), "https://a.test/api");
  });
});
