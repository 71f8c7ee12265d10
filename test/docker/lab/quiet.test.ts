import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { availableParallelism } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { Health, Manager } from "../../../contract/api/skep-types.ts";
import { useLab } from "../../lab/lab.ts";
import { until } from "../../system/until.ts";
import { IMAGE } from "../busybox-image.ts";
import { program } from "./truth/observer.ts";

const MINUTES = Number(process.env["SKEP_QUIET_MINUTES"] ?? 30);
const REPLICAS = 6;
/** Longer than every period of a node's self-checks. */
const IDLE_MS = 70_000;
const RECEIVER = `require("http").createServer((q, a) => q.on("end", () => a.end()).pipe(process.stdout, { end: false })).listen(9000, "127.0.0.1")`;

describe("healthy machines", function () {
  this.timeout((MINUTES + 10) * 60_000);
  const lab = useLab({ managers: 1, workers: 2 });
  const manager = (script: string) => lab.member("m1").host.run(script);
  const create = async (name: string, flags: string): Promise<void> => {
    await manager(
      `swarm service create -q --no-resolve-image --name ${name} --replicas ${REPLICAS} ${flags} ${IMAGE} sh -c '${program(name)}'`,
    );
  };
  const taskIds = async () => (await lab.cluster.tasks("still")).map(({ ID }) => ID).toSorted();

  it(`raise no condition and move no task in ${MINUTES} minutes of rolling updates, while every core is busy`, async () => {
    await create("still", "");
    await create("web", "--publish 8080:80 --update-parallelism 3 --update-monitor 1s");
    await manager(`systemd-run --property StandardOutput=file:/run/posted node -e '${RECEIVER}'`);
    await manager("swarm notify add http://127.0.0.1:9000/");
    const before = await taskIds();
    const hogs = Array.from({ length: availableParallelism() }, () =>
      spawn("sh", ["-c", "while :; do :; done"]),
    );
    let updates = 0;
    try {
      for (const endsAt = performance.now() + MINUTES * 60_000; performance.now() < endsAt;) {
        await manager(
          `swarm service update -q --no-resolve-image --env-add ROUND=${++updates} web`,
        );
        const needless = (await lab.cluster.tasks("web")).filter(({ Status }) => Status.Err);
        assert.deepEqual(needless, []);
      }
    } finally {
      for (const hog of hogs) hog.kill();
      await Promise.all(hogs.map((hog) => once(hog, "exit")));
    }
    process.stdout.write(`      ${updates} updates\n`);
    assert.deepEqual(await taskIds(), before);
    const raised = lab.cluster.nodes.flatMap(
      (node) => node.log().match(/.*the node has a condition.*/g) ?? [],
    );
    assert.deepEqual([raised, await manager("cat /run/posted")], [[], ""]);
  });

  it("cause no Raft write while their conditions stay the same", async () => {
    const { host } = lab.member("w1");
    await host.run(
      "fallocate -l $(($(df --output=avail /var/lib/docker | tail -1) - 60000))K /var/lib/hog",
    );
    await lab
      .member("w2")
      .host.run("kill -STOP $(systemctl show --value --property MainPID docker)");
    const node = lab.member("m1").swarmd;
    await until("both are reported", async () => {
      const codes = (await node.get<Health>("/skep/v1/health")).Findings.map(({ Code }) => Code);
      return codes.includes("disk-pressure") && codes.includes("engine-hung");
    });
    await until(
      "both are posted",
      async () => /(?=.*disk-pressure)(?=.*engine-hung)/s.test(await manager("cat /run/posted")),
      120_000,
    );
    await sleep(25_000);
    const commit = async () =>
      (await node.get<Manager[]>("/skep/v1/managers"))[0]?.Report?.Commit ?? 0;
    const before = await commit();
    await host.run("head -c 5M /dev/zero >>/var/lib/hog");
    await sleep(IDLE_MS);
    assert.deepEqual([before > 0, await commit()], [true, before]);
  });
});
