import assert from "node:assert/strict";
import { IMAGE } from "../busybox-image.ts";
import { useLab, type Member } from "../../lab/lab.ts";
import { until, type SystemNode, type SystemTask } from "../../system/cluster.ts";

const PROGRAM = ["sh", "-c", 'trap "exit 0" TERM; sleep 100000 & wait'];
const REPLICAS = 4;
/** Replicas that are added while each manager is down, to check that changes are accepted. */
const STEP = 2;
/** Maximum time without a new leader; generous for a busy machine. */
const FAIL_OVER_MS = 90_000;

/**
 * Whatever happens to the leader's host, services are not affected: another manager leads, changes are accepted, no
 * container is replaced, and the host takes part again when it is back.
 */
describe("failures of manager hosts while a service runs", function () {
  this.timeout(400_000);
  const lab = useLab({ managers: 3, workers: 2 });
  const { cluster } = lab;
  let replicas = REPLICAS;

  const containers = async (): Promise<readonly string[]> =>
    (await lab.settled("web", replicas)).map(
      ({ Status }) => Status.ContainerStatus?.ContainerID ?? "",
    );

  /** The leading host, as seen by a manager other than `except`. */
  const leader = async (except?: Member): Promise<Member> =>
    until(
      "there is a leader",
      async () => {
        const nodes = await (await cluster.manager(except?.swarmd)).get<SystemNode[]>("/nodes");
        const found = nodes.find(({ ManagerStatus }) => ManagerStatus?.Leader);
        const name = found?.Description.Hostname ?? "";
        return name === "" || name === except?.swarmd.name ? undefined : lab.member(name);
      },
      FAIL_OVER_MS,
    );

  /** Scales the service up through a manager other than `except`, and waits for the tasks. */
  async function scale(except?: Member): Promise<void> {
    replicas += STEP;
    await until("web is changed", async () => {
      const manager = await cluster.manager(except?.swarmd);
      const { Version, Spec } = await manager.get<{ Version: { Index: number }; Spec: object }>(
        "/services/web",
      );
      const next = { ...Spec, Mode: { Replicated: { Replicas: replicas } } };
      await manager.post(`/services/web/update?version=${Version.Index}`, next);
      return true;
    });
    await until(
      `the managers that are left have ${replicas} tasks run`,
      async () => {
        const manager = await cluster.manager(except?.swarmd);
        const tasks = await manager.get<SystemTask[]>("/tasks");
        return tasks.filter(({ Status }) => Status.State === "running").length === replicas
          ? true
          : undefined;
      },
      FAIL_OVER_MS,
    );
  }

  /** Applies `harm` to the leader's host: another manager must lead. After `repair` everything must be as before. */
  async function without(
    harm: (leads: Member) => Promise<void> | void,
    repair: (led: Member) => Promise<void> | void,
  ): Promise<void> {
    const before = await containers();
    const old = await leader();
    await harm(old);
    try {
      await leader(old);
      await scale(old);
    } finally {
      await repair(old);
    }
    await cluster.allReady(3);
    const after = await containers();
    const missing = before.filter((id) => !after.includes(id));
    assert.deepEqual(missing, [], "containers that were replaced");
    await until(`${old.swarmd.name} follows`, async () => {
      const { Spec } = await old.swarmd.get<{ Spec: unknown }>("/services/web?consistency=local");
      assert.deepEqual(Spec, (await cluster.service("web")).Spec);
      return true;
    });
  }

  before(async () => {
    await (
      await cluster.manager()
    ).post("/services/create", {
      Name: "web",
      TaskTemplate: {
        ContainerSpec: { Image: IMAGE, Command: PROGRAM, StopGracePeriod: 2e9 },
        RestartPolicy: { Condition: "any", Delay: 0 },
        Placement: { Constraints: ["node.role==worker"] },
      },
      Mode: { Replicated: { Replicas: replicas } },
    });
    await containers();
  });

  it("a cut link", async () => {
    await without(
      ({ swarmd }) => lab.cut(swarmd.name),
      ({ swarmd }) => lab.heal(swarmd.name),
    );
  });

  it("a frozen host", async () => {
    await without(
      ({ swarmd }) => lab.freeze(swarmd.name),
      ({ swarmd }) => lab.thaw(swarmd.name),
    );
  });

  it("a killed host", async () => {
    await without(
      ({ swarmd }) => lab.kill(swarmd.name),
      ({ swarmd }) => lab.boot(swarmd.name),
    );
  });

  it("a full disk", async () => {
    await without(
      ({ host }) => host.disk.fill(),
      ({ host }) => host.disk.free(),
    );
  });
});
