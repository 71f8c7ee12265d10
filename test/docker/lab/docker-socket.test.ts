import assert from "node:assert/strict";
import { IMAGE, importImage, makeBusyboxTar } from "../busybox-image.ts";
import { eventually } from "../../fakes/eventually.ts";
import { installSkep } from "../../lab/install-skep.ts";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { allowSsh } from "../../lab/ssh.ts";

const SOCKET = "/run/docker.sock";

/** Asks for the swarm's nodes from inside the container `tool`, which has the host's curl. */
const FROM_CONTAINER = `docker exec tool /usr/bin/curl -fsS --unix-socket /var/run/docker.sock http://docker/nodes`;

describe("Skep at Docker's socket", function () {
  this.timeout(180_000);
  const site = useSite();
  let machine: Machine;
  const fileOf = (): Promise<string> => machine.run(`stat -c '%F %G %a %i' ${SOCKET}`);
  const enginePid = (): Promise<string> => machine.run("systemctl show -P MainPID docker");
  const untilWorks = (command: string): Promise<unknown> =>
    eventually(command, async () => (await machine.try(command)).code === 0, 60_000);

  before(async () => {
    machine = await site().add("m1");
    await allowSsh(site(), [machine]);
    await machine.boot();
    await importImage(machine.docker, await makeBusyboxTar(site().dir));
    await installSkep(machine);
  });

  it("reports Docker's own swarm mode when init fails, and in the doctor", async () => {
    await machine.run(`docker swarm init --advertise-addr ${machine.address}`);
    const init = await machine.try(`swarm init --advertise-addr ${machine.address}`);
    assert.equal(init.code, 1);
    assert.match(init.err, /in Docker's own swarm mode.*swarm migrate plan/);
    assert.match(
      (await machine.try("swarm doctor")).out,
      /Docker's own swarm mode[^]*swarm migrate plan/,
    );
    await machine.run("docker swarm leave --force");
  });

  it("refuses a unit that specifies the socket itself, and changes nothing", async () => {
    const dropIn = "/etc/systemd/system/swarmd.service.d/own.conf";
    machine.write(
      dropIn,
      `[Service]\nExecStart=\nExecStart=swarmd --docker-host unix://${SOCKET}\n`,
    );
    const before = await fileOf();
    const { code, err } = await machine.try(
      "systemctl daemon-reload; swarm install --docker-socket",
    );
    assert.equal(code, 1);
    assert.match(err, /names a socket of Docker/);
    assert.equal(await fileOf(), before);
    await machine.run(`rm ${dropIn}; systemctl daemon-reload`);
  });

  it("takes the socket without restarting the engine, and docker swarm init acts on Skep", async () => {
    const pid = await enginePid();
    await machine.run("swarm install --docker-socket");
    assert.equal(await enginePid(), pid);
    assert.match(await fileOf(), /^socket docker 660 /);
    await machine.run(`docker swarm init --advertise-addr ${machine.address}`);
    assert.equal(await machine.run("swarm node ls --format '{{.Hostname}}'"), "m1");
    const state = "info --format '{{.Name}} {{.Swarm.LocalNodeState}}'";
    assert.equal(await machine.run(`docker ${state}`), "m1 active");
    assert.equal(
      await machine.run(`docker -H unix:///run/docker-engine.sock ${state}`),
      "m1 inactive",
    );
    assert.equal(await machine.run(`docker -H ssh://${machine.address} ${state}`), "m1 active");
    assert.equal(await machine.run(`echo piped | docker run --rm -i ${IMAGE} cat`), "piped");
  });

  it("keeps the same socket file, also in a container, when swarmd restarts, is killed or is upgraded", async () => {
    const mounts = ["/usr", "/lib", "/lib64", "/var/run/docker.sock"].map(
      (path) => `-v ${path}:${path}`,
    );
    await machine.run(
      `docker run -d --init --restart always --name tool ${mounts.join(" ")} ${IMAGE} sleep 100000`,
    );
    const before = await fileOf();
    for (const command of [
      "systemctl restart swarmd",
      "systemctl kill -s KILL --kill-whom=main swarmd",
      "swarm install --upgrade",
    ]) {
      await machine.run(command);
      await untilWorks(FROM_CONTAINER);
      assert.equal(await fileOf(), before);
    }
  });

  it("lets the engine restart", async () => {
    await machine.run("systemctl restart docker");
    await untilWorks(FROM_CONTAINER);
  });

  it("forwards to the engine while swarmd is down, except swarm mode requests", async () => {
    await machine.run("systemctl stop swarmd");
    assert.equal(await machine.run("docker ps --format '{{.Names}}'"), "tool");
    assert.equal(await machine.run("echo piped | docker exec -i tool cat"), "piped");
    assert.match((await machine.try("docker swarm init")).err, /swarmd is not running/);
    await machine.run("systemctl start swarmd");
    await untilWorks("docker node ls");
  });

  it("survives a reboot with a container that mounts the socket", async () => {
    await machine.shutDown();
    await machine.boot();
    await untilWorks(FROM_CONTAINER);
    assert.match(await fileOf(), /^socket docker 660 /);
  });

  for (const command of ["install --docker-socket=false", "uninstall"])
    it(`returns the socket to Docker on swarm ${command}`, async () => {
      await machine.run("swarm install --docker-socket");
      const pid = await enginePid();
      await machine.run(`swarm ${command}`);
      assert.equal(await enginePid(), pid);
      await machine.run("systemctl reset-failed docker; systemctl restart docker");
      assert.equal(
        await machine.run("docker info --format '{{.Swarm.LocalNodeState}}'"),
        "inactive",
      );
      const left =
        "/run/docker-engine.soc[k] /etc/systemd/system/{,*/}{skep-docker*,docker.socket.[d]}";
      assert.equal(await machine.run(`shopt -s nullglob; echo ${left}`), "");
    });
});
