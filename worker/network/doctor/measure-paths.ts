import type { Path } from "./path-watch.ts";
import { PROBE_BYTES_MIN, type Answers, type Probe, type SendProbes } from "./probe.ts";

/** Number of small probes per path, used to measure latency and loss. */
const TIMES = 5;
/** Number of attempts after which a probe counts as unanswered. */
const ATTEMPTS = 3;
/** Time after which a probe counts as lost, milliseconds. */
export const WAIT_MS = 500;
/** Maximum rounds of probes in one step of a measurement. Without loss, the search for a path MTU takes about 12. */
const ROUNDS_MAX = 30;
/** After this many losses, no further path is probed alone: each loss costs {@link WAIT_MS}. */
const LOST_ALONE_MAX = 12;
/**
 * Maximum paths measured at once. The MTU search sends four probes over each in one round, and `PROBES_MAX` limits
 * their total.
 */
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
  const rounds: Answers[] = [];
  for (let turn = 0; turn < TIMES; turn++) rounds.push(await send(probes, WAIT_MS, signal));
  // Full-size probes can crowd each other out of a short queue, so losing one of these proves nothing.
  const together = await send(alive.map(fullProbe), WAIT_MS, signal);
  const unanswered = alive.filter((_, at) => together[at] === undefined);
  const alone = await probeAlone(unanswered, send, signal);
  // This includes the paths that were skipped, so the search first tries the full size again.
  const searched = unanswered.filter((path) => alone.get(path)?.at(-1) === undefined);
  const widths = await widthsOf(searched, send, signal);
  const unmeasured = searched.filter((path) => !widths.has(path));
  const stillAlive = await answering(unmeasured, () => PROBE_BYTES_MIN, send, signal);
  return paths.map((path) => {
    const at = alive.indexOf(path);
    const mtu = at >= 0 && !searched.includes(path) ? path.mtu : (widths.get(path) ?? 0);
    const isSilent = mtu === 0 && !stillAlive.includes(path);
    if (isSilent) return { path, isSilent, sent: ATTEMPTS, lost: ATTEMPTS, latencyMs: 0, mtu };
    const sample = rounds.map((answers) => answers[at]);
    // Probes that were too large for the path do not count as loss.
    if (mtu === path.mtu) sample.push(...(alone.get(path) ?? []));
    const times = sample.filter((ms) => ms !== undefined).toSorted((a, b) => a - b);
    const latencyMs = times[Math.floor(times.length / 2)] ?? 0;
    const sent = sample.length;
    return { path, isSilent, sent, lost: sent - times.length, latencyMs, mtu };
  });
}

const fullProbe = ({ address, mtu }: Path): Probe => ({ address, bytes: mtu });

/**
 * Sends full-size probes one at a time, over each path until one is answered. Once a path to a node has lost all its
 * attempts, the other paths to that node are skipped.
 */
async function probeAlone(
  paths: readonly Path[],
  send: SendProbes,
  signal: AbortSignal,
): Promise<ReadonlyMap<Path, Answers>> {
  const results = new Map<Path, Answers>();
  const narrowNodes = new Set<string>();
  let lost = 0;
  for (const path of paths) {
    if (lost >= LOST_ALONE_MAX || narrowNodes.has(path.nodeId)) continue;
    const answers: (number | undefined)[] = [];
    while (answers.length < ATTEMPTS && answers.at(-1) === undefined)
      answers.push(...(await send([fullProbe(path)], WAIT_MS, signal)));
    if (answers.at(-1) === undefined) narrowNodes.add(path.nodeId);
    lost += answers.filter((ms) => ms === undefined).length;
    results.set(path, answers);
  }
  return results;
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
): Promise<ReadonlyMap<Path, number>> {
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
    // The upper bound was answered this time, so its earlier probes were lost, not too large. Search on above it.
    if (isLastStep) search.high = search.path.mtu;
  } else if (before && after) {
    search.high = isLastStep ? search.low : size;
  }
}
