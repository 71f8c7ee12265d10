import { sleep } from "../../lib/clock.ts";
import type { Side } from "../containers/side.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { residentMb } from "../resident.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import { list } from "./turns.ts";

const CASE = "memory/fabric";
/** Time without work before the measurement, milliseconds. */
const IDLE_MS = 10_000;

/** Resident memory of the idle fabric's process, on the host where it is largest. The hosts must have tasks on overlays. */
export async function fabricMemory(
  side: Side,
  options: BenchOptions,
  { clock, signal, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  if (!isWanted(options, CASE)) return [];
  await sleep(clock, IDLE_MS, signal);
  const sizes = side.pidsOf("fabric").map(residentMb);
  if (sizes.length === 0) throw new Error("no host has a fabric's process");
  say(`${CASE}: ${list(sizes)} MB`);
  return [resultOf({ case: CASE, unit: "MB", better: "lower", ours: [Math.max(...sizes)] })];
}
