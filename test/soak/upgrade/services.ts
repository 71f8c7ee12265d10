import assert from "node:assert/strict";
import fs from "node:fs";
import { sleep, systemClock } from "../../../lib/clock.ts";
import { until } from "../../system/cluster.ts";
import type { Client, MixedSwarm } from "./mixed-swarm.ts";

/** The swarm is quiet if nothing is written for this long. */
const QUIET_MS = 2_000;
/** Several times what the operations of one test write. A loop writes that in a few seconds. */
const WRITES_MAX = 400;

/**
 * The program of every task. It notes its start, and whether another task of its slot still has the slot's lock. It does not
 * end while the file `hold` exists.
 */
const TASK = `cd "$(dirname "$0")"
exec 9>"locks/$REPLICA"
flock -n 9 || echo "$REPLICA" >>overlaps
trap 'while [ -e hold ]; do sleep 0.1; done; sleep 0.3; exit' TERM
echo "$REPLICA" >>starts
sleep 100000 9>&- &
wait
`;

export interface Services {
  /** Upgrades these nodes, which must restart no task. */
  upgrade(...names: readonly string[]): Promise<void>;
  /** Adds the tests of updates, drains and preemption. */
  itOperates(): void;
  /** Adds the tests in which an update passes from the old leader `m2` to the new one `m1`, and back. */
  itChangesLeaders(): void;
  /** Adds the tests of what the release has begun, for when all nodes are new. */
  itGoesOn(): void;
}

/** Has the release create services on the managers m1 to m3 and the workers w1 and w2. */
export function useServices(mixed: MixedSwarm): Services {
  const { cluster } = mixed;
  const { signal } = new AbortController();
  let client: Client = "old";
  let release = 0;

  const swarm = (line: string, ...more: readonly string[]): Promise<string> =>
    mixed.swarm(client, "m1", line, ...more);
  const linesOf = (name: string): readonly string[] =>
    fs.readFileSync(mixed.file(name), "utf8").split("\n").filter(Boolean);
  const startsOf = (service: string): number =>
    linesOf("starts").filter((line) => line.startsWith(`${service}.`)).length;
  const backups = async (): Promise<readonly string[]> =>
    (await swarm("backup ls -q vault")).split("\n").filter(Boolean);
  const updateState = (name: string): Promise<string> =>
    swarm(`service inspect ${name} --format {{.UpdateStatus.State}}`);

  function create(name: string, flags: string): Promise<string> {
    const common = `--runtime process --env REPLICA=${name}.{{.Task.Slot}} --stop-grace-period 10m`;
    const line = `service create -q --name ${name} ${common} ${flags}`;
    return swarm(`${line} -- sh ${mixed.file("task.sh")}`);
  }

  function update(name: string, flags = "-q"): Promise<string> {
    return swarm(`service update ${flags} --env-add RELEASE=${++release} ${name}`);
  }

  function deploy(version: number): Promise<string> {
    const service = (more: object, deployed: object): object => ({
      image: "process",
      networks: ["host"],
      environment: { VERSION: version, REPLICA: "shop_app.1" },
      deploy: {
        labels: { "skep.runtime": "process" },
        placement: { constraints: ["node.role==manager"] },
        ...deployed,
      },
      ...more,
    });
    const migrate = service(
      { command: ["sh", "-c", `sleep 1; echo migration.${version} >>${mixed.file("starts")}`] },
      { mode: "replicated-job" },
    );
    const depends_on = { migrate: { condition: "service_completed_successfully" } };
    const app = service({ command: ["sh", mixed.file("task.sh")], depends_on }, {});
    const stack = { services: { migrate, app }, networks: { host: { external: true } } };
    fs.writeFileSync(mixed.file("compose.yaml"), JSON.stringify(stack));
    return swarm(`stack deploy --detach=false -c ${mixed.file("compose.yaml")} shop`);
  }

  async function quiet(): Promise<void> {
    await until("nothing is written", async () => {
      const before = await mixed.index();
      await sleep(systemClock, QUIET_MS, signal);
      assert.equal((await mixed.index()) - before, 2, "writes");
      return true;
    });
  }

  async function upgrade(...names: readonly string[]): Promise<void> {
    await quiet();
    const before = { processes: cluster.remains(), starts: linesOf("starts") };
    for (const name of names) await mixed.upgrade(name);
    await quiet();
    assert.deepEqual({ processes: cluster.remains(), starts: linesOf("starts") }, before);
  }

  /** Runs `work`, after which the swarm has to be quiet, and no two tasks of a stop-first slot may have overlapped. */
  async function safely(work: () => Promise<void>): Promise<void> {
    fs.writeFileSync(mixed.file("overlaps"), "");
    const before = await mixed.index();
    await work();
    await quiet();
    assert.deepEqual(
      linesOf("overlaps").filter((replica) => !replica.startsWith("web.")),
      [],
    );
    const writes = (await mixed.index()) - before;
    assert.ok(writes < WRITES_MAX, `${writes} writes`);
  }

  /** Does `work` while an update of `plain` waits for its first task to stop. */
  async function duringUpdate(work: () => Promise<void>): Promise<void> {
    const before = startsOf("plain");
    fs.writeFileSync(mixed.file("hold"), "");
    try {
      await update("plain", "-d");
      await quiet();
      await work();
      await quiet();
    } finally {
      fs.rmSync(mixed.file("hold"));
    }
    await until(
      "the update is complete",
      async () => (await updateState("plain")) === "completed\n",
    );
    assert.equal(startsOf("plain") - before, 3);
  }

  /** Updates a database on m3, which has more tasks than any other node. */
  async function updateDatabase(name: string): Promise<void> {
    await update(name, "-q --constraint-rm node.hostname==m3");
    assert.equal(await swarm(`service exec ${name} cat /mnt/rows`), "m3\n");
  }

  function itOperates(): void {
    it("updates stop-first, and start-first without room for a successor", () =>
      safely(async () => {
        const before = [startsOf("store") + 3, startsOf("web") + 2];
        await Promise.all([update("store"), update("web")]);
        assert.deepEqual([startsOf("store"), startsOf("web")], before);
      }));

    it("drains each worker", () =>
      safely(async () => {
        for (const name of ["w1", "w2"]) {
          await swarm(`node drain --wait --deadline 3m ${name}`);
          await cluster.running("store", 3);
          await swarm(`node activate ${name}`);
        }
      }));

    it("preempts on each worker", () =>
      safely(async () => {
        const seats = "--replicas 2 --generic-resource seat=1";
        await create("filler", `${seats} --preemptible`);
        await create("urgent", `${seats} --priority 10`);
        await swarm("service rm urgent");
        await cluster.running("filler", 2);
        await swarm("service rm filler");
      }));
  }

  before(async () => {
    fs.writeFileSync(mixed.file("task.sh"), TASK);
    fs.mkdirSync(mixed.file("locks"));
    for (const { name } of cluster.nodes)
      fs.writeFileSync(`${mixed.directoryOf(name)}/rows`, `${name}\n`);
    const onM3 = "--constraint node.hostname==m3";
    await create("vault", `${onM3} --mount source=vault,target=/mnt`);
    await swarm("service exec vault sh -c", "echo row >/mnt/rows");
    await swarm("service update -q vault --label-add", "skep.backup.schedule=* * * * *");
    for (const name of ["db1", "db2"])
      await create(name, `${onM3} --mount type=bind,source=${mixed.nodeDirectory},target=/mnt`);
    await swarm("team create --tasks 2 pay");
    await swarm(
      `--team pay service create -q --name till --runtime process --user nobody ${onM3} -- sleep 100000`,
    );
    await deploy(1);
    await create("store", "--replicas 3 --constraint node.role==worker --update-order stop-first");
    await create("plain", `--replicas 3 ${onM3}`);
    const full =
      "--replicas 2 --replicas-max-per-node 1 --constraint node.role==manager --constraint node.hostname!=m3";
    await create("web", `${full} --update-order start-first`);
    await create("slow", `--replicas 3 ${onM3} --update-delay 9h`);
    await update("slow", "-d");
    await until("the update has replaced one task", async () => startsOf("slow") === 4);
    await until("the release has made a backup", async () => (await backups())[0], 120_000);
    client = "new";
  });

  function itChangesLeaders(): void {
    it("passes an update from the old leader to a new one", () =>
      safely(() => duringUpdate(() => mixed.lead("m1"))));

    it("keeps a database with its directory", () => safely(() => updateDatabase("db1")));

    it("passes an update from the new leader to an old one", () =>
      safely(() => duringUpdate(() => mixed.lead("m2"))));
  }

  function itGoesOn(): void {
    it("keeps a database with its directory", () => safely(() => updateDatabase("db2")));

    it("finishes the update that was in progress all the time", async () => {
      assert.deepEqual([await updateState("slow"), startsOf("slow")], ["updating\n", 4]);
      await swarm("service update -q --update-delay 0s slow");
      assert.equal(startsOf("slow"), 6);
    });

    it("runs a stack's job again only for a new release, and before its dependant", async () => {
      const events = (): readonly string[] =>
        linesOf("starts").filter((line) => /^(?:migration|shop_app)\./.test(line));
      await deploy(1);
      assert.deepEqual(events(), ["migration.1", "shop_app.1"]);
      await deploy(2);
      await swarm("stack rollback --detach=false shop");
      assert.deepEqual(events().slice(2), ["migration.2", "shop_app.1", "shop_app.1"]);
    });

    it("keeps a team to its quota", async () => {
      const { err } = await mixed.attempt(client, "m1", "--team pay service scale -d till=3");
      assert.match(err, /team pay would exceed its quota of tasks/);
    });

    it("goes on with scheduled backups", async () => {
      const known = new Set(await backups());
      const isNew = async (): Promise<boolean> => (await backups()).some((id) => !known.has(id));
      await until("there is a new backup", isNew, 120_000);
    });
  }

  return { upgrade, itOperates, itChangesLeaders, itGoesOn };
}
