import { SwarmError, isRetryable, messageOf, onCode } from "../../../lib/errors.ts";
import { sleep } from "../../../lib/clock.ts";
import { Scope } from "../../../lib/scope.ts";
import { hasNetworks } from "../../../model/overlay.ts";
import { type Task, TaskState, type ExtraContainer } from "../../../proto/generated.ts";
import { EMPTY_VOLUME_PERIOD_MS, FILLED_VOLUME_PERIOD_MS } from "../mounts.ts";
import { interrupted, interruptionOf, saysNeverRan } from "../interruption.ts";
import type {
  BeforeStop,
  LogLine,
  LogRead,
  OnFacts,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskNetworking,
} from "../runtime.ts";
import type { TaskAccess } from "../task-access.ts";
import type { TemplateScope } from "../../../model/template.ts";
import { containerSpec } from "./container-config.ts";
import { containerListensOn } from "./container-ports.ts";
import { hasHealthCheck } from "./container-view.ts";
import type { ControllerContext, DockerModules } from "./docker-modules.ts";
import { ExtraRunner, type Report } from "./extra-runner.ts";
import { sidecarsToStopFirst } from "./stop-order.ts";
import { TaskContainer } from "./task-container.ts";
import type { WrittenFiles } from "./writable-files.ts";

/** How often the writable files of a running task are compared with their secrets. */
const FILES_PERIOD_MS = 5_000;

/** Runs one task on the local engine: its init steps, then its main container, then its sidecars. */
export class DockerController implements TaskController {
  readonly #task: Task;
  readonly #main: TaskContainer;
  readonly #steps: readonly ExtraRunner[];
  readonly #sidecars: readonly ExtraRunner[];
  readonly #extras: readonly ExtraRunner[];
  /** Undefined if the task is on none of the cluster's networks. */
  readonly #network: TaskNetworking | undefined;
  readonly #modules: DockerModules;
  /** Why the start has failed. Kept, because stopping the containers afterwards may take several attempts. */
  #failure: SwarmError | undefined;
  /** The main container has exited, and the task waits for its sidecars. */
  #isEnding = false;
  #removed = false;

  constructor(task: Task, scope: TemplateScope, given: ControllerContext, modules: DockerModules) {
    const context = { ...given, scope };
    const { preStart = [], sidecars = [] } = task.spec ?? {};
    this.#main = new TaskContainer(task, context, modules);
    const runner = (extra: ExtraContainer): ExtraRunner =>
      new ExtraRunner(task, extra, { ...context, main: this.#main.view }, modules);
    this.#steps = preStart.filter(({ perReplica }) => perReplica).map(runner);
    this.#sidecars = sidecars.map(runner);
    this.#extras = [...this.#steps, ...this.#sidecars];
    this.#task = task;
    this.#network = given.network;
    this.#modules = modules;
  }

  get createdId(): string | undefined {
    return this.#main.setup.createdId;
  }

  prepare(signal: AbortSignal): Promise<void> {
    return this.#guarded(async (inner) => {
      // Only pull the images of init steps and sidecars. Their containers are created when it is their turn, because
      // they refer to the main container.
      for (const { container, isEssential } of this.#extras)
        if (isEssential) await container.setup.pull(inner);
      await this.#main.setup.prepare(inner);
    }, signal);
  }

  start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    return this.#guarded(async (inner) => {
      try {
        if (!this.#failure) return await this.#start(inner, onFacts);
      } catch (error) {
        if (inner.aborted || isRetryable(error)) throw error;
        if (!saysNeverRan(error)) await this.#main.keepOutput(inner);
        if (this.#extras.length + containerSpec(this.#task).postStart.length === 0) throw error;
        // The new error omits the detail that the program never ran, because another container may have written to the
        // volumes.
        this.#failure = interrupted(interruptionOf(error), messageOf(error));
      }
      await this.#stop(inner);
      throw this.#failure;
    }, signal);
  }

  wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    return this.#guarded(async (inner) => {
      const report = this.#reporter(onFacts, inner);
      const wait = (until: AbortSignal): Promise<TaskExit> =>
        this.#main.wait(until, beforeStop, report);
      const exit = await this.#supervising(wait, report, inner).catch(async (error: unknown) => {
        if (!inner.aborted && !isRetryable(error)) await this.#endSidecars(report, inner);
        throw error;
      });
      await this.#endSidecars(report, inner);
      await this.#handOn(inner);
      return exit;
    }, signal);
  }

  shutdown(signal: AbortSignal, graceNs?: number): Promise<void> {
    return this.#guarded(async (inner) => {
      await this.#stop(inner, graceNs);
      await this.#handOn(inner);
    }, signal);
  }

  async remove(signal: AbortSignal, graceNs?: number): Promise<void> {
    if (this.#removed) return;
    await this.#modules.adoption.untilDone(signal);
    const all = [...this.#extras.map(({ container }) => container), this.#main];
    // Most tasks were shut down before, which saves another stop request.
    if (graceNs !== 0 && !all.every(({ hasEnded }) => hasEnded)) await this.#stop(signal, graceNs);
    for (const container of all) await container.remove(signal);
    const { id, networks, spec } = this.#task;
    if (networks.length > 0 || hasNetworks(spec)) await this.#modules.overlays.release(id, signal);
    this.#modules.pauses?.forget(id);
    this.#removed = true;
  }

  async facts(signal: AbortSignal): Promise<TaskFacts | null> {
    const found = await this.#main.view.look(signal);
    const hasRun = found && (found.State.Status !== "created" || found.State.ExitCode !== 0);
    // An init step writes to the volumes of the main container.
    const mayHaveWritten = hasRun || this.#steps.some(({ status }) => status);
    const written = mayHaveWritten ? await this.#writtenFiles(signal) : undefined;
    const { imageVolumes: ofFiles = [], changedFiles = [], setAsideFiles = [] } = written ?? {};
    const imageVolumes = mayHaveWritten ? [...(await this.#imageVolumes(signal)), ...ofFiles] : [];
    const volumes = imageVolumes.length > 0 && {
      imageVolumes,
      filledImageVolumes: await this.filledImageVolumes(),
    };
    const own = hasRun
      ? {
          ...(await this.#main.factsOf(found, signal)),
          ...volumes,
          ...(changedFiles.length > 0 && { changedFiles }),
          ...(setAsideFiles.length > 0 && { setAsideFiles }),
        }
      : null;
    const warning = this.#containers.find(({ stopFailure }) => stopFailure)?.stopFailure;
    const extras = this.#extras.flatMap(
      ({ status, isEssential, trouble }) =>
        (status && { ...status, err: isEssential ? "" : trouble }) ?? [],
    );
    if (extras.length === 0) return own && warning ? { ...own, warning } : own;
    const containerId =
      found?.Id ?? this.createdId ?? this.#task.status?.container?.containerId ?? "";
    const troubled = this.#sidecars.find(({ isEssential, trouble }) => isEssential && trouble);
    const exitCode = extras.at(-1)?.exitCode ?? 0;
    return {
      ...(own ?? { containerId, pid: 0, exitCode, ports: [], ...volumes }),
      extras,
      notReady: this.#isEnding ? "its main container has exited" : (troubled?.trouble ?? ""),
      ...(warning && { warning }),
    };
  }

  async filledImageVolumes(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { setup } of this.#containers) names.push(...(await setup.imageVolumes.filled()));
    return names;
  }

  async lastFileVolumes(signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    for (const one of this.#fileUsers)
      names.push(...(await one.lastWrittenFiles(signal)).imageVolumes);
    return names;
  }

  wasFrozenSince(sinceMs: number): boolean {
    return this.#modules.pauses?.wasFrozenSince(this.#task.id, sinceMs) ?? false;
  }

  logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine> {
    if (read.container) return this.#extra(read.container).logs(read, signal);
    // After a failed init step, the main container has no log that could be missing.
    const isUnstarted = this.#steps.some(({ status }) => status?.state !== TaskState.COMPLETE);
    return this.#main.logs(isUnstarted ? { ...read, endedAtMs: undefined } : read, signal);
  }

  taskAccess(container: string = ""): TaskAccess {
    return (container === "" ? this.#main : this.#extra(container).container).taskAccess();
  }

  /** An init step may change a file too. */
  get #fileUsers(): readonly TaskContainer[] {
    return [this.#main, ...this.#extras.map(({ container }) => container)];
  }

  get #containers(): readonly TaskContainer[] {
    return [this.#main, ...this.#sidecars.map(({ container }) => container)];
  }

  async #imageVolumes(signal: AbortSignal): Promise<readonly string[]> {
    const names: string[] = [];
    for (const { setup } of this.#containers)
      names.push(...(await setup.imageVolumes.names(signal)));
    return names;
  }

  /**
   * Moves the files of the stopped containers' anonymous volumes into the named volumes that the replica's next task
   * mounts. Runs before the task's end is reported, because a move of the replica's data waits for that report. A
   * failure is left to the next task, which tries again and reports it.
   */
  async #handOn(signal: AbortSignal): Promise<void> {
    for (const { setup } of this.#containers)
      await setup.imageVolumes.handOn(signal).catch(onCode(undefined, "failed-precondition"));
  }

  #extra(name: string): ExtraRunner {
    const found = this.#extras.find((extra) => extra.name === name);
    if (found) return found;
    throw new SwarmError("not-found", `task ${this.#task.id} has no container ${name}`);
  }

  /** Runs a step. It fails with an interruption if the engine is unavailable and the main container is not running. */
  #guarded<T>(step: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const { health, adoption } = this.#modules;
    const work = async (inner: AbortSignal): Promise<T> => {
      await adoption.untilDone(inner);
      return step(inner);
    };
    return health.guard(() => this.#main.end.loss(), work, signal);
  }

  #reporter(onFacts: OnFacts | undefined, signal: AbortSignal): Report {
    return async () => {
      const facts = await this.facts(signal);
      if (facts) await onFacts?.(facts);
    };
  }

  async #start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    // A pause would fail its hooks, and end the start period of its health check.
    using _ = await this.#modules.pauses?.exclude(this.#task.id, signal);
    const report = this.#reporter(onFacts, signal);
    const found = await this.#main.launch(signal, async () => {
      for (const step of this.#steps) await step.complete(report, signal);
    });
    // Essential sidecars start before the main container's health check, which may need them. `supervise` starts the
    // others.
    for (const sidecar of this.#sidecars)
      if (sidecar.isEssential) await sidecar.start(report, signal);
    if (hasHealthCheck(found)) {
      await report();
      await this.#supervising((inner) => this.#main.untilHealthy(inner), report, signal);
    }
    await this.#network?.untilListening?.((ports) => containerListensOn(found, ports), signal);
  }

  async #writtenFiles(signal: AbortSignal): Promise<WrittenFiles> {
    const all: WrittenFiles[] = [];
    for (const one of this.#fileUsers) all.push(await one.writtenFiles(signal));
    const joined = (key: keyof WrittenFiles): readonly string[] =>
      [...new Set(all.flatMap((one) => one[key]))].toSorted();
    return {
      imageVolumes: joined("imageVolumes"),
      changedFiles: joined("changedFiles"),
      setAsideFiles: joined("setAsideFiles"),
    };
  }

  /** Nothing announces a write to a file. */
  async #watchFiles(report: Report, signal: AbortSignal): Promise<void> {
    let reported: string | undefined;
    for (;;) {
      await sleep(this.#modules.clock, FILES_PERIOD_MS, signal);
      try {
        const changed = JSON.stringify(await this.#writtenFiles(signal));
        if (changed !== reported) await report();
        reported = changed;
      } catch (error) {
        signal.throwIfAborted();
        const fields = { err: error, task: this.#task.id };
        this.#modules.log.warn(fields, "the writable files of a task could not be compared");
      }
    }
  }

  /**
   * Reports which image volumes (the named volumes in place of anonymous ones) have files. The first report also
   * corrects the status of an adopted task, which may lack these volumes.
   */
  async #watchVolumes(report: Report, signal: AbortSignal): Promise<void> {
    let reported: string | undefined;
    for (;;) {
      let periodMs = EMPTY_VOLUME_PERIOD_MS;
      try {
        const names = await this.#imageVolumes(signal);
        const filled = await this.filledImageVolumes();
        if (filled.join() !== reported) await report();
        reported = filled.join();
        if (filled.length === names.length) periodMs = FILLED_VOLUME_PERIOD_MS;
      } catch (error) {
        signal.throwIfAborted();
        const fields = { err: error, task: this.#task.id };
        this.#modules.log.debug(fields, "the image volumes of a task could not be reported");
        periodMs = FILES_PERIOD_MS;
      }
      await sleep(this.#modules.clock, periodMs, signal);
    }
  }

  /** Keeps the sidecars running during `work`, and reports the files that are changed and the volumes that are filled. */
  async #supervising<T>(
    work: (signal: AbortSignal) => Promise<T>,
    report: Report,
    signal: AbortSignal,
  ): Promise<T> {
    const hasFiles = this.#containers.some(({ hasWritableFiles }) => hasWritableFiles);
    const hasVolumes = (await this.#imageVolumes(signal)).length > 0;
    if (this.#sidecars.length === 0 && !hasFiles && !hasVolumes) return work(signal);
    const scope = new Scope(signal);
    if (hasVolumes) scope.run((inner) => this.#watchVolumes(report, inner));
    if (hasFiles) scope.run((inner) => this.#watchFiles(report, inner));
    for (const sidecar of this.#sidecars) scope.run((inner) => sidecar.supervise(report, inner));
    try {
      return await work(scope.signal);
    } finally {
      await scope.close();
    }
  }

  /** The task ends only when its sidecars have: they may write to volumes that its successor mounts. */
  async #endSidecars(report: Report, signal: AbortSignal): Promise<void> {
    this.#isEnding = true;
    for (const sidecar of this.#sidecars.toReversed()) {
      await report();
      await sidecar.stop(signal);
    }
  }

  /** Each container has its own grace period, so that a sidecar that ignores its signal gets no database killed. */
  async #stop(signal: AbortSignal, graceNs?: number): Promise<void> {
    using _ = await this.#modules.pauses?.exclude(this.#task.id, signal);
    // The order is decided first, because it depends on sockets that the containers close as they stop.
    // Without a grace period, everything is killed, and the main container goes last.
    const last = graceNs === 0 ? [] : await this.#sidecarsToStopLast(signal);
    // The main container's hooks may need all sidecars.
    await this.#main.beforeStop(signal, graceNs);
    for (const extra of this.#extras.filter((one) => !last.includes(one)).toReversed())
      await extra.stop(signal, graceNs === 0 ? 0 : undefined);
    for (const step of this.#steps) await step.releaseVolumes(signal);
    // The remaining sidecars serve the main container until it has stopped.
    await this.#main.stop(signal, graceNs);
    for (const sidecar of last.toReversed()) await sidecar.stop(signal);
  }

  async #sidecarsToStopLast(signal: AbortSignal): Promise<readonly ExtraRunner[]> {
    const { view } = this.#main;
    if (this.#sidecars.length === 0 || !(await view.find(signal))?.State.Running) return [];
    const views = [view, ...this.#sidecars.map(({ container }) => container.view)];
    const first = await sidecarsToStopFirst(this.#task, views, this.#modules.fileDir, signal);
    return this.#sidecars.filter(({ name }) => !first.includes(name));
  }
}
