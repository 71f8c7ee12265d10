/** `--against COMMIT`: runs a suite here and in a build of that commit, in turn. */
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdirSync, renameSync, rmSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { buildCommit } from "../test/system/releases.ts";
import { TAKES_CHECKOUT, type CommandLine } from "./options.ts";
import { compared, type CaseResult, type Report } from "./report.ts";
import type { BenchModules } from "./suite.ts";

const ROOT = join(import.meta.dirname, "..");

/** The built checkout of a commit. It is kept for later runs. */
function checkoutOf(commit: string, say: BenchModules["say"]): string {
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
  const child = spawn(process.execPath, ["--import=tsx", "bench/main.ts", ...args, "--json"], {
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

/** The results of this checkout, with those of the commit as its peer. */
export async function runAgainst(
  { name, against, rounds, given }: CommandLine,
  { say, signal }: BenchModules,
): Promise<readonly CaseResult[]> {
  const other = checkoutOf(against, say);
  const args = [name, ...given, "--rounds=1"];
  const measure = (checkout: string): Promise<readonly CaseResult[]> =>
    TAKES_CHECKOUT.includes(name)
      ? run(ROOT, [...args, `--checkout=${checkout}`], signal)
      : run(checkout, args, signal);
  const ours: (readonly CaseResult[])[] = [];
  const theirs: (readonly CaseResult[])[] = [];
  for (let round = 1; round <= rounds; round++) {
    say(`round ${round} of ${rounds}: this checkout`);
    ours.push(await measure(ROOT));
    say(`round ${round} of ${rounds}: ${against}`);
    theirs.push(await measure(other));
  }
  return compared(ours, theirs);
}
