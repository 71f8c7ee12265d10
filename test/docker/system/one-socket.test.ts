import assert from "node:assert/strict";
import type { Port } from "../../../contract/api/types.ts";
import { SystemCluster, until } from "../../system/cluster.ts";
import type { SwarmProcess } from "../../system/swarm-process.ts";
import { runDocker } from "../docker-cli.ts";
import { IMAGE, useEngine } from "../engine.ts";

/** Requests that do not concern the swarm reach the local Docker Engine through swarmd's socket. */
describe("the docker command on swarmd's socket", function () {
  this.timeout(120_000);
  const engine = useEngine();
  const cluster = new SystemCluster();
  let manager: SwarmProcess;

  before(async function () {
    this.timeout(60_000);
    manager = await cluster.add("m1", ["--runtime", "docker", "--docker-host", engine().host]);
    await cluster.init(manager);
  });
  after(async function () {
    this.timeout(60_000);
    await cluster.remove();
  });

  const docker = (...args: readonly string[]): Promise<string> =>
    runDocker(`unix://${manager.socket}`, args);

  /** Runs the command with `input` on its standard input, which is then closed. */
  const fed = (input: string, ...args: readonly string[]): Promise<string> =>
    runDocker(`unix://${manager.socket}`, args, { input });

  it("runs containers, attached and with their input", async () => {
    assert.equal(await docker("run", "--rm", IMAGE, "echo", "hi"), "hi");
    assert.equal(await fed("from outside\n", "run", "-i", "--rm", IMAGE, "cat"), "from outside");
  });

  it("executes commands in containers and exits with their status", async () => {
    await docker("run", "-d", "--name", "c1", IMAGE, "sleep", "300");
    assert.equal(await docker("exec", "c1", "echo", "inside"), "inside");
    assert.equal(await fed("abc", "exec", "-i", "c1", "cat"), "abc");
    await assert.rejects(docker("exec", "c1", "sh", "-c", "exit 3"), { code: 3 });
    assert.match(await docker("ps", "--format", "{{.Names}}"), /^c1$/m);
    await docker("rm", "-f", "c1");
  });

  it("falls back to a service when no container has the name, and lists both networks", async () => {
    await docker("service", "create", "-d", "-q", "--no-resolve-image", "--name", "web", IMAGE);
    assert.equal(await docker("inspect", "--format", "{{.Spec.Name}}", "web"), "web");
    const networks = await docker("network", "ls", "--format", "{{.Name}} {{.Scope}}");
    assert.match(networks, /^bridge local$/m);
    assert.match(networks, /^ingress swarm$/m);
    assert.match(
      await docker("info", "--format", "{{.Swarm.LocalNodeState}} {{.Driver}}"),
      /^active \w/,
    );
    await docker("service", "rm", "web");
  });

  it("publishes ports on the addresses in their labels, and opens no others", async () => {
    const flags =
      "-p mode=host,published=18080,target=80 --label skep.publish.18080/tcp=127.0.0.2 " +
      "-p mode=host,published=18081,target=81 --label skep.publish.18081/tcp=absent0 " +
      "-p 18082:80 --label skep.publish.18082/tcp=127.0.70.9 --stop-grace-period 0s";
    const create = `service create -d -q --no-resolve-image --name inner ${flags} ${IMAGE} sleep 300`;
    await docker(...create.split(" "));
    const task = await until("the task runs", async () => {
      const id = await docker("service", "ps", "-q", "inner");
      const isUp = /Running\s+Running/.test(await docker("service", "ps", "inner"));
      return isUp && id !== "" ? id : undefined;
    });
    const [container] = await engine().docker.listContainers({ filters: { name: ["inner."] } });
    const bound = container?.Ports.map(({ IP }) => IP).toSorted();
    assert.deepEqual(bound, ["127.0.0.1", "127.0.0.2"]);
    const [{ Status }] = JSON.parse(await docker("inspect", task));
    const reported = (Status.PortStatus.Ports as readonly Port[])
      .map(({ PublishMode, HostAddresses }) => `${PublishMode} ${HostAddresses?.join()}`)
      .toSorted();
    assert.deepEqual(reported, ["host 127.0.0.2", "ingress 127.0.0.1"]);
    await assert.rejects(
      docker("service", "update", "-d", "--publish-rm", "81/tcp", "--publish-rm", "80", "inner"),
      /names no published port of the service/,
    );
    await docker("service", "rm", "inner");
  });
});
