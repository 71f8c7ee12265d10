import assert from "node:assert/strict";
import path from "node:path";
import type { Task } from "../../../contract/api/types.ts";
import { blockWith, ROOT } from "../../docs/blocks.ts";
import { swarm } from "../../lab/data-lab.ts";
import { useLab } from "../../lab/lab.ts";
import { NGINX_CONF, SHOP_IMAGES } from "../../lab/shop-images.ts";
import { Visitor } from "../../lab/visitor.ts";
import { until } from "../../system/until.ts";

const PAGE = "docs/services.md#add-sidecars-init-steps-and-hooks";
const PASSWORD = "correct-horse-battery";
const SETTLE_MS = 180_000;

/** The page's file, with the database away from the faults, and tasks that know their IDs. */
const compose = () =>
  blockWith(PAGE, "network_mode")
    .text.replace("PGHOST: db", '$&\n      TASK: "{{.Task.ID}}"')
    .replace("image: shop:1", "$&\n    stop_grace_period: 1m")
    .replace("replicas: 3", "$&\n      placement: { constraints: [node.role == worker] }")
    .replace("tcp:5432", "$&\n      placement: { constraints: [node.role == manager] }");

describe("the sidecars of docs/services.md on whole machines", function () {
  this.timeout(400_000);
  const lab = useLab({ managers: 1, workers: 2, image: SHOP_IMAGES, timeoutFactor: 3 });
  const m1 = () => lab.member("m1").host;
  const run = (line: string) => swarm(lab, ...line.split(" "));
  const sql = (statement: string) =>
    m1().run(
      `docker exec -e PGPASSWORD=${PASSWORD} $(docker ps -qf name=demo_db) psql -qAtX -h /tmp -U postgres -c "${statement}"`,
    );
  const count = async (what: string) =>
    Number(await sql(`select count(*) from runs where what = '${what}'`));
  const tasks = async (): Promise<Task[]> => JSON.parse(await run("service ps -o json demo_app"));
  const running = async () => (await tasks()).filter(({ Status }) => Status.State === "running");
  const ids = async () => (await running()).map(({ ID }) => ID).toSorted();
  const visit = () =>
    Visitor.send(lab.outside(process.execPath, path.join(ROOT, "test/lab/app/visitor.ts")), {
      targets: lab.members.map(({ host }) => `${host.address}:8080`),
      count: 60,
      everyMs: 20,
    });
  async function answering() {
    const { hosts, failures } = await visit().tally();
    assert.deepEqual(failures, []);
    return Object.keys(hosts).toSorted();
  }
  const untilAnswering = (wanted: readonly string[]) =>
    until("exactly the ready tasks answer", async () => {
      assert.deepEqual(await answering(), wanted);
      return true;
    });

  it("runs the migration once and the init step three times", async () => {
    m1().write("/root/compose.yaml", compose());
    m1().write("/root/nginx.conf", NGINX_CONF);
    m1().write("/root/db_password.txt", PASSWORD);
    const output = await m1().run(`set -e; exec 2>&1\n${blockWith(PAGE, "stack deploy").text}`);
    assert.equal(output.match(/\+ proxy +nginx:1.27 +Running/g)?.length, 3, output);
    assert.equal(output.match(/\[pre-start-2\] +\| rendered/g)?.length, 3, output);
    assert.match(output, /nginx version/);
    assert.deepEqual(await Promise.all(["migrate", "render", "warm-cache"].map(count)), [1, 3, 3]);
    assert.deepEqual(await answering(), await ids());
    assert.doesNotMatch(await run("service inspect demo_app demo_db"), new RegExp(PASSWORD));
  });

  it("shows each container", async () => {
    const [id] = await ids();
    assert.match(await run(`task top --container proxy ${id}`), /nginx: master/);
    assert.match(await run(`task top ${id}`), /httpd/);
    assert.match(await run(`task exec --container proxy ${id} cat /proc/1/comm`), /^nginx/);
    assert.match(
      await run(`task stats --no-stream ${id}`),
      /demo_app\.\d .*\n.*demo_app\.\d \[proxy\]/,
    );
    assert.equal(await run(`task logs --raw --container pre-start-2 ${id}`), "rendered");
    assert.equal(await run(`logs --raw --container main ${id}`), "");
    await assert.rejects(
      run(`task top --container proxi ${id}`),
      /use one of main, pre-start-2, proxy/,
    );
  });

  it("sends no connections to a replica whose probe answers 503, and keeps it", async () => {
    const all = await ids();
    await run(`task exec ${all[0]} touch /pages/busy`);
    await untilAnswering(all.slice(1));
    await run(`task exec ${all[0]} rm /pages/busy`);
    await untilAnswering(all);
  });

  it("loses no request in a rolling update", async () => {
    const visitor = visit();
    await run("service update --quiet --env-add RELEASE=2 demo_app");
    const { failures, hosts } = await visitor.tally();
    assert.deepEqual(failures, []);
    assert.equal(Object.keys(hosts).length, 6);
    assert.deepEqual(await Promise.all(["migrate", "render", "flush-cache"].map(count)), [2, 6, 3]);
  });

  it("touches no old task when the migration fails, and shows its output", async () => {
    const before = await ids();
    await assert.rejects(run("service update --env-add BROKEN=1 demo_app"), /column x is missing/);
    assert.deepEqual(await answering(), before);
    await run("service rollback --quiet demo_app");
    assert.deepEqual(await ids(), before);
    assert.equal(await count("migrate"), 2);
  });

  describe("leaves no orphan and repeats no finished step", () => {
    const w1 = () => lab.member("w1");
    const taskOf = ({ Labels }: { Labels: Record<string, string> }) =>
      Labels["com.docker.swarm.task.id"];
    const KILLS: Record<string, (taskId: string) => Promise<unknown>> = {
      // The oldest of those that run: the step, or else the main container.
      "its container": (id) => w1().host.run(`docker kill $(docker ps -qf name=${id} | tail -1)`),
      "the sidecar": (id) => w1().host.run(`docker kill $(docker ps -qf name=proxy.${id})`),
      "the engine": async () => {
        await w1().host.stopService("docker", "SIGKILL");
        await w1().host.startService("docker");
      },
      swarmd: async () => {
        await w1().swarmd.stop("SIGKILL");
        await w1().swarmd.start();
      },
    };

    /** One task other than `old` answers, and only its two containers run. */
    const settled = (old = "") =>
      until(
        "one whole task runs",
        async () => {
          const [id] = await ids();
          assert.ok(id && id !== old);
          assert.deepEqual((await w1().host.docker.listContainers()).map(taskOf), [id, id]);
          assert.deepEqual(await answering(), [id]);
          return id;
        },
        SETTLE_MS,
      );

    before(async () => {
      await run(
        "service update --quiet --replicas 1 --restart-delay 1s --constraint-add node.hostname==w1 demo_app",
      );
    });

    for (const phase of ["migrate", "render", "warm-cache", "service", "flush-cache"])
      for (const [victim, kill] of Object.entries(KILLS)) {
        if (victim === "the sidecar" && !["service", "flush-cache"].includes(phase)) continue;
        it(`when ${victim} is killed during ${phase}`, async () => {
          const old = await settled();
          await sql(`truncate runs, holds; insert into holds values ('${phase}')`);
          await run("service update --detach --force demo_app");
          const began = async () =>
            (await sql(`select task from runs where what = '${phase} began'`)) || undefined;
          const hit =
            phase === "service"
              ? await settled(old)
              : await until(`${phase} begins`, began, SETTLE_MS);
          await kill(hit);
          await sql("truncate holds");
          if (phase === "migrate" && victim !== "swarmd") {
            // Whether half a migration may run again is the user's decision.
            const state = () => run("service inspect -f {{.UpdateStatus.State}} demo_app");
            await until("the update pauses", async () => (await state()) === "paused", SETTLE_MS);
            assert.equal(await count("migrate began"), 1);
            await run("service update --quiet --force demo_app");
          }
          const id = await settled(old);
          const survives =
            ["swarmd", "the sidecar"].includes(victim) &&
            !["migrate", "flush-cache"].includes(phase);
          assert.equal(id === hit, survives);
          assert.equal(await count("migrate"), 1);
          assert.equal(
            await sql("select what, task from runs group by 1, 2 having count(*) > 1"),
            "",
          );
        });
      }

    it("and nothing after the stack is removed", async () => {
      await m1().run("swarm stack rm demo");
      const left = (name: string) =>
        lab.member(name).host.run("docker ps -aq; docker volume ls -q; find /dev/shm -type f");
      await until(
        "the workers are empty",
        async () => {
          assert.deepEqual([await left("w1"), await left("w2")], ["", ""]);
          return true;
        },
        SETTLE_MS,
      );
    });
  });
});
