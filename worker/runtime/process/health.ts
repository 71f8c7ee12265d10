import { NS_PER_MS } from "../../../lib/units.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { onAbort } from "../../../lib/abort.ts";
import type { HealthConfig } from "../../../proto/generated.ts";
import { signalGroup } from "../proc.ts";
import { quoteCheck } from "../check-output.ts";
import type { CommandLine } from "./sandbox.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { spawn } from "../../../lib/spawn.ts";
import { afterAwake } from "../../../lib/stalls.ts";

/** Maximum characters kept of a check's output; the rest is discarded. */
const OUTPUT_CHARS_MAX = 1_024;
/** Maximum wait for remaining output after the check has exited. */
const OUTPUT_WAIT_MS = 100;

/** A health check with its defaults filled in; times in milliseconds. */
export interface HealthCheck {
  /** Program and arguments. */
  readonly command: readonly string[];
  readonly intervalMs: number;
  readonly timeoutMs: number;
  readonly retries: number;
  readonly startPeriodMs: number;
  readonly startIntervalMs: number;
}

export interface Health {
  readonly status: "starting" | "healthy" | "unhealthy";
  /** Consecutive failures that count. */
  readonly streak: number;
}

/** The check of a spec; null if it has none or disables it. Never throws. */
export function toHealthCheck(config: HealthConfig | null): HealthCheck | null {
  const [kind = "NONE", ...rest] = config?.test ?? [];
  if (!config || kind === "NONE" || rest.length === 0) return null;
  const ms = (ns: number, fallback: number): number => (ns > 0 ? ns / NS_PER_MS : fallback);
  return {
    command: kind === "CMD-SHELL" ? ["/bin/sh", "-c", rest.join(" ")] : rest,
    intervalMs: ms(config.intervalNs, DEFAULTS.healthIntervalMs),
    timeoutMs: ms(config.timeoutNs, DEFAULTS.healthTimeoutMs),
    retries: config.retries || DEFAULTS.healthRetries,
    startPeriodMs: config.startPeriodNs / NS_PER_MS,
    startIntervalMs: ms(config.startIntervalNs, DEFAULTS.healthStartIntervalMs),
  };
}

/**
 * The health after another probe, `elapsedMs` after the start. One success means healthy, `retries` consecutive
 * failures mean unhealthy. Until the first success, failures in the start period do not count.
 */
export function afterProbe(
  health: Health,
  ok: boolean,
  elapsedMs: number,
  check: HealthCheck,
): Health {
  if (ok) return { status: "healthy", streak: 0 };
  if (health.status === "starting" && elapsedMs < check.startPeriodMs) return health;
  const streak = health.streak + 1;
  return { status: streak >= check.retries ? "unhealthy" : health.status, streak };
}

export interface Probe {
  readonly ok: boolean;
  /** The beginning of its output, or else how it ended. */
  readonly detail: string;
}

/** Runs the check's command once and reports whether it exits with 0 in time. Kills whatever it leaves behind. */
export function probe(
  { argv, env }: CommandLine,
  timeoutMs: number,
  clock: Clock,
  signal: AbortSignal,
): Promise<Probe> {
  const [file = "", ...args] = argv;
  return new Promise((resolve) => {
    const stdio: ["ignore", "pipe", "pipe"] = ["ignore", "pipe", "pipe"];
    const child = spawn(file, args, { env, cwd: "/", detached: true, stdio });
    let output = "";
    for (const stream of [child.stdout, child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => {
        if (output.length < OUTPUT_CHARS_MAX) output += text.slice(0, OUTPUT_CHARS_MAX);
      });
    const kill = (): void => {
      if (child.pid !== undefined) signalGroup(child.pid, "SIGKILL");
    };
    let isLate = false;
    const late = (): void => {
      isLate = true;
      kill();
    };
    const releases = [afterAwake(clock, timeoutMs, late), onAbort(signal, kill)];
    const done = (ok: boolean, how: string): void => {
      for (const release of releases) release();
      child.stdout.destroy();
      child.stderr.destroy();
      const otherwise = isLate ? `its health check took longer than ${timeoutMs} ms` : how;
      resolve({ ok, detail: quoteCheck(output, otherwise) });
    };
    child.once("error", (error) => done(false, `its health check cannot be run: ${error.message}`));
    child.once("exit", (code, by) => {
      kill();
      const finish = (): void => done(code === 0, `its health check exited with ${code ?? by}`);
      // Read its remaining output first, unless another process keeps the pipe open.
      releases.push(clock.after(OUTPUT_WAIT_MS, finish));
      child.once("close", finish);
    });
  });
}

/** A health status that was waited for, and the output of the check that led to it. */
export interface HealthOutcome {
  readonly status: Health["status"];
  readonly detail: string;
}

/** Probes, starting from `health`, until the status is one of `wanted`. */
export async function watchHealth(
  health: Health,
  wanted: readonly Health["status"][],
  check: HealthCheck,
  modules: {
    readonly clock: Clock;
    readonly command: () => Promise<CommandLine>;
    /** A check does not count if the task was paused meanwhile. */
    readonly wasFrozenSince?: (sinceMs: number) => boolean;
  },
  signal: AbortSignal,
): Promise<HealthOutcome> {
  const { clock, command } = modules;
  const startedAt = clock.monotonic();
  let current = health;
  for (;;) {
    const elapsed = clock.monotonic() - startedAt;
    const early = current.status === "starting" && elapsed < check.startPeriodMs;
    await sleep(clock, early ? check.startIntervalMs : check.intervalMs, signal);
    const sinceMs = clock.monotonic();
    const { ok, detail } = await probe(await command(), check.timeoutMs, clock, signal);
    signal.throwIfAborted();
    if (modules.wasFrozenSince?.(sinceMs)) continue;
    current = afterProbe(current, ok, clock.monotonic() - startedAt, check);
    if (wanted.includes(current.status)) return { status: current.status, detail };
  }
}
