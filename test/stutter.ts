// Runs a command while its processes are paused at random, to provoke races: `npm run stutter -- COMMAND…`.
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { constants } from "node:os";
import path from "node:path";
import { systemClock } from "../lib/clock.ts";
import {
  isAlive,
  linkOf,
  processTree,
  signalProcess,
  textOf,
  type ProcessStat,
} from "../worker/runtime/proc.ts";

/** Time between two choices of a process, and the longest pause. */
const CHOOSE_EVERY_MS = 100;
const PAUSE_MAX_MS = 500;
/** A process is left alone for up to this long after a pause, so that it still meets its deadlines. */
const REST_MAX_MS = 2_000;

/** Shells, `nsenter` and `script` react when a child stops, so both the process and its parent must be one of these. */
const PROGRAMS = new Set(["node", "chromium"]);

const paused = new Set<ProcessStat>();
const resting = new Set<number>();

function mayPause({ pid, parent, state }: ProcessStat): boolean {
  if (state === "T" || resting.has(pid)) return false;
  return [pid, parent].every((one) => PROGRAMS.has(path.basename(linkOf(`/proc/${one}/exe`))));
}

/** Whether a test has frozen a process during its pause: the second SIGSTOP stays pending. */
function isFrozen(pid: number): boolean {
  const [, pending = "0"] =
    /^State:\tT.*^ShdPnd:\t(\w+)/ms.exec(textOf(`/proc/${pid}/status`)) ?? [];
  return (BigInt(`0x${pending}`) & (1n << BigInt(constants.signals.SIGSTOP - 1))) !== 0n;
}

function resume(one: ProcessStat): void {
  paused.delete(one);
  if (isAlive(one.pid, one.startTime) && !isFrozen(one.pid)) signalProcess(one.pid, "SIGCONT");
}

/** Prefers a process that is running, because it is in the middle of something. */
function pauseOneBelow(pid: number): void {
  systemClock.after(CHOOSE_EVERY_MS, () => pauseOneBelow(pid));
  const all = processTree(pid).filter(mayPause);
  const running = all.filter(({ state }) => state === "R");
  const choice = running.length > 0 ? running : all;
  const one = choice[randomInt(choice.length || 1)];
  if (!one) return;
  const pauseMs = randomInt(PAUSE_MAX_MS);
  paused.add(one);
  resting.add(one.pid);
  signalProcess(one.pid, "SIGSTOP");
  systemClock.after(pauseMs, () => resume(one));
  systemClock.after(pauseMs + randomInt(REST_MAX_MS), () => resting.delete(one.pid));
}

const [program, ...args] = process.argv.slice(2);
if (program === undefined) throw new Error("name a command: npm run stutter -- npm test");
const child = spawn(program, args, { stdio: "inherit" });
child.once("spawn", () => pauseOneBelow(child.pid!));
child.once("exit", (status) => process.exit(status ?? 1));
for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"] as const)
  process.on(signal, () => child.kill(signal));
process.once("exit", () => paused.forEach(resume));
