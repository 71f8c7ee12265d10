import type { Side } from "../containers/side.ts";
import { create, remove } from "../containers/tasks.ts";
import { resultOf, type CaseResult } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import { createOverlay } from "./overlay-pair.ts";
import { inTurn, list, SYSTEMS, type System } from "./turns.ts";

const CASE = "start/overlay";
const REPLICAS = 20;

/** Seconds from the request for a service on a new overlay until its containers run. The managers must have no others. */
export async function overlayStarts(
  sides: Readonly<Record<System, Side>>,
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  if (!isWanted(options, CASE)) return [];
  // The first container on any overlay also creates docker_gwbridge.
  for (const system of SYSTEMS) await startOnOverlay(sides[system], "warm-up", 1, modules);
  const found: Record<System, number[]> = { ours: [], peer: [] };
  for (let round = 0; round < options.rounds; round++)
    for (const system of inTurn(SYSTEMS, round))
      found[system].push(await startOnOverlay(sides[system], `start-${round}`, REPLICAS, modules));
  modules.say(`${CASE}: ${list(found.ours)} s; docker ${list(found.peer)}`);
  return [resultOf({ case: CASE, unit: "s", better: "lower", ...found })];
}

async function startOnOverlay(
  side: Side,
  name: string,
  replicas: number,
  modules: BenchModules,
): Promise<number> {
  const template = { Networks: [{ Target: await createOverlay(side, name) }] };
  const constraints = ["node.role==manager"];
  const { seconds } = await create(side, { name, replicas, constraints, template }, modules);
  await remove(side, name, modules);
  return seconds;
}
