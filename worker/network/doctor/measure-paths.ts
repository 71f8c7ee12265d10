import { groupBy } from "../../../lib/group-by.ts";
import type { Path } from "./path-watch.ts";
import { PROBE_BYTES_MIN, type SendProbes } from "./probe.ts";

/** Number of small probes per path, used to measure latency and loss. */
const TIMES = 5;
/** Number of attempts after which a probe counts as unanswered. */
const ATTEMPTS = 3;
/** Time after which a probe counts as lost, milliseconds. */
export const WAIT_MS = 500;
/** Maximum rounds of probes for one question. Without loss, the search for a path MTU takes about 12. */
const ROUNDS_MAX = 30;
/** Maximum paths measured at once. That search sends four probes over each, and `PROBES_MAX` limits the sum. */
export const MEASURED_MAX = 50;

export interface MeasuredPath {
  readonly path: Path;
  /** Whether the last {@link ATTEMPTS} small probes were lost. If so, only those are counted. */
  readonly isSilent: boolean;
  readonly sent: number;
  readonly lost: number;
  /** Median, milliseconds; 0 without an answer. */
  readonly latencyMs: number;
  /** The largest IP packet that passes, at most what tasks send; 0 if it could not be measured. */
  readonly mtu: number;
}

/** Measures the paths, at most {@link MEASURED_MAX}. Takes seconds if probes are lost, and over a minute at worst. */
export async function measurePaths(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly MeasuredPath[]> {
  // Loss is sampled right after a path's first answer: until then, a relay may still be starting or connecting.
  const alive = await answering(paths, () => PROBE_BYTES_MIN, send, signal);
  const probes = alive.map(({ address }) => ({ address, bytes: PROBE_BYTES_MIN }));
  const rounds: (readonly (number | undefined)[])[] = [];
  for (let turn = 0; turn < TIMES; turn++) rounds.push(await send(probes, WAIT_MS, signal));
  const widths = await widthsOf(alive, send, signal);
  const unmeasured = alive.filter((path) => !widths.has(path));
  const stillAlive = await answering(unmeasured, () => PROBE_BYTES_MIN, send, signal);
  // Probes to a narrow node can crowd out all others, so a node is blamed only if it loses one that is sent alone.
  for (const toOneNode of groupBy(stillAlive, ({ nodeId }) => nodeId).values())
    for (const path of toOneNode) {
      const [answer] = await send([{ address: path.address, bytes: path.mtu }], WAIT_MS, signal);
      if (answer === undefined) break;
      widths.set(path, path.mtu);
    }
  return paths.map((path) => {
    const mtu = widths.get(path) ?? 0;
    const isSilent = mtu === 0 && !stillAlive.includes(path);
    if (isSilent) return { path, isSilent, sent: ATTEMPTS, lost: ATTEMPTS, latencyMs: 0, mtu };
    const at = alive.indexOf(path);
    const times = rounds.flatMap((answers) => answers[at] ?? []).toSorted((a, b) => a - b);
    const latencyMs = times[Math.floor(times.length / 2)] ?? 0;
    return { path, isSilent, sent: TIMES, lost: TIMES - times.length, latencyMs, mtu };
  });
}

/** The paths that answer a probe. Each of the others has lost at least {@link ATTEMPTS}. */
export async function answering<T extends Pick<Path, "address">>(
  paths: readonly T[],
  bytesOf: (path: T) => number,
  send: SendProbes,
  signal: AbortSignal,
): Promise<readonly T[]> {
  let silent = paths;
  let failures = 0;
  for (let round = 0; round < ROUNDS_MAX && failures < ATTEMPTS && silent.length > 0; round++) {
    const probes = silent.map((path) => ({ address: path.address, bytes: bytesOf(path) }));
    const answers = await send(probes, WAIT_MS, signal);
    silent = silent.filter((_, at) => answers[at] === undefined);
    // A round with answers does not count: those probes may have crowded the others out of a short queue.
    if (silent.length === probes.length) failures++;
  }
  return paths.filter((path) => !silent.includes(path));
}

/** A binary search for the MTU of one path. It is complete when both bounds are equal. */
interface Search {
  readonly path: Path;
  /** The largest size that was answered. */
  low: number;
  /** While the search lasts, the smallest size above `low` that was not. */
  high: number;
}

/** The path MTU of each path. A path is left out if it falls silent, or loses too many probes to tell. */
async function widthsOf(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<Map<Path, number>> {
  const wide = await answering(paths, ({ mtu }) => mtu, send, signal);
  const searches = paths.map((path): Search => {
    const low = wide.includes(path) ? path.mtu : PROBE_BYTES_MIN;
    return { path, low, high: path.mtu };
  });
  let silentRounds = 0;
  for (let round = 0; round < ROUNDS_MAX && silentRounds < ATTEMPTS; round++) {
    const open = searches.filter(({ low, high }) => low < high);
    if (open.length === 0) break;
    const probes = open.flatMap((search) => {
      const sizes = [PROBE_BYTES_MIN, nextSize(search), nextSize(search), search.low];
      return sizes.map((bytes) => ({ address: search.path.address, bytes }));
    });
    const answered = (await send(probes, WAIT_MS, signal)).map((ms) => ms !== undefined);
    silentRounds = answered.includes(true) ? 0 : silentRounds + 1;
    for (const [at, search] of open.entries()) advance(search, answered.slice(4 * at, 4 * at + 4));
  }
  const complete = searches.filter(({ low, high }) => low === high);
  return new Map(complete.map(({ path, low }) => [path, low]));
}

/** Rounds up, so that the last step tries the upper bound a second time. */
function nextSize({ low, high }: Search): number {
  return Math.ceil((low + high) / 2);
}

/**
 * Takes the answers to two probes of the next size between two that are known to fit. The size is too large only
 * if those were answered. Otherwise an outage or a full queue may have lost it, and the next round tries it again.
 * The last probe is as large as possible, because a queue that counts bytes may still have room for a small one.
 */
function advance(search: Search, answered: readonly boolean[]): void {
  const [before, first, second, after] = answered;
  const size = nextSize(search);
  const isLastStep = size === search.high;
  if (first || second) {
    search.low = size;
    // The upper bound had only been lost, so the search goes on above it.
    if (isLastStep) search.high = search.path.mtu;
  } else if (before && after) {
    search.high = isLastStep ? search.low : size;
  }
}
