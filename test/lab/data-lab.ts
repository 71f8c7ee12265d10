/** Machines that move volumes, and a PostgreSQL with a client that counts what it has committed. */
import assert from "node:assert/strict";
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { createInterface } from "node:readline";
import { DEFAULTS } from "../../contract/defaults.ts";
import { until } from "../system/until.ts";
import { librariesOf, makeImageTar } from "./app/image.ts";
import type { Lab, LabImage, LabOptions } from "./lab.ts";
import type { Machine } from "./machine.ts";

/** From Debian's packages `rsync` and `postgresql`. The machines' image has neither. */
const RSYNC = "/usr/bin/rsync";
const POSTGRES_ROOT = "/usr/lib/postgresql";
const DISK_MEGABYTES = 5_000;
/** Size of each writer's own range of numbers. */
const WRITES_MAX = 1_000_000;
const PORT = 5432;
/** About the size of one row of the ballast. */
const ROW_BYTES = 1_024;

function postgresDirectory(): string {
  return path.join(POSTGRES_ROOT, fs.readdirSync(POSTGRES_ROOT).toSorted().at(-1) ?? "");
}

export const postgresProgram = (name: string): string =>
  path.join(postgresDirectory(), "bin", name);

/** Copies this machine's `rsync` to a running lab machine. */
export async function addRsync(machine: Machine): Promise<void> {
  await machine.copy([RSYNC], "/usr/local/bin");
  for (const library of await librariesOf(RSYNC))
    if ((await machine.try(`test -e ${library}`)).code !== 0)
      fs.copyFileSync(library, machine.file(path.join("/usr", library)));
}

function equip(machine: Machine): Promise<void> {
  machine.disk.resize(DISK_MEGABYTES);
  return addRsync(machine);
}

/** PostgreSQL finds its files by its own path, so they are where this machine has them. */
export async function makePostgresTar(dir: string, more: readonly string[] = []): Promise<string> {
  const programs = ["postgres", "initdb"].map(postgresProgram);
  const tar = await makeImageTar(dir, {
    programs: [...programs, ...more],
    scripts: [],
    hasNode: false,
  });
  const own = postgresDirectory();
  const modules = ["plpgsql", "dict_snowball"].map((name) => `${own}/lib/${name}.so`);
  const files = [...programs, ...modules, own.replace("/lib/", "/share/")];
  const excluded = ["--exclude=man", "--exclude=timezonesets/*.txt"];
  const args = ["-rhf", tar, "-C", "/", ...excluded, ...files.map((file) => `.${file}`)];
  execFileSync("tar", [...args, "./usr/share/zoneinfo/UTC"]);
  return tar;
}

export const POSTGRES_IMAGE: LabImage = { name: "postgres:test", make: makePostgresTar, equip };

/** A manager and two workers with rsync and large disks. */
export const DATA_LAB: LabOptions = { managers: 1, workers: 2, image: POSTGRES_IMAGE };

/** Runs `swarm` on m1; it must succeed. Resolves to its output. */
export async function swarm(lab: Lab, ...args: readonly string[]): Promise<string> {
  const { code, out, err } = await lab.member("m1").swarmd.swarm(...args);
  assert.equal(code, 0, `swarm ${args.join(" ")}\n${out}${err}`);
  return out.trimEnd();
}

/** Makes the machines' firewalls drop the packets of direct transfers, until it is disposed. */
export async function dropDirectTransfers(lab: Lab): Promise<AsyncDisposable> {
  const onAll = async (command: string): Promise<void> => {
    await Promise.all(lab.members.map(({ host }) => host.run(command)));
  };
  const chain = `chain input { type filter hook input priority 0; tcp dport ${DEFAULTS.transferPort} drop; }`;
  await onAll(`nft 'table inet transfers { ${chain}; }'`);
  return { [Symbol.asyncDispose]: () => onAll("nft delete table inet transfers") };
}

/** A client that keeps writing. */
interface Writer {
  /** The numbers whose commits were confirmed. */
  readonly committed: readonly number[];
  /** Resolves with the next commit, to the longest time without one so far, in milliseconds. */
  untilCommits(): Promise<number>;
  stop(): Promise<void>;
}

/** The service `db`, and clients on the host outside the swarm. They try the own port of each node with its role. */
export class Postgres {
  readonly #lab: Lab;
  readonly #role: "worker" | "manager";
  #writers = 0;

  constructor(lab: Lab, role: "worker" | "manager" = "worker") {
    this.#lab = lab;
    this.#role = role;
  }

  /** Starts it on a node with its role, with about that much data. */
  async create(megabytes: number): Promise<void> {
    const start = [
      "echo nobody:x:65534:65534::/:/bin/sh >>/etc/passwd && chmod 1777 /tmp",
      "[ -e /data/pg/PG_VERSION ] || { mkdir -p /data/pg && chown nobody /data/pg",
      `su nobody -s /bin/sh -c '${postgresProgram("initdb")} -N -A trust -U postgres /data/pg'`,
      "echo host all all all trust >>/data/pg/pg_hba.conf; }",
      `exec su nobody -s /bin/sh -c 'exec ${postgresProgram("postgres")} -D /data/pg -h "*" -k /tmp -c max_wal_size=128MB'`,
    ].join("\n");
    const flags = `--quiet --no-resolve-image --name db --stop-signal SIGINT --restart-delay 1s
      --constraint node.role==${this.#role} --label skep.volume=sticky --mount source=pgdata,target=/data
      --publish mode=host,published=${PORT},target=${PORT} ${POSTGRES_IMAGE.name}`;
    await swarm(this.#lab, "service", "create", ...flags.split(/\s+/), "sh", "-ec", start);
    await this.ask("create table written (n int primary key)");
    const rows = (megabytes << 20) / ROW_BYTES;
    const row = `repeat(md5(n::text), ${Math.floor(ROW_BYTES / 32) - 2})`;
    await this.ask(`create table ballast as select ${row} from generate_series(1, ${rows}) n`);
    await this.ask("vacuum (freeze) ballast");
    await this.ask("checkpoint");
  }

  /** The result of a statement, as soon as the server accepts it. */
  ask(statement: string): Promise<string> {
    const [file = "", ...args] = this.#psql("-c", statement);
    const attempt = async (): Promise<string> =>
      execFileSync(file, args, { encoding: "utf8", stdio: "pipe" }).trim();
    return until(`PostgreSQL answers ${statement}`, attempt, 120_000);
  }

  /** Commits one number after another, ten a second, until it is stopped. */
  write(): Writer {
    const insert = `"insert into written values ($n) returning n"`;
    const loop = `n=${++this.#writers * WRITES_MAX}; until [ -e "$0" ]; do n=$((n+1)); "$@" -c ${insert} 2>/dev/null; sleep 0.1; done`;
    const stopFile = path.join(fs.mkdtempSync(path.join(this.#lab.site.dir, "writer-")), "stop");
    const child = spawn("sh", ["-c", loop, stopFile, ...this.#psql()], { stdio: [0, "pipe", 2] });
    const committed: number[] = [];
    let [lastMs, longestGapMs] = [performance.now(), 0];
    const note = (): void => {
      longestGapMs = Math.max(longestGapMs, performance.now() - lastMs);
      lastMs = performance.now();
    };
    createInterface(child.stdout!).on("line", (line) => {
      committed.push(Number(line));
      note();
    });
    return {
      committed,
      async untilCommits() {
        const count = committed.length;
        await until("the client commits again", async () => committed.length > count || undefined);
        return longestGapMs;
      },
      async stop() {
        fs.writeFileSync(stopFile, "");
        await once(child, "close");
      },
    };
  }

  /** Those of `committed` that the table does not have. */
  async lost(committed: readonly number[]): Promise<readonly number[]> {
    const kept = new Set((await this.ask("select n from written")).split("\n").map(Number));
    return committed.filter((n) => !kept.has(n));
  }

  /** The host name of the only node on which it runs. */
  async home(): Promise<string> {
    await this.#lab.settled("db", 1);
    return (await this.#lab.containers("db"))[0]?.host ?? "";
  }

  #psql(...args: readonly string[]): readonly string[] {
    const homes = this.#lab.members.filter(({ host }) => host.name[0] === this.#role[0]);
    const hosts = homes.map(({ host }) => host.address).join();
    const server = `host=${hosts} user=postgres connect_timeout=2 sslmode=disable`;
    return this.#lab.outside(postgresProgram("psql"), "-qAtX", server, ...args);
  }
}

/** The worker that is not `name`. */
export function otherWorker(name: string): string {
  return name === "w1" ? "w2" : "w1";
}
