import { existsSync } from "node:fs";
import { resultOf, type CaseResult, type Rounds } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import { until } from "../waiting.ts";
import type { Asker } from "./ask.ts";
import type { OverlayPair, Target } from "./overlay-pair.ts";
import type { ClientLoad, ClientResult } from "./programs/protocol.ts";
import { inTurn, IS_EMULATED, list, SYSTEMS, type System } from "./turns.ts";

const MEASURED_MS = IS_EMULATED ? 1_000 : 2_000;
const PARALLEL = 16;

/**
 * Routes to the server: the address of its task, the address of its service, and from outside the port of a node
 * without the task.
 */
const WAYS = ["direct", "vip", "mesh"] as const;
type Way = (typeof WAYS)[number];

/** Name of the throughput case for each route. */
const STREAMS: Readonly<Record<Way, string>> = {
  direct: "throughput/overlay",
  vip: "throughput/vip",
  mesh: "throughput/mesh",
};

/** Both systems, and a machine that belongs to neither. */
export interface Field extends Readonly<Record<System, OverlayPair>> {
  readonly outside: Asker;
}

/** The measurements for each route, and the figure that is reported. */
interface Question {
  /** Name of the case for a route. */
  readonly nameOf: (way: Way) => string;
  readonly load: Omit<ClientLoad, "host" | "port">;
  readonly ways: readonly Way[];
  readonly figure: Pick<Rounds, "unit" | "better"> & { readonly of: Figure };
  /** Milliseconds per query. */
  readonly time: Figure;
}

type Figure = (result: ClientResult) => number;

const rate: Figure = (result) => result.rate;
const p50: Figure = (result) => result.p50;

const QUESTIONS: readonly Question[] = [
  {
    nameOf: (way) => `connections/${way}`,
    load: { connections: "each", parallel: 1, ms: MEASURED_MS },
    ways: WAYS,
    figure: { unit: "connections/s", better: "higher", of: rate },
    time: p50,
  },
  {
    nameOf: (way) => `connections/${way}/parallel`,
    load: { connections: "each", parallel: PARALLEL, ms: MEASURED_MS },
    ways: WAYS,
    figure: { unit: "connections/s", better: "higher", of: rate },
    time: (result) => 1000 / rate(result),
  },
  {
    nameOf: (way) => `latency/${way}`,
    load: { connections: "kept", parallel: 1, ms: MEASURED_MS },
    ways: ["direct", "vip"],
    figure: { unit: "ms", better: "lower", of: p50 },
    time: p50,
  },
];

/** Throughput, connections and queries between two hosts, over every route to the server. */
export async function traffic(
  field: Field,
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const results: CaseResult[] = [];
  const streamed = WAYS.filter((way) => isWanted(options, STREAMS[way]));
  const asked = QUESTIONS.map((question) => ({
    ...question,
    ways: question.ways.filter((way) => isWanted(options, question.nameOf(way))),
  })).filter(({ ways }) => ways.length > 0);
  // The direct route is always open, because queries over the others are compared with it.
  const ways = new Set<Way>(["direct", ...streamed, ...asked.flatMap((one) => one.ways)]);
  const routes = await openRoutes(field, ways, modules);
  for (const way of streamed) results.push(await throughput(way, routes, options, modules));
  for (const question of asked)
    results.push(...(await inTurns(question, routes, options, modules)));
  return results;
}

async function throughput(
  way: Way,
  routes: readonly Route[],
  { rounds }: BenchOptions,
  { signal, say }: BenchModules,
): Promise<CaseResult> {
  const turns = routes.filter((route) => route.way === way);
  const found: Record<System, number[]> = { ours: [], peer: [] };
  for (let round = 0; round < rounds; round++)
    for (const { system, asker, target } of inTurn(turns, round))
      found[system].push(await asker.stream(target, signal));
  const name = STREAMS[way];
  say(`${name}: ${list(found.ours)} Mbit/s; docker ${list(found.peer)}`);
  return resultOf({ case: name, unit: "Mbit/s", better: "higher", ...found });
}

/** A working route to the server of one system. */
interface Route {
  readonly system: System;
  readonly way: Way;
  readonly asker: Asker;
  readonly target: Target;
}

/** Waits until the server answers over these routes. Without IPVS in the kernel, Docker has only the direct one. */
async function openRoutes(
  { outside, ...pairs }: Field,
  ways: ReadonlySet<Way>,
  { signal, say }: BenchModules,
): Promise<readonly Route[]> {
  // The engines have loaded the module by now, if there is one.
  const hasIpvs = existsSync("/proc/net/ip_vs");
  say(hasIpvs ? "the kernel has IPVS" : "the kernel has no IPVS: Docker has only direct routes");
  const routes = SYSTEMS.flatMap((system): readonly Route[] => {
    const { inside, task, virtual, published } = pairs[system];
    const direct: Route = { system, way: "direct", asker: inside, target: task };
    if (system === "peer" && !hasIpvs) return [direct];
    return [
      direct,
      { system, way: "vip", asker: inside, target: virtual },
      { system, way: "mesh", asker: outside, target: published },
    ];
  }).filter(({ way }) => ways.has(way));
  for (const { system, way, asker, target } of routes) {
    const isUp = async (): Promise<true | undefined> =>
      (await asker.answers(target, signal)) || undefined;
    await until(`${system === "ours" ? "skep" : "docker"} answers: ${way}`, isUp, signal);
  }
  return routes;
}

/** Measures both systems over every route, for several rounds. */
async function inTurns(
  { nameOf, load, ways, figure, time }: Question,
  routes: readonly Route[],
  { rounds }: BenchOptions,
  { signal, say }: BenchModules,
): Promise<readonly CaseResult[]> {
  const turns = routes
    .filter(({ way }) => way === "direct" || ways.includes(way))
    .map((route) => ({ ...route, found: [] as ClientResult[] }));
  for (let round = 0; round < rounds; round++)
    for (const { asker, target, found } of inTurn(turns, round))
      found.push(await asker.ask({ ...target, ...load }, signal));
  const of = (system: System, way: Way): readonly ClientResult[] =>
    turns.find((turn) => turn.system === system && turn.way === way)?.found ?? [];
  const direct = of("ours", "direct").map(time);
  return ways.flatMap((way) => {
    const name = nameOf(way);
    const [ours, peer] = [of("ours", way), of("peer", way)];
    const both = { ours: ours.map(figure.of), peer: peer.map(figure.of) };
    say(`${name}: ${list(both.ours)} ${figure.unit}; docker ${list(both.peer)}`);
    const { unit, better } = figure;
    const result = resultOf({ case: name, unit, better, ...both });
    if (way === "direct") return [result];
    const cost = ours.map((one, round) => time(one) / (direct[round] ?? NaN));
    return [
      result,
      resultOf({ case: `${name}/cost`, unit: "x direct", better: "lower", ours: cost }),
    ];
  });
}
