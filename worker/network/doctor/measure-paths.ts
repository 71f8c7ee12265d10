import type { Path } from "./path-watch.ts";
import { PROBE_BYTES_MIN, PROBES_MAX, type SendProbes } from "./probe.ts";

/** Number of small probes per path, used to measure latency and loss. */
const TIMES = 5;
/** Number of probes after which a path without any reply is skipped. */
const SILENT_TIMES = 3;
/** Time after which a probe counts as lost, milliseconds. */
export const WAIT_MS = 500;
/** Number of sizes tried at once to find the path MTU. */
const SIZES = 16;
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
  /** The largest IP packet that passes, at most what tasks send; 0 without an answer. */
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
    const at = alive.indexOf(path);
    if (at < 0) return { path, sent: SILENT_TIMES, lost: SILENT_TIMES, latencyMs: 0, mtu: 0 };
    const times = rounds.flatMap((answers) => answers[at] ?? []).toSorted((a, b) => a - b);
    const latencyMs = times[Math.floor(times.length / 2)] ?? 0;
    return { path, sent: TIMES, lost: TIMES - times.length, latencyMs, mtu: widths.get(path) ?? 0 };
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
  for (let turn = 0; turn < SILENT_TIMES; turn++) {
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
    // A single link often limits all of these paths.
    const rest = narrow.slice(SEARCHED_MAX);
    for (const path of await ofWidth(found[0] ?? 0, rest, send, signal))
      widths.set(path, found[0] ?? 0);
  }
}

/** The paths whose MTU is exactly `bytes`. */
async function ofWidth(
  bytes: number,
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly Path[]> {
  const probes = paths.flatMap(({ address }) => [
    { address, bytes },
    { address, bytes: bytes + 1 },
  ]);
  const answers = await send(probes, WAIT_MS, signal);
  return paths.filter(
    (_, at) => answers[2 * at] !== undefined && answers[2 * at + 1] === undefined,
  );
}

/**
 * Searches for the path MTU between a size that passes and one that does not. Each round tries both bounds again, so
 * that an outage is not mistaken for a limit: a path that has fallen silent gets 0, and one that is back its full size.
 */
async function searchWidths(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly number[]> {
  const ranges = paths.map(({ address, mtu }) => ({ address, low: PROBE_BYTES_MIN, high: mtu }));
  for (let open = ranges; open.length > 0; open = open.filter(({ low, high }) => high - low > 1)) {
    const probes = open.flatMap((range) =>
      sizesFrom(range.low, range.high).map((bytes) => ({ range, address: range.address, bytes })),
    );
    const copies = Array.from({ length: COPIES }, () => probes).flat();
    const answers = await send(copies, WAIT_MS, signal);
    for (const range of open) {
      const passed = copies.filter((one, at) => one.range === range && answers[at] !== undefined);
      const largest = Math.max(0, ...passed.map(({ bytes }) => bytes));
      const next = sizesFrom(range.low, range.high).find((bytes) => bytes > largest);
      range.low = largest;
      range.high = largest === 0 ? 0 : (next ?? largest);
    }
  }
  return ranges.map(({ low }) => low);
}

/** At most {@link SIZES} evenly spaced sizes, including both bounds. */
function sizesFrom(low: number, high: number): readonly number[] {
  const step = Math.ceil((high - low) / (SIZES - 1));
  const sizes: number[] = [];
  for (let size = low; size < high; size += step) sizes.push(size);
  return [...sizes, high];
}
