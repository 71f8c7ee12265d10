import assert from "node:assert/strict";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";

const SERVICE = "service create -d -q --no-resolve-image --stop-grace-period 0s";

describe("swarm-scoped networks that are not overlays", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  const docker = (line: string): Promise<string> =>
    runDocker(`unix://${manager.socket}`, line.split(" "));

  const printed = async (line: string, pattern: RegExp): Promise<void> => {
    await until(`${line} prints ${pattern}`, async () => pattern.test(await docker(line)));
  };

  const isInEngine = async (name: string): Promise<boolean> =>
    (await engine().docker.listNetworks()).some(({ Name }) => Name === name);

  const gone = (name: string): Promise<unknown> =>
    until(`the engine has no network ${name}`, async () => !(await isInEngine(name)));

  /** The addresses of the service's running container, by network. */
  const addressesOf = async (service: string): Promise<Record<string, string>> => {
    await printed(`service ps ${service}`, /Running\s+Running/);
    const [found] = await engine().docker.listContainers({ filters: { name: [`${service}.`] } });
    const networks = Object.entries(found?.NetworkSettings.Networks ?? {});
    return Object.fromEntries(networks.map(([name, { IPAddress }]) => [name, IPAddress]));
  };

  before(async () => {
    engine().enter(
      "ip link add lan0 type veth peer name lan1; ip link set lan0 up; ip link set lan1 up",
    );
    manager = await cluster.add("m1", ["--runtime", "docker", "--docker-host", engine().host]);
    await cluster.init(manager);
    await docker("network create -d macvlan --scope swarm --attachable --config-from here lan");
    await docker("network create -d bridge --scope swarm --subnet 10.77.0.0/24 own");
  });
  after(() => cluster.remove());

  it("refuse a task until the node has the config-only network, then give it an address on each", async () => {
    const networks = "--network lan --network own --restart-delay 300ms";
    await docker(`${SERVICE} --name printer ${networks} ${IMAGE} sleep 300`);
    await printed(
      "service ps --no-trunc printer",
      /has no config-only network here\. Create it on the node with .*network create --config-only/,
    );
    const settings = "--subnet 192.0.2.0/24 --ip-range 192.0.2.64/28 -o parent=lan0";
    await docker(`network create --config-only ${settings} here`);
    assert.deepEqual(await addressesOf("printer"), { lan: "192.0.2.65", own: "10.77.0.2" });
    const listed = await docker("network ls -f driver=macvlan --format {{.Name}}/{{.Scope}}");
    assert.equal(listed, "lan/swarm");
    const members = await docker("network inspect -f {{range.Containers}}{{.Name}},{{end}} lan");
    assert.match(members, /^printer\.1\.\w+,$/);
  });

  it("accept standalone containers only if attachable, and are removed with their last user", async () => {
    await assert.rejects(docker(`run --network own ${IMAGE} true`), /not manually attachable/);
    await docker("service rm printer");
    await Promise.all([gone("lan"), gone("own")]);
    const run = `run --name guest --network lan --ip 192.0.2.9 ${IMAGE} busybox ip addr`;
    assert.match(await docker(run), /192\.0\.2\.9\/24/);
    await assert.rejects(docker(run), /already in use/);
    assert.match(await docker("start -a guest"), /192\.0\.2\.9\/24/);
    await docker("rm guest");
    await gone("lan");
  });

  it("support the ipvlan driver and their own settings", async () => {
    const settings = "--subnet 198.51.100.0/24 --aux-address router=198.51.100.2 -o parent=lan1";
    await docker(`network create -d ipvlan --scope swarm --attachable ${settings} flat`);
    // Not started: some kernels have no ipvlan.
    await docker(`create --name flat --network flat ${IMAGE} true`);
    const { Driver, Options, IPAM } = await engine().docker.getNetwork("flat").inspect();
    assert.deepEqual(
      [Driver, Options?.["parent"], IPAM?.Config?.[0]?.AuxiliaryAddresses],
      ["ipvlan", "lan1", { router: "198.51.100.2" }],
    );
    await docker("rm flat");
  });

  it("reject processes, ports that the engine would ignore, and settings combined with --config-from", async () => {
    await assert.rejects(
      docker(`${SERVICE} --network lan -p mode=host,target=80 ${IMAGE}`),
      /port 80 cannot be published in host mode/,
    );
    await assert.rejects(
      docker(`${SERVICE} --label skep.runtime=process --network lan process sleep 1`),
      /a process cannot be on network lan: its driver macvlan/,
    );
    await assert.rejects(
      docker("network create -d ipvlan --scope swarm --config-from here -o parent=lan0 other"),
      /takes its addresses and options from here on each node/,
    );
    await assert.rejects(
      docker("network create -d overlay --config-from here other"),
      /an overlay has the same settings on all nodes/,
    );
  });
});
