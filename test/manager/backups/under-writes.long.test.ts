/** Real programs keep writing during the early passes, and are paused for the last. */
import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { promisify } from "node:util";
import { tryOr } from "../../../lib/errno.ts";
import { postgresProgram } from "../../lab/data-lab.ts";
import { until } from "../../system/until.ts";
import { skipWhere } from "../../skip-where.ts";
import { TreeWorld } from "./tree-world.ts";

const SETS = 20;

/** Counts in two files, without ever calling write or msync. It rests between bursts, with dirty pages. */
const MAPPER = `
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>
static volatile long *map(const char *name) {
  int fd = open(name, O_RDWR | O_CREAT, 0600);
  return ftruncate(fd, 4096) ? 0 : mmap(0, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
}
int main(void) {
  volatile long *a = map("a"), *b = map("b");
  for (long n = 1;; n++) { *a = n; *b = n; usleep(n % 50 ? 1000 : 300000); }
}`;

const SQLITE = `sqlite3 app.db 'pragma journal_mode=wal; create table t(n, pad); insert into t select 0, randomblob(2000) from generate_series(1, 500)'; touch ../ready
  while :; do echo 'begin; update t set n = n + 1 where rowid = abs(random()) % 250 + 1; update t set n = -(select sum(n) from t where rowid < 500) where rowid = 500; commit;'; sleep 0.01; done | sqlite3 -cmd 'pragma mmap_size=10000000' app.db`;

describe("incremental sets under writes", function () {
  this.timeout(1_800_000);
  before(function () {
    skipWhere(this, process.getuid?.() === 0 ? "" : "only root can keep the owners of files");
  });
  let world: TreeWorld;
  const run = async (script: string, cwd: string): Promise<string> =>
    (await promisify(execFile)("bash", ["-ec", script], { cwd })).stdout.trim();
  const asPostgres = "setpriv --reuid=65534 --regid=65534 --clear-groups";
  const server = (sockets: string) =>
    `${asPostgres} ${postgresProgram("postgres")} -D pg -h '' -k ${sockets} -c fsync=off -c shared_buffers=2MB`;
  const client = (name: string, sockets: string) =>
    `PGDATABASE=postgres ${postgresProgram(name)} -h ${sockets} -U postgres`;

  beforeEach(async () => (world = await new TreeWorld().open("m1")));
  afterEach(() => world.close());

  /** Runs a script in a namespace of its own, so that all its processes can be found, and end with it. */
  function start(script: string, cwd: string) {
    const child = spawn("unshare", ["--pid", "--kill-child", "bash", "-ec", script], {
      cwd,
      stdio: "ignore",
    });
    const exited = once(child, "exit");
    const read = (path: string): string => {
      try {
        return fs.readFileSync(path, "utf8");
      } catch {
        // The process has ended.
        return "";
      }
    };
    const below = (pid: number): number[] =>
      read(`/proc/${pid}/task/${pid}/children`)
        .split(" ")
        .filter(Boolean)
        .map(Number)
        .flatMap((one) => [one, ...below(one)]);
    const running = () =>
      below(child.pid!).filter((pid) => /^State:\s+[RSD]/m.test(read(`/proc/${pid}/status`)));
    const signal = (pids: readonly number[], name: string) =>
      pids.forEach((pid) => tryOr(() => process.kill(pid, name), false, "ESRCH"));
    return {
      pause: () =>
        until("all its processes are paused", async () => {
          const left = running();
          signal(left, "SIGSTOP");
          return left.length === 0;
        }),
      resume: () => signal(below(child.pid!), "SIGCONT"),
      async [Symbol.asyncDispose]() {
        // The first process of a namespace ends after all others.
        signal(below(child.pid!).slice(0, 1), "SIGKILL");
        await exited;
      },
    };
  }

  /** Each set must be the volume as it was in the pause, also after all later sets. `check` returns how far the program has come. */
  async function backUp(
    program: ReturnType<typeof start>,
    check: (dir: string) => Promise<number>,
  ) {
    const pictures: string[] = [];
    const picture = (dir: string) => run("find . -type f -print0 | sort -z | xargs -0 md5sum", dir);
    world.beforeLastPass = async () => {
      await program.pause();
      pictures.push(await picture(world.volume));
    };
    for (let count = 0; count < SETS; count++) {
      assert.ok((await world.save()).isIncremental);
      program.resume();
    }
    await program.pause();
    const progress: number[] = [];
    for (const [at, set] of (await world.sets()).entries()) {
      const dir = await world.extract(set);
      assert.equal(await picture(dir), pictures[at], set.id);
      progress.push(await check(dir));
      fs.rmSync(dir, { recursive: true });
    }
    assert.equal(progress.length, SETS);
    assert.deepEqual(
      progress,
      progress.toSorted((a, b) => a - b),
    );
    assert.ok(new Set(progress).size > SETS / 2, `it has hardly written: ${progress.join()}`);
  }

  it("of a program that writes through a mapping", async () => {
    fs.writeFileSync(world.path("mapper.c"), MAPPER);
    await run("cc -o mapper mapper.c", world.path());
    await using program = start(world.path("mapper"), world.volume);
    await until("it has its files", async () => fs.existsSync(`${world.volume}/b`));
    await backUp(program, async (dir) => {
      const [a = 0, b = 0] = ["a", "b"].map((name) =>
        fs.readFileSync(`${dir}/${name}`).readUInt32LE(),
      );
      assert.ok([0, 1].includes(a - b), `${a} ${b}`);
      return a;
    });
  });

  it("of a mapping whose page was dirty before the backup, and is written again", async () => {
    const source = MAPPER.replace(
      /for \(long[^]*/,
      'for (char c; *a += 1, write(1, "w", 1), read(0, &c, 1) > 0;); }',
    );
    fs.writeFileSync(world.path("stepper.c"), source);
    await run("cc -o stepper stepper.c", world.path());
    const child = spawn(world.path("stepper"), { cwd: world.volume });
    const step = () => (child.stdin.write("x"), once(child.stdout, "data"));
    const counted = async () =>
      fs.readFileSync(`${await world.extract(await world.save())}/a`).readUInt32LE();
    try {
      await once(child.stdout, "data");
      world.beforeLastPass = step;
      assert.equal(await counted(), 2);
      // This write finds the page dirty, if nothing has synced it, and then changes no time.
      await step();
      world.beforeLastPass = () => {};
      assert.equal(await counted(), 3);
      await step();
      assert.equal(await counted(), 4);
    } finally {
      child.stdin.end();
      await once(child, "exit");
    }
  });

  it("of SQLite", async () => {
    await using program = start(SQLITE, world.volume);
    await until("it has its table", async () => fs.existsSync(`${world.volume}/../ready`));
    await backUp(program, async (dir) => {
      const checks = "pragma integrity_check; select sum(n) from t; select -min(n) from t";
      const [state, sum, count] = (await run(`sqlite3 app.db '${checks}'`, dir)).split("\n");
      assert.deepEqual([state, sum], ["ok", "0"]);
      return Number(count);
    });
  });

  it("of PostgreSQL", async () => {
    const [live, restored] = [world.path("live"), world.path("restored")];
    await run(
      `chmod a+x . w1 w1/volumes w1/volumes/data; mkdir live restored; chown 65534 live restored ${world.volume}; cd ${world.volume}
      ${asPostgres} ${postgresProgram("initdb")} -Nk -A trust -U postgres --wal-segsize=1 pg`,
      world.path(),
    );
    const pgbench = client("pgbench", live);
    const script = `${server(live)} & until ${pgbench} -iq; do sleep 0.2; done; touch ${live}/filled; ${pgbench} -n -R 50 -T 3600`;
    await using program = start(script, world.volume);
    await until("it has its tables", async () => fs.existsSync(`${live}/filled`), 300_000);
    await backUp(program, async (dir) => {
      await using _ = start(
        `rm pg/postmaster.pid; rm -f ${restored}/.s.*; ${server(restored)}; true`,
        dir,
      );
      const sums = [
        "abalance) from pgbench_accounts",
        "tbalance) from pgbench_tellers",
        "bbalance) from pgbench_branches",
        "delta) from pgbench_history",
      ];
      const query = `select ${sums.map((one) => `coalesce((select sum(${one}), 0)`).join()}, count(*) from pgbench_history`;
      const answer = await until(
        "it has recovered",
        () => run(`${client("psql", restored)} -AtXc '${query}'`, dir),
        300_000,
      );
      const numbers = answer.split("|").map(Number);
      assert.equal(new Set(numbers.slice(0, 4)).size, 1, answer);
      return numbers[4]!;
    });
  });
});
