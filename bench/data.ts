import { every } from "../lib/clock.ts";
import { DATA_LAB, otherWorker, Postgres, swarm } from "../test/lab/data-lab.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { Lab } from "../test/lab/lab.ts";
import { allowSsh } from "../test/lab/ssh.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { residentMbIn } from "./resident.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";

const DATA_MB = 1_024;
const SAMPLE_MS = 100;
const VOLUME = "/var/lib/docker/volumes/pgdata/_data";

/** One move and one backup of the database, compared with `tar` over `ssh` on the same path. */
interface Round {
  readonly downSeconds: number;
  /** Megabytes a second. */
  readonly copy: number;
  readonly copyPeer: number;
  readonly backup: number;
  readonly backupPeer: number;
}

async function measureRound(lab: Lab, db: Postgres, { clock }: BenchModules): Promise<Round> {
  const [m1, from] = [lab.member("m1").host, lab.member(await db.home()).host];
  const to = lab.member(otherWorker(from.name)).host;
  const megabytes = Number(await from.run(`du -sm ${VOLUME} | cut -f1`));
  const speedOf = async (run: Promise<unknown>): Promise<number> => {
    const began = clock.monotonic();
    await run;
    return (megabytes * 1_000) / (clock.monotonic() - began);
  };
  const tar = `ssh ${from.address} tar -C ${VOLUME} -c .`;
  const backupPeer = await speedOf(m1.run(`${tar} >/dev/null`));
  const backup = await speedOf(m1.run("swarm volume backup -q pgdata - >/dev/null"));
  const copyPeer = await speedOf(to.run(`mkdir copy && ${tar} | tar -x -C copy && sync -f copy`));
  await to.run("rm -r copy");
  const writer = db.write();
  // The first copy has ended when the next step is printed.
  const move = m1.run(
    "swarm service move db 2>&1 | while read -r line; do echo $EPOCHREALTIME $line; done",
  );
  let lines: readonly string[];
  let longestGapMs: number;
  try {
    lines = (await move).split("\n");
    longestGapMs = await writer.untilCommits();
  } finally {
    await writer.stop();
  }
  if ((await db.lost(writer.committed)).length > 0) throw new Error("the move has lost rows");
  await swarm(lab, "volume", "rm", "--node", from.name, "pgdata");
  const times = [lines.findIndex((line) => line.includes("Copying volume"))];
  times.push(lines.findIndex((line) => /Copying what|Stopping/.test(line)));
  const [began = NaN, ended = NaN] = times.map((at) => Number.parseFloat(lines[at] ?? ""));
  const copy = megabytes / (ended - began);
  return { downSeconds: longestGapMs / 1_000, copy, copyPeer, backup, backupPeer };
}

/** Tracks the memory of each swarmd. Returns a function that gives the largest growth so far, in megabytes. */
async function watchMemory(lab: Lab, { clock }: BenchModules): Promise<() => number> {
  const readers = await Promise.all(
    lab.members.map(async ({ host, swarmd }) => {
      const pid = await swarmd.pid();
      return (): number => residentMbIn(host.live(`/proc/${pid}`));
    }),
  );
  const before = readers.map((read) => read());
  let most = 0;
  const cancel = every(clock, SAMPLE_MS, () => {
    most = Math.max(most, ...readers.map((read, at) => read() - (before[at] ?? 0)));
  });
  return () => {
    cancel();
    return most;
  };
}

/** Moves and backups of a PostgreSQL between two workers, through a manager on a third machine. */
export async function dataSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const missing = missingForMachines();
  if (missing !== "") throw new Error(missing);
  const lab = new Lab();
  await using _ = { [Symbol.asyncDispose]: () => lab.close() };
  await lab.open(DATA_LAB);
  await allowSsh(lab.site, lab.site.machines);
  const db = new Postgres(lab);
  await db.create(DATA_MB);
  const growth = await watchMemory(lab, modules);
  const rounds: Round[] = [];
  let grownMb = 0;
  try {
    for (let count = 1; count <= options.rounds; count++) {
      rounds.push(await measureRound(lab, db, modules));
      modules.say(`round ${count} of ${options.rounds}: ${JSON.stringify(rounds.at(-1))}`);
    }
  } finally {
    grownMb = growth();
  }
  const all = (key: keyof Round): readonly number[] => rounds.map((round) => round[key]);
  const speed = { unit: "MB/s", better: "higher" } as const;
  return [
    resultOf({ case: "move/down", unit: "s", better: "lower", ours: all("downSeconds") }),
    resultOf({ case: "move/copy", ...speed, ours: all("copy"), peer: all("copyPeer") }),
    resultOf({ case: "backup", ...speed, ours: all("backup"), peer: all("backupPeer") }),
    resultOf({ case: "memory/growth", unit: "MB", better: "lower", ours: [grownMb] }),
  ];
}
