/** `--against COMMITS`: runs a suite here and in builds of these commits, in turn. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { SWARMD_NODE_FLAGS } from "../contract/node-flags.ts";
import { buildCommit } from "../test/system/releases.ts";
import { TAKES_CHECKOUT, TAKES_CPU, type CommandLine } from "./options.ts";
import { comparedWithBest, type CaseResult, type Report } from "./report.ts";
import type { BenchModules } from "./suite.ts";

const ROOT = join(import.meta.dirname, "..");

/** The built checkout of a commit. It is kept for later runs. */
export function checkoutOf(commit: string, say: BenchModules["say"]): string {
  const ask = ["rev-parse", "--verify", "--end-of-options", `${commit}^{commit}`];
  const id = execFileSync("git", ask, { cwd: ROOT, encoding: "utf8" }).trim();
  const cache = join(process.env["XDG_CACHE_HOME"] || join(homedir(), ".cache"), "skep-bench");
  const dir = join(cache, id);
  if (existsSync(dir)) return dir;
  say(`building ${commit} in ${dir}`);
  mkdirSync(cache, { recursive: true });
  rmSync(`${dir}.new`, { recursive: true, force: true });
  buildCommit(id, `${dir}.new`);
  renameSync(`${dir}.new`, dir);
  return dir;
}

async function run(
  cwd: string,
  args: readonly string[],
  signal: AbortSignal,
): Promise<readonly CaseResult[]> {
  const child = spawn(process.execPath, args, {
    cwd,
    signal,
    stdio: ["ignore", "pipe", "inherit"],
  });
  const [output] = await Promise.all([text(child.stdout), once(child, "exit")]);
  // A run with failed requests has a report too, which names them.
  const last = output.trimEnd().split("\n").at(-1) ?? "";
  if (!last.startsWith("{")) throw new Error(`the benchmark in ${cwd} ended without a report`);
  return (JSON.parse(last) as Report).results;
}

/** The results of this checkout. The peer in each case is the commit that is best in it. */
export async function runAgainst(
  options: CommandLine,
  { say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const { name, against, rounds, given, cpu } = options;
  const args = ["bench/main.ts", name, ...given, "--rounds=1", "--json"];
  function measure(checkout: string): Promise<readonly CaseResult[]> {
    if (cpu) {
      const suite = [name, TAKES_CPU[name] ?? "", JSON.stringify({ ...options, rounds: 1 })];
      const main = join(import.meta.dirname, "cpu-main.ts");
      return run(checkout, [...SWARMD_NODE_FLAGS, main, ...suite], signal);
    }
    return TAKES_CHECKOUT.includes(name)
      ? run(ROOT, [...args, `--checkout=${checkout}`], signal)
      : run(checkout, args, signal);
  }
  const ours: (readonly CaseResult[])[] = [];
  const others = against.map((commit) => ({
    commit,
    checkout: checkoutOf(commit, say),
    runs: [] as (readonly CaseResult[])[],
  }));
  for (let round = 1; round <= rounds; round++) {
    say(`round ${round} of ${rounds}: this checkout`);
    ours.push(await measure(ROOT));
    for (const { commit, checkout, runs } of others) {
      say(`round ${round} of ${rounds}: ${commit}`);
      runs.push(await measure(checkout));
    }
  }
  return comparedWithBest(
    ours,
    others.map(({ runs }) => runs),
  );
}
