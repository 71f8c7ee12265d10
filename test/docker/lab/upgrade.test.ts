import assert from "node:assert/strict";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";
import { IMAGE } from "../busybox-image.ts";
import { APP_IMAGE } from "../../lab/app/app-image.ts";
import { swarm } from "../../lab/data-lab.ts";
import { copyPackage } from "../../lab/install-skep.ts";
import { useLab } from "../../lab/lab.ts";
import { allAnswered, OverlayLab, WHOAMI_PORT } from "../../lab/overlay-lab.ts";
import { buildRelease } from "../../system/releases.ts";
import { until } from "../../system/until.ts";
import { IDLE } from "./networks/address-scenario.ts";

const PORT = 8080;

interface Versions {
  readonly Components: readonly { readonly Name: string; readonly Version: string }[];
}

/**
 * The steps of the changelog, on a swarm whose overlays are in the hosts' own namespaces. No overlay is encrypted: the
 * relay of 0.2.0 does not work on these machines.
 */
describe("the upgrade from 0.2.0, node by node", function () {
  this.timeout(600_000);
  const release = path.join(os.tmpdir(), `skep-release-${process.pid}`);
  before(() => buildRelease("0.2.0", release));
  after(() => fs.rmSync(release, { recursive: true, force: true }));
  const lab = useLab({ managers: 1, workers: 2, image: APP_IMAGE, checkout: release });
  const overlayLab = new OverlayLab(lab);
  const { cluster } = lab;
  const ports = (): readonly string[] =>
    lab.members.map(({ swarmd }) => `${swarmd.address}:${PORT}`);

  async function upgrade(name: string): Promise<void> {
    const { host, swarmd } = lab.member(name);
    await copyPackage(host);
    await host.run("swarm install --upgrade");
    await until(`${name} has moved its overlays`, async () => {
      assert.doesNotMatch(
        await host.run("ip -brief link; nft list tables"),
        /ovbr|ovvx|ovrelay|skep-upgrade/,
      );
      assert.match(await host.run("ip -n skep -brief link"), /ovvx/);
      return swarmd.get("/info");
    });
    await cluster.allReady();
  }

  /** A task on each node reaches those on all others by name. */
  async function allReachAll(): Promise<void> {
    const tasks = await overlayLab.containers("plain", lab.members.length);
    for (const task of tasks) {
      const visits = { targets: [`plain:${WHOAMI_PORT}`], count: 12 };
      const { hosts } = await allAnswered(overlayLab.sendFrom(task, visits));
      assert.equal(Object.keys(hosts).length, tasks.length, `from ${task.host}`);
    }
  }

  before(async () => {
    // 0.2.0 needs pivot_root for any process on an overlay, and newer releases of Debian do not install it.
    await lab
      .member("w2")
      .host.run(
        "[ -e /usr/sbin/pivot_root ] || ln -s $(command -v busybox) /usr/sbin/pivot_root; systemctl restart swarmd",
      );
    await cluster.allReady();
    const Ports = [{ TargetPort: WHOAMI_PORT, PublishedPort: PORT }];
    await overlayLab.network("plain");
    await overlayLab.create("plain", { networks: ["plain"], isGlobal: true });
    await overlayLab.serve("web", { networks: ["plain"], replicas: 2, endpoint: { Ports } }, 2);
    await allReachAll();
  });

  for (const name of ["m1", "w1"])
    it(`loses no request while ${name} is drained, upgraded and activated`, async () => {
      const { swarmd, host } = lab.member(name);
      const visitor = overlayLab.sendFromOutside({
        targets: ports(),
        count: 1_000,
        parallel: 4,
        everyMs: 5,
      });
      try {
        await cluster.changeNode(swarmd, { Availability: "drain" });
        await until(
          `${name} has no task`,
          async () => (await host.run("docker ps -q")) === "",
          120_000,
        );
        await upgrade(name);
        await cluster.changeNode(swarmd, { Availability: "active" });
        await allReachAll();
      } finally {
        await allAnswered(visitor);
      }
    });

  it("replaces the tasks of a node that was not drained", async () => {
    const constraints = ["node.hostname==w2"];
    await overlayLab.create("process", {
      networks: ["plain"],
      constraints,
      isProcess: true,
      command: IDLE,
    });
    const [before] = await cluster.running("process", 1);
    await upgrade("w2");
    await until(
      "the process is replaced",
      async () => (await cluster.running("process", 1))[0]?.ID !== before?.ID,
    );
    await until("the containers are replaced", () => allReachAll().then(() => true), 120_000);
    await lab.settled("web", 2);
    await allAnswered(overlayLab.sendFromOutside({ targets: ports(), count: 30 }));
    // The engine would create the bridge of a network that it still has when it starts.
    for (const { host } of lab.members) {
      assert.doesNotMatch(await host.run("iptables -S"), /ovbr|0x535/);
      assert.equal(
        await host.run("docker network ls -q -f driver=bridge -f label=skep.network.id"),
        "",
      );
    }
    const { code, out } = await lab.member("m1").swarmd.swarm("network", "doctor");
    assert.equal(code, 0, out);
  });
});

describe("the upgrade from 0.3.0, with running tasks", function () {
  this.timeout(600_000);
  const release = path.join(os.tmpdir(), `skep-0.3.0-${process.pid}`);
  before(() => buildRelease("0.3.0", release));
  after(() => fs.rmSync(release, { recursive: true, force: true }));
  const lab = useLab({ managers: 1, workers: 1, image: APP_IMAGE, checkout: release });
  const overlayLab = new OverlayLab(lab);

  it("loses no request while the nodes replace their rules", async () => {
    const endpoint = { Ports: [{ TargetPort: WHOAMI_PORT, PublishedPort: PORT }] };
    await overlayLab.network("plain");
    await overlayLab.serve("web", { networks: ["plain"], replicas: 2, endpoint }, 2);
    const visits = { count: 100, parallel: 2, everyMs: 10 };
    const targets = lab.members.map(({ swarmd }) => `${swarmd.address}:${PORT}`);
    const tasks = await overlayLab.containers("web", 2);
    const visitors = [
      overlayLab.sendFromOutside({ ...visits, targets }),
      ...tasks.map((task) =>
        overlayLab.sendFrom(task, { ...visits, targets: [`web:${WHOAMI_PORT}`] }),
      ),
    ];
    try {
      for (const { host } of lab.members) {
        const rules = (): Promise<string> =>
          host.run("ip netns exec skep nft list chain ip skep filter-forward");
        const old = await rules();
        await copyPackage(host);
        await host.run("swarm install --upgrade");
        await until("the rules are replaced", async () => (await rules()) !== old);
        await lab.cluster.allReady();
      }
    } finally {
      await Promise.all(visitors.map(allAnswered));
    }
  });
});

describe("the upgrade from 0.4.0, with sidecars and a database in a directory", function () {
  this.timeout(600_000);
  const release = path.join(os.tmpdir(), `skep-0.4.0-${process.pid}`);
  before(() => buildRelease("0.4.0", release));
  after(() => fs.rmSync(release, { recursive: true, force: true }));
  const lab = useLab({ managers: 1, workers: 2, checkout: release, timeoutFactor: 3 });
  const { cluster } = lab;
  const m1 = () => lab.member("m1").host;
  const run = (line: string): Promise<string> => swarm(lab, ...line.split(" "));
  const onAll = (command: string): Promise<readonly string[]> =>
    Promise.all(lab.members.map(({ host }) => host.run(command)));
  /** The running containers with their start times, and what steps and hooks have noted. */
  const state = (): Promise<readonly string[]> =>
    onAll(
      "docker inspect -f '{{.Name}} {{.State.StartedAt}}' $(docker ps -q) | sort; cat /srv/notes/*",
    );

  const SHOP = `x-idle: &idle { image: "${IMAGE}", command: sleep 100000, stop_grace_period: 1s }
services:
  app:
    <<: *idle
    volumes: [/srv/notes:/notes]
    pre_start: [{ command: sh -c "echo step >>/notes/runs", per_replica: true }]
    post_start: [{ command: sh -c "echo hook >>/notes/runs" }]
    deploy: { mode: global, labels: { skep.ready: "tcp:80", skep.live: "tcp:80", skep.ready.interval: 1s } }
  proxy: { <<: *idle, command: busybox httpd -f, network_mode: "service:app" }
  db:
    <<: *idle
    volumes: [/srv/db:/data]
    deploy: { placement: { constraints: [node.hostname==w2] } }
`;

  async function upgrade(name: string): Promise<void> {
    const before = await state();
    const { host, swarmd } = lab.member(name);
    await copyPackage(host);
    await host.run("swarm install --upgrade");
    await until(`the swarm has heard from the new ${name}`, async () => {
      const { Components } = await swarmd.get<Versions>("/version");
      const version = Components.find(({ Name }) => Name === "Skep")?.Version ?? "";
      return !version.startsWith("0.4.0") && (await run(`node inspect ${name}`)).includes(version);
    });
    await cluster.allReady();
    await cluster.running("shop_app", 3);
    assert.deepEqual(await state(), before);
  }

  before(async () => {
    await onAll("mkdir -p /srv/db /srv/notes; hostname >/srv/db/rows; touch /srv/notes/runs");
    m1().write("/root/shop.yaml", SHOP);
    await m1().run("swarm stack deploy --detach=false -c /root/shop.yaml shop");
    await run(
      `service create -q --name crowd --replicas 2 --constraint node.hostname==w2 ${IMAGE} sleep 100000`,
    );
  });

  it("says that the old manager does not retry a failed init step", async () => {
    const file = `services: { app: { image: "${IMAGE}", pre_start: [{ command: "false" }] } }`;
    m1().write("/root/broken.yaml", file);
    const deploy = "swarm stack deploy -c /root/broken.yaml broken";
    assert.equal((await m1().try(`${deploy} --detach=false`)).code, 1);
    // This replaces the command, but not the swarmd that runs.
    await copyPackage(m1());
    const { code, err } = await m1().try(`${deploy} --detach`);
    assert.match(err, /was not retried, because a manager is older than 0.5.0/);
    assert.equal(code, 1);
    await m1().run("swarm stack rm broken");
  });

  it("restarts no container, and repeats no step or hook", async () => {
    await upgrade("m1");
    await upgrade("w1");
  });

  it("updates tasks with sidecars on new and old nodes", async () => {
    await run("service update -q --env-add RELEASE=2 shop_app");
    const twice = "step\nhook\nstep\nhook";
    assert.deepEqual(await onAll("cat /srv/notes/runs"), [twice, twice, twice]);
  });

  it("gives the old worker no task with the new options of sidecars, until it is upgraded", async () => {
    const OPTIONS = { minor: "essential=false", late: "stop=after" };
    for (const [name, option] of Object.entries(OPTIONS)) {
      const sidecar = `name=log,image=${IMAGE},command=sleep 100000,${option}`;
      const create = `service create -d --name ${name} --constraint node.hostname==w2`;
      await swarm(lab, ...create.split(" "), "--sidecar", sidecar, IMAGE, "sleep", "100000");
      await until(`${name} is refused`, async () =>
        /swarmd too old/.test((await cluster.tasks(name))[0]?.Status.Err ?? ""),
      );
    }
    await run("service scale -d minor=0 late=0");
    await upgrade("w2");
    await run("service scale minor=1 late=1");
  });

  it("keeps the database with its directory in its first update, although its node is the fullest", async () => {
    await run("service update -q --constraint-rm node.hostname==w2 --env-add RELEASE=2 shop_db");
    assert.equal(await run("service exec shop_db cat /data/rows"), "w2");
  });
});
