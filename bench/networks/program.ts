import { spawn } from "node:child_process";
import { once } from "node:events";
import { fileURLToPath } from "node:url";
import { resultOf, type CaseResult } from "../report.ts";
import { isWanted, wantsAny, type BenchModules, type BenchOptions } from "../suite.ts";
import type { ProgramTimes } from "./program-child.ts";
import type { Shape } from "./program-shape.ts";

const CHILD = fileURLToPath(new URL("program-child.ts", import.meta.url));

/** Cases by the number of services with ten tasks each, and of nodes. */
const SHAPES: readonly (Shape & { readonly name: string; readonly rounds: number })[] = [
  { name: "program/100x10", services: 100, nodes: 10, rounds: 5 },
  { name: "program/2000x10", services: 2_000, nodes: 1_000, rounds: 2 },
];

/**
 * How long a node takes to program its overlays into the kernel: a complete state of services with ten tasks and a
 * published port each, and the change of a single task. Runs in its own network namespace and needs root.
 */
export async function programSuite(
  options: BenchOptions,
  { signal, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  for (const shape of SHAPES) {
    const { name } = shape;
    if (!wantsAny(options, name)) continue;
    const { whole, change, changeCpu } = await measure(shape, signal);
    const milliseconds = { unit: "ms", better: "lower" } as const;
    const all = [
      resultOf({ case: name, ours: whole, ...milliseconds }),
      resultOf({ case: `${name}/change`, ours: change, ...milliseconds }),
      resultOf({ case: `${name}/change/cpu`, ours: changeCpu, ...milliseconds }),
    ];
    say(all.map((result) => `${result.case}: ${result.ours} ms`).join(", "));
    results.push(...all.filter((result) => isWanted(options, result.case)));
  }
  return results;
}

async function measure(
  { services, nodes, rounds }: (typeof SHAPES)[number],
  signal: AbortSignal,
): Promise<ProgramTimes> {
  const numbers = [services, nodes, rounds].map(String);
  const args = ["--net", "--", process.execPath, CHILD, ...numbers];
  const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
  const child = spawn("unshare", args, { stdio: [...stdio], signal });
  const ended = once(child, "exit").then(([code]) => {
    throw new Error(`the measuring process ended with ${code}`);
  });
  ended.catch(() => {});
  const [times] = (await Promise.race([once(child, "message"), ended])) as [ProgramTimes];
  return times;
}
