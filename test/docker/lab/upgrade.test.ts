import assert from "node:assert/strict";
import fs from "node:fs";
import { IMAGE } from "../busybox-image.ts";
import { APP_IMAGE } from "../../lab/app/app-image.ts";
import { swarm } from "../../lab/data-lab.ts";
import { copyPackage } from "../../lab/install-skep.ts";
import { useLab, type Lab, type LabOptions } from "../../lab/lab.ts";
import type { Machine } from "../../lab/machine.ts";
import { allAnswered, OverlayLab, WHOAMI_PORT } from "../../lab/overlay-lab.ts";
import { Wiretap } from "../../lab/wiretap.ts";
import { LAST_RELEASE, releaseNode, useRelease } from "../../system/releases.ts";
import { until } from "../../system/until.ts";

const PORT = 8080;
/** The leader requires encryption once the nodes have reported no plain traffic for a minute. */
const SWITCH_MS = 180_000;

interface Versions {
  readonly Components: readonly { readonly Name: string; readonly Version: string }[];
}

/** The file is replaced, because the programs that run cannot be overwritten. */
function giveNode(machine: Machine, program: string): void {
  fs.rmSync(machine.file("/usr/bin/node"));
  fs.copyFileSync(program, machine.file("/usr/bin/node"));
}

/** Options of a lab that begins with the last release. */
function lastRelease(): Pick<LabOptions, "checkout" | "beforeBoot"> {
  return { checkout: useRelease(), beforeBoot: (machine) => giveNode(machine, releaseNode()) };
}

async function upgradeMachine(lab: Lab, name: string): Promise<void> {
  const { host, swarmd } = lab.member(name);
  giveNode(host, process.execPath);
  await copyPackage(host);
  await host.run("swarm install --upgrade");
  await until(`the swarm has heard from the new ${name}`, async () => {
    const { Components } = await swarmd.get<Versions>("/version");
    const version = Components.find(({ Name }) => Name === "Skep")?.Version ?? LAST_RELEASE;
    if (version.startsWith(LAST_RELEASE)) return false;
    return (await swarm(lab, "node", "inspect", name)).includes(version);
  });
  await lab.cluster.allReady();
}

describe(`the upgrade from ${LAST_RELEASE}, with overlays`, function () {
  this.timeout(600_000);
  const lab = useLab({ managers: 1, workers: 1, image: APP_IMAGE, ...lastRelease() });
  const overlayLab = new OverlayLab(lab);

  it("loses no request while the nodes are upgraded and switch to the tunnel, and sends no encrypted overlay plain", async () => {
    const endpoint = { Ports: [{ TargetPort: WHOAMI_PORT, PublishedPort: PORT }] };
    await overlayLab.network("plain");
    await overlayLab.serve("web", { networks: ["plain"], replicas: 2, endpoint }, 2);
    await overlayLab.network("secret", { Options: { encrypted: "" } });
    const vaults = await overlayLab.serve("vault", { networks: ["secret"], isGlobal: true }, 2);
    await using wiretap = await Wiretap.open(lab.site.lan, ['"service":"(web|vault)"']);
    /** Asks every task of a service, from one on the first machine. */
    const askAll = async (name: string): Promise<number | null> => {
      const script = `for at in $(nslookup -type=a tasks.${name} | sed -n "s/^Address: //p" | grep -v :); do timeout 2 wget -qO- $at:${WHOAMI_PORT} || exit; done`;
      const container = `$(docker ps -qf label=com.docker.swarm.service.name=${name} | head -n 1)`;
      return (await lab.member("m1").host.try(`docker exec ${container} sh -c '${script}'`)).code;
    };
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
      for (const name of ["w1", "m1"]) {
        await upgradeMachine(lab, name);
        await askAll("vault");
      }
      const isClosed = async (): Promise<boolean> => {
        const sockets = await Promise.all(lab.members.map(({ host }) => host.run("ss -Hlun")));
        return !sockets.join().includes(":4789 ");
      };
      await until("the swarm requires encryption", isClosed, SWITCH_MS);
    } finally {
      await Promise.all(visitors.map(allAnswered));
    }
    assert.deepEqual(await wiretap.take(), ['"service":"web"']);
    assert.deepEqual([await askAll("web"), await askAll("vault")], [0, 0]);
    assert.deepEqual(await wiretap.take(), []);
    const ids = (all: readonly { readonly id: string }[]) => all.map(({ id }) => id).toSorted();
    assert.deepEqual(ids(await lab.containers("web")), ids(tasks));
    assert.deepEqual(ids(await lab.containers("vault")), ids(vaults));
    const { code, out } = await lab.member("m1").swarmd.swarm("network", "doctor");
    assert.equal(code, 0, out);
  });
});

describe(`the upgrade from ${LAST_RELEASE}, with sidecars and a database in a directory`, function () {
  this.timeout(600_000);
  const lab = useLab({ managers: 1, workers: 2, ...lastRelease(), timeoutFactor: 3 });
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
    await upgradeMachine(lab, name);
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

  it("restarts no container, and repeats no step or hook", async () => {
    await upgrade("m1");
    await upgrade("w1");
  });

  it("updates tasks with sidecars on new and old nodes", async () => {
    await run("service update -q --env-add RELEASE=2 shop_app");
    const twice = "step\nhook\nstep\nhook";
    assert.deepEqual(await onAll("cat /srv/notes/runs"), [twice, twice, twice]);
  });

  it("restarts no container on the last node", () => upgrade("w2"));

  it("keeps the database with its directory in its first update, although its node is the fullest", async () => {
    await run("service update -q --constraint-rm node.hostname==w2 --env-add RELEASE=2 shop_db");
    assert.equal(await run("service exec shop_db cat /data/rows"), "w2");
  });
});
