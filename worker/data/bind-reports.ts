import { isDeepStrictEqual } from "node:util";
import { abortable } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { deadline } from "../../lib/deadline.ts";
import { BindSourceState, type BindReport, type BindSource } from "../../proto/generated.ts";
import type { HostPaths } from "./host-paths.ts";

/** How long a report waits for the file systems. After that, it uses the previous results. */
const INSPECT_WAIT_MS = 1_000;

type Lane = "local" | "network";

/**
 * Reports, in the node's description, what this node has at the source paths of bind mounts. The leader names the
 * paths.
 */
export class BindReports {
  readonly #paths: HostPaths;
  readonly #clock: Clock;
  readonly #known = new Map<string, BindSource>();
  readonly #listeners = new Set<() => void>();
  /**
   * The running inspections, one for local and one for network paths. A call to a dead file server blocks one of Node's
   * four I/O threads, so each inspection makes one call at a time, and local paths never wait for such a server.
   */
  readonly #passes = new Map<Lane, Promise<void>>();
  #asked: readonly string[] = [];

  constructor(paths: HostPaths, clock: Clock) {
    this.#paths = paths;
    this.#clock = clock;
  }

  ask(paths: readonly string[]): void {
    if (isDeepStrictEqual(paths, this.#asked)) return;
    this.#asked = paths;
    const asked = new Set(paths);
    for (const path of this.#known.keys()) if (!asked.has(path)) this.#known.delete(path);
    for (const listener of this.#listeners) listener();
  }

  /** Whether `report` is about the paths that were asked for last. */
  isAnswered(report: BindReport | null): boolean {
    return isDeepStrictEqual(
      report?.sources.map(({ path }) => path),
      this.#asked,
    );
  }

  /** Calls `listener` when the leader asks about other paths. Returns a function that unsubscribes. */
  onNews(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Looks at all paths again. */
  async report(signal: AbortSignal): Promise<BindReport> {
    const asked = this.#asked;
    if (asked.length === 0) return { sources: [] };
    const isNetwork = this.#paths.networkTest();
    const passes = [
      this.#pass(
        "local",
        asked.filter((path) => !isNetwork(path)),
      ),
      this.#pass("network", asked.filter(isNetwork)),
    ];
    using limit = deadline(this.#clock, INSPECT_WAIT_MS, signal);
    await abortable(Promise.all(passes), limit.signal).catch(() => signal.throwIfAborted());
    // A network share that is slow to answer is at least mounted, so assume that its paths have files.
    const assumed = (path: string): BindSource | undefined =>
      isNetwork(path) ? { path, state: BindSourceState.FILLED, isNetwork: true } : undefined;
    return { sources: asked.flatMap((path) => this.#known.get(path) ?? assumed(path) ?? []) };
  }

  #pass(lane: Lane, paths: readonly string[]): Promise<void> {
    const pass =
      this.#passes.get(lane) ?? this.#inspect(paths).finally(() => this.#passes.delete(lane));
    this.#passes.set(lane, pass);
    return pass;
  }

  async #inspect(paths: readonly string[]): Promise<void> {
    for (const path of paths) this.#known.set(path, { path, ...(await this.#paths.inspect(path)) });
  }
}
