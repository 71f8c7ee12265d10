import { sleep } from "../../lib/clock.ts";
import { median, resultOf, type CaseResult } from "../report.ts";
import { isWanted, type BenchModules, type BenchOptions } from "../suite.ts";
import { until } from "../waiting.ts";
import type { HttpClient } from "../writes/http-client.ts";

/** A read is repeated for at least this long, on both systems together. */
const READ_MS = 150;
/** A daemon is at rest when it uses less than this share of a core. Docker's scheduler begins 50 ms after a change. */
const REST_SHARE = 0.1;
const REST_MS = 80;

/** The manager of either system. */
export interface Target {
  readonly client: HttpClient;
  readonly socketPath: string;
  /** The version of Docker's API for requests. */
  readonly version: string;
  /** The path of the command that speaks to it. */
  readonly program: string;
  /** An image that its engine has. */
  readonly image: string;
  /** CPU seconds used so far by the daemon, with its engine if it has one. */
  cpu(): number;
}

/** Prepares the operation number `n`, and returns the part of it that is timed. */
export type Operation = (target: Target, n: number) => Timed | Promise<Timed>;
export type Timed = () => Promise<unknown>;

/** Operations by name, which run in their order. */
export interface Series {
  readonly operations: Readonly<Record<string, Operation>>;
  /** How often each runs in a round; a read, at least. */
  readonly count: number;
  /** Whether they change the swarm. Together they leave it as it was, so all run if one is wanted. */
  readonly changes?: boolean;
}

/** One round of an operation: its median time, and the daemon's CPU time for each. In milliseconds. */
interface Sample {
  readonly ms: number;
  readonly cpu: number;
}

/** Waits until the daemon has finished what the requests have caused. */
export async function atRest(target: Target, { clock, signal }: BenchModules): Promise<void> {
  const rests = async (): Promise<true | undefined> => {
    const before = target.cpu();
    await sleep(clock, REST_MS, signal);
    return (target.cpu() - before) * 1000 > REST_MS * REST_SHARE ? undefined : true;
  };
  await until("the daemon is at rest", rests, signal, undefined, 0);
}

/** One round of an operation on each of `targets`, which take turns after each request. So all get equally many. */
async function sample(
  operation: Operation,
  targets: readonly Target[],
  { count, changes }: Series,
  modules: BenchModules,
): Promise<readonly Sample[]> {
  const { clock, signal } = modules;
  const runs = targets.map((target) => ({ target, cpu: target.cpu(), times: [] as number[] }));
  const end = clock.monotonic() + (changes ? 0 : READ_MS);
  for (let n = 0; n < count || clock.monotonic() < end; n++)
    for (const { target, times } of runs) {
      signal.throwIfAborted();
      const timed = await operation(target, n);
      const from = clock.monotonic();
      await timed();
      times.push(clock.monotonic() - from);
    }
  if (changes) for (const target of targets) await atRest(target, modules);
  return runs.map(({ target, cpu, times }) => ({
    ms: median(times) ?? NaN,
    cpu: ((target.cpu() - cpu) * 1000) / times.length,
  }));
}

/** Each system makes its changes in one series. In turns, each would finish its controllers' work during the other's request, untimed. */
async function roundOf(
  operation: Operation,
  targets: readonly Target[],
  series: Series,
  modules: BenchModules,
): Promise<readonly Sample[]> {
  const samples: Sample[] = [];
  for (const group of series.changes ? targets.map((one) => [one]) : [targets])
    samples.push(...(await sample(operation, group, series, modules)));
  return samples;
}

/** Measures the wanted operations on Skep and on its peer in turn. The names of the cases begin with `prefix`. */
export async function measure(
  prefix: string,
  all: readonly Series[],
  { ours, peer }: { readonly ours: Target; readonly peer?: Target },
  options: BenchOptions,
  modules: BenchModules,
): Promise<readonly CaseResult[]> {
  const wants = (name: string): boolean => isWanted(options, `${prefix}/${name}`);
  const steps = all.flatMap((series) =>
    Object.entries(series.operations)
      .filter(([name]) =>
        series.changes ? Object.keys(series.operations).some(wants) : wants(name),
      )
      .map(([name, operation]) => ({
        name,
        run: () => roundOf(operation, peer ? [ours, peer] : [ours], series, modules),
        rounds: [] as (readonly Sample[])[],
      })),
  );
  if (steps.length === 0) return [];
  // The first round only warms up, because daemons run for long.
  for (const { run } of steps) await run();
  for (let round = 0; round < options.rounds; round++)
    for (const { run, rounds } of steps) rounds.push(await run());
  const shape = { unit: "ms", better: "lower" } as const;
  return steps
    .filter(({ name }) => wants(name))
    .flatMap(({ name, rounds }) =>
      (["ms", "cpu"] as const).map((key) =>
        resultOf({
          ...shape,
          case: `${prefix}/${name}${key === "cpu" ? "/cpu" : ""}`,
          ours: rounds.flatMap(([own]) => own?.[key] ?? []),
          peer: rounds.flatMap(([, other]) => other?.[key] ?? []),
        }),
      ),
    );
}
