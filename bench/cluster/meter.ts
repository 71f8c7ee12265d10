import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { sleep } from "../../lib/clock.ts";
import { cpuSeconds, mainThreadSeconds } from "../cpu-time.ts";
import { resultOf, type CaseResult } from "../report.ts";
import type { BenchModules, BenchOptions } from "../suite.ts";
import { watchDown } from "./down-nodes.ts";
import type { HollowNodes } from "./hollow-nodes.ts";
import { Inspector } from "./inspector.ts";
import type { Manager, Managers } from "./managers.ts";

/** The swarm under test. */
export interface Cluster {
  readonly managers: Managers;
  readonly hollow: HollowNodes;
  readonly options: BenchOptions;
  readonly modules: BenchModules;
}

/** The seconds that a case took, and the CPU seconds of each side. */
export interface Usage {
  readonly seconds: number;
  /** The leader's main thread. */
  readonly main: number;
  /** All threads of the leader. */
  readonly leader: number;
  readonly followers: number;
  readonly nodes: number;
}

/** What a step of the swarm's life has cost, and what went wrong in it. */
export interface Step extends Usage {
  /** The most CPU time that the leader's main thread used in one round of its event loop. */
  readonly blockMs: number;
  /** See {@link HollowNodes.takeDelay}. */
  readonly nodesDelayMs: number;
  /** Nodes declared down, although none has failed. */
  readonly down: number;
  /** Tasks started beyond those that were asked for. */
  readonly replaced: number;
}

interface StepOptions {
  readonly name: string;
  /** The tasks that the step asks for. @default 0 */
  readonly starts?: number;
  /** The managers that may lead at its end. */
  readonly candidates: readonly Manager[];
  /** How long its effects are watched afterwards. @default 0 */
  readonly aftermathMs?: number;
}

/** Starts CPU profiles of `managers` and of one process of nodes. Returns a function that writes them. */
async function profile(
  { hollow, options, modules }: Cluster,
  name: string,
  managers: readonly Manager[],
): Promise<() => Promise<void>> {
  const subjects = options.profile === "" ? [] : [...managers, ...hollow.groups.slice(0, 1)];
  const profiled = await Promise.all(
    subjects.map(async (subject) => {
      const inspector = await Inspector.of(subject.inspectPort, modules.signal);
      await inspector.startProfile();
      return { inspector, whose: "hostname" in subject ? subject.hostname : "hollow" };
    }),
  );
  return async () => {
    for (const { inspector, whose } of profiled) {
      using _ = inspector;
      const file = join(options.profile, `${name}-${whose}.cpuprofile`);
      await writeFile(file, await inspector.stopProfile());
    }
  };
}

/** Runs the case `name` and measures it. The leader is the manager that leads at its end. */
export async function measure(
  cluster: Cluster,
  name: string,
  work: () => Promise<void>,
): Promise<Usage> {
  const writeProfiles = await profile(cluster, name, [await cluster.managers.leader()]);
  const usage = await usageOf(cluster, name, work);
  await writeProfiles();
  return usage;
}

/** Like {@link measure}, and watches the leader and the nodes. */
export async function measureStep(
  cluster: Cluster,
  { name, starts = 0, candidates, aftermathMs = 0 }: StepOptions,
  work: () => Promise<void>,
): Promise<Step> {
  const { managers, hollow, modules } = cluster;
  using watches = new DisposableStack();
  const writeProfiles = await profile(cluster, name, candidates);
  const down = watches.use(watchDown(candidates[0] as Manager, modules.say));
  const inspectors = new Map<Manager, Inspector>();
  for (const candidate of candidates) {
    const inspector = watches.use(await Inspector.of(candidate.inspectPort, modules.signal));
    inspectors.set(candidate, inspector);
    await inspector.watchBlocks();
  }
  const goal = hollow.count("started") + starts;
  hollow.takeDelay();
  const usage = await usageOf(cluster, name, work);
  await sleep(modules.clock, aftermathMs, modules.signal);
  const blocks = new Map<Manager, number>();
  for (const [one, inspector] of inspectors) blocks.set(one, await inspector.longestBlock());
  const step = {
    ...usage,
    blockMs: blocks.get(await managers.leader()) ?? NaN,
    nodesDelayMs: hollow.takeDelay(),
    down: down.ids.size,
    replaced: hollow.count("started") - goal,
  };
  await writeProfiles();
  return step;
}

async function usageOf(cluster: Cluster, name: string, work: () => Promise<void>): Promise<Usage> {
  const { managers, hollow, modules } = cluster;
  const read = (pid: number) => ({ cpu: cpuSeconds([pid]), main: mainThreadSeconds(pid) });
  const pids = (): readonly number[] => [
    ...managers.all.map(({ process }) => process.pid ?? 0),
    ...hollow.pids,
  ];
  const before = new Map(pids().map((pid) => [pid, read(pid)]));
  const began = modules.clock.monotonic();
  await work();
  const seconds = (modules.clock.monotonic() - began) / 1000;
  const after = new Map(pids().map((pid) => [pid, read(pid)]));
  const used = (of: readonly (number | undefined)[], key: "cpu" | "main"): number =>
    of.reduce<number>(
      (sum, pid = 0) => sum + (after.get(pid)?.[key] ?? 0) - (before.get(pid)?.[key] ?? 0),
      0,
    );
  const leader = await managers.leader();
  const others = managers.all.filter((one) => one !== leader).map(({ process }) => process.pid);
  const usage = {
    seconds,
    main: used([leader.process.pid], "main"),
    leader: used([leader.process.pid], "cpu"),
    followers: used(others, "cpu"),
    nodes: used(hollow.pids, "cpu"),
  };
  const figures = Object.entries(usage).map(([key, value]) => `${key} ${value.toFixed(2)}`);
  modules.say(`${name}, led by ${leader.hostname}: ${figures.join(", ")}`);
  return usage;
}

/** A result of one run; lower is better unless `better` says otherwise. */
export function figure(
  name: string,
  value: number,
  unit: string,
  better: CaseResult["better"] = "lower",
): CaseResult {
  return resultOf({ case: name, unit, better, ours: [value] });
}

export function stepResults(name: string, step: Step): readonly CaseResult[] {
  return [
    figure(`${name}/down`, step.down, "nodes"),
    figure(`${name}/replaced`, step.replaced, "tasks"),
    figure(`${name}/block`, step.blockMs, "CPU ms"),
    figure(`${name}/nodes-delay`, step.nodesDelayMs, "ms"),
    ...usageResults(name, step),
  ];
}

/** The duration of a case, and its CPU cost on each side. */
export function usageResults(name: string, usage: Usage): readonly CaseResult[] {
  return [
    figure(`${name}/time`, usage.seconds, "s"),
    ...(["main", "leader", "followers", "nodes"] as const).map((side) =>
      figure(`${name}/cpu/${side}`, usage[side], "CPU s"),
    ),
  ];
}
