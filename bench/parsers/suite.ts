import type { CaseResult } from "../report.ts";
import type { BenchModules, BenchOptions } from "../suite.ts";
import { blockCases } from "./blocks.ts";
import { growthCases } from "./growth.ts";

/** How long the most expensive requests block a manager, and how the cost of each parser grows with its input. */
export async function parsersSuite(
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  return [...(await blockCases(options, modules)), ...(await growthCases(options, modules))];
}
