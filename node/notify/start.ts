import { cancelled } from "../../lib/abort.ts";
import { sleep } from "../../lib/clock.ts";
import type { Notifier, NotifierModules } from "./notifier.ts";

/** Time from one round to the next. */
const ROUND_MS = 10_000;

/** Pause after a round that overran its interval. */
const PAUSE_MIN_MS = 1_000;

/** A longer gap between rounds means that this process stalled, and does not count towards the age of findings. */
const COUNTED_MS_MAX = 20_000;

const WORK = { loop: "notifications" } as const;

async function run(file: string, modules: NotifierModules, signal: AbortSignal): Promise<void> {
  const { clock, log, faults, manager } = modules;
  let notifier: Notifier | undefined;
  let lastMs = clock.monotonic();
  while (!signal.aborted) {
    try {
      await sleep(clock, Math.max(PAUSE_MIN_MS, lastMs + ROUND_MS - clock.monotonic()), signal);
      const nowMs = clock.monotonic();
      // Timers may fire a little early.
      const elapsedMs = Math.min(Math.max(nowMs - lastMs, ROUND_MS), COUNTED_MS_MAX);
      lastMs = nowMs;
      if (!manager()?.store.view.receiver.size) continue;
      // Loaded on demand, because most nodes never need it.
      notifier ??= new (await import("./notifier.ts")).Notifier(file, modules);
      await notifier.round(elapsedMs, signal);
      faults?.passed(WORK);
    } catch (error) {
      if (signal.aborted) return;
      log.error({ err: error }, "notifications could not be prepared");
      faults?.failed(WORK, error);
    }
  }
}

/** Sends notifications whenever this node is a manager with receivers. Returns a function that stops it. */
export function startNotifier(file: string, modules: NotifierModules): () => Promise<void> {
  const life = new AbortController();
  const running = run(file, modules, life.signal);
  return () => {
    life.abort(cancelled("swarmd stops"));
    return running;
  };
}
