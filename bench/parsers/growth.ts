import { isSwarmError } from "../../lib/errors.ts";
import { LARGE_INPUTS } from "../../test/fuzz/large-inputs.ts";
import { mainThreadSeconds } from "../cpu-time.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";

/** A call is repeated until it has taken this long. */
const MEASURED_MS_MIN = 200;

function usedMs(): number {
  // Reading the CPU time of the process updates that of the thread.
  process.cpuUsage();
  return mainThreadSeconds(process.pid) * 1000;
}

/** The CPU time of one call. A rejection counts as a result; any other error ends the benchmark. */
async function costOf(parse: () => unknown): Promise<number> {
  const from = usedMs();
  for (let calls = 1; ; calls++) {
    try {
      await parse();
    } catch (error) {
      if (!isSwarmError(error, "invalid")) throw error;
    }
    const ms = usedMs() - from;
    if (ms >= MEASURED_MS_MIN) return ms / calls;
  }
}

/** The factor by which each parser's CPU time grows for ten times the input. */
export async function growthCases(
  options: BenchOptions,
  { say }: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const [name, { make, most }] of Object.entries(LARGE_INPUTS)) {
    if (!isWanted(options, `growth/${name}`)) continue;
    const [small, large] = [await make(most / 10), await make(most)];
    await costOf(small);
    const ours: number[] = [];
    for (let round = 0; round < options.rounds; round++) {
      const [smallMs, largeMs] = [await costOf(small), await costOf(large)];
      say(
        `${name}: ${smallMs.toFixed(2)} ms, and ${largeMs.toFixed(2)} ms for ten times the input`,
      );
      ours.push(largeMs / smallMs);
    }
    results.push(resultOf({ case: `growth/${name}`, unit: "times", better: "lower", ours }));
  }
  return results;
}
