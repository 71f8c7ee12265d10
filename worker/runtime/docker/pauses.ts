/**
 * Pauses the containers of tasks for backups, and always resumes them.
 *
 * 1. The running containers are noted on disk. One that a user has paused is not noted, and so is never resumed.
 * 2. A watchdog process is started, which resumes them if swarmd dies or hangs.
 * 3. They are paused.
 * 4. Whatever ends the pause, they are resumed, and then the note is removed. The next swarmd does that for notes that are left.
 */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import type Docker from "dockerode";
import type { ContainerInfo } from "dockerode";
import { abortable, cancelled, linked, onAbort } from "../../../lib/abort.ts";
import type { BaseModules } from "../../../lib/base-modules.ts";
import { sleep, type Cancel } from "../../../lib/clock.ts";
import { Condition } from "../../../lib/condition.ts";
import { deadline } from "../../../lib/deadline.ts";
import { CONTAINER_LABEL } from "../../../contract/api/extra-containers.ts";
import { TASK_ID_LABEL } from "../../../contract/api/labels.ts";
import { replaceFile } from "../../../lib/durable-file.ts";
import { failedPrecondition, isSwarmError, SwarmError } from "../../../lib/errors.ts";
import type { Scope } from "../../../lib/scope.ts";
import { NS_PER_MS } from "../../../lib/units.ts";
import type { FreezeWork } from "../../../proto/generated.ts";
import { notesIn, type Pause } from "../freezes.ts";
import { engineCall } from "./engine-client.ts";
import type { EngineEvents } from "./engine-events.ts";

const RETRY_MS = 1_000;
/** How long a swarmd that stops waits for the engine. After that, the watchdog takes over. */
const CLOSE_MS_MAX = 3_000;

export interface PausesModules extends Pick<BaseModules, "clock" | "log"> {
  readonly docker: Docker;
  readonly events: Pick<EngineEvents, "subscribe">;
  /** Starts the watchdog for a note. */
  readonly watchdog: (note: string, limitMs: number) => Promise<Cancel>;
}

interface Note {
  readonly taskIds: readonly string[];
  readonly containerIds: readonly string[];
}

/** A pause, from before its note is written until its containers run again. */
interface Held {
  readonly path: string;
  note: Note;
  /** The containers whose pause is not reported to the managers. */
  readonly hiddenIds: readonly string[];
  readonly abort: (reason: SwarmError) => void;
  /** The request that pauses each container. The engine may carry it out late, so it is never aborted. */
  readonly requests: Map<string, Promise<unknown>>;
  endWatchdog?: Cancel;
}

const taskOf = ({ Labels }: ContainerInfo): string => Labels[TASK_ID_LABEL] ?? "";
const idsOf = (containers: readonly ContainerInfo[]): readonly string[] =>
  containers.map(({ Id }) => Id).toSorted();

function broken(cause: string): SwarmError {
  const text = `the pause has ended before the volumes were read, because ${cause}: try again`;
  return new SwarmError("aborted", text);
}

export class Pauses {
  readonly #dir: string;
  readonly #modules: PausesModules;
  readonly #scope: Scope;
  readonly #held = new Set<Held>();
  readonly #resumed = new Condition();
  /** By task: the monotonic time at which its last pause ended. */
  readonly #resumedAtMs = new Map<string, number>();
  readonly #exclusions = new Set<{ readonly taskId: string }>();

  /** Begins to resume what the notes in `dir` name. */
  constructor(dir: string, modules: PausesModules, scope: Scope) {
    this.#dir = dir;
    this.#modules = modules;
    this.#scope = scope;
    for (const [path, note] of notesIn<Note>(dir)) {
      const held = { path, note, hiddenIds: [], abort: () => {}, requests: new Map() };
      this.#held.add(held);
      scope.run((signal) => this.#resume(held, signal));
    }
  }

  /** Pauses the tasks of `work` until `signal` aborts. Throws if one of them is starting or stopping. */
  async pause(work: FreezeWork, signal: AbortSignal): Promise<Pause> {
    const found = await this.#containersOf(work, signal);
    const taskIds = [...new Set(found.map(taskOf))];
    if ([...this.#exclusions].some(({ taskId }) => taskIds.includes(taskId))) {
      const text = "the task cannot be paused while one of its containers starts or stops";
      throw failedPrecondition(`${text}: try again when it runs`);
    }
    const running = found.filter(({ State }) => State === "running");
    const link = linked(signal);
    const held: Held = {
      path: join(this.#dir, `${work.id}.json`),
      note: { taskIds, containerIds: idsOf(running) },
      // Only the main container's pause is reported, and not even that if the task is to keep its traffic. A paused
      // sidecar would count as one that has failed.
      hiddenIds: idsOf(
        running.filter(({ Labels }) => work.keepsTraffic || Labels[CONTAINER_LABEL]),
      ),
      abort: (reason) => link.abort(reason),
      requests: new Map(),
    };
    this.#held.add(held);
    const releases = taskIds.map((taskId) =>
      this.#modules.events.subscribe(taskId, (action) => {
        if (action === "unpause" || action === "die")
          link.abort(broken("a container was resumed or has exited"));
      }),
    );
    const noted = this.#note(held, work.limitNs / NS_PER_MS);
    onAbort(link.signal, () =>
      this.#scope.run(async (inner) => {
        link[Symbol.dispose]();
        for (const release of releases) release();
        await noted.catch(() => {});
        await this.#resume(held, inner);
      }),
    );
    const end = async (until: AbortSignal): Promise<void> => {
      link.abort();
      while (this.#held.has(held)) await this.#resumed.wait(until);
    };
    const verify = async (): Promise<void> => {
      const now = await this.#containersOf(work, link.signal);
      const isSame = isDeepStrictEqual(idsOf(now), idsOf(found));
      if (!isSame || now.some(({ State }) => State !== "paused"))
        link.abort(broken("a container was resumed, has started or has exited"));
      link.signal.throwIfAborted();
    };
    try {
      await noted;
      link.signal.throwIfAborted();
      for (const id of held.note.containerIds) held.requests.set(id, this.#pauseOne(held, id));
      await abortable(Promise.all(held.requests.values()), link.signal);
    } catch (error) {
      link.abort(error);
      throw error;
    }
    return { signal: link.signal, verify, end };
  }

  /** Ends the task's pause, and refuses new ones until the result is disposed. A paused task cannot handle signals or run hooks. */
  async exclude(taskId: string, signal: AbortSignal): Promise<Disposable> {
    for (let held; (held = this.#heldOf(taskId)); await this.#resumed.wait(signal))
      held.abort(broken("the task had to stop"));
    const exclusion = { taskId };
    this.#exclusions.add(exclusion);
    return { [Symbol.dispose]: () => void this.#exclusions.delete(exclusion) };
  }

  async untilResumed(taskId: string, signal: AbortSignal): Promise<void> {
    while (this.#heldOf(taskId)) await this.#resumed.wait(signal);
  }

  /** See `TaskController.wasFrozenSince`. */
  wasFrozenSince(taskId: string, sinceMs: number): boolean {
    const resumedAtMs = this.#resumedAtMs.get(taskId) ?? -Infinity;
    return this.#heldOf(taskId) !== undefined || resumedAtMs >= sinceMs;
  }

  /** Whether the container is to be reported as running, although it may be paused. */
  hides(containerId: string): boolean {
    return [...this.#held].some(({ hiddenIds }) => hiddenIds.includes(containerId));
  }

  /** Drops what is known of a task that was removed. */
  forget(taskId: string): void {
    this.#resumedAtMs.delete(taskId);
  }

  async close(): Promise<void> {
    using limit = deadline(this.#modules.clock, CLOSE_MS_MAX, this.#scope.signal);
    for (const held of this.#held) held.abort(cancelled("swarmd stops"));
    while (this.#held.size > 0 && !limit.signal.aborted)
      await this.#resumed.wait(limit.signal).catch(() => {});
  }

  #heldOf(taskId: string): Held | undefined {
    return [...this.#held].find(({ note }) => note.taskIds.includes(taskId));
  }

  /** The running and paused containers of those tasks of the services that mount one of the volumes. */
  async #containersOf(work: FreezeWork, signal: AbortSignal): Promise<readonly ContainerInfo[]> {
    const all: ContainerInfo[] = [];
    for (const id of [work.serviceId, ...work.otherServiceIds]) {
      const filters = { label: [`com.docker.swarm.service.id=${id}`] };
      const list = () => this.#modules.docker.listContainers({ filters });
      all.push(...(await engineCall(list, signal)));
    }
    const users = all.filter(({ Mounts }) =>
      Mounts.some(({ Name = "" }) => work.volumes.includes(Name)),
    );
    return all.filter((one) => users.some((user) => taskOf(user) === taskOf(one)));
  }

  async #note(held: Held, limitMs: number): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    await replaceFile(held.path, JSON.stringify(held.note));
    held.endWatchdog = await this.#modules.watchdog(held.path, limitMs);
  }

  async #pauseOne(held: Held, id: string): Promise<void> {
    try {
      await engineCall(() => this.#modules.docker.getContainer(id).pause(), this.#scope.signal);
    } catch (error) {
      // A conflict: a user has paused it since it was listed, or it has exited.
      if (isSwarmError(error, "exists")) {
        const containerIds = held.note.containerIds.filter((one) => one !== id);
        held.note = { ...held.note, containerIds };
      }
      throw error;
    }
  }

  async #resume(held: Held, signal: AbortSignal): Promise<void> {
    const { clock, log } = this.#modules;
    await Promise.all(held.note.containerIds.map((id) => this.#resumeOne(held, id, signal)));
    held.endWatchdog?.();
    await rm(held.path, { force: true }).catch((error: unknown) =>
      log.warn({ err: error }, "the note of a pause could not be removed"),
    );
    for (const taskId of held.note.taskIds) this.#resumedAtMs.set(taskId, clock.monotonic());
    this.#held.delete(held);
    this.#resumed.notifyAll();
  }

  async #resumeOne(held: Held, id: string, signal: AbortSignal): Promise<void> {
    const { docker, clock, log } = this.#modules;
    const container = docker.getContainer(id);
    await held.requests.get(id)?.catch(() => {});
    for (let attempt = 1; held.note.containerIds.includes(id); attempt++)
      try {
        const { State } = await engineCall(() => container.inspect(), signal);
        if (State.Paused) await engineCall(() => container.unpause(), signal);
        return;
      } catch (error) {
        if (isSwarmError(error, "not-found")) return;
        signal.throwIfAborted();
        if (attempt === 1)
          log.warn(
            { containerId: id, err: error },
            "a container is not resumed yet after a backup",
          );
        await sleep(clock, RETRY_MS, signal);
      }
  }
}
