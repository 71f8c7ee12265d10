import assert from "node:assert/strict";
import { eventually } from "../../fakes/eventually.ts";
import { makeImageTar } from "../../lab/app/image.ts";
import { copyPackage } from "../../lab/install-skep.ts";
import type { Machine } from "../../lab/machine.ts";
import { useSite } from "../../lab/site.ts";
import { allowSsh } from "../../lab/ssh.ts";
import { importImage } from "../busybox-image.ts";

const WAIT_MS = 120_000;

const STACK = `
services:
  app: { build: ., init: true, command: sleep 9999, volumes: ["data:/data"], deploy: { endpoint_mode: dnsrr } }
  each: { build: ., init: true, command: sleep 9999, deploy: { mode: global, endpoint_mode: dnsrr } }
volumes: { data: {} }
`;

describe("migration of a manager and a worker, with faults", function () {
  this.timeout(600_000);
  this.bail(true);
  const site = useSite();
  let m1: Machine;
  let m2: Machine;

  const create = (cli: string, name: string, flags: string) =>
    m1.run(
      `${cli} service create -q --no-resolve-image --init --endpoint-mode dnsrr --name ${name} ${flags} app:1 sleep 9999`,
    );
  const containers = (machine: Machine, service: string) =>
    machine.run(`docker ps -qf label=com.docker.swarm.service.name=${service}`);
  const inside = async (machine: Machine, service: string, script: string) => {
    await eventually(
      `${service} runs on ${machine.name}`,
      async () => (await containers(machine, service)) !== "",
      WAIT_MS,
    );
    return machine.run(`docker exec ${await containers(machine, service)} sh -c '${script}'`);
  };
  const nodes = (cli: string) =>
    m1.run(`${cli} node ls --format '{{.Hostname}} {{.Status}} {{.Availability}}'`);
  const ACTIVE = "machine1 Ready Active\nmachine2 Ready Active";

  const states = (volume: string) =>
    m1.run(`swarm volume ls --format '{{.Node}} {{.State}}' ${volume}`);

  before(async () => {
    const tar = await makeImageTar(site().dir, { programs: [], scripts: [], hasNode: false });
    [m1, m2] = [await site().add("machine1"), await site().add("machine2")];
    await allowSsh(site(), [m1, m2]);
    for (const machine of [m1, m2]) {
      await machine.boot();
      await importImage(machine.docker, tar, "app:1");
      await copyPackage(machine);
    }
    await m1.run(`docker swarm init --advertise-addr ${m1.address}`);
    await m2.run(
      `docker swarm join --token ${await m1.run("docker swarm join-token -q worker")} ${m1.address}:2377`,
    );
    await m1.run("docker node update --availability pause machine2");
    for (const name of ["archive", "db"]) {
      await create("docker", name, `--mount source=${name},target=/data`);
      await inside(m1, name, "echo old >/data/rows");
    }
    await m1.run(
      "docker node update --availability active machine2; docker node update --availability drain machine1",
    );
    for (const name of ["archive", "db"]) await inside(m2, name, "echo new >/data/rows");
    await m1.run(
      "docker node update --availability active machine1; docker service scale -d archive=0",
    );
    await create(
      "docker",
      "boss",
      "--constraint node.role==manager --mount source=boss,target=/data --mount target=/scratch",
    );
    await inside(m1, "boss", "echo mine >/data/rows; echo anonymous >/scratch/rows");
  });

  it("reports both copies of a stopped service's volume, and binds the service to neither", async () => {
    const plan = await m1.run("swarm migrate plan");
    assert.match(plan, /^archive +0 +archive \(copies on machine1, machine2\)$/m);
    assert.match(plan, /^db +1 +db on machine2 \(other copies on machine1\)$/m);
    assert.match(plan, /swarm volume choose archive --node NODE/);
  });

  it("keeps anonymous volumes, and replicas with their data even if they need a manager", async () => {
    const { code, out, err } = await m1.try("swarm migrate run --yes");
    assert.equal(code, 0, out + err);
    const [, volume] = /had in \/scratch is kept on machine1 in the volume (\w+)/.exec(err) ?? [];
    assert.equal(
      await m1.run(`docker run --rm -v ${volume}:/kept app:1 cat /kept/rows`),
      "anonymous",
    );
    assert.equal(await m1.run("docker ps -aqf label=skep.migrate.volume"), "");
    assert.equal(await inside(m1, "boss", "cat /data/rows"), "mine");
    assert.equal(await inside(m2, "db", "cat /data/rows"), "new");
  });

  it("records which copy is current, and leaves the choice for a stopped service to the user", async () => {
    assert.equal(await states("db"), "machine1 superseded\nmachine2 current");
    await m1.run("swarm service scale -d archive=1");
    await m1.run("swarm volume choose archive --node machine2");
    assert.equal(await inside(m2, "archive", "cat /data/rows"), "new");
    await m1.run("swarm service scale archive=0; swarm update --volume-policy wait");
    const plan = await m1.run("swarm migrate export --dry-run");
    assert.match(
      plan,
      /archive on machine1 \(superseded\), machine2\. Its data is that on machine2/,
    );
  });

  it("returns to Skep from an export that Docker refuses", async () => {
    m1.write("/root/compose.yaml", STACK);
    m1.write("/root/Dockerfile", "FROM app:1\nENV A=1\n");
    await m1.run(
      "mkdir site; mv compose.yaml Dockerfile site; cd site; swarm stack deploy --build -c compose.yaml s",
    );
    const { code, err } = await m1.try("swarm migrate export --yes --data-path-addr no-such-link");
    assert.equal(code, 1);
    assert.match(err, /manager of Skep's swarm is machine1.*To return to Skep: swarm migrate run/);
    await m1.run("swarm migrate run --data-path-addr ''");
    assert.equal(await nodes("swarm"), ACTIVE);
    for (const volume of ["archive", "db"])
      assert.equal(await states(volume), "machine1 superseded\nmachine2 current");
    assert.equal(await inside(m2, "db", "cat /data/rows"), "new");
  });

  it("exports built images, and continues after a service fails to start", async () => {
    await m2.run("mkdir /srv/files");
    await create(
      "swarm",
      "files",
      "--constraint node.hostname==machine2 --mount type=bind,source=/srv/files,target=/files",
    );
    await m2.run("mv /srv/files /srv/away");
    const { code, err } = await m1.try("swarm migrate export --yes");
    assert.equal(code, 1);
    assert.match(
      err,
      /runs on Docker, but:\nservice files: replica 1 has not started on machine2: .*\nThe manager of Docker's swarm is machine1/,
    );
    assert.equal(await nodes("docker"), ACTIVE);
    for (const machine of [m1, m2]) assert.equal(await inside(machine, "s_each", "echo $A"), "1");
    assert.equal(await m1.run("docker service ls -f name=s_app --format '{{.Replicas}}'"), "1/1");
    assert.equal(await inside(m1, "boss", "cat /data/rows"), "mine");
    assert.equal(await inside(m2, "db", "cat /data/rows"), "new");
  });

  it("finishes with undo once the cause is gone", async () => {
    await m2.run("mv /srv/away /srv/files");
    assert.match(await m1.run("swarm migrate undo"), /The swarm runs on Docker\.$/);
    await inside(m2, "files", "true");
    assert.equal(await m1.run("ls .config/skep"), "");
  });
});
