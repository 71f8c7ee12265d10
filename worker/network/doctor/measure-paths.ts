import type { Path } from "./path-watch.ts";
import { PROBE_BYTES_MIN, PROBES_MAX, type SendProbes } from "./probe.ts";

/** Number of small probes per path, used to measure latency and loss. */
const TIMES = 5;
/** Number of attempts after which a probe counts as unanswered. */
const SILENT_TIMES = 3;
/** Time after which a probe counts as lost, milliseconds. */
export const WAIT_MS = 500;
/** Number of sizes tried at once to find the path MTU. */
const SIZES = 16;
/** Maximum rounds of that search. Without loss it takes three or four. */
const ROUNDS_MAX = 10;
/** Probes per size, so that a lost packet is not mistaken for the limit. */
const COPIES = 2;
/** Maximum paths searched concurrently. */
const SEARCHED_MAX = PROBES_MAX / (SIZES * COPIES);

export interface MeasuredPath {
  readonly path: Path;
  readonly sent: number;
  readonly lost: number;
  /** Median, milliseconds; 0 without an answer. */
  readonly latencyMs: number;
  /** The largest IP packet that passes, at most what tasks send; 0 if the path is or falls silent. */
  readonly mtu: number;
}

/** Measures the paths, at most {@link PROBES_MAX}. Takes a few seconds if some do not answer. */
export async function measurePaths(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly MeasuredPath[]> {
  // Loss counts from a path's first answer: until then, a relay may still be starting or connecting.
  const alive = await answering(paths, () => PROBE_BYTES_MIN, send, signal);
  const probes = alive.map(({ address }) => ({ address, bytes: PROBE_BYTES_MIN }));
  const rounds: (readonly (number | undefined)[])[] = [];
  for (let turn = 0; turn < TIMES; turn++) rounds.push(await send(probes, WAIT_MS, signal));
  const widths = await widthsOf(alive, send, signal);
  return paths.map((path) => {
    const mtu = widths.get(path) ?? 0;
    if (mtu === 0) return { path, sent: SILENT_TIMES, lost: SILENT_TIMES, latencyMs: 0, mtu };
    const at = alive.indexOf(path);
    const times = rounds.flatMap((answers) => answers[at] ?? []).toSorted((a, b) => a - b);
    const latencyMs = times[Math.floor(times.length / 2)] ?? 0;
    return { path, sent: TIMES, lost: TIMES - times.length, latencyMs, mtu };
  });
}

/** The paths that answer a probe within {@link SILENT_TIMES} attempts. */
export async function answering<T extends Pick<Path, "address">>(
  paths: readonly T[],
  bytesOf: (path: T) => number,
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly T[]> {
  let silent = paths;
  for (let turn = 0; turn < SILENT_TIMES && silent.length > 0; turn++) {
    const probes = silent.map((path) => ({ address: path.address, bytes: bytesOf(path) }));
    const answers = await send(probes, WAIT_MS, signal);
    silent = silent.filter((_, at) => answers[at] === undefined);
  }
  return paths.filter((path) => !silent.includes(path));
}

/** The path MTU of each path. */
async function widthsOf(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<ReadonlyMap<Path, number>> {
  const wide = await answering(paths, ({ mtu }) => mtu, send, signal);
  const widths = new Map(wide.map((path) => [path, path.mtu]));
  for (;;) {
    const narrow = paths.filter((path) => !widths.has(path));
    if (narrow.length === 0) return widths;
    const some = narrow.slice(0, SEARCHED_MAX);
    const found = await searchWidths(some, send, signal);
    for (const [at, path] of some.entries()) widths.set(path, found[at] ?? 0);
    const width = found[0] ?? 0;
    if (width === 0) continue;
    // A single link often limits all of these paths, so the others may need no search.
    const rest = narrow.slice(SEARCHED_MAX);
    const wider = await answering(rest, () => width + 1, send, signal);
    for (const path of await answering(rest, () => width, send, signal))
      if (!wider.includes(path)) widths.set(path, width);
  }
}

/**
 * Searches for the path MTU between a size that passes and one that does not. Each round tries both bounds again, so
 * that an outage is not mistaken for a limit. A path gets 0 if it falls silent, or if its answers never agree.
 */
async function searchWidths(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly number[]> {
  const ranges = paths.map((path) => ({ path, low: PROBE_BYTES_MIN, high: path.mtu }));
  let open = ranges;
  for (let turn = 0; turn < ROUNDS_MAX && open.length > 0; turn++) {
    // Large probes go first: an outage that begins among them must not leave only the small ones answered.
    const probes = open.flatMap(({ path, low, high }) =>
      sizesFrom(low, high)
        .toReversed()
        .map((bytes) => ({ path, address: path.address, bytes })),
    );
    const copies = Array.from({ length: COPIES }, () => probes).flat();
    const answers = await send(copies, WAIT_MS, signal);
    const passed = copies.filter((_, at) => answers[at] !== undefined);
    for (const range of open) {
      const sizes = sizesFrom(range.low, range.high);
      const own = passed.filter(({ path }) => path === range.path);
      range.low = Math.max(0, ...own.map(({ bytes }) => bytes));
      // An upper bound that passes had only been lost, so the search goes on above it.
      range.high = sizes.find((bytes) => bytes > range.low) ?? range.path.mtu;
    }
    open = open.filter(({ low, high }) => low > 0 && high - low > 1);
  }
  return ranges.map((range) => (open.includes(range) ? 0 : range.low));
}

/** At most {@link SIZES} evenly spaced sizes, including both bounds. */
function sizesFrom(low: number, high: number): readonly number[] {
  const step = Math.ceil((high - low) / (SIZES - 1));
  const sizes: number[] = [];
  for (let size = low; size < high; size += step) sizes.push(size);
  return [...sizes, high];
}
