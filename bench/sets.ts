/** Scheduled backups between whole machines: what they cost, and how long the service is interrupted. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import path from "node:path";
import { sleep } from "../lib/clock.ts";
import {
  DATA_LAB,
  Postgres,
  POSTGRES_IMAGE,
  postgresProgram,
  swarm,
} from "../test/lab/data-lab.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { Lab } from "../test/lab/lab.ts";
import type { Machine } from "../test/lab/machine.ts";
import { allowSsh } from "../test/lab/ssh.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { wantsAny, type BenchModules, type BenchOptions } from "./suite.ts";

const FILES = 100_000;
const FILE_BYTES = 100_000;
/** pgbench's scale for 2 GB. */
const SCALE = 135;
const VOLUMES = "/var/lib/docker/volumes";
const BACKUPS = "/var/lib/skep/backups";
const REPOSITORY = `${BACKUPS}/repository`;
const RESTIC = "/usr/bin/restic";
const RESTIC_IO = "/var/log/restic-io";
const LABELS = ["skep.backup.schedule=0 0 29 2 *", "skep.backup.stop=true", "skep.backup.keep=1"];
/** Files that are younger are always compared by content. */
const REST_MS = 6_000;

/** The machines' own disks are tmpfs, where every file has to be read. */
function mountExt4(machine: Machine, dir: string): void {
  const points = [path.join(machine.disk.path, "docker/volumes"), machine.file(BACKUPS)];
  for (const [at, point] of points.entries()) {
    const image = path.join(dir, `${machine.name}-${at}.img`);
    fs.mkdirSync(point, { recursive: true, mode: 0o700 });
    const script = `truncate -s 60G "$0" && mkfs.ext4 -q "$0" && mount -o loop,discard,noinit_itable "$0" "$1" && rmdir "$1/lost+found"`;
    execFileSync("sh", ["-c", script, image, point]);
  }
}

async function secondsOf(run: Promise<unknown>, { clock }: BenchModules): Promise<number> {
  const began = clock.monotonic();
  await run;
  return (clock.monotonic() - began) / 1_000;
}

/** The bytes that the backup node has written to its backup directory, and has received. */
async function countersOf(backupNode: Machine): Promise<readonly number[]> {
  const written = `sync -f ${BACKUPS}; cat /sys/dev/block/$(mountpoint -d ${BACKUPS})/stat | awk '{ printf "%.0f\\n", $7 * 512 }'`;
  const received = `awk '/:/ && !/lo:/ { sum += $2 } END { printf "%.0f\\n", sum }' /proc/net/dev`;
  return (await backupNode.run(`${written}; ${received}`)).split("\n").map(Number);
}

/** Installs a restic that notes how many bytes it has read and written. Its repository is a directory, so it writes what it would send. */
async function setOffsite(backupNode: Machine): Promise<void> {
  await backupNode.copy([RESTIC], "/opt");
  const counting = `#!/bin/sh\n/opt/restic "$@"; status=$?\ncat /proc/$$/io >>${RESTIC_IO}\nexit $status\n`;
  fs.writeFileSync(backupNode.file("/usr/local/bin/restic"), counting, { mode: 0o755 });
  await backupNode.run(
    `echo bench >password && swarm backup offsite set ${REPOSITORY} --password-file password`,
  );
}

/** The bytes that restic has read and written so far, and the size of the repository. */
async function offsiteCountersOf(backupNode: Machine): Promise<readonly number[]> {
  const sum = `awk '{ sum[$1] += $2 } END { printf "%.0f\\n%.0f\\n", sum["rchar:"], sum["wchar:"] }' ${RESTIC_IO}`;
  return (await backupNode.run(`${sum}; du -sb ${REPOSITORY} | cut -f1`)).split("\n").map(Number);
}

/** What the copies cost that follow each `change`, in percent of `bytes`. */
async function measureOffsite(
  backupNode: Machine,
  count: number,
  change: (round: number) => Promise<unknown>,
  bytes: number,
): Promise<readonly CaseResult[]> {
  await setOffsite(backupNode);
  const rounds: (readonly number[])[] = [];
  for (let round = 0; round < count; round++) {
    await change(round);
    const before = await offsiteCountersOf(backupNode);
    await backupNode.run("swarm backup create files && swarm backup offsite copy");
    const after = await offsiteCountersOf(backupNode);
    rounds.push(after.map((total, at) => (100 * (total - (before[at] ?? 0))) / bytes));
  }
  await backupNode.run("swarm backup offsite rm");
  return ["read", "sent", "stored"].map((name, at) => {
    const ours = rounds.map((round) => round[at] ?? 0);
    return resultOf({ case: `files/offsite-${name}`, unit: "%", better: "lower", ours });
  });
}

async function measureFiles(
  lab: Lab,
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const { percent, rounds } = options;
  const [m1, w1] = [lab.member("m1").host, lab.member("w1").host];
  const count = (FILES * percent) / 100;
  const bytes = count * FILE_BYTES;
  const dir = `${VOLUMES}/files/_data`;
  const flags = `--quiet --no-resolve-image --name files --constraint node.role==worker --mount source=files,target=/data`;
  const beat =
    "trap exit TERM; while :; do cut -d' ' -f1 /proc/uptime >>/data/beats; sleep 0.1; done";
  const labels = LABELS.flatMap((label) => ["--label", label]);
  await swarm(
    lab,
    "service",
    "create",
    ...flags.split(" "),
    ...labels,
    POSTGRES_IMAGE.name,
    "sh",
    "-c",
    beat,
  );
  modules.say(`writing ${count} files`);
  await w1.run(`cd ${dir} && for d in $(seq ${percent}); do mkdir d$d
    head -c ${bytes / percent} /dev/urandom | split -b ${FILE_BYTES} -d -a 3 - d$d/; done; sync -f .`);
  await sleep(modules.clock, REST_MS, modules.signal);
  const copy = `ssh ${w1.address} 'tar -C ${dir} -c . || [ $? = 1 ]' >${BACKUPS}/copy && sync ${BACKUPS}/copy`;
  const peer = await secondsOf(m1.run(copy), modules);
  await m1.run(`rm ${BACKUPS}/copy && sync -f ${BACKUPS}`);
  modules.say(`tar over ssh: ${peer.toFixed(1)} s`);
  const first = await secondsOf(m1.run("swarm backup create files"), modules);
  modules.say(`the first backup: ${first.toFixed(1)} s`);
  const [stored, sent, down]: [number[], number[], number[]] = [[], [], []];
  const change = (round: number): Promise<string> =>
    w1.run(`cd ${dir} && for f in d*/?${String(round % 100).padStart(2, "0")}; do
      head -c ${FILE_BYTES} /dev/urandom >$f; done; : >beats`);
  for (let round = 0; round < rounds; round++) {
    await change(round);
    const [writtenBefore = 0, receivedBefore = 0] = await countersOf(m1);
    await m1.run("swarm backup create files && sleep 1");
    const [written = 0, received = 0] = await countersOf(m1);
    stored.push((100 * (written - writtenBefore)) / bytes);
    sent.push((100 * (received - receivedBefore)) / bytes);
    const beats = (await w1.run(`cat ${dir}/beats`)).split("\n").map(Number);
    down.push(Math.max(...beats.map((at, i) => at - (beats[i - 1] ?? at))));
    modules.say(`backup ${round + 1} of ${rounds}: down for ${down.at(-1)?.toFixed(1)} s`);
  }
  const offsite = wantsAny(options, "files/offsite")
    ? await measureOffsite(m1, rounds, change, bytes)
    : [];
  await swarm(lab, "service", "rm", "files");
  const speeds = { ours: [bytes / 1e6 / first], peer: [bytes / 1e6 / peer] };
  return [
    resultOf({ case: "files/first", unit: "MB/s", better: "higher", ...speeds }),
    resultOf({ case: "files/written", unit: "%", better: "lower", ours: stored }),
    resultOf({ case: "files/sent", unit: "%", better: "lower", ours: sent }),
    resultOf({ case: "files/down", unit: "s", better: "lower", ours: down }),
    ...offsite,
  ];
}

async function measurePostgres(
  lab: Lab,
  { percent, rounds }: BenchOptions,
): Promise<readonly CaseResult[]> {
  const db = new Postgres(lab);
  await db.create(0);
  await swarm(
    lab,
    "service",
    "update",
    "--quiet",
    ...LABELS.flatMap((one) => ["--label-add", one]),
    "db",
  );
  const server = ["-h", lab.member("w1").host.address, "-U", "postgres"];
  const [program = "", ...args] = lab.outside(
    "env",
    "PGDATABASE=postgres",
    postgresProgram("pgbench"),
    ...server,
  );
  const scale = String(Math.ceil((SCALE * percent) / 100));
  await db.ask("select 1");
  execFileSync(program, [...args, "-iq", "-I", "dtGvp", "-s", scale], { stdio: "pipe" });
  await db.ask("checkpoint");
  // pgbench ends with its connection.
  const loop = 'while :; do "$@" -n -c 2 -T 5 >/dev/null 2>&1 || sleep 0.5; done';
  const load = spawn("sh", ["-c", loop, "sh", program, ...args], {
    detached: true,
    stdio: "ignore",
  });
  const down: number[] = [];
  try {
    for (let round = 0; round < rounds; round++) {
      const writer = db.write();
      try {
        await writer.untilCommits();
        await lab.member("m1").host.run("swarm backup create db");
        down.push((await writer.untilCommits()) / 1_000);
      } finally {
        await writer.stop();
      }
    }
  } finally {
    if (load.pid !== undefined) process.kill(-load.pid, "SIGKILL");
    await once(load, "exit");
  }
  return [resultOf({ case: "postgres/down", unit: "s", better: "lower", ours: down })];
}

export async function setsSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const missing = missingForMachines();
  if (missing !== "") throw new Error(missing);
  const lab = new Lab();
  await using _ = { [Symbol.asyncDispose]: () => lab.close() };
  const checkout = options.checkout === "" ? {} : { checkout: options.checkout };
  await lab.open({ ...DATA_LAB, workers: 1, beforeBoot: mountExt4, ...checkout });
  await allowSsh(lab.site, lab.site.machines);
  return [
    ...(wantsAny(options, "files") ? await measureFiles(lab, options, modules) : []),
    ...(wantsAny(options, "postgres") ? await measurePostgres(lab, options) : []),
  ];
}
