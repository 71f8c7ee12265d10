/**
 * A restart by systemd's watchdog would hide that a process has hung, so the node reports a condition for a day after
 * it.
 */
import { stat } from "node:fs/promises";
import { sleep, type Clock } from "../lib/clock.ts";
import type { Observation } from "../worker/conditions/damper.ts";

const LOOK_MS = 60_000;
const SHOWN_MS = 24 * 3_600_000;

/** By unit, the file in which its watchdog notes a hang. */
type Notes = Readonly<Record<string, string>>;

export async function recentHangs(notes: Notes, nowMs: number): Promise<readonly Observation[]> {
  const found: Observation[] = [];
  for (const [unit, file] of Object.entries(notes)) {
    const note = await stat(file).catch(() => undefined);
    if (!note || Math.abs(nowMs - note.mtimeMs) > SHOWN_MS) continue;
    const detail = `this is shown for a day, or until you remove ${file}`;
    found.push({ reason: "process-hung", subject: unit, detail });
  }
  return found;
}

export async function reportHangs(
  notes: Notes,
  clock: Clock,
  observe: (found: readonly Observation[]) => void,
  signal: AbortSignal,
): Promise<void> {
  for (;;) {
    const found = await recentHangs(notes, clock.now());
    signal.throwIfAborted();
    observe(found);
    await sleep(clock, LOOK_MS, signal);
  }
}
