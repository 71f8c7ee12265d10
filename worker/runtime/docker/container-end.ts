import { text } from "node:stream/consumers";
import type Docker from "dockerode";
import type { ContainerInspectInfo } from "dockerode";
import type { Clock } from "../../../lib/clock.ts";
import { isRetryable, type SwarmError } from "../../../lib/errors.ts";
import { Interruption, type ContainerStatus } from "../../../proto/generated.ts";
import { interrupted } from "../interruption.ts";
import { isAlive, readStat, textOf } from "../proc.ts";
import { engineCall } from "./engine-client.ts";
import type { EngineEvent, EngineEvents } from "./engine-events.ts";
import type { EngineHealth } from "./engine-health.ts";
import { fatalSignals } from "./outside-stops.ts";

/** How long a task waits for an unavailable engine, unless its container is known to be running or stopped. */
export const ENGINE_WAIT_MS = 15_000;

/** Number of events that an engine retains since its start. */
const EVENTS_KEPT = 256;

/** The exit code that an engine assigns to a container whose exit it did not observe. */
const UNSEEN_EXIT = 255;

export interface ContainerEndModules {
  readonly docker: Docker;
  readonly clock: Clock;
  readonly events: Pick<EngineEvents, "connected" | "connections">;
  readonly health: Pick<EngineHealth, "trouble" | "awayMs" | "hasLiveRestore">;
}

/** The error of a task whose container stopped with the engine or the machine, or was stopped externally. */
export function stoppedByEngine(): SwarmError {
  return interrupted(Interruption.NODE, "the container was stopped by the Docker Engine");
}

/** Distinguishes a program's own exit from one caused by the engine, even while the engine is not responding. */
export class ContainerEnd {
  readonly #modules: ContainerEndModules;
  /** The container's main process. Without `startTime`, it cannot be seen from here. */
  #process: { readonly pid: number; readonly startTime: number | undefined } | undefined;
  /** The state when the container was last known not to have exited. */
  #seen: { readonly connection: number; readonly hasLiveRestore: boolean } | undefined;
  /** The container got its stop signal externally, and has not been seen to survive it. */
  isSignalled = false;

  /** `known` is what an earlier run of swarmd has seen of the container. */
  constructor(known: ContainerStatus | null, modules: ContainerEndModules) {
    this.#modules = modules;
    if (known) this.#noteProcess(known.pid, known.containerId);
  }

  /** Notes that the container has not ended: it runs, or is about to be started. */
  notEnded(found?: ContainerInspectInfo): void {
    const { events, health } = this.#modules;
    this.#seen = { connection: events.connections, hasLiveRestore: health.hasLiveRestore };
    if (found) this.#noteProcess(found.State.Pid, found.Id);
  }

  /** While the engine is unavailable: the error with which the task ends now, if any. */
  loss(): SwarmError | undefined {
    const { trouble, awayMs, hasLiveRestore } = this.#modules.health;
    const { pid, startTime } = this.#process ?? {};
    const isDown = trouble?.reason === "engine-down";
    if (pid !== undefined && startTime !== undefined) {
      if (isAlive(pid, startTime)) return undefined;
      // Only an engine that is down without live restore has taken the process with it. Otherwise the process exited by
      // itself, and the engine may still report how.
      if (isDown && !hasLiveRestore) return stoppedByEngine();
    } else if (pid !== undefined && !isDown) return undefined;
    if (awayMs < ENGINE_WAIT_MS) return undefined;
    const state = isDown ? "is down" : "hangs";
    return interrupted(Interruption.NODE, `the Docker Engine of the node ${state}`);
  }

  /** Whether the engine has caused the end of the container. A kill by a user counts as a failure, as in Docker. */
  async isByEngine(found: ContainerInspectInfo, signal: AbortSignal): Promise<boolean> {
    const { events, health } = this.#modules;
    const code = found.State.ExitCode;
    const seen = this.#seen;
    if (events.connected && seen?.connection === events.connections)
      return this.isSignalled && code === 0;
    const kept = await this.#keptEvents(signal);
    if (!kept) return false;
    const own = kept.filter(({ Actor }) => Actor?.ID === found.Id);
    const fatal = fatalSignals(found);
    const isKilled = own.some(
      ({ Action, Actor }) => Action === "kill" && fatal.has(Actor?.Attributes?.["signal"] ?? ""),
    );
    // A crashed engine kills its containers when it restarts.
    if (isKilled) return code === 0 || seen !== undefined;
    if (kept.length >= EVENTS_KEPT || own.some(({ Action }) => Action === "die")) return false;
    // The container exited before the engine started.
    return code === UNSEEN_EXIT || !(seen ?? health).hasLiveRestore;
  }

  /**
   * Whether an exit with 0 may be the answer to a signal: the container was sent one of any kind, perhaps while it
   * started, or it ended unwatched and the engine no longer knows how.
   */
  async mayBeAskedFor(found: ContainerInspectInfo, signal: AbortSignal): Promise<boolean> {
    const { events } = this.#modules;
    const isWatched = events.connected && this.#seen?.connection === events.connections;
    const kept = (await this.#keptEvents(signal)) ?? [];
    const actions = kept.flatMap(({ Actor, Action }) => (Actor?.ID === found.Id ? Action : []));
    return actions.includes("kill") || !(isWatched || actions.includes("die"));
  }

  #noteProcess(pid: number, containerId: string): void {
    if (pid === 0 || this.#process?.pid === pid) return;
    // The engine may be on another machine, or in another PID namespace.
    const isIts = containerId !== "" && textOf(`/proc/${pid}/cgroup`).includes(containerId);
    this.#process = { pid, startTime: isIts ? readStat(pid)?.startTime : undefined };
  }

  /** The events that the engine has retained; undefined if it does not return them. */
  async #keptEvents(signal: AbortSignal): Promise<readonly EngineEvent[] | undefined> {
    const { docker, clock } = this.#modules;
    const range = { since: 1, until: clock.now() / 1_000 };
    const read = async (): Promise<readonly EngineEvent[]> => {
      const lines = await text(await docker.getEvents(range));
      return lines.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line)]));
    };
    try {
      return await engineCall(read, signal);
    } catch (error) {
      if (signal.aborted || isRetryable(error)) throw error;
      return undefined;
    }
  }
}
