import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { SeededRandom } from "../../../lib/random.ts";
import {
  DATA_LAB,
  dropDirectTransfers,
  otherWorker,
  Postgres,
  POSTGRES_IMAGE,
  swarm,
} from "../../lab/data-lab.ts";
import { useLab } from "../../lab/lab.ts";
import { until } from "../../system/until.ts";

const MB = 1 << 20;
const MOVES = Number(process.env["SKEP_MOVES"] ?? 30);
/** The progress lines of `service move`. A kill follows one of them. */
const STEPS = ["Copying volume", "Stopping", "Copying what", "Comparing", "Starting"];
const VICTIMS = ["client", "leader", "source", "target", "source's power", "target's power"];

const DOCKERFILE = `FROM ${POSTGRES_IMAGE.name}
COPY large /large
COPY small /small
ARG VERSION
RUN echo $VERSION >/version
CMD ["sleep", "86400"]
`;
const COMPOSE = `services:
  web:
    build: { context: app, args: { VERSION: "\${VERSION}" } }
    init: true
    secrets: [word]
    environment: { COLOUR: green }
    deploy: { mode: global, update_config: { parallelism: 0, monitor: 1s } }
secrets:
  word: { file: word }
`;

describe("images and data on machines without a registry", function () {
  this.timeout(300_000);
  const lab = useLab(DATA_LAB);
  const m1 = () => lab.member("m1").host;

  describe("an image that is built on one machine", () => {
    const workers = () => ["w1", "w2"].map((name) => lab.member(name).host);
    const received = (): Promise<number[]> =>
      Promise.all(
        workers().map(async (host) => {
          const device = "$(ip -j route show default | jq -r '.[0].dev')";
          return Number(await host.run(`cat /sys/class/net/${device}/statistics/rx_bytes`));
        }),
      );
    const deploy = (version: string) =>
      m1().run(
        `cd shop && head -c ${MB} /dev/urandom >app/small && VERSION=${version} swarm stack deploy --build shop`,
      );
    const versions = async (service: string, count = 3): Promise<string[]> => {
      await lab.settled(service, count);
      return Promise.all(
        (await lab.containers(service)).map(({ host, id }) =>
          lab.member(host).host.run(`docker exec ${id} cat /version`),
        ),
      );
    };

    it("runs on all three after stack deploy --build", async () => {
      m1().write("/root/shop/app/Dockerfile", DOCKERFILE);
      m1().write("/root/shop/compose.yaml", COMPOSE);
      m1().write("/root/shop/word", "sesame");
      await m1().run(`head -c ${200 * MB} /dev/urandom >shop/app/large`);
      await deploy("1");
      assert.deepEqual(await versions("shop_web"), ["1", "1", "1"]);
      const listed = await swarm(lab, "image", "ls");
      assert.match(listed, /^shop-web:latest .* m1$/m);
      assert.match(listed, /^shop-web:skep-\w{12} .* w1, w2$/m);
    });

    it("transfers less than 10 MB to each node after a 1 MB change", async () => {
      const before = await received();
      await deploy("2");
      assert.deepEqual(await versions("shop_web"), ["2", "2", "2"]);
      const sent = (await received()).map((bytes, at) => (bytes - (before[at] ?? 0)) / MB);
      assert.ok(sent.length > 0 && sent.every((mb) => mb > 1 && mb < 10), `${sent.join()} MB`);
      process.stdout.write(`        ${sent.map((mb) => mb.toFixed(1)).join(" and ")} MB\n`);
    });

    it("is available for a rollback, even on a node that has lost it", async () => {
      await lab.member("w1").host.run("docker container prune -f && docker image prune -af");
      await swarm(lab, "service", "rollback", "--quiet", "shop_web");
      assert.deepEqual(await versions("shop_web"), ["1", "1", "1"]);
    });

    it("runs a one-off task with the service's secrets, input and exit code, and removes it", async () => {
      const script = "cat - /run/secrets/word; echo $COLOUR $X >&2; exit 7";
      const run = await m1().try(`echo in | swarm run -i -e X=y shop_web -- sh -c '${script}'`);
      assert.deepEqual(run, { code: 7, out: "in\nsesame", err: "green y\n" });
      await m1().try("timeout -s KILL 5 swarm run shop_web sleep 600");
      await until("only the service is left", async () => {
        assert.equal(await swarm(lab, "service", "ls", "--format", "{{.Name}}"), "shop_web");
        return true;
      });
      assert.equal(await m1().run("swarm run --entrypoint echo shop_web -- -n own"), "own");
      const missing = await m1().try("swarm run shop_web no-such-program");
      assert.notEqual(missing.code, 0);
      assert.match(missing.out + missing.err, /no-such-program/);
    });

    it("rolls out when its tag is built again on a worker", async () => {
      const build = (version: string) =>
        lab
          .member("w2")
          .host.run(
            `printf 'FROM ${POSTGRES_IMAGE.name}\\nRUN echo ${version} >/version' | docker build -t own -`,
          );
      await build("a");
      const create = "service create -q --init --name own --mode global --update-parallelism 0 own";
      await swarm(lab, ...create.split(" "), "sleep", "86400");
      assert.deepEqual(await versions("own"), ["a", "a", "a"]);
      await build("b");
      await swarm(lab, "service", "update", "--quiet", "--image", "own", "own");
      assert.deepEqual(await versions("own"), ["b", "b", "b"]);
    });

    it("is pushed ahead of time, from a node or from the user's engine", async () => {
      await lab.member("w2").host.run("docker tag own ahead:1");
      const pinned = await swarm(lab, "image", "push", "--node", "w1", "ahead:1");
      assert.match(pinned, /^ahead:1@sha256:[0-9a-f]{64}$/);
      assert.match(await swarm(lab, "image", "ls", "ahead:1"), /^ahead:1 .* w1, w2$/m);
      await m1().run(
        "printf 'FROM own\\nRUN touch /x' | sed s/own/shop-web/ | docker build -t mine -",
      );
      await swarm(lab, "image", "push", "mine");
      assert.match(await swarm(lab, "image", "ls", "mine"), /^mine:latest .* m1, w1, w2$/m);
      const unknown = await m1().try("swarm image push nowhere");
      assert.match(unknown.err, /neither this machine nor a node has the image nowhere/);
    });

    it("goes directly, or through the leader if a firewall drops the packets", async () => {
      const push = async (name: string): Promise<string> => {
        await lab
          .member("w2")
          .host.run(`printf 'FROM own\\nRUN touch /${name}' | docker build -t ${name} -`);
        return m1().run(`swarm image push --node w1 ${name} 2>&1`);
      };
      assert.match(await push("open"), /goes directly to w1[^]*w1 has open/);
      await using _ = await dropDirectTransfers(lab);
      assert.match(
        await push("closed"),
        /through the leader: w2 cannot connect to \S+:4791 \(no answer within 3 s\)[^]*w1 has closed/,
      );
    });

    it("is reported when all nodes have lost it, until it is rebuilt", async () => {
      const build = (version: string) =>
        m1().run(
          `printf 'FROM ${POSTGRES_IMAGE.name}\\nLABEL lost=${version}' | docker build -t lost -`,
        );
      const isReported = (wanted: boolean) => async () =>
        (await m1().try("swarm doctor")).out.includes("lost:latest of service lost") === wanted;
      await build("a");
      await swarm(lab, "service", "create", "-d", "--replicas=0", "--name=lost", "lost");
      await until("it has a second copy", async () =>
        /^lost:skep-/m.test(await swarm(lab, "image", "ls")),
      );
      const prune = "docker image prune -af --filter label=lost";
      await Promise.all(["m1", "w1", "w2"].map((name) => lab.member(name).host.run(prune)));
      await until("the doctor reports it", isReported(true), 60_000);
      await build("b");
      await swarm(lab, "service", "update", "-d", "--image=lost", "lost");
      await until("the doctor no longer does", isReported(false));
      await swarm(lab, "service", "rm", "lost");
    });

    after(() => swarm(lab, "service", "rm", "shop_web", "own").catch(() => {}));
  });

  describe("a PostgreSQL with a client that keeps writing", () => {
    const db = new Postgres(lab);

    /** Starts a move, and kills `victim` a moment after the step. Resolves when all are back. */
    async function moveAndKill(from: string, step: string, victim: string, afterMs: number) {
      const to = otherWorker(from);
      const start = `swarm service move --overwrite db --to ${to} 2>move.log & echo $! >move.pid`;
      const move = m1().try(`rm -f move.log; ${start}; wait $!`);
      await m1().run(
        `timeout 60 sh -c 'until grep -qs "^${step}\\|^swarm:" move.log; do sleep 0.02; done'`,
      );
      await sleep(afterMs);
      const name = victim === "leader" ? "m1" : victim.startsWith("source") ? from : to;
      if (victim === "client") await m1().try("kill -KILL $(cat move.pid)");
      else if (victim.endsWith("power")) {
        await lab.kill(name);
        await lab.boot(name);
      } else {
        await lab.member(name).swarmd.stop("SIGKILL");
        await lab.member(name).swarmd.start();
      }
      await move;
      await lab.cluster.allReady(1);
    }

    before(() => db.create(32));

    it("is not moved if the target disk is too small", async () => {
      const home = await db.home();
      const { disk } = lab.member(otherWorker(home)).host;
      disk.fill();
      const { code, err } = await m1().try("swarm service move db");
      disk.free();
      assert.notEqual(code, 0);
      // The node may have reported its full disk by now.
      assert.match(err, /free|repair the disk of node w/);
      assert.equal(await db.home(), home);
    });

    it(`runs on one node and loses no row in ${MOVES} moves with kills`, async function () {
      this.timeout(MOVES * 120_000);
      const random = new SeededRandom(process.env["SKEP_SEED"] ?? "moves");
      const writer = db.write();
      let moved = 0;
      try {
        for (let move = 0; move < MOVES; move++) {
          const from = await db.home();
          const [step = "", victim = ""] = [
            STEPS[move % STEPS.length],
            VICTIMS[move % VICTIMS.length],
          ];
          await moveAndKill(from, step, victim, random.int(300));
          await db.ask("select 1");
          if ((await db.home()) !== from) moved++;
        }
        await swarm(lab, "service", "move", "--overwrite", "db");
        await writer.untilCommits();
      } finally {
        await writer.stop();
      }
      assert.deepEqual(await db.lost(writer.committed), []);
      process.stdout.write(`        ${writer.committed.length} rows, ${moved} moves completed\n`);
      assert.equal(await db.ask("select count(*) from ballast"), String(32 * 1024));
    });

    it("is restored from a backup", async () => {
      const node = ["--node", await db.home()];
      await swarm(lab, "backup", "volume", "save", "--stop", ...node, "pgdata", "db.tar");
      await db.ask("drop table ballast");
      await swarm(
        lab,
        "backup",
        "volume",
        "restore",
        "--stop",
        "--overwrite",
        ...node,
        "pgdata",
        "db.tar",
      );
      assert.equal(await db.ask("select count(*) from ballast"), String(32 * 1024));
    });
  });
});
