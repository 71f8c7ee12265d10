import assert from "node:assert/strict";
import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { blockWith } from "../../docs/blocks.ts";
import { makePostgresTar, POSTGRES_IMAGE, postgresProgram } from "../../lab/data-lab.ts";
import { installSkep } from "../../lab/install-skep.ts";
import { useLab } from "../../lab/lab.ts";
import type { Machine } from "../../lab/machine.ts";
import { allowSsh } from "../../lab/ssh.ts";
import { until } from "../../system/until.ts";
import { importImage } from "../busybox-image.ts";

const PAGE = "docs/backups.md#keep-copies-off-site,rebuild-the-swarm-after-losing-all-machines";
const BACKUPS = Number(process.env["SKEP_BACKUPS"] ?? 20);
/** From conda-forge's `seaweedfs`, and Debian's `restic` and `sqlite3`. */
const WEED = process.env["SKEP_WEED"] ?? "weed";
const RESTIC = "/usr/bin/restic";
const PROGRAMS = [postgresProgram("psql"), "/usr/bin/sqlite3"];
const S3_PORT = 8333;
const ACCOUNTS = 50_000;

/** Moves money between two accounts and logs that, for ever. So the sum is 0, and the counter is the length of the log. */
const TRANSFERS = `awk 'BEGIN { for (;;) printf "begin; update accounts set n = n - 1 where id = %d; update accounts set n = n + 1 where id = %d; update counter set n = n + 1; insert into log values (1); commit;\\n", 1 + rand() * ${ACCOUNTS}, 1 + rand() * ${ACCOUNTS} }' | while read -r line; do echo "$line"; usleep 20000; done`;
const TABLES = `create table accounts (id int primary key, n int, pad text); create table counter (n int); create table log (n int); insert into counter values (0);
  with recursive ids(id) as (select 1 union all select id + 1 from ids where id < ${ACCOUNTS}) insert into accounts select id, 0, '${"x".repeat(200)}' from ids;`;
const IS_SOUND = `select 'sound' from counter where n > 0 and n = (select count(*) from log) and (select sum(n) from accounts) = 0 and (select count(*) from accounts) = ${ACCOUNTS}`;

const PSQL = "psql -qAtX -h /tmp -U postgres";
const asNobody = (command: string): string => `su nobody -s /bin/sh -c '${command}'`;
const PREPARE = "echo nobody:x:65534:65534::/:/bin/sh >>/etc/passwd; chmod 1777 /tmp";
const START = `rm -f /data/pg/postmaster.pid; ${asNobody(`${postgresProgram("postgres")} -D /data/pg -k /tmp -h ""`)} &
  until ${PSQL} -c 'select 1'; do kill -0 $!; sleep 0.2; done`;

/** Each has its writer in its own container. `ask` reads a statement from standard input. */
const DATABASES = {
  postgres: {
    volumes: ["data", "wal"],
    ask: PSQL,
    run: `${PREPARE}; [ -e /data/ready ] || { chown nobody /data /wal; ${asNobody(`${postgresProgram("initdb")} -N -k -A trust -U postgres -X /wal/pg /data/pg`)}; }
      ${START}
      [ -e /data/ready ] || { ${PSQL} -c "${TABLES}"; touch /data/ready; }
      while sleep 2; do ${PSQL} -c checkpoint; done &
      ${TRANSFERS} | ${PSQL}`,
    check: `set -e; ${PREPARE}; ${START}; ${PSQL} -c "${IS_SOUND}" | grep sound`,
  },
  sqlite: {
    volumes: ["data"],
    ask: "sqlite3 -cmd '.timeout 9000' /data/db",
    run: `[ -e /data/ready ] || { sqlite3 /data/db "pragma journal_mode = wal; ${TABLES}"; touch /data/ready; }
      ${TRANSFERS} | sqlite3 -cmd '.timeout 9000' -cmd 'pragma wal_autocheckpoint = 50' /data/db`,
    check: `sqlite3 /data/db 'pragma integrity_check' | grep -x ok && sqlite3 /data/db "${IS_SOUND}" | grep sound`,
  },
};

describe("the off-site copies of docs/backups.md, with PostgreSQL, SQLite and SeaweedFS", function () {
  this.timeout(900_000);
  let imageTar = "";
  const make = async (dir: string) => (imageTar = await makePostgresTar(dir, PROGRAMS));
  let weed: ChildProcess | undefined;
  // Before the lab's own hook, which removes the server's directory and network.
  after(async () => {
    if (weed?.kill("SIGKILL")) await once(weed, "exit");
  });
  const lab = useLab({ managers: 3, workers: 0, image: { ...POSTGRES_IMAGE, make } });
  let manager: Machine;
  const counted = new Map<string, number>();
  const report = (text: string): void => void process.stdout.write(`        ${text}\n`);
  const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;
  const swarm = (...args: readonly string[]) => manager.run(`swarm ${args.map(quoted).join(" ")}`);
  const ask = (name: keyof typeof DATABASES, statement: string) =>
    swarm("service", "exec", name, "sh", "-c", `echo "${statement};" | ${DATABASES[name].ask}`);
  const names = ["postgres", "sqlite"] as const;

  async function equip(machine: Machine): Promise<void> {
    await machine.copy([RESTIC], "/usr/local/bin");
    machine.write("/root/password", "sesame\n");
    machine.write("/root/s3.env", blockWith(PAGE, "AWS_ACCESS_KEY_ID").text);
  }

  /** Runs the manual's example with the lab's addresses. */
  function example(words: string): Promise<string> {
    const script = blockWith(PAGE, words)
      .text.replaceAll(/^\w+# /gm, "")
      .replace("https://s3.example.com", `http://${lab.outsider}:${S3_PORT}`)
      .replaceAll(/new\d/g, (name) => lab.site.machine(name).address);
    return manager.run(`exec 2>&1; set -e; ${script}`);
  }

  before(async () => {
    const dir = fs.mkdtempSync(path.join(lab.site.dir, "weed-"));
    const credentials = [{ accessKey: "my-key", secretKey: "my-secret" }];
    const identities = [{ name: "skep", credentials, actions: ["Admin", "Read", "Write", "List"] }];
    fs.writeFileSync(path.join(dir, "s3.json"), JSON.stringify({ identities }));
    const flags = `-s3 -s3.config=${dir}/s3.json -dir=${dir} -ip=${lab.outsider} -master.volumeSizeLimitMB=256 -volume.max=30`;
    const [program = "", ...args] = lab.outside(WEED, "server", ...flags.split(" "));
    weed = spawn(program, args, { cwd: dir, stdio: "ignore" });
    manager = lab.member("m1").host;
    for (const { host } of lab.members) await equip(host);
    await swarm("node", "update", "--label-add", "disk=fast", "m2");
    for (const name of names) {
      const { volumes, run, check } = DATABASES[name];
      const labels = ["schedule=0 3 1 1 *", "pause=true", "keep=2", `check=${check}`];
      await swarm(
        ...`service create --quiet --no-resolve-image --init --name ${name}`.split(" "),
        `--constraint=${name === "postgres" ? "node.labels.disk==fast" : "node.hostname!=m2"}`,
        ...volumes.map((one) => `--mount=source=${name}-${one},target=/${one}`),
        ...labels.map((label) => `--label=skep.backup.${label}`),
        POSTGRES_IMAGE.name,
        "sh",
        "-ec",
        run,
      );
      await until(
        `${name} is written to`,
        async () => (await ask(name, IS_SOUND)) === "sound" || undefined,
        120_000,
      );
    }
  });

  it(`backs up each ${BACKUPS} times under writes without a restart, and each set is a sound database`, async () => {
    const tasks = () => swarm("service", "ps", "--quiet", ...names);
    const before = await tasks();
    const backUp = async (name: (typeof names)[number]): Promise<void> => {
      const passed = new Set<string>();
      for (let round = 0; round < BACKUPS; round++) {
        const count = Number(await ask(name, "select n from counter"));
        assert.ok(count > (counted.get(name) ?? 0), `${name} is written to`);
        counted.set(name, count);
        await swarm("backup", "create", name);
        const said = await manager.run(`swarm backup drill ${name} 2>&1`);
        passed.add(/\w+\.1\/\d{8}T\d{6}Z/.exec(said)?.[0] ?? assert.fail(said));
      }
      assert.equal(passed.size, BACKUPS);
      report(`${name}: ${passed.size} sound sets, during ${counted.get(name)} transactions`);
    };
    await Promise.all(names.map(backUp));
    assert.equal(await tasks(), before);
  });

  it("copies the backups to S3", async () => {
    const printed = (await example("offsite set")) + (await swarm("backup", "offsite", "show"));
    assert.match(printed, /Created the repository[^]*are off-site[^]*Copied: .* ago/);
    assert.doesNotMatch(printed, /will stop/);
  });

  it("brings everything back with one command after all machines are destroyed", async () => {
    for (const { host } of lab.members) await host.scrap();
    const machines: Machine[] = [];
    for (const name of ["new1", "new2", "new3"]) machines.push(await lab.site.add(name));
    const prepare = async (machine: Machine): Promise<void> => {
      await machine.boot();
      await importImage(machine.docker, imageTar, POSTGRES_IMAGE.name);
      await POSTGRES_IMAGE.equip?.(machine, lab.site.dir);
      await installSkep(machine);
      await equip(machine);
    };
    await Promise.all(machines.map(prepare));
    await allowSsh(lab.site, machines);
    manager = lab.site.machine("new1");
    const beganMs = performance.now();
    assert.match(await example("offsite restore"), /The swarm is back, and its services run/);
    report(`the command took ${((performance.now() - beganMs) / 1000).toFixed(0)} s`);
    for (const name of names) {
      assert.equal(await until(`${name} answers`, () => ask(name, IS_SOUND)), "sound");
      assert.ok(
        Number(await ask(name, "select n from counter")) >= (counted.get(name) ?? Infinity),
      );
    }
    const nodes = await swarm(
      "node",
      "ls",
      "--format",
      "{{.Hostname}} {{.Status}} {{.ManagerStatus}}",
    );
    assert.match(nodes, /^new1 Ready Leader\nnew2 Ready Reachable\nnew3 Ready Reachable$/);
    assert.match(await swarm("backup", "offsite", "copy"), /are off-site/);
    report((await manager.try("swarm doctor")).out);
  });
});
