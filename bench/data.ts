import { every } from "../lib/clock.ts";
import {
  DATA_LAB,
  dropDirectTransfers,
  otherWorker,
  Postgres,
  swarm,
} from "../test/lab/data-lab.ts";
import { missingForMachines } from "../test/lab/image.ts";
import { Lab } from "../test/lab/lab.ts";
import type { Machine } from "../test/lab/machine.ts";
import { allowSsh } from "../test/lab/ssh.ts";
import { resultOf, type CaseResult } from "./report.ts";
import { residentMbIn } from "./resident.ts";
import type { BenchModules, BenchOptions } from "./suite.ts";

const DATA_MB = 1_024;
const SAMPLE_MS = 100;
const VOLUME = "/var/lib/docker/volumes/pgdata/_data";

/** One move or backup of the database, and `tar` over `ssh` between the same machines, in megabytes a second. */
interface Round {
  readonly ours: number;
  readonly peer: number;
  readonly downSeconds?: number;
}

/** The database's volume where it is now. */
interface Source {
  readonly from: Machine;
  readonly megabytes: number;
  /** Prints its archive on another machine. */
  readonly tar: string;
  readonly speedOf: (run: Promise<unknown>) => Promise<number>;
}

async function sourceOf(lab: Lab, db: Postgres, { clock }: BenchModules): Promise<Source> {
  const from = lab.member(await db.home()).host;
  const megabytes = Number(await from.run(`du -sm ${VOLUME} | cut -f1`));
  const speedOf = async (run: Promise<unknown>): Promise<number> => {
    const began = clock.monotonic();
    await run;
    return (megabytes * 1_000) / (clock.monotonic() - began);
  };
  // tar exits with 1 if the database has changed a file meanwhile.
  const tar = `ssh ${from.address} 'tar -C ${VOLUME} -c . || [ $? = 1 ]'`;
  return { from, megabytes, speedOf, tar };
}

async function measureBackup(lab: Lab, { tar, speedOf }: Source): Promise<Round> {
  const m1 = lab.member("m1").host;
  const peer = await speedOf(m1.run(`${tar} >/dev/null`));
  return { peer, ours: await speedOf(m1.run("swarm backup volume save -q pgdata - >/dev/null")) };
}

async function measureMove(
  lab: Lab,
  db: Postgres,
  { from, megabytes, tar, speedOf }: Source,
  route: "directly" | "through the leader",
): Promise<Round> {
  const [m1, to] = [lab.member("m1").host, lab.member(otherWorker(from.name)).host];
  await using _ = route === "directly" ? undefined : await dropDirectTransfers(lab);
  const peer = await speedOf(to.run(`mkdir copy && ${tar} | tar -x -C copy && sync -f copy`));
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
  if (!lines.some((line) => line.includes(route)))
    throw new Error(`the data did not go ${route}:\n${lines.join("\n")}`);
  await swarm(lab, "volume", "rm", "--node", from.name, "pgdata");
  const times = [lines.findIndex((line) => line.includes("Copying volume"))];
  times.push(lines.findIndex((line) => /Copying what|Stopping/.test(line)));
  const [began = NaN, ended = NaN] = times.map((at) => Number.parseFloat(lines[at] ?? ""));
  return { downSeconds: longestGapMs / 1_000, ours: megabytes / (ended - began), peer };
}

/** Returns a function that gives the largest growth of a swarmd since now, in megabytes. */
async function watchMemory(lab: Lab): Promise<() => number> {
  const readers = await Promise.all(
    lab.members.map(async ({ host, swarmd }) => {
      const pid = await swarmd.pid();
      return (): number => residentMbIn(host.live(`/proc/${pid}`));
    }),
  );
  const before = readers.map((read) => read());
  return () => Math.max(...readers.map((read, at) => read() - (before[at] ?? 0)));
}

/** Moves and backups of a PostgreSQL between two workers, with a manager on a third machine. */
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
  const growth = await watchMemory(lab);
  const cases: Record<string, (source: Source) => Promise<Round>> = {
    move: (source) => measureMove(lab, db, source, "directly"),
    backup: (source) => measureBackup(lab, source),
    relayed: (source) => measureMove(lab, db, source, "through the leader"),
  };
  const results: CaseResult[] = [];
  for (const [name, measure] of Object.entries(cases)) {
    if (
      options.only.length > 0 &&
      !options.only.some((one) => name.startsWith(one.split("/")[0] ?? ""))
    )
      continue;
    const rounds: Round[] = [];
    let grownMb = 0;
    const cancel = every(modules.clock, SAMPLE_MS, () => (grownMb = Math.max(grownMb, growth())));
    using _sampling = { [Symbol.dispose]: cancel };
    for (let count = 1; count <= options.rounds; count++) {
      rounds.push(await measure(await sourceOf(lab, db, modules)));
      modules.say(`${name}, round ${count} of ${options.rounds}: ${JSON.stringify(rounds.at(-1))}`);
    }
    results.push(...resultsOf(name, rounds, grownMb));
  }
  return results;
}

function resultsOf(name: string, rounds: readonly Round[], grownMb: number): readonly CaseResult[] {
  const all = (key: keyof Round): readonly number[] => rounds.flatMap((round) => round[key] ?? []);
  const [ours, peer, down] = [all("ours"), all("peer"), all("downSeconds")];
  return [
    resultOf({ case: `${name}/copy`, unit: "MB/s", better: "higher", ours, peer }),
    ...(down.length > 0
      ? [resultOf({ case: `${name}/down`, unit: "s", better: "lower", ours: down })]
      : []),
    resultOf({ case: `${name}/growth`, unit: "MB", better: "lower", ours: [grownMb] }),
  ];
}
