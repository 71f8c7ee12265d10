import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { APP_IMAGE } from "../../../lab/app/app-image.ts";
import { useLab } from "../../../lab/lab.ts";
import { allAnswered, OverlayLab, WHOAMI_PORT } from "../../../lab/overlay-lab.ts";
import { until } from "../../../system/until.ts";

const RESTARTS = Number(process.env["SKEP_SWARMD_RESTARTS"] ?? 50);
const MACHINES = ["m1", "m2", "m3"] as const;
const PORT = 8092;
const REPLICAS = 3;
/** Appends the name of its machine to a file in its volume at each start. */
const WRITER = "echo $MACHINE >>/data/starts; exec busybox sleep 100000";

describe("machines that restart or reboot", function () {
  this.timeout(600_000);
  const lab = useLab({ managers: 3, workers: 0, image: APP_IMAGE });
  const overlayLab = new OverlayLab(lab);
  const { cluster } = lab;
  const taskIds = async (): Promise<readonly string[]> => {
    const tasks = [...(await cluster.tasks("web")), ...(await cluster.tasks("db"))];
    return tasks.map(({ ID }) => ID).toSorted();
  };
  const whole = async (): Promise<void> => {
    await cluster.allReady(MACHINES.length);
    await lab.settled("web", REPLICAS);
    await lab.settled("db", REPLICAS);
  };
  const visit = (names: readonly string[]) =>
    overlayLab.sendFromOutside({
      targets: names.map((name) => `${lab.member(name).swarmd.address}:${PORT}`),
      parallel: 500,
      everyMs: 20,
    });

  before(async () => {
    await overlayLab.network("shop");
    const endpoint = { Ports: [{ TargetPort: WHOAMI_PORT, PublishedPort: PORT }] };
    await overlayLab.serve("web", { networks: ["shop"], endpoint, replicas: REPLICAS });
    const db = `service create -d -q --no-resolve-image --name db --init --replicas ${REPLICAS}
      --env MACHINE={{.Node.Hostname}} --mount source=rows-{{.Task.Slot}},target=/data ${APP_IMAGE.name}`;
    await overlayLab.docker([...db.split(/\s+/), "sh", "-c", WRITER]);
    await whole();
  });

  it(`replaces no task in ${RESTARTS} restarts of swarmd, while every core is busy`, async function () {
    this.timeout(RESTARTS * 60_000);
    const before = await taskIds();
    const hogs = Array.from({ length: availableParallelism() }, () =>
      spawn("sh", ["-c", "while :; do :; done"]),
    );
    try {
      for (let round = 0; round < RESTARTS; round++) {
        const { swarmd } = lab.member(MACHINES[round % MACHINES.length]!);
        await swarmd.stop("SIGTERM");
        await swarmd.start();
        await cluster.allReady(MACHINES.length);
      }
    } finally {
      for (const hog of hogs) hog.kill();
      await Promise.all(hogs.map((hog) => once(hog, "exit")));
    }
    await whole();
    assert.deepEqual(await taskIds(), before);
  });

  it("loses no request and moves no volume when each machine reboots in turn", async () => {
    for (const name of MACHINES) {
      const visitor = visit(MACHINES.filter((other) => other !== name));
      await lab.member(name).swarmd.stopWithMachine();
      await lab.boot(name);
      await whole();
      await allAnswered(visitor);
    }
    for (const container of await lab.containers("db")) {
      const starts = await overlayLab.runIn(container, "busybox", "cat", "/data/starts");
      assert.deepEqual(starts.split("\n"), [container.host, container.host]);
    }
  });

  it("keeps a task with a volume through a partition in which stateless tasks are replaced", async () => {
    const before = await lab.containers("db");
    const { swarmd } = await until("a follower is known", async () => {
      const nodes = await cluster.list();
      const follower = nodes.find(({ ManagerStatus }) => !ManagerStatus?.Leader);
      return follower && lab.member(follower.Description.Hostname);
    });
    const { ID } = await cluster.object(swarmd);
    const other = MACHINES.map((name) => lab.member(name).swarmd).find((node) => node !== swarmd)!;
    await lab.cut(swarmd.name);
    try {
      await until(`${swarmd.name} is down`, async () => {
        const node = await other.get<{ Status: { State: string } }>(`/nodes/${ID}`);
        return node.Status.State === "down" || undefined;
      });
    } finally {
      await lab.heal(swarmd.name);
    }
    await whole();
    assert.deepEqual(await lab.containers("db"), before);
  });
});
