import type { SilentPeer } from "../../../proto/generated.ts";
import type { OverlayPaths } from "../data-plane.ts";

/**
 * Number of other nodes probed per round, so that the cost does not depend on the cluster size. In a larger cluster
 * every pair of nodes is probed eventually, and each node is probed by the same number of others.
 */
export const PEERS_PER_ROUND = 8;
/** Maximum unresponsive paths that are probed again in each round. */
const SUSPECTS_PER_ROUND = 8;
const SUSPECTS_MAX = 1_000;
/** Consecutive rounds after which a path counts as broken, or as healthy again. */
export const ROUNDS = 3;
/** Maximum number of unreachable nodes that are reported to the managers. */
const TOLD_MAX = 20;

export interface Path extends Omit<OverlayPaths, "peers"> {
  readonly nodeId: string;
  /** The other node's overlay address, and its underlay address. */
  readonly address: string;
  readonly underlay: string;
}

export interface PathAnswer {
  readonly isAnswered: boolean;
  /** Whether a packet of the full size arrived too. */
  readonly isWide: boolean;
  /** Whether packets of the other node arrive here. */
  readonly isHeard: boolean;
}

interface Suspect {
  readonly path: Path;
  /** Consecutive rounds whose result differs from the path's state. */
  readonly changes: number;
  /** Consecutive rounds in which neither the small nor the large probe was answered. */
  readonly silences: number;
  readonly state: PathState;
  /**
   * Whether packets of the other node have arrived during the fault. A round that confirms `state` never resets it,
   * because nodes do not probe each other in every round.
   */
  readonly isHeard: boolean;
}

export type PathState = "whole" | "narrow" | "silent";

export function keyOf({ networkId, nodeId }: Pick<Path, "networkId" | "nodeId">): string {
  return `${networkId} ${nodeId}`;
}

/** Chooses the paths to probe, and evaluates them over several rounds: a single lost packet is not a fault. */
export class PathWatch {
  readonly #nodeId: string;
  /** Paths that are unhealthy, or were in the last round; least recently probed first. */
  readonly #suspects = new Map<string, Suspect>();

  constructor(nodeId: string) {
    this.#nodeId = nodeId;
  }

  /**
   * The paths to probe in a round. Two nodes choose each other in the same round, so that each can tell whether it
   * hears the other.
   */
  choose(overlays: readonly OverlayPaths[], round: number): readonly Path[] {
    // Nodes that have left an overlay, or that the managers consider down, are not faults.
    for (const [key, { path }] of this.#suspects)
      if (!isCurrent(path, overlays)) this.#suspects.delete(key);
    const chosen = new Map<string, Path>();
    for (const { path } of [...this.#suspects.values()].slice(0, SUSPECTS_PER_ROUND))
      chosen.set(keyOf(path), path);
    for (const nodeId of this.#neighbours(overlays, round)) {
      const shared = overlays.filter(({ peers }) => peers.has(nodeId));
      const path = pathTo(nodeId, shared[round % shared.length]);
      if (path) chosen.set(keyOf(path), path);
    }
    return [...chosen.values()];
  }

  /** Records the result of a round. Returns whether the path's state changed. */
  note(path: Path, { isAnswered, isWide, isHeard: isHeardNow }: PathAnswer): boolean {
    const key = keyOf(path);
    const before = this.#suspects.get(key);
    const state = before?.state ?? "whole";
    const now = !isAnswered ? "silent" : isWide ? "whole" : "narrow";
    this.#suspects.delete(key);
    const isHeard = isHeardNow || (before?.isHeard ?? false);
    const silences = isAnswered ? 0 : (before?.silences ?? 0) + 1;
    if (now === state) {
      if (state !== "whole")
        this.#suspects.set(key, { path, state, isHeard, changes: 0, silences });
      return false;
    }
    const changes = (before?.changes ?? 0) + 1;
    if ((isAnswered ? changes : silences) < ROUNDS) {
      const isKnown = before !== undefined || this.#suspects.size < SUSPECTS_MAX;
      if (isKnown) this.#suspects.set(key, { path, state, isHeard: isHeardNow, changes, silences });
      return false;
    }
    if (now !== "whole")
      this.#suspects.set(key, { path, state: now, isHeard, changes: 0, silences });
    return true;
  }

  in(state: Exclude<PathState, "whole">): readonly Path[] {
    return [...this.#suspects.values()]
      .filter((one) => one.state === state)
      .map(({ path }) => path);
  }

  /** Whether the path was silent in each of its last {@link ROUNDS} rounds. */
  isLongSilent(path: Path): boolean {
    return (this.#suspects.get(keyOf(path))?.silences ?? 0) >= ROUNDS;
  }

  /**
   * The unresponsive nodes, for the managers. One answer takes a node off the list, because the managers would take the
   * silence during its reboot for a fault as soon as it is ready again.
   */
  silentPeers(): readonly SilentPeer[] {
    const heard = new Map<string, boolean>();
    for (const { silences, path, isHeard } of this.#suspects.values())
      if (silences >= ROUNDS) heard.set(path.nodeId, (heard.get(path.nodeId) ?? false) || isHeard);
    return [...heard]
      .map(([nodeId, is]) => ({ nodeId, heard: is }))
      .toSorted((a, b) => (a.nodeId < b.nodeId ? -1 : 1))
      .slice(0, TOLD_MAX);
  }

  /** The nodes at certain distances on the ring of all nodes. The distances grow from round to round. */
  #neighbours(overlays: readonly OverlayPaths[], round: number): readonly string[] {
    const ids = new Set(overlays.flatMap(({ peers }) => [...peers.keys()]));
    const ring = [...ids.add(this.#nodeId)].toSorted();
    const others = ring.length - 1;
    if (others <= PEERS_PER_ROUND) return ring.filter((id) => id !== this.#nodeId);
    const at = ring.indexOf(this.#nodeId);
    const farthest = Math.ceil(others / 2);
    const steps = PEERS_PER_ROUND / 2;
    return Array.from({ length: steps }, (_, step) => 1 + ((round * steps + step) % farthest))
      .flatMap((distance) => [at + distance, at - distance + ring.length])
      .map((place) => ring[place % ring.length] ?? "");
  }
}

/** The path to a node over an overlay; undefined if the node is not on the overlay. */
export function pathTo(nodeId: string, overlay: OverlayPaths | undefined): Path | undefined {
  const peer = overlay?.peers.get(nodeId);
  if (!overlay || !peer) return undefined;
  const { peers: _, ...shared } = overlay;
  return { ...shared, nodeId, ...peer };
}

/** Whether both nodes are still on the path's overlay, and the other one has the same addresses. */
export function isCurrent(path: Path, overlays: readonly OverlayPaths[]): boolean {
  const now = overlays.find((one) => one.networkId === path.networkId)?.peers.get(path.nodeId);
  return now?.address === path.address && now.underlay === path.underlay;
}
