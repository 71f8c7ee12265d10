import assert from "node:assert/strict";
import { LocalEngine } from "../../../api/local/local-engine.ts";
import { systemClock } from "../../../lib/clock.ts";
import { silentLog } from "../../../lib/log.ts";
import { make } from "../../../proto/codec.ts";
import { interfaceOn } from "../../../worker/network/fabric/task-interface.ts";
import { engineNetwork } from "../../../worker/runtime/docker/engine-network.ts";
import { Rig } from "../../api/rig.ts";
import { ENGINE } from "../../lab/image.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";
import { useFabric } from "../engine-fabric.ts";

/** The docker command on a node whose engine has the node's part of an attachable overlay, `open`. */
describe("containers that docker run joins to an overlay", function () {
  this.timeout(60_000);
  const engine = useEngine();
  const fabric = useFabric(engine);
  let rig: Rig;
  let overlayId: string;

  beforeEach(async () => {
    rig = await Rig.open({
      passthrough: new LocalEngine(engine().host, { clock: systemClock, log: silentLog }),
    });
    rig.node.activate();
    overlayId = rig.node.attachable.id;
    const subnets = ["10.0.1.0/24"];
    const network = make("OverlayNetwork", { id: overlayId, name: "open", vni: 4097, subnets });
    const place = { network, address: "10.0.1.2", ipv6: "", mtu: 1450 };
    await fabric().follow({ place });
    const joined = interfaceOn(place, { address: "10.0.1.9", ipv6: "" }, fabric().file);
    await engine().docker.createNetwork(engineNetwork(joined));
  });
  afterEach(async () => {
    for (const { Id: id } of await engine().docker.listContainers({ all: true }))
      await engine().docker.getContainer(id).remove({ force: true });
    await engine().docker.getNetwork("open").remove();
    await rig.close();
    assert.deepEqual(fabric().links(), []);
  });

  const docker = (...args: readonly string[]): Promise<string> =>
    runDocker(`unix://${rig.socketPath}`, args);

  async function refused(...args: readonly string[]): Promise<string> {
    try {
      await docker(...args);
    } catch (error) {
      return (error as { readonly stderr: string }).stderr;
    }
    return assert.fail(`docker ${args.join(" ")} succeeded`);
  }

  it("get the address and names assigned by the cluster", async () => {
    const options = ["--name", "db", "--network", "open", "--network-alias", "store"];
    await docker("run", "-d", ...options, IMAGE, "sleep", "1000");
    assert.deepEqual(rig.node.attachments, [
      { network: overlayId, names: ["db", "store"], address: "", mayShare: true },
    ]);
    const shown = await docker("inspect", "-f", "{{json .NetworkSettings.Networks}}", "db");
    const { open } = JSON.parse(shown);
    // As in swarm mode, an overlay has no gateway: external traffic goes through docker_gwbridge.
    assert.deepEqual([open.IPAddress, open.Gateway], ["10.0.1.9", ""]);
    const gateway = ["inspect", "-f", "{{(index .IPAM.Config 0).Gateway}}", "docker_gwbridge"];
    const routes = await docker("exec", "db", "busybox", "ip", "route");
    assert.equal(/^default via (\S+)/m.exec(routes)?.[1], await docker("network", ...gateway));
    await docker("exec", "db", "busybox", "ping", "-c1", "-W5", "10.0.1.2");
    assert.equal(await docker("inspect", "-f", "{{.HostConfig.Dns}}", "db"), "[]");
    const asked = ["run", "-d", "--network", overlayId, "--ip", "10.0.1.77", IMAGE];
    const id = await docker(...asked, "sleep", "1000");
    const [, second] = rig.node.attachments;
    const name = await docker("inspect", "-f", "{{.Name}}", id);
    assert.deepEqual(second?.names, [name.slice(1)]);
    assert.equal(second?.address, "10.0.1.77");
    assert.deepEqual(rig.node.detached, []);
  });

  it("can connect and disconnect later", async () => {
    await docker("run", "-d", "--name", "late", IMAGE, "sleep", "1000");
    assert.equal(rig.node.attachments.length, 0);
    await docker("network", "connect", "--alias", "x", "open", "late");
    assert.deepEqual(rig.node.attachments[0]?.names, ["late", "x"]);
    const address = ["inspect", "-f", "{{.NetworkSettings.Networks.open.IPAddress}}", "late"];
    assert.equal(await docker(...address), "10.0.1.9");
    await assert.rejects(
      docker("network", "connect", overlayId, "late"),
      /late is already attached to network open/,
    );
    assert.equal(rig.node.attachments.length, 1);
    await docker("network", "disconnect", overlayId, "late");
    assert.match(await docker(...address), /no value/);
  });

  /** Without the container's short id, which Engine 20.10 adds to the aliases. */
  const inspect = async (format: string, name: string): Promise<string> =>
    (await docker("inspect", "-f", format, name)).replace(/ [\da-f]{12}]/, "]");

  it("can connect after the engine has failed to connect them", async () => {
    await docker("run", "-d", "--name", "late", IMAGE, "sleep", "1000");
    const badName = ["--driver-opt", "com.docker.network.endpoint.ifname=a;b"];
    assert.match(await refused("network", "connect", ...badName, "open", "late"), /15 letters/);
    await docker("network", "connect", "--alias", "x", "open", "late");
    const format =
      "{{with .NetworkSettings.Networks.open}}{{.Aliases}} {{.IPAddress}} {{.IPAMConfig.IPv4Address}}{{end}}";
    assert.equal(await inspect(format, "late"), "[x] 10.0.1.10 10.0.1.10");
    await docker("exec", "late", "busybox", "ping", "-c1", "-W5", "10.0.1.2");
    assert.deepEqual(rig.node.detached, ["task1"]);
  });

  describe("while stopped", () => {
    const format =
      "{{with .NetworkSettings.Networks.open}}{{.Aliases}} {{.IPAMConfig.IPv4Address}}{{end}}";
    const settings = (): Promise<string> => inspect(format, "db");
    const start = async (): Promise<void> => {
      await docker("start", "db");
      await docker("exec", "db", "busybox", "ping", "-c1", "-W5", "10.0.1.2");
    };

    beforeEach(async () => {
      await docker("create", "--name", "db", "--network", "open", IMAGE, "sleep", "1000");
      await docker("network", "connect", "--alias", "a", "open", "db");
    });

    it("accept new network settings", async () => {
      assert.equal(await settings(), "[a] 10.0.1.10");
      await docker("network", "connect", "--alias", "b", "--ip", "10.0.1.10", "open", "db");
      assert.equal(await settings(), "[b] 10.0.1.10");
      await start();
    });

    // Engine 20.10 checks an address only when the container starts.
    if (ENGINE !== "20.10")
      it("keep the old settings if the engine rejects the new ones", async () => {
        await refused("network", "connect", "--alias", "c", "--ip", "10.7.7.7", "open", "db");
        assert.equal(await settings(), "[a] 10.0.1.10");
        await start();
      });
  });

  // Older engines do not know the option.
  if (ENGINE === "28")
    it("have the requested interface name from the start", async () => {
      const named = (name: string): string => `com.docker.network.endpoint.ifname=${name}`;
      const script = "busybox ip -o addr show back0 && busybox ping -c1 -W5 10.0.1.2";
      const network = (name: string) => ["--network", `name=open,driver-opt=${named(name)}`];
      const output = await docker("run", "--rm", ...network("back0"), IMAGE, "sh", "-c", script);
      assert.match(output, /back0 +inet 10\.0\.1\.9\/24/);
      assert.match(await refused("run", ...network("a;b"), IMAGE, "true"), /at most 15 letters/);
      const first = await docker("run", ...network("eth0"), IMAGE, "busybox", "ip", "-o", "addr");
      assert.match(first, /eth0 +inet 10\.0\.1\./);
      await docker("run", "-d", "--name", "late", IMAGE, "sleep", "1000");
      for (let round = 0; round < 2; round++) {
        await docker("network", "connect", "--driver-opt", named("back0"), "open", "late");
        await docker("exec", "late", "sh", "-c", script);
        await docker("network", "disconnect", "open", "late");
      }
    });

  it("are rejected with Docker's messages, and release their allocations if creation fails", async () => {
    const text =
      "Could not attach to network closed: rpc error: code = PermissionDenied desc = " +
      "network closed not manually attachable";
    assert.ok((await refused("run", "--network", "closed", IMAGE, "true")).includes(text));
    assert.match(
      await refused("run", "--network", "nope", IMAGE, "true"),
      /network nope not found/,
    );
    await refused("create", "--network", "open", "--pull", "never", "absent:1", "true");
    assert.deepEqual(rig.node.attachments, []);
    await refused("create", "--network", "open", "--workdir", "relative", IMAGE, "true");
    assert.deepEqual(rig.node.detached, ["task1"]);
  });

  it("see only the swarm's network", async () => {
    const spec = make("NetworkSpec", {
      annotations: make("Annotations", { name: "open" }),
      driver: { name: "overlay", options: {} },
      attachable: true,
    });
    const configs = [make("IpamConfig", { subnet: "10.0.1.0/24", gateway: "10.0.1.1" })];
    const ipam = make("IpamOptions", { configs });
    rig.control.putNetwork(make("Network", { id: overlayId, spec, ipam }));
    await docker("run", "-d", "--name", "db", "--network", "open", IMAGE, "sleep", "1000");
    const onManager = await docker("network", "ls", "--format", "{{.Name}} {{.Driver}} {{.Scope}}");
    assert.ok(onManager.split("\n").includes("open overlay swarm"));
    const id = await docker("inspect", "-f", "{{.NetworkSettings.Networks.open.NetworkID}}", "db");
    for (const ref of ["open", overlayId, id]) {
      const [found] = JSON.parse(await docker("network", "inspect", ref));
      assert.equal(found.Id, overlayId);
      assert.equal(found.IPAM.Config[0].Subnet, "10.0.1.0/24");
      const containers = Object.values(found.Containers) as { Name: string; IPv4Address: string }[];
      assert.deepEqual(containers.map(({ Name, IPv4Address }) => `${Name} ${IPv4Address}`).sort(), [
        "db 10.0.1.9/24",
        "open-endpoint 10.0.1.2/24",
      ]);
    }
    rig.node.state = { ...rig.node.state, controlAvailable: false };
    const onWorker = await docker("network", "ls", "--format", "{{.Name}} {{.Driver}} {{.Scope}}");
    assert.equal(onWorker, onManager);
    const [here] = JSON.parse(await docker("network", "inspect", overlayId));
    assert.deepEqual([here.Name, here.Scope, here.Driver], ["open", "swarm", "overlay"]);
    assert.equal(Object.keys(here.Containers).length, 2);
    await docker("rm", "-f", "db");
    // A network that is unused here may be in use on other nodes, which a worker cannot know.
    await docker("network", "prune", "-f");
    assert.equal(
      await docker("network", "ls", "--format", "{{.Name}} {{.Driver}} {{.Scope}}"),
      onWorker,
    );
  });
});
