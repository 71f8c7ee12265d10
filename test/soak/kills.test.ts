import assert from "node:assert/strict";
import { IMAGE } from "../docker/busybox-image.ts";
import { systemClock } from "../../lib/clock.ts";
import {
  CRASHES_WITHOUT_BACKOFF,
  CRASH_LIFETIME_MS,
} from "../../manager/orchestrator/plan/restart-policy.ts";
import { TIMEOUT_FACTOR } from "../fakes/timeouts.ts";
import { useLab } from "../lab/lab.ts";
import { until, type SystemTask } from "../system/cluster.ts";

/** Kills of each kind; a release must pass with SKEP_KILLS=50. */
const KILLS = Number(process.env["SKEP_KILLS"] ?? 4);
const REPLICAS = 3;
const SETTLE_MS = 60_000;
/** Exits on SIGTERM, because a restarted engine stops the containers that it finds before it answers. */
const PROGRAM = ["sh", "-c", 'trap "exit 1" TERM; sleep 100000 & wait'];

describe(`kill -9 of swarmd and of dockerd, ${KILLS} times each, under a running service`, function () {
  this.timeout(KILLS * 4 * SETTLE_MS);
  const lab = useLab({ managers: 1, workers: 1, timeoutFactor: TIMEOUT_FACTOR });
  const { cluster } = lab;

  const settled = (): Promise<readonly SystemTask[]> => lab.settled("web", REPLICAS);

  const oldEnough = async (): Promise<true | undefined> => {
    const tasks = await settled();
    const now = systemClock.now();
    const young = tasks.some(
      ({ Status }) => now - Date.parse(Status.Timestamp ?? "") < CRASH_LIFETIME_MS,
    );
    return young ? undefined : true;
  };

  before(async function () {
    this.timeout(2 * SETTLE_MS);
    const manager = await cluster.manager();
    await manager.post("/services/create", {
      Name: "web",
      TaskTemplate: {
        ContainerSpec: { Image: IMAGE, Command: PROGRAM, StopGracePeriod: 1e9 },
        RestartPolicy: { Condition: "any", Delay: 0 },
        Placement: { Constraints: ["node.role==worker"] },
      },
      Mode: { Replicated: { Replicas: REPLICAS } },
    });
    await settled();
  });

  it("swarmd: no container is replaced", async () => {
    const { swarmd } = lab.member("w1");
    const ids = (tasks: readonly SystemTask[]): readonly string[] =>
      tasks.map(({ ID, Status }) => `${ID} ${Status.ContainerStatus?.ContainerID}`).sort();
    const before = ids(await settled());
    for (let kill = 1; kill <= KILLS; kill++) {
      await swarmd.stop("SIGKILL");
      await swarmd.start();
      await cluster.allReady();
      assert.deepEqual(ids(await settled()), before, `after kill ${kill}`);
    }
  });

  it("dockerd: every task is replaced, none is duplicated", async () => {
    const { host, swarmd } = lab.member("w1");
    const pid = await swarmd.pid();
    for (let kill = 1; kill <= KILLS; kill++) {
      await settled();
      // Tasks that crash repeatedly are restarted after growing delays, which this test must not run into.
      if (kill % (CRASHES_WITHOUT_BACKOFF + 1) === 0)
        await until("the tasks live too long to count as crashed", oldEnough, 2 * SETTLE_MS);
      await host.stopService("docker", "SIGKILL");
      await host.startService("docker");
      assert.equal(await swarmd.pid(), pid, "swarmd lives through it");
    }
    await settled();
  });

  it("nothing is left behind after service rm", async () => {
    await cluster.removeService("web");
    await lab.cleared("web");
  });
});
