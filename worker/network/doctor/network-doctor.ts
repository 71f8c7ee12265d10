import { existsSync } from "node:fs";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep } from "../../../lib/clock.ts";
import { isSwarmError, messageOf } from "../../../lib/errors.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import {
  FindingLevel,
  type NetworkFinding,
  type NetworkReport,
  type SilentPeer,
} from "../../../proto/generated.ts";
import type { Observation } from "../../conditions/damper.ts";
import type { DataPlane, InspectionKind, OverlayPaths } from "../data-plane.ts";
import { diagnoseNetworks } from "./diagnose.ts";
import { LastingFaults } from "./lasting-faults.ts";
import { answering, MEASURED_MAX, measurePaths, WAIT_MS } from "./measure-paths.ts";
import { isCurrent, keyOf, pathTo, PathWatch, ROUNDS, type Path } from "./path-watch.ts";
import { PROBE_BYTES_MIN, PROBES_MAX, type SendProbes } from "./probe.ts";

const ROUND_MS = 10_000;
const ROUNDS_PER_EXAMINATION = 6;
const WAITING_MAX = 8;

export interface DoctorCounts {
  /** Faults at the last examination. */
  readonly findings: number;
  /** Paths to nodes that do not answer although the managers do not consider them down. */
  readonly silentPaths: number;
  /** Paths on which large packets are lost. */
  readonly narrowPaths: number;
}

export interface NetworkDoctorOptions {
  readonly nodeId: string;
  /** Time between two rounds of probes, milliseconds. @default 10 000 */
  readonly roundMs?: number;
}

export interface NetworkDoctorModules extends BaseModules {
  readonly plane: DataPlane;
  /** Called after each round of probes. @default nothing */
  readonly onRound?: () => Promise<void>;
  /** Called after each examination with the faults that have lasted. @default nothing */
  readonly onFaults?: (faults: readonly Observation[]) => void;
}

/** Checks the node's networks, periodically and on request. Between checks it probes a few other nodes in each round. */
export class NetworkDoctor {
  readonly #options: Required<NetworkDoctorOptions>;
  readonly #modules: NetworkDoctorModules;
  readonly #watch: PathWatch;
  readonly #send: SendProbes;
  readonly #queue = new SerialQueue({ what: "examinations of the networks", max: WAITING_MAX });
  #findings: readonly NetworkFinding[] = [];
  /** Causes that were logged last. */
  #told = "";
  readonly #lasting = new LastingFaults();
  #faults: readonly Observation[] = [];
  #hasFailed = false;
  /** The data plane's count of repairs at the last examination. */
  #repaired = 0;

  constructor(options: NetworkDoctorOptions, modules: NetworkDoctorModules) {
    this.#options = { roundMs: ROUND_MS, ...options };
    this.#modules = modules;
    this.#watch = new PathWatch(options.nodeId);
    this.#send = (...probes) => modules.plane.probe(...probes);
  }

  get counts(): DoctorCounts {
    return {
      findings: this.#findings.length,
      silentPaths: this.#watch.in("silent").length,
      narrowPaths: this.#watch.in("narrow").length,
    };
  }

  /** See {@link PathWatch.silentPeers}. */
  silentPeers(): readonly SilentPeer[] {
    return this.#watch.silentPeers();
  }

  /** The paths that have not answered for several rounds. */
  silentPaths(): readonly Path[] {
    return this.#watch.in("silent");
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    const { roundMs } = this.#options;
    for (let count = 1; ; count++) {
      // Rounds are aligned to the wall clock, so that two nodes probe each other in the same round.
      await sleep(clock, roundMs - (clock.now() % roundMs), signal);
      try {
        await this.#round(Math.floor(clock.now() / roundMs), signal);
        await this.#modules.onRound?.();
        if (count % ROUNDS_PER_EXAMINATION === 0 || this.#suspectsFault())
          await this.#examineQuietly(signal);
      } catch (error) {
        signal.throwIfAborted();
        if (!isSwarmError(error)) throw error;
        log.debug({ reason: messageOf(error) }, "the node's networks could not be examined");
        this.#hasFailed = true;
        const unknown = { reason: "network-unknown", detail: messageOf(error) } as const;
        this.#modules.onFaults?.([...this.#faults, unknown]);
      }
    }
  }

  /** Examines everything, and first repairs what the node can repair, if `isRepair`. */
  examine(isRepair: boolean, signal: AbortSignal): Promise<NetworkReport> {
    return this.#queue.run(() => this.#examine(isRepair ? "repair" : "look", signal));
  }

  /** Whether to check in every round. A program that changed Skep's rules may have changed the engine's too. */
  #suspectsFault(): boolean {
    const isChanged = this.#modules.plane.counts.repaired !== this.#repaired;
    return isChanged || this.#lasting.isSuspect || this.#hasFailed;
  }

  #note(findings: readonly NetworkFinding[]): void {
    const { plane, clock, onFaults } = this.#modules;
    this.#findings = findings.filter(({ level }) => level !== FindingLevel.MENDED);
    this.#faults = this.#lasting.take(this.#findings, clock.monotonic());
    this.#hasFailed = false;
    this.#repaired = plane.counts.repaired;
    onFaults?.(this.#faults);
  }

  async #examineQuietly(signal: AbortSignal): Promise<void> {
    const { plane } = this.#modules;
    if (plane.paths().length === 0 && !plane.lastingFailure?.()) {
      this.#note([]);
      return;
    }
    // If a fault is suspected, look without repairing: right after a repair everything looks healthy, even if another
    // program keeps undoing it.
    const kind = this.#suspectsFault() ? "look" : "routine";
    const { findings } = await this.#queue.run(() => this.#examine(kind, signal));
    const causes = findings.map(({ cause }) => cause).join("; ");
    if (causes !== this.#told && causes !== "")
      this.#modules.log.warn({ causes }, "this node's networks have faults");
    this.#told = causes;
  }

  async #examine(kind: InspectionKind, signal: AbortSignal): Promise<NetworkReport> {
    const { plane, clock } = this.#modules;
    const inspection = await plane.inspect(kind);
    signal.throwIfAborted();
    const probed = plane.paths();
    const mute = await this.#muteAddresses(probed, signal);
    const measured = await measurePaths(this.#selection(probed), this.#send, signal);
    // Probing takes seconds. Silence is no fault if either node has left the overlay meanwhile, and nothing is known
    // about an overlay that this node has joined since.
    const addresses = new Map(probed.map(({ networkId, address }) => [networkId, address]));
    const overlays = plane.paths().filter((one) => addresses.get(one.networkId) === one.address);
    const report = diagnoseNetworks({
      nowMs: clock.monotonic(),
      node: this.#options.nodeId,
      overlays,
      inspection,
      mute,
      measured: measured.filter(({ path }) => isCurrent(path, overlays)),
      isHeard: (address) => this.#isHeard(address),
      isLongSilent: (path) => this.#watch.isLongSilent(path),
      portTroubles: plane.portTroubles.list(),
      lastingFailure: plane.lastingFailure?.(),
      hasPrivateEngine: await plane.hasPrivateEngine?.(),
      hasFirewalld: existsSync("/usr/bin/firewall-cmd"),
    });
    this.#note(report.findings);
    return report;
  }

  /** Own addresses on which the node's name server does not answer. */
  async #muteAddresses(
    overlays: readonly OverlayPaths[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<string>> {
    const mute = new Set(overlays.map(({ address }) => address));
    for (let at = 0; at < overlays.length; at += PROBES_MAX) {
      const some = overlays.slice(at, at + PROBES_MAX);
      for (const { address } of await answering(some, () => PROBE_BYTES_MIN, this.#send, signal))
        mute.delete(address);
    }
    return mute;
  }

  /** The paths to measure: suspect ones first, then others at random. */
  #selection(overlays: readonly OverlayPaths[]): readonly Path[] {
    const { random } = this.#modules;
    const all = overlays.flatMap((overlay) =>
      [...overlay.peers.keys()].flatMap((nodeId) => pathTo(nodeId, overlay) ?? []),
    );
    if (all.length <= MEASURED_MAX) return all;
    const suspects = new Set([...this.#watch.in("silent"), ...this.#watch.in("narrow")].map(keyOf));
    const chosen = all.filter((path) => suspects.has(keyOf(path))).slice(0, MEASURED_MAX);
    const others = all.filter((path) => !suspects.has(keyOf(path)));
    while (chosen.length < MEASURED_MAX && others.length > 0)
      chosen.push(...others.splice(random.int(others.length), 1));
    return chosen;
  }

  /** Probes a few paths with a small and a large packet. */
  async #round(number: number, signal: AbortSignal): Promise<void> {
    const paths = this.#watch.choose(this.#modules.plane.paths(), number);
    const probes = paths.flatMap(({ address, mtu }) => [
      { address, bytes: PROBE_BYTES_MIN },
      { address, bytes: mtu },
    ]);
    const answers = await this.#send(probes, WAIT_MS, signal);
    for (const [at, path] of paths.entries()) {
      const [small, large] = answers.slice(2 * at, 2 * at + 2);
      const isWide = large !== undefined;
      const isAnswered = small !== undefined || isWide;
      const isHeard = this.#isHeard(path.address);
      const { nodeId, network } = path;
      if (this.#watch.note(path, { isAnswered, isWide, isHeard }))
        this.#modules.log.warn({ nodeId, network, isAnswered, isWide }, "a path has changed");
    }
  }

  /** Whether packets from that node arrived within the time that a path takes to count as silent. */
  #isHeard(address: string): boolean {
    const { plane, clock } = this.#modules;
    const at = plane.heardAt(address);
    return at > 0 && clock.monotonic() - at < (ROUNDS - 1) * this.#options.roundMs;
  }
}
