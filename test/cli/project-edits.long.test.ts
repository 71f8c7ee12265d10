import assert from "node:assert/strict";
import fs from "node:fs";
import { join } from "node:path";
import { CREATE_PATHS_LABEL, FORMER_NAME_LABEL } from "../../contract/api/labels.ts";
import { neededVolumes } from "../../model/data/task-storage.ts";
import { eventually } from "../fakes/eventually.ts";
import { until } from "../system/until.ts";
import { assertMentions } from "../assert-error.ts";
import type { Ending } from "./harness.ts";
import { asking } from "./questions.ts";
import { answering, openProjectRig, type ProjectRig } from "./project-rig.ts";

const SCHEDULE = "skep.backup.schedule";
const SITE = "skep.https";
const db = (name = "db", source = "./data", more = "") =>
  `  ${name}: { image: "pg:1", volumes: ["${source}:/data"], ${more} }\n`;
const web = (name = "web", more = "") => `  ${name}: { image: "app:1", command: serve, ${more} }\n`;
const labelled = (labels: string) => `deploy: { labels: { ${labels} } }`;
const NIGHTLY = `${SCHEDULE}: "0 3 * * *", skep.backup.stop: "true"`;

describe("an edit of a project", function () {
  this.timeout(30_000);
  let rig: ProjectRig;

  beforeEach(async () => (rig = await openProjectRig()));
  afterEach(() => rig.close());

  const backUp = (service = "shop_db") =>
    rig.swarm(
      `service update -d --label-add '${SCHEDULE}=0 3 * * *' --label-add skep.backup.stop=true ${service}`,
    );
  const names = async () =>
    (await rig.specs())
      .map(({ Name = "" }) => Name)
      .toSorted()
      .join(" ");

  describe("that renames a service", () => {
    it("never gives its data a second writer, and hands over its backups", async () => {
      await rig.up(db());
      await backUp();
      await rig.up(
        db("postgres"),
        "",
        asking({
          kind: "writer",
          service: "shop_postgres",
          other: "shop_db",
          source: "shop_dir.data",
          mentions: ["--prune"],
        }),
      );
      await rig.up(db("postgres"), "", 130, answering("n"));
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
      const said = await rig.up(db("postgres"), "", 0, answering("y"));
      assert.match(
        said,
        /shop_postgres takes over the volume shop_dir.data once shop_db has stopped/,
      );
      assert.equal(await rig.mounts(), "shop_postgres:shop_dir.data");
      assert.equal(await rig.labels(SCHEDULE), "shop_postgres=0 3 * * *");
      assert.equal(await rig.labels("com.docker.stack.former-name"), "shop_postgres=shop_db");
      // A rollback passes over a release that has not run.
      await eventually("it runs", async () =>
        /Running/.test(await rig.swarm("service ps shop_postgres --format {{.CurrentState}}")),
      );
      await rig.up(db("pg"), "--yes");
      assert.equal(await rig.labels("com.docker.stack.former-name"), "shop_pg=shop_db");
      assert.match(await rig.up(db("pg"), "--plan"), /Nothing would change/);
      await rig.swarm("stack rollback -d --force shop");
      assert.equal(await rig.labels(SCHEDULE), "shop_postgres=0 3 * * *");
      assert.deepEqual(await rig.findings(), []);
    });

    it("takes one that is parked in a profile for renamed, but leaves other inactive ones", async () => {
      const tool = web("tool", 'volumes: ["./data:/data"], profiles: [tools]');
      await rig.up(db() + tool, "--profile tools");
      await backUp();
      const parked = db("db", "./data", "profiles: [old]") + db("db2") + tool;
      await rig.up(parked, "", asking({ kind: "writer", other: "shop_db" }));
      await rig.up(parked.replace("db2: {", "db2: { command: --fast,"), "", 1);
      await rig.up(parked, "--yes");
      assert.equal(await names(), "shop_db2 shop_tool");
      assert.equal(await rig.labels(SCHEDULE), "shop_db2=0 3 * * *");
    });

    it("asks if the files keep the old name beside the new one, and only once", async () => {
      await rig.up(db());
      const both = db() + db("db2");
      await rig.up(
        both,
        "--yes --prune --data keep",
        asking({
          kind: "duplicate-writer",
          service: "shop_db2",
          other: "shop_db",
          mentions: ["--data shop_dir.data=share"],
        }),
      );
      await rig.up(both, "", 130, answering("n"));
      assert.equal(await names(), "shop_db");
      await rig.up(both, "", 0, answering("y"));
      await rig.up(both + db("db3"), "--data shop_dir.data=share");
      await rig.up(both + db("db3"));
      await rig.swarm("stack rm shop");
      await rig.up(both + db("db3"));
    });

    it("knows a database's second server by any command, but not its clients", async () => {
      const pg = (name: string, image: string, more = "") =>
        `  ${name}: { image: ${image}, volumes: ["./data:/var/lib/postgresql/data"], ${more} }\n`;
      const first = pg("db", "postgres");
      for (const second of [
        pg("new", "postgres:17", "command: -c fsync=on"),
        pg("new", "postgres", "environment: [PGDATA=/var/lib/postgresql/data/]"),
        pg("new", "postgres", "deploy: { placement: { constraints: [node.role==manager] } }"),
        pg("new", "postgres", "command: sh -c 'chown 1 /x && docker-entrypoint.sh postgres'"),
        pg("new", "postgres", "network_mode: service:web") + web(),
        pg("new", "postgis/postgis", "command: sh -c 'exec postgres -N 9'"),
      ])
        await rig.up(
          first + second,
          "--yes",
          asking({ kind: "duplicate-writer", source: "shop_dir.data" }),
        );
      await rig.up(first + pg("dump", "postgres", "command: pg_dump -h postgres"));
      const twice = first + pg("new", "postgres", "command: postgres -N 9");
      await rig.up(twice, "--prune", 1);
      assert.deepEqual(await rig.findings(), []);
      await rig.up(twice, "--prune --data share");
      assert.deepEqual(await rig.findings(), ["warning databases-share-data"]);
      await rig.swarm("stop -p shop new");
      assert.deepEqual(await rig.findings(), []);
      await rig.up(twice, "db");
      const newer = (name: string) =>
        pg(name, "postgres:18").replace(
          "./data:/var/lib/postgresql/data",
          "./new:/var/lib/postgresql/18/docker",
        );
      await rig.up(
        newer("a") + newer("b"),
        "--prune --data leave",
        asking({ kind: "duplicate-writer", source: "shop_dir.new" }),
      );
    });

    it("starts no stopped database beside a copy of it that has left the files", async () => {
      const pg = (name: string) =>
        `  ${name}: { image: postgres, volumes: ["./data:/var/lib/postgresql/data"] }\n`;
      await rig.up(pg("db"));
      await rig.swarm("stop -p shop db");
      await rig.up(pg("db") + pg("copy"), "copy");
      await rig.up(
        pg("db"),
        "--yes",
        asking({ kind: "writer", other: "shop_copy", mentions: ["--prune"] }),
      );
      await rig.up(pg("db"), "--prune");
      assert.equal(await names(), "shop_db");
    });

    it("ends nothing of the services that are left out when the database comes back first", async () => {
      const app = (name: string) =>
        web(name, `volumes: ["./up:/up"], ${labelled(`${SITE}: "shop.test:80"`)}`);
      const saved = (name: string) => `  ${name}: { image: files, volumes: ["./files:/files"] }\n`;
      await rig.up(db() + app("web") + saved("store"));
      await backUp("shop_web");
      await backUp("shop_store");
      await rig.swarm("down -p shop");
      const next = db() + app("app") + saved("store");
      assert.doesNotMatch(await rig.up(next, "db"), / ends?\b|stays behind/);
      await rig.up(next);
      assert.equal(await rig.labels(SCHEDULE), "shop_app=0 3 * * * shop_store=0 3 * * *");
      assert.deepEqual(await rig.findings(), []);
    });

    it("gives a database no second replica, by any command", async () => {
      const pg = (more = "", source = "rows:") =>
        `  db: { image: postgres, volumes: ["${source}/var/lib/postgresql/data"], ${more} }\nvolumes: { rows: {} }`;
      const question = asking({ kind: "duplicate-writer", service: "shop_db", other: "shop_db" });
      const refusal = { reason: "second-writer", name: "shop_rows" } as const;
      await rig.up(pg("scale: 2"), "--yes", question);
      const scaled = labelled('skep.autoscale: "min=1,max=3,cpu=70%"');
      await rig.up(pg(scaled), "--yes", question);
      await rig.up(pg(scaled), "--data share");
      await rig.up(pg());
      await rig.up(pg(), "--scale db=2", question);
      await rig.swarm("service scale -d shop_db=2", refusal);
      await rig.up(pg("deploy: { replicas: 2, placement: { max_replicas_per_node: 1 } }"));
      await rig.up(pg("scale: 2"), "--data share");
      await rig.swarm("service scale -d shop_db=3");
      await rig.up(pg("scale: 3"));
      await rig.up(pg("scale: 3", ""), "--data leave");
    });

    it("knows where PostgreSQL 18 has its data below a mount", async () => {
      const pg = (name: string, image: string, more = "") =>
        `  ${name}: { image: "${image}", volumes: ["./data:/var/lib/postgresql"], ${more} }\n`;
      const spelled = "environment: [PGDATA=/var/lib/postgresql/18/docker]";
      await rig.up(pg("db", "postgres:18"));
      for (const first of ["postgres:18", "postgres", "timescale/timescaledb:2.23.0-pg18"]) {
        const both = pg("db", first) + pg("new", "postgres:18", `${spelled}, command: -N 9`);
        await rig.up(both, "--yes", asking({ kind: "duplicate-writer", source: "shop_dir.data" }));
      }
      for (const same of [
        pg("db", "postgres"),
        pg("db", "postgres:18.1-alpine"),
        pg("db", "postgres:latest", spelled),
        pg("db", "postgres:18"),
      ])
        await rig.up(same);
      for (const other of ["postgres:17", "postgres:19"])
        await rig.up(
          pg("db", other),
          "--yes",
          asking({ kind: "data", service: "shop_db", source: "shop_dir.data" }),
        );
      await rig.up(pg("db", "postgres:17"), "--data leave");
      for (const newer of ["postgres:18", "postgres"])
        await rig.up(
          pg("db", newer),
          "--yes",
          asking({ kind: "data", service: "shop_db", source: "shop_dir.data" }),
        );
    });

    it("sees a database that a profile leaves running, and one that is led to another's directory", async () => {
      const my = (name: string, image: string, more = "") =>
        `  ${name}: { image: ${image}, volumes: ["./data:/var/lib/mysql"], ${more} }\n`;
      await rig.up(my("db", "mysql"));
      const parked = my("db", "mysql", "profiles: [old]") + my("maria", "mariadb");
      await rig.up(parked, "--yes", asking({ kind: "duplicate-writer", source: "shop_dir.data" }));
      const beside = my("db", "mysql") + my("two", "mysql", "command: --datadir=/var/lib/mysql/2");
      await rig.up(beside);
      const same = my("db", "mysql") + my("two", "mysql");
      await rig.up(
        same,
        "--data keep",
        asking({ kind: "duplicate-writer", source: "shop_dir.data" }),
      );
    });

    it("accepts services that share a volume, but not their data", async () => {
      const on = (node: string) =>
        `deploy: { placement: { constraints: [node.hostname==${node}] } }`;
      const pg = (name: string, source: string, more = "") =>
        `  ${name}: { image: postgres, volumes: ["./${source}:/var/lib/postgresql/data", "./wal:/var/lib/postgresql/wal"], ${more} }\n`;
      const redis = (name: string) =>
        `  ${name}: { image: redis, command: --dbfilename ${name}, volumes: ["./kv:/data"] }\n`;
      const built = (name: string) => `  ${name}: { image: shop-${name}, volumes: ["./up:/up"] }\n`;
      const all =
        pg("a", "a") +
        pg("b", "b") +
        pg("c", "c", on("x")) +
        pg("d", "c", on("y")) +
        redis("e") +
        redis("f");
      await rig.up(all + built("web"));
      assert.doesNotMatch(await rig.up(all + built("web") + built("api")), /same program/);
      assert.deepEqual(await rig.findings(), []);
    });

    it("asks about each left-over writer once, also with --yes", async () => {
      const writer = (name: string) => `  ${name}: { image: ${name}, volumes: ["./up:/up"] }\n`;
      await rig.up(db() + writer("old") + writer("older"));
      await rig.up(db("pg") + writer("app"), "--yes", 0, answering("y"));
      assert.equal(await names(), "shop_app shop_pg");
    });

    it("only warns about a second worker with other variables", async () => {
      const worker = (queue: string) =>
        web(queue, `volumes: ["./up:/up"], environment: [Q=${queue}]`);
      await rig.up(worker("mail"));
      await rig.announces(worker("mail") + worker("pdf"), "", "data keep shop_pdf shop_dir.up");
    });

    it("removes no service with --yes that may be another one", async () => {
      const two = (a: string, b: string) => db(a) + db(b);
      await rig.up(two("a", "b"));
      await rig.up(two("c", "d"), "--yes", asking({ kind: "writer", other: "shop_a" }));
      await rig.up(two("c", "d"), "--remove-orphans");
      assert.equal(await names(), "shop_c shop_d");
    });

    it("keeps a volume without a name, and gives a later namesake another", async () => {
      const unnamed = (name: string, image = "pg") =>
        `  ${name}: { image: ${image}, volumes: [/data] }\n`;
      await rig.up(unnamed("db"));
      const volume = (await rig.mounts()).replace("shop_db:", "");
      await rig.up(
        unnamed("pg"),
        "--prune",
        asking({ kind: "data", canKeep: true, mentions: ["=keep"] }),
      );
      await rig.up(
        unnamed("pg"),
        "--data keep",
        asking({ kind: "writer", other: "shop_db", mentions: ["--prune"] }),
      );
      await rig.up(unnamed("pg"), "--data keep --prune");
      await rig.up(unnamed("pg") + unnamed("db", "redis"));
      assert.equal(
        await rig.mounts(),
        `shop_db:${volume.replace(".{{", "-2.{{")} shop_pg:${volume}`,
      );
      assert.equal(
        await rig.labels("com.docker.stack.former-name"),
        "shop_db=shop_db-2 shop_pg=shop_db",
      );
      assert.match(
        await rig.up(unnamed("pg") + unnamed("db", "redis"), "--plan"),
        /Nothing would change/,
      );
    });

    it("names the former service also when the plan was shown by another command", async () => {
      await rig.up(web());
      const [, id] = /--planned (\w+)/.exec(await rig.up(web("front"), "--plan"))!;
      assert.match(await rig.up(web("front"), `--planned ${id}`), /shop_web is not in the files/);
    });

    it("hands over its site when the former service goes, also if that is later", async () => {
      await rig.up(web(), "--https web=shop.test:80");
      const said = await rig.announces(web("front"), "", "service leave-behind shop_web shop_web");
      assert.match(said, /shop_web.*shop_front.*shop\.test/);
      assert.equal(await rig.labels(SITE), "shop_web=shop.test:80");
      assert.deepEqual(await rig.findings(), ["note service-not-in-files"]);
      await rig.announces(web("front"), "--prune", "site hand-over shop_front shop.test");
      assert.equal(await rig.labels(SITE), "shop_front=shop.test:80");
      await rig.up(web("www"), "--prune");
      assert.equal(await rig.labels(SITE), "shop_www=shop.test:80");
      assert.deepEqual(await rig.findings(), []);
    });
  });

  describe("that gives storage to a service beside its writer", () => {
    const idOf = (name: string) => rig.swarm(`service inspect --format {{.ID}} ${name}`);
    const files = (name: string, more = "") => `  ${name}: { image: files, ${more} }\n`;
    const mount = 'volumes: ["./data:/data"]';

    it("replaces the service that gives it up, which could otherwise roll back to it", async () => {
      await rig.up(web("web", mount) + files("files"));
      const [webId, filesId] = [await idOf("shop_web"), await idOf("shop_files")];
      const passed = web() + files("files", mount);
      for (const flags of ["--plan", ""])
        await rig.announces(passed, flags, "data hand-over shop_files shop_dir.data");
      assert.notEqual(await idOf("shop_web"), webId);
      assert.equal(await idOf("shop_files"), filesId);
      assert.match(
        await rig.swarm("stack rollback -d --force shop", 1),
        /deploy the earlier files/,
      );
      assert.match(await rig.up(passed, "--plan"), /Nothing would change/);
    });

    it("replaces one whose update has dropped the mount, and may still be rolled back", async () => {
      const states = () => rig.swarm("service ps shop_web --format {{.CurrentState}}");
      await rig.up(web("web", mount));
      await eventually("it runs", async () => /Running/.test(await states()));
      const watched = web("web", "deploy: { update_config: { monitor: 1h, order: stop-first } }");
      await rig.up(watched, "--data leave");
      await eventually("the old task has ended", async () => /Shutdown/.test(await states()));
      assert.match(
        await rig.up(watched + files("files", mount)),
        /shop_web is removed and created/,
      );
    });

    it("only updates one that leaves storage which others go on sharing", async () => {
      await rig.up(web("web", mount) + files("a", mount) + files("b"));
      const id = await idOf("shop_web");
      await rig.up(web() + files("a", mount) + files("b", mount), "--data share");
      assert.equal(await idOf("shop_web"), id);
    });

    it("takes no service for another while it keeps its name and its data", async () => {
      await rig.up(db() + web("web", 'volumes: ["./up:/up"]'), "--https web=shop.test:80");
      await backUp();
      const ids = async () => [await idOf("shop_db"), await idOf("shop_web")];
      const before = await ids();
      await rig.up(
        db("db", "./data", "command: -c x") +
          db("replica", "./replica") +
          web("web", 'volumes: ["./up:/up"], entrypoint: public') +
          web("admin", 'volumes: ["./up:/up"]'),
      );
      assert.deepEqual(await ids(), before);
      assert.equal(await rig.labels(SCHEDULE), "shop_db=0 3 * * *");
      assert.equal(await rig.labels(SITE), "shop_web=shop.test:80");
    });

    it("lets data, backups and a site follow two services that exchange their names", async () => {
      await rig.up(db("a") + web("b", "depends_on: [a]"), "--https b=shop.test:80");
      await backUp("shop_a");
      const id = await idOf("shop_a");
      await rig.announces(
        db("b") + web("a", "depends_on: [b]"),
        "",
        "backups hand-over shop_b 0 3 * * *",
      );
      assert.notEqual(await idOf("shop_a"), id);
      assert.equal(await rig.labels(SCHEDULE), "shop_b=0 3 * * *");
      assert.equal(await rig.labels(SITE), "shop_a=shop.test:80");
      assert.deepEqual(await rig.findings(), []);
    });
  });

  it("does not mistake a service for the one that had its name before", async () => {
    await rig.up(db() + web(), "--https web=shop.test:80");
    await rig.up(db("pg") + web(), "--prune");
    await rig.up(db("pg") + web("db"), "--prune");
    await rig.announces(db("pg"), "--prune", "site end shop_db shop.test");
    assert.equal(await rig.labels(SITE), "");
    await rig.up(db("pg") + web("db"));
    assert.equal(await rig.labels(SITE), "shop_db=shop.test:80");
  });

  it("says what to do about a job that no service waits for any more", async () => {
    const waiting = web(
      "web",
      "depends_on: { migrate: { condition: service_completed_successfully } }",
    );
    await rig.up(waiting + web("migrate"));
    assert.match(await rig.up(web() + web("migrate"), "", 1), /shop_migrate.*mode: replicated-job/);
    await rig.up(web() + web("migrate", "deploy: { mode: replicated-job }"));
  });

  it("may turn a dependency round, but not close a cycle", async () => {
    const after = (name: string) => `depends_on: { ${name}: { condition: service_healthy } }`;
    await rig.up(web("a", after("b")) + web("b"));
    await rig.up(web("a") + web("b", after("a")));
    assert.equal(await rig.labels("skep.depends-on"), "shop_b=shop_a:healthy");
    await rig.up(web("a", after("b")) + web("b", after("a")), "", { reason: "dependency-cycle" });
  });

  describe("that gives a mount another volume", () => {
    beforeEach(async () => {
      await rig.up(db());
      await rig.fill("shop_dir.data");
    });

    it("is refused in a script, whatever --yes says, and remembers the answer", async () => {
      await rig.up(
        db("db", "./pgdata"),
        "--yes",
        asking({
          kind: "data",
          source: "shop_dir.data",
          mentions: ["--data shop_dir.data=keep", "--data shop_dir.data=leave"],
        }),
      );
      assert.match(
        await rig.up(db("db", "./pgdata"), "--data shop_dir.data=keep"),
        /pgdata is the volume shop_dir.data/,
      );
      await rig.up(db("db", "./pgdata"));
      // That is what an older swarm command would send.
      const switched = "service update -d --mount-add source=shop_dir.pgdata,target=/data shop_db";
      await rig.swarm(switched, { reason: "data-elsewhere", name: "shop_dir.data" });
      await rig.swarm("stack rm shop");
      await rig.up(db("db", "./pgdata") + "  cache: { image: redis, volumes: ['./data:/cache'] }");
      assert.equal(await rig.mounts(), "shop_cache:shop_dir.data-2 shop_db:shop_dir.data");
    });

    it("asks on a terminal, and lets the doctor name what is left behind", async () => {
      const named = `${db("db", "rows")}volumes: { rows: }`;
      await rig.up(named, "", 130, answering(""));
      assert.match(
        await rig.up(named, "", 0, answering("leave")),
        /stays behind in the volume shop_dir.data/,
      );
      assert.equal(await rig.mounts(), "shop_db:shop_rows");
      assert.deepEqual(await rig.findings(), ["note stack-left-data"]);
      // The earlier volume has missed the writes since.
      await rig.up(db(), "", 1);
      await rig.up(db(), "--data leave");
      assert.deepEqual([await rig.mounts(), await rig.findings()], ["shop_db:shop_dir.data", []]);
    });

    it("is noticed after stack rm too, and together with a new name", async () => {
      await rig.swarm("stack rm shop");
      await rig.up(
        db("postgres", "./pgdata"),
        "",
        asking({ kind: "data", source: "shop_dir.data" }),
      );
      await rig.up(db("postgres", "./pgdata"), "--data keep");
      assert.equal(await rig.mounts(), "shop_postgres:shop_dir.data");
    });

    for (const command of ["stack deploy shop -c", "apply --yes shop -f"])
      it(`takes the answer from ${command} too`, async () => {
        rig.write(rig.file, `services:\n${db("db", "./pgdata")}`);
        const line = `${command} ${join(rig.root, rig.file)} -d --resolve-image never`;
        await rig.swarm(
          line,
          asking({ kind: "data", service: "shop_db", source: "shop_dir.data" }),
        );
        assert.match(await rig.swarm(`${line} --data keep`), /goes on with its data/);
      });

    it("needs no answer for a volume that the user has filled", async () => {
      await rig.fill("shop_restored");
      await rig.up(`${db("db", "restored")}volumes: { restored: }`);
      assert.deepEqual(await rig.findings(), ["warning stack-left-data"]);
    });

    it("can keep a directory inside the volume, but not one around it", async () => {
      const inner = db("db", "./data/db");
      await rig.up(`${inner}  all: { image: tool, volumes: ["./data:/all"] }`, "", 1);
      await rig.up(`${inner}  all: { image: tool, volumes: ["./data:/all"] }`, "--data keep", 1);
      await rig.up(`${inner}  all: { image: tool, volumes: ["./data:/all"] }`, "--data leave");
      await rig.up(inner, "--prune --data keep");
      await rig.up(inner);
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data:db");
    });

    it("is no edit if the Compose file has moved away from the same directory", async () => {
      rig.file = "shop/deploy/compose.yaml";
      await rig.up(db("db", "../data"), "", {
        reason: "other-stack",
        name: "shop",
        mentions: ["../data", "-p shop"],
      });
      await rig.up(db("db", "../data"), "-p shop");
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
    });

    it("notices a moved file that was edited too, but not a project inside another", async () => {
      const edited = `${db("db", "rows")}${web()}volumes: { rows: }`;
      rig.file = "shop/tests/compose.yaml";
      await rig.up(edited, "--plan");
      fs.rmSync(join(rig.root, "shop/compose.yaml"));
      await rig.up(edited, "", {
        reason: "other-stack",
        name: "shop",
        mentions: ["no Compose file", "-p shop"],
      });
    });

    it("takes a project inside another for undeployed, although it has the same services", async () => {
      const same = `${db("db", "rows")}volumes: { rows: }`;
      rig.file = "shop/tests/compose.yaml";
      await rig.up(same, "--plan");
      const down = () => rig.swarm(`compose -f ${join(rig.root, rig.file)} down -v --yes`);
      assert.doesNotMatch(await down(), /shop/);
      // The outer project may be deployed from a file of any name.
      fs.renameSync(join(rig.root, "shop/compose.yaml"), join(rig.root, "shop/live.yaml"));
      const said = await down();
      assertMentions(said, "stack shop", "no Compose file");
      assert.doesNotMatch(said, /-p shop|name: shop/);
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
    });

    it("does not send a folder that was set aside to the stack of its successor", async () => {
      fs.renameSync(join(rig.root, "shop"), join(rig.root, "old"));
      await rig.up(db());
      rig.write("old/compose.yaml", `services:\n${db()}`);
      const said = await rig.swarm(`compose -f ${rig.root}/old/compose.yaml down -v --yes`);
      assert.doesNotMatch(said, /-p shop|name: shop/);
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
    });

    it("starts no second stack from a renamed folder, but deploys a fresh clone and staging", async () => {
      fs.renameSync(join(rig.root, "shop"), join(rig.root, "store"));
      rig.file = "store/compose.yaml";
      await rig.up(db(), "--yes", {
        reason: "other-stack",
        name: "shop",
        mentions: ["name: shop"],
      });
      const compose = `compose -f ${join(rig.root, rig.file)}`;
      for (const line of ["stop", "down", "down -v --yes", "rm -fs", "ps"])
        await rig.swarm(`${compose} ${line}`, {
          reason: "other-stack",
          name: "shop",
          mentions: ["-p shop"],
        });
      await rig.swarm(`${compose} -p store down`);
      await rig.up(db(), "-p staging");
      rig.file = "clone/shop/compose.yaml";
      assert.match(await rig.up(db()), /shop_db has not changed/);
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data staging_db:staging_dir.data");
    });

    it("only warns outside Compose mode, where volumes change as they do with Docker", async () => {
      const deploy = (volume: string) => {
        rig.write("plain.yaml", `services:\n${db("db", volume)}volumes: { ${volume}: }`);
        return rig.swarm(`stack deploy -d --resolve-image never -c ${rig.root}/plain.yaml plain`);
      };
      await deploy("one");
      await rig.fill("plain_one");
      assertMentions(await deploy("two"), "plain_one");
      assert.deepEqual(await rig.findings(), ["warning stack-left-data"]);
    });
  });

  describe("that may cost a database its data", () => {
    const pg = (name: string, more = "") => `  ${name}: { image: "pg:1", ${more} }\n`;
    const IMAGE_VOLUME = "shop_db.1.rows-0.skep-image";
    const withImageVolume = async () => {
      await rig.up(pg("db"));
      await rig.fill(IMAGE_VOLUME, "shop_db", { "skep.image-volume": "/rows" });
    };

    it("asks when the source and the target of its mount change together", async () => {
      await rig.up(pg("db", 'volumes: ["./data:/pg/data", "./dumps:/dumps"]'));
      const moved = pg("db", 'volumes: ["./pg:/pg", "./dumps:/dumps"]');
      await rig.up(moved, "", asking({ kind: "data", source: "shop_dir.data" }));
    });

    it("asks when only the target changes, unless a variable now names it", async () => {
      await rig.up(pg("db", 'volumes: ["./data:/pg/data"]'));
      const around = pg("db", 'volumes: ["./data:/pg"], environment: [A=1]');
      await rig.up(
        around,
        "--yes",
        asking({
          kind: "data",
          source: "shop_dir.data",
          mentions: ["in the volume shop_dir.data at /pg, and no longer at /pg/data"],
        }),
      );
      await rig.up(around, "", 130, answering("n"));
      await rig.up(around, "--data keep");
      for (const more of ["environment: [A=1]", "environment: [A=2]", "command: -c /rowsx"])
        await rig.up(pg("db", `volumes: ["./data:/rows"], ${more}`), "", 1);
      await rig.up('  db: { image: other, volumes: ["./data:/rows"] }', "", 1);
      await rig.up(pg("db", 'volumes: ["./data:/rows"], environment: [PGDATA=/rows]'));
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
    });

    it("asks when its name, directory and image all change, but not about another program", async () => {
      const one = (name: string, image: string, target: string, more = "") =>
        `  ${name}: { image: ${image}, volumes: ["./${name}:${target}"], ${more} }\n`;
      const search = "environment: [MASTER_KEY=1, TZ=UTC]";
      const olds = [
        one("db", "pg", "/var/lib/pg"),
        one("kv", "redis", "/data"),
        one("find", "a", "/index", search),
      ];
      await rig.up(olds.join(""));
      const news = [
        one("sql", "gis", "/var/lib/pg"),
        one("cache", "valkey/valkey", "/data"),
        one("search", "b", "/index", search),
      ];
      await rig.up(
        news.join(""),
        "--prune --yes",
        asking(
          { kind: "data", service: "shop_sql", other: "shop_db" },
          { kind: "data", service: "shop_search", other: "shop_find" },
          { kind: "data", service: "shop_cache", other: "shop_kv" },
        ),
      );
      const others =
        one("files", "minio", "/data") + one("wiki", "c", "/index", "environment: [TZ=UTC]");
      await rig.announces(others, "--prune", "data leave-behind shop_db shop_dir.db");
    });

    describe("if it is a known one", () => {
      const DATA = "/var/lib/postgresql/data";
      const real = (mount: string, more = "") =>
        `  db: { image: postgres, volumes: [${mount}], ${more} }\n  saver: { image: tar, volumes: ["./data:/in"] }\n`;
      beforeEach(() => rig.up(real(`"./data:${DATA}"`)));

      it("asks whenever it is led to another directory, although a backup service keeps the volume", async () => {
        const gis = real(`"./gis:${DATA}"`).replace(
          "db: { image: postgres",
          "gis: { image: postgis",
        );
        for (const edit of [
          real(""),
          real('"./data:/var/lib/postgresql/18/docker"').replace("postgres,", "postgres:17,"),
          gis,
          real(`"./data:${DATA}"`, `environment: [PGDATA=${DATA}/pgdata]`),
          real(`"./data:${DATA}"`, "environment: [PGDATA=/elsewhere]"),
          real('"./data:/pg"', "environment: [PGDATA=/pg/data]"),
          real('"./data:/backup"', "environment: [BACKUP_DIR=/backup]"),
        ])
          await rig.up(edit, "--prune --yes", asking({ kind: "data", source: "shop_dir.data" }));
      });

      it("offers no keep for a new version that looks in another directory, and names data that is there", async () => {
        const newer = real('"./data18:/var/lib/postgresql"').replace("postgres,", "postgres:18,");
        await rig.fill("shop_dir.data", "shop_db");
        await rig.up(
          newer,
          "--data keep",
          asking({ kind: "data", source: "shop_dir.data", canKeep: false }),
        );
        await rig.fill("shop_dir.data18", "shop_db");
        await rig.announces(newer, "--data leave", "data keep shop_db shop_dir.data18");
      });

      it("asks nothing while the directory stays the same, and believes that it was moved", async () => {
        await rig.up(real(`"./data:${DATA}"`, `environment: [PGDATA=${DATA}]`));
        await rig.up(real('"./data:/pg"', "environment: [PGDATA=/pg]"));
        const inner = real('"./data:/pg"', "environment: [PGDATA=/pg/main]");
        await rig.up(
          inner,
          "",
          asking({
            kind: "data",
            source: "shop_dir.data",
            mentions: ["would get main in the volume shop_dir.data at /pg,"],
            canKeep: true,
          }),
        );
        await rig.up(inner.replace("./data:/pg", "./other:/pg"), "--data keep", 1);
        await rig.up(inner, "--data keep");
      });
    });

    it("runs the migration again when it starts afresh, and only then", async () => {
      const others =
        '  migrate: { image: "migrate:1", depends_on: [db] }\n' +
        '  seed: { image: "seed:1", depends_on: { migrate: { condition: service_completed_successfully } } }\n' +
        web("web", "depends_on: { seed: { condition: service_completed_successfully } }");
      const unchanged = /Job shop_migrate has not changed[^]*Job shop_seed has not changed/;
      await rig.up(db() + others);
      assert.match(await rig.up(db("db", "./moved") + others, "--data keep"), unchanged);
      const fresh = db("db", "./fresh") + others;
      assert.match(
        await rig.up(fresh, "--data leave"),
        /Updating service shop_migrate[^]*Updating service shop_seed/,
      );
      assert.match(await rig.up(fresh), unchanged);
    });

    it("asks when it was removed, and returns under another service's name with another directory", async () => {
      await rig.up(db() + web());
      await rig.fill("shop_dir.data", "shop_db");
      await rig.swarm("service rm shop_db");
      const next = db("web", "./other") + web("front");
      await rig.up(next, "--yes", asking({ kind: "data", source: "shop_dir.data" }));
    });

    it("is not rolled back while the service that has taken its data would still write", async () => {
      await rig.up(db() + web());
      await rig.up(web("web", 'volumes: ["./data:/index"]'), "--prune --yes");
      await rig.swarm("stack rollback --yes --force shop", {
        reason: "second-writer",
        name: "shop_dir.data",
        service: "shop_db",
        other: "shop_web",
      });
    });

    it("asks when its mount is removed", async () => {
      await rig.up(db());
      await rig.up(
        pg("db"),
        "--yes",
        asking({
          kind: "data",
          source: "shop_dir.data",
          mentions: ["would get an empty directory at /data,"],
        }),
      );
      await rig.announces(pg("db"), "--data leave", "data leave-behind shop_db shop_dir.data");
    });

    it("asks when it is one of two that are renamed with their directories", async () => {
      await rig.up(db("a", "./a") + db("b", "./b"));
      const renamed = db("c", "./c") + db("d", "./d");
      await rig.up(
        renamed,
        "--prune --data keep",
        asking({ kind: "data", service: "shop_c", other: "shop_a" }),
      );
      await rig.up(renamed, "--prune --data leave");
    });

    it("asks when a node's directory has another path, and then creates none for moved data", async () => {
      await rig.up(db("db", "/srv/data"));
      await rig.up(
        db("db", "/srv/pg"),
        "",
        asking({
          kind: "data",
          source: "/srv/data",
          mentions: ["would get /srv/pg at /data,"],
          canKeep: true,
        }),
      );
      assert.doesNotMatch(await rig.up(db("db", "/srv/pg"), "--data keep"), /stays behind/);
      assert.equal(await rig.labels(CREATE_PATHS_LABEL), "");
      await rig.up(db("db", "/srv/fresh"), "--data leave");
      assert.equal(await rig.labels(CREATE_PATHS_LABEL), "shop_db=/srv/fresh");
    });

    it("cannot keep a local volume under the name of one on NFS", async () => {
      await rig.up(`${db("db", "rows")}volumes: { rows: }`);
      const nfs = `${db("db", "far")}volumes: { far: { driver_opts: { type: nfs, device: ":/x" } } }`;
      await rig.up(
        nfs,
        "--data keep",
        asking({
          kind: "data",
          canKeep: false,
          mentions: ["swarm backup volume restore shop_far"],
        }),
      );
    });

    it("gives another volume to a new directory with the name that it has given up", async () => {
      await rig.up(db());
      const two = db("db", "./pgdata") + web("cache", 'volumes: ["./data:/cache"]');
      for (const flags of ["--data keep", ""]) {
        await rig.up(two, flags);
        assert.equal(await rig.mounts(), "shop_cache:shop_dir.data-2 shop_db:shop_dir.data");
      }
    });

    it("does so too when the Compose file has moved", async () => {
      await rig.up(db());
      await rig.fill("shop_dir.data");
      rig.file = "shop/deploy/compose.yaml";
      const two = db("db", "../data") + web("cache", 'volumes: ["./data:/cache"]');
      for (const _ of [1, 2]) {
        await rig.up(two, "-p shop");
        assert.equal(await rig.mounts(), "shop_cache:shop_dir.data-2 shop_db:shop_dir.data");
      }
    });

    it("remembers its volume after a label has changed and the stack was removed", async () => {
      await rig.up(db("db", "./data", labelled('tier: "1"')));
      await rig.fill("shop_dir.data");
      await rig.up(db("db", "./pgdata", labelled('tier: "1"')), "--data keep");
      await backUp();
      await rig.swarm("service update -d --label-add tier=2 shop_db");
      await rig.swarm("stack rm shop");
      await rig.up(db("db", "./pgdata"));
      assert.equal(await rig.mounts(), "shop_db:shop_dir.data");
      assert.equal(await rig.labels(SCHEDULE), "shop_db=0 3 * * *");
    });

    it("hands over its backups although it was stopped before it was renamed", async () => {
      await rig.up(db());
      await backUp();
      await rig.swarm("service scale -d shop_db=0");
      await rig.up(
        db("postgres"),
        "",
        asking({ kind: "writer", other: "shop_db", mentions: ["--prune"] }),
      );
      await rig.up(db("postgres"), "--yes");
      assert.equal(await rig.labels(SCHEDULE), "shop_postgres=0 3 * * *");
    });

    it("hands over its backups although one like it was removed earlier", async () => {
      await rig.up(db() + db("second", "./data", "deploy: { replicas: 0 }"));
      await rig.up(db(), "--prune --yes");
      await backUp();
      await rig.up(db("postgres"), "--prune --yes");
      assert.equal(await rig.labels(SCHEDULE), "shop_postgres=0 3 * * *");
    });

    it("asks before a mount hides the volume of its image", async () => {
      await withImageVolume();
      const named = `${pg("db", 'volumes: ["rows:/rows/"]')}volumes: { rows: }`;
      await rig.up(named, "--yes", asking({ kind: "data", source: IMAGE_VOLUME }));
      await rig.announces(named, "--data leave", `data leave-behind shop_db ${IMAGE_VOLUME}`);
    });

    for (const mount of ["rows:/rows", "rows:/rows:ro", "/srv/rows:/rows"])
      it(`asks before ${mount} hides the volume of its image outside Compose mode`, async () => {
        const deploy = (more: string, ending: Ending = 0): Promise<string> => {
          rig.write(rig.file, `services:\n${pg("db", more)}volumes: { rows: }`);
          const file = `${rig.root}/${rig.file}`;
          return rig.swarm(`stack deploy -d --resolve-image never -c ${file} shop`, ending);
        };
        await deploy("");
        await rig.fill(IMAGE_VOLUME, "shop_db", { "skep.image-volume": "/rows" });
        await deploy(`volumes: ["${mount}"]`, asking({ kind: "data", source: IMAGE_VOLUME }));
        const optOut = labelled("skep.volume: start-empty");
        assertMentions(await deploy(`volumes: ["${mount}"], ${optOut}`), IMAGE_VOLUME);
      });

    it("asks when it is renamed and changed at once, and names the volume of its image", async () => {
      await withImageVolume();
      const changed = pg("postgres", "command: -c x");
      await rig.up(
        changed,
        "--prune",
        asking({ kind: "data", service: "shop_postgres", other: "shop_db" }),
      );
      await rig.announces(web(), "--prune", `data leave-behind shop_db ${IMAGE_VOLUME}`);
      assert.deepEqual(await rig.findings(), ["warning stack-left-data"]);
      await rig.up(web() + pg("db"));
      assert.deepEqual(await rig.findings(), []);
    });

    it("asks when its name goes to another image, and its image to another name", async () => {
      await withImageVolume();
      const pooled = `${pg("postgres")}  db: { image: pgbouncer }`;
      await rig.up(
        pooled,
        "",
        asking({ kind: "data", service: "shop_postgres", other: "shop_db" }),
      );
    });

    it("follows its program, if another image gets the name of its directory", async () => {
      await rig.up(db());
      const two = `${db("postgres", "./pgdata")}  files: { image: minio, volumes: ["./data:/data"] }`;
      await rig.up(two, "--prune", asking({ kind: "data", service: "shop_postgres" }));
      await rig.up(two, "--prune --data keep");
      assert.equal(await rig.mounts(), "shop_files:shop_dir.data-2 shop_postgres:shop_dir.data");
    });

    it("lets its backups follow its data, if another service with its image starts afresh", async () => {
      await rig.up(db());
      await backUp();
      const two = `${db("test", "./test")}  main: { image: postgis, volumes: ["./data:/data"] }`;
      await rig.up(two, "--prune --data leave");
      assert.equal(await rig.labels(SCHEDULE), "shop_main=0 3 * * *");
    });

    it("says that backups end for a volume that passes to a service without a schedule", async () => {
      await rig.swarm("update --backup-schedule off");
      await rig.up(pg("db", 'volumes: ["./data:/data", "./dumps:/dumps"]') + web());
      await backUp();
      const passed = db() + web("web", 'volumes: ["./dumps:/dumps"]');
      await rig.announces(passed, "", "backups end shop_web 0 3 * * *");
      assert.deepEqual(await rig.findings(), ["warning stack-ended-backups"]);
    });

    it("warns once of a schedule for a service without a named volume", async () => {
      const scheduled = (more: string) => web("web", `${labelled(NIGHTLY)}, ${more}`);
      assert.match(await rig.up(scheduled("")), /shop_web has no named local volume/);
      assert.doesNotMatch(await rig.up(scheduled("user: app")), /no named local volume/);
    });

    it("says when the swarm's schedule takes over or ends", async () => {
      await rig.up(db());
      await backUp();
      await rig.swarm("update --backup-schedule @daily --backup-keep-weekly 4");
      try {
        const worker = (more = "") => web("worker", `volumes: ["./data:/data"]${more}`);
        await rig.up(db() + worker());
        await rig.announces(worker(), "--prune", "backups hand-over shop_worker @daily");
        // A volume is covered once a task has been placed with it.
        await until("the worker is covered", async () =>
          (await rig.swarm("service inspect shop_worker")).includes('"Schedule": "@daily"'),
        );
        const none = worker(`, ${labelled('skep.backup.none: "true"')}`);
        await rig.announces(none, "--plan", "backups end shop_worker @daily");
        const optOut = "service update --detach --label-add skep.backup.none=true shop_worker";
        assert.match(await rig.swarm(optOut), /no longer backs up shop_dir\.data/);
      } finally {
        await rig.swarm("update --backup-schedule=");
      }
      assert.doesNotMatch(await rig.swarm("service inspect shop_worker"), /BackupCoverage/);
    });

    it("says what a change of the swarm's schedule deletes", async () => {
      await rig.up(db());
      const update = (flags: string) => rig.swarm(`update ${flags}`);
      try {
        await update("--backup-schedule @daily --backup-keep-monthly 12");
        await rig.markBackedUp("shop_db");
        await eventually("the schedule covers it", async () =>
          (await rig.swarm("service inspect shop_db")).includes("SavedWith"),
        );
        assert.doesNotMatch(await update("--backup-keep 8"), /deleted/);
        assert.match(await update("--backup-keep 1"), /of shop_db, all but the last 1, 12 monthly/);
        assert.match(await update("--backup-schedule="), /\(the last 1, 12 monthly\) are cleared/);
        assert.match(await update("--backup-schedule @daily"), /last 7 will be .*it kept all/);
        const own = `--label-add ${SCHEDULE}=@daily --label-add skep.backup.keep=1`;
        assert.match(await rig.swarm(`service update -d ${own} shop_db`), /it kept the last 7/);
      } finally {
        await update("--backup-schedule=");
      }
    });

    it("says that a shared volume loses its backups with the service that had the schedule", async () => {
      await rig.swarm("update --backup-schedule off");
      const worker = web("worker", 'volumes: ["./data:/data"]');
      await rig.up(db() + worker);
      await backUp();
      await rig.announces(worker, "--prune", "backups end shop_worker 0 3 * * *");
      await backUp("shop_worker");
      assert.deepEqual(await rig.findings(), []);
    });

    it("keeps the volume of its image for a client that does not know of its rename", async () => {
      await withImageVolume();
      await rig.announces(
        pg("postgres"),
        "--prune",
        `data hand-over shop_postgres ${IMAGE_VOLUME}`,
      );
      await rig.swarm(`service update -d --label-rm ${FORMER_NAME_LABEL} shop_postgres`);
      assert.equal(await rig.labels(FORMER_NAME_LABEL), "shop_postgres=shop_db");
      await rig.fill(IMAGE_VOLUME.replace("rows", "more"), "shop_postgres");
      await rig.swarm("stack rm shop");
      const labels = "-l com.docker.stack.namespace=shop -l skep.compose=true";
      await rig.swarm(`service create -d --no-resolve-image ${labels} --name shop_postgres pg:1`);
      assert.equal(await rig.labels(FORMER_NAME_LABEL), "shop_postgres=shop_db");
    });

    it("starts no second stack from a renamed folder if only its image has a volume", async () => {
      await withImageVolume();
      fs.renameSync(join(rig.root, "shop"), join(rig.root, "store"));
      rig.file = "store/compose.yaml";
      await rig.up(pg("db"), "", { reason: "other-stack", name: "shop" });
    });
  });

  it("gives nothing of a service that was ended to a later one with its image", async () => {
    await rig.up(db() + web() + web("stays", "entrypoint: x"), "--https web=shop.test:80");
    await rig.fill("shop_dir.data");
    await backUp();
    await rig.up(web("stays", "entrypoint: x"), "--prune --yes");
    const later = web("stays", "entrypoint: x") + web("admin") + db("analytics", "./analytics");
    // The database may just as well be back under other names.
    await rig.up(later, "", asking({ kind: "data", source: "shop_dir.data" }));
    await rig.up(later, "--data leave");
    assert.deepEqual([await rig.labels(SITE), await rig.labels(SCHEDULE)], ["", ""]);
  });

  describe("keeps what was set beside the file", () => {
    it("through deployments, stack rm, and the removal of a service", async () => {
      await rig.up(db() + web(), "--https web=shop.test:80");
      await backUp();
      const settings = async () => [await rig.labels(SCHEDULE), await rig.labels(SITE)];
      const both = ["shop_db=0 3 * * *", "shop_web=shop.test:80"];
      await rig.announces(db() + web(), "", "backups keep shop_db 0 3 * * *");
      assert.deepEqual(await settings(), both);
      assert.match(await rig.swarm("stack rm shop"), /backups.*shop_db[^]*shop\.test/);
      assert.match(await rig.swarm("stack inspect shop"), /"Removed"[^]*shop.test:80/);
      await rig.announces(db() + web(), "", "site keep shop_web shop.test");
      assert.deepEqual(await settings(), both);
      await rig.swarm("service rm shop_db");
      await rig.up(db() + web());
      assert.deepEqual(await settings(), both);
      await rig.swarm(
        `service update -d --label-rm ${SCHEDULE} --label-rm skep.backup.stop shop_db`,
      );
      await rig.announces(db() + web(), "--https web=", "site end shop_web shop.test");
      assert.deepEqual(await settings(), ["", ""]);
    });

    it("but ends what the file no longer has, with a yes on a terminal or a finding", async () => {
      await rig.swarm("update --backup-schedule off");
      await rig.up(
        db("db", "./data", labelled(NIGHTLY)) + web("web", labelled(`${SITE}: "shop.test:80"`)),
      );
      await rig.swarm("service update -d --label-add skep.backup.keep=30 shop_db");
      assert.match(
        await rig.up(db() + web(), "--plan"),
        /! The backups of shop_db.*\n! The site shop.test/,
      );
      await rig.up(db() + web(), "", 130, answering("n"));
      assert.equal(await rig.labels(SCHEDULE), "shop_db=0 3 * * *");
      await rig.announces(db() + web(), "", "backups end shop_db 0 3 * * *");
      await rig.up(db() + web());
      assert.deepEqual(await rig.findings(), [
        "warning stack-ended-backups",
        "warning stack-ended-site",
      ]);
      await backUp();
      // A yes to a plan that does not mention the site is no yes to its end.
      const [, id] = /--planned (\w+)/.exec(await rig.up(db() + web() + web("more"), "--plan"))!;
      await rig.up(db() + web() + web("more"), `--planned ${id}`);
      await rig.swarm("service rm shop_more");
      assert.deepEqual(await rig.findings(), ["warning stack-ended-site"]);
      await rig.up(db() + web(), "--yes");
      assert.deepEqual(await rig.findings(), []);
    });

    it("unless a command of it would run with more rights", async () => {
      await rig.swarm("update --backup-schedule off");
      await rig.up(db());
      await backUp();
      await rig.swarm("service update -d --label-add skep.backup.command=id shop_db");
      await rig.announces(
        db("db", "./data", "privileged: true"),
        "",
        "backups end shop_db 0 3 * * *",
      );
      assert.equal(await rig.labels("skep.backup.command"), "");
    });
  });

  it("moves a site to another service, by flag or by label", async () => {
    const front = (more = "") => `  front: { image: nginx, ${more} }\n`;
    await rig.up(web(), "--https web=shop.test:80");
    await rig.up(web() + front(), "--https front=shop.test:81");
    assert.equal(await rig.labels(SITE), "shop_front=shop.test:81");
    await rig.served();
    await rig.up(web("web", labelled(`${SITE}: "shop.test:80"`)) + front());
    assert.equal(await rig.labels(SITE), "shop_web=shop.test:80");
    await rig.swarm("stack rollback -d shop");
    assert.equal(await rig.labels(SITE), "shop_front=shop.test:81");
  });

  it("lets the doctor name a site whose receiver has returned to its spec without it", async () => {
    const both = `${web()}  front: { image: nginx }\n`;
    await rig.up(both, "--https web=shop.test:80");
    await rig.up(both, "--https front=shop.test:81 --yes");
    assert.deepEqual(await rig.findings(), []);
    await rig.swarm("service rollback -d shop_front");
    assert.deepEqual(await rig.findings(), ["warning stack-ended-site"]);
  });

  it("asks before a rollback ends a site, unless --yes says so", async () => {
    await rig.up(web());
    await rig.served();
    await rig.up(web(), "--https web=shop.test:80");
    await rig.swarm("stack rollback -d shop", 130, answering("n"));
    await rig.swarm("stack rollback -d --yes shop", 0, answering("n"));
    assert.deepEqual([await rig.labels(SITE), await rig.findings()], ["", []]);
  });

  it("says how to do without a remembered site that another stack has taken", async () => {
    await rig.up(web(), "--https web=shop.test:80");
    await rig.swarm("stack rm shop");
    await rig.up(web(), "-p other --https web=shop.test:80");
    assert.match(await rig.up(web(), "", 1), /is served at shop.test already.*add --https web=$/m);
    await rig.up(web(), "--https web=");
  });

  it("accepts a directory that is declared to be data and becomes a volume", async () => {
    const volumes = 'volumes: ["./logs:/kafka/logs", "/srv/logs:/other/logs"]';
    await rig.up(web("kafka", `${volumes}, ${labelled('skep.data: "/kafka/logs,/other/logs"')}`));
    assert.equal(await rig.labels("skep.data"), "shop_kafka=/other/logs");
  });

  it("keeps the declaration of data for a directory at a path for logs, which becomes a volume", async () => {
    const volumes = 'volumes: ["./audit:/var/log/audit"]';
    await rig.up(web("web", `${volumes}, ${labelled("skep.data: /var/log/audit")}`));
    const { spec } = rig.cluster.store.view.service.resolve("shop_web");
    assert.deepEqual(neededVolumes(spec?.task), ["shop_dir.audit"]);
  });

  it("asks before it uploads a volume of this machine", async () => {
    rig.write("bin/docker", '#!/bin/sh\n[ "$1" != volume ] || echo shop_rows', 0o755);
    const env = { PATH: join(rig.root, "bin") };
    const file = `${db("db", "rows")}volumes: { rows: }`;
    const said = await rig.up(file, "", 130, { ...answering("n"), env });
    assertMentions(said, "shop_rows", "--data shop_rows=leave");
    assert.equal(await names(), "");
    assert.doesNotMatch(await rig.up(file, "--data shop_rows=leave", 0, { env }), /copied/);
  });

  it("stops first once a service gets data, unless the file has chosen the order", async () => {
    await rig.up(web() + web("own", "deploy: { update_config: { order: start-first } }"));
    const mount = (name: string) =>
      rig.swarm(`service update -d --mount-add source=rows,target=/r ${name}`);
    assertMentions(
      await mount("shop_web"),
      "swarm service update --update-order start-first shop_web",
    );
    await mount("shop_own");
    const orders = (await rig.specs()).map(
      ({ Name, UpdateConfig }) => `${Name} ${UpdateConfig?.Order}`,
    );
    assert.deepEqual(orders.toSorted(), ["shop_own start-first", "shop_web stop-first"]);
  });
});
