/** The settings that docs/backups.md gives for databases, with Debian's programs laid out as in the official images. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";
import { makePostgresTar, postgresProgram } from "../../lab/data-lab.ts";
import { skipWhere } from "../../skip-where.ts";
import { until, useCluster } from "../../system/cluster.ts";
import { importImage } from "../busybox-image.ts";
import { useEngine } from "../engine.ts";

const IMAGE = "databases:test";
/** From Debian's packages postgresql, gosu, mariadb-server-core, mariadb-client, redis-server and sqlite3. */
const PROGRAMS = [
  "/usr/sbin/mariadbd",
  ...["mariadb", "mariadb-admin", "mariadb-dump", "sqlite3"].map((name) => `/usr/bin/${name}`),
  ...["server", "cli", "check-rdb", "check-aof"].map((name) => `/usr/bin/redis-${name}`),
];
/** It is linked statically. */
const GOSU = "/usr/sbin/gosu";
const MYSQL_ID = 998;

interface Database {
  readonly labels: Readonly<Record<string, string>>;
  /** Shell commands: the service's own, one that succeeds once it answers, and one that writes rows. */
  readonly serve: string;
  readonly ping: string;
  readonly fill: string;
  /** Where the volume is mounted. */
  readonly target: string;
  /** Fills the empty volume at that path, as the image's entrypoint would. */
  readonly prepare?: (dir: string) => void;
  /** A shell command that prints the file with the rows, relative to the volume. */
  readonly file: string;
  readonly complaint: RegExp;
}

const REDIS = { ping: "redis-cli -e ping", target: "/data" };
const REDIS_FILL = `redis-cli -e eval 'for i = 1, 5000 do redis.call("set", i, "row " .. i) end' 0`;

const DATABASES: Readonly<Record<string, Database>> = {
  postgres: {
    labels: {
      check:
        "gosu postgres pg_ctl start --timeout 3600 && pg_amcheck --username postgres --all --install-missing --heapallindexed",
    },
    serve: `chown postgres $PGDATA; test -e $PGDATA/base || gosu postgres initdb --no-sync; exec gosu postgres postgres`,
    ping: "psql -U postgres -c 'select 1'",
    fill: `psql -U postgres -c "create table t as select i, 'row ' || i as r from generate_series(1, 5000) i; create index on t (i)"`,
    target: "/var/lib/postgresql/data",
    file: `psql -U postgres -Atc "select pg_relation_filepath('t')"`,
    complaint: /heap table "postgres.public.t"/,
  },
  mariadb: {
    labels: {
      check:
        "mariadbd --user=mysql --skip-grant-tables & until mariadb-admin ping; do kill -0 $! || exit 1; sleep 1; done; mariadb-dump --all-databases >/dev/null",
    },
    serve: "exec mariadbd --user=mysql",
    ping: "mariadb -e 'select 1'",
    fill: `mariadb -e "create database app; use app; create table t (i int primary key, r text) select seq i, concat('row ', seq) r from seq_1_to_5000"`,
    target: "/var/lib/mysql",
    prepare: (dir) => {
      const flags = ["--no-defaults", "--force", "--skip-name-resolve", "--skip-test-db"];
      const own = [`--datadir=${dir}`, "--user=root", "--innodb-log-file-size=8M"];
      execFileSync("mariadb-install-db", [...flags, ...own], { stdio: "pipe" });
      execFileSync("chown", ["-R", String(MYSQL_ID), dir]);
    },
    file: "echo app/t.ibd",
    complaint: /mariadb-dump: .*`t`/,
  },
  redis: {
    ...REDIS,
    labels: { command: "redis-cli -e save", check: "redis-check-rdb /data/dump.rdb" },
    serve: "exec redis-server --dir /data",
    fill: REDIS_FILL,
    file: "echo dump.rdb",
    complaint: /RDB ERROR DETECTED/,
  },
  "redis-aof": {
    ...REDIS,
    labels: { check: "redis-check-aof /data/appendonlydir/appendonly.aof.manifest" },
    serve: "exec redis-server --dir /data --appendonly yes",
    fill: REDIS_FILL,
    file: "echo appendonlydir/appendonly.aof.1.incr.aof",
    complaint: /is not valid|format error/,
  },
  sqlite: {
    labels: {
      check: "test -s /data/app.db && sqlite3 /data/app.db 'pragma integrity_check' | grep -x ok",
    },
    serve: "trap exit TERM; sleep 3600 & wait",
    ping: "true",
    fill: `sqlite3 /data/app.db "pragma journal_mode = wal; create table t as select value i, 'row ' || value r from generate_series(1, 5000)"`,
    target: "/data",
    file: "echo app.db",
    complaint: /exit code 1/,
  },
};

async function makeTar(dir: string): Promise<string> {
  const clients = ["pg_ctl", "pg_amcheck", "psql"].map(postgresProgram);
  const tar = await makePostgresTar(dir, [...PROGRAMS, ...clients]);
  const amcheck = path.join(postgresProgram(""), "../lib/amcheck.so");
  const files = [GOSU, amcheck, postgresProgram("pg_ctl"), "/usr/share/mysql/english"];
  execFileSync("tar", ["-rhf", tar, "-C", "/", ...files.map((file) => `.${file}`)]);
  const root = path.join(dir, "databases");
  fs.mkdirSync(root);
  execFileSync("tar", ["-xf", tar, "-C", root]);
  const shared = ["tmp", "run/mysqld", "var/run/postgresql"];
  for (const name of shared) fs.mkdirSync(path.join(root, name), { recursive: true });
  for (const name of shared) fs.chmodSync(path.join(root, name), 0o1777);
  const users = { root: 0, postgres: 999, mysql: MYSQL_ID };
  const lines = Object.entries(users).map(([name, id]) => `${name}:x:${id}:${id}::/:/bin/sh\n`);
  fs.writeFileSync(path.join(root, "etc/passwd"), lines.join(""));
  fs.writeFileSync(path.join(root, "etc/my.cnf"), "[mariadbd]\ninnodb_log_file_size=8M\n");
  execFileSync("tar", ["-cf", tar, "-C", root, "."]);
  return tar;
}

/** Overwrites 16 KiB, or a quarter of a smaller file, at a third of its length. */
function damage(file: string): void {
  const data = fs.readFileSync(file);
  const from = Math.floor(data.length / 3);
  fs.writeFileSync(file, data.fill(0xa5, from, from + Math.min(16_384, data.length >> 2)));
}

describe("the manual's settings for backups of databases", function () {
  this.timeout(300_000);
  const engine = useEngine();
  const cluster = useCluster(0, 0);
  async function swarm(...args: readonly string[]): Promise<string> {
    const { code, out, err } = await cluster.node("m1").swarm(...args);
    assert.equal(code, 0, out + err);
    return out.trim();
  }

  before(async function () {
    const missing = ["/usr/lib/postgresql", GOSU, ...PROGRAMS].find((file) => !fs.existsSync(file));
    skipWhere(this, missing ? `${missing} is missing` : "");
    await importImage(engine().docker, await makeTar(engine().dir), IMAGE);
    const flags = ["--runtime", "docker", "--docker-host", engine().host];
    await cluster.init(await cluster.add("m1", flags));
    await cluster.allReady(1);
  });

  for (const [name, database] of Object.entries(DATABASES))
    it(`pass for a sound ${name} and fail for a damaged one`, async () => {
      const exec = (command: string) => swarm("service", "exec", name, "sh", "-c", command);
      await engine().docker.createVolume({ Name: name });
      const { Mountpoint: dir } = await engine().docker.getVolume(name).inspect();
      database.prepare?.(dir);
      const labels = { schedule: "0 3 1 1 *", stop: "true", ...database.labels };
      // A database that is killed leaves the same files as one that is paused.
      await swarm(
        ..."service create -d --no-resolve-image --stop-signal SIGKILL --name".split(" "),
        name,
        `--mount=source=${name},target=${database.target}`,
        `--env=PGDATA=${database.target}`,
        `--env=PATH=${postgresProgram("")}:/bin:/usr/sbin`,
        ...Object.entries(labels).map(([key, value]) => `--label=skep.backup.${key}=${value}`),
        IMAGE,
        "sh",
        "-c",
        database.serve,
      );
      await until("it answers", () => exec(database.ping));
      await exec(database.fill);
      await swarm("backup", "create", name);
      assert.match(await swarm("backup", "drill", name), /has passed/);

      // After a clean shutdown, no log repairs the damage.
      await swarm("service", "update", "--stop-signal", "SIGTERM", name);
      await until("it answers", () => exec(database.ping));
      const file = await exec(database.file);
      await swarm("service", "scale", `${name}=0`);
      await until(
        "it has stopped",
        async () => (await engine().docker.listContainers()).length === 0,
      );
      damage(path.join(dir, file));
      await swarm("backup", "create", name);
      const { code, err } = await cluster.node("m1").swarm("backup", "drill", name);
      assert.equal(code, 1, err);
      assert.match(err, /has failed its drill: the check ended with exit code/);
      assert.match(err, database.complaint);
      await swarm("service", "rm", name);
    });
});
