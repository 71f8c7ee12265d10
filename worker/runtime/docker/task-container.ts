import type { ContainerInspectInfo } from "dockerode";
import { sleep, type Cancel } from "../../../lib/clock.ts";
import { failedPrecondition, isSwarmError } from "../../../lib/errors.ts";
import { serverFilesAt } from "../../../model/data/database-servers.ts";
import { hasRestrictedPort } from "../../../model/restricted-ports.ts";
import { hasEnded } from "../../../model/task-state.ts";
import type { Task } from "../../../proto/generated.ts";
import { ADDRESSES_PERIOD_MS } from "../../network/port-addresses.ts";
import { PAUSE_WAIT_MS } from "../freezes.ts";
import type { BeforeStop, LogLine, LogRead, OnFacts, TaskExit, TaskFacts } from "../runtime.ts";
import type { TaskAccess } from "../task-access.ts";
import { containerName, containerSpec, graceSeconds, keyOf } from "./container-config.ts";
import { ContainerEnd, stoppedByEngine } from "./container-end.ts";
import { ContainerSetup, type ContainerContext } from "./container-setup.ts";
import { exitOf, unhealthyReason, ContainerView } from "./container-view.ts";
import type { DatabaseServer } from "./database-servers.ts";
import { disconnectedReason, type Endpoints } from "./disconnection.ts";
import { Attachment } from "./docker-attach.ts";
import type { DockerModules } from "./docker-modules.ts";
import { DockerTaskAccess } from "./docker-task-access.ts";
import { readEngineLog } from "./engine-log.ts";
import { Hooks } from "./hooks.ts";
import { boundPorts, outdatedBinding } from "./host-config.ts";
import { fatalSignals, watchOutsideStop } from "./outside-stops.ts";
import type { FileUser, WrittenFiles } from "./writable-files.ts";
import { restartsUnlessComplete } from "../../../model/completion.ts";

/** One container of a task, from its start to its removal. Its `task` has it as the only container. */
export class TaskContainer {
  readonly setup: ContainerSetup;
  readonly view: ContainerView;
  readonly end: ContainerEnd;
  readonly #task: Task;
  readonly #hooks: Hooks;
  readonly #modules: DockerModules;
  /** Undefined unless the container waits for a client. */
  readonly #attachment: Attachment | undefined;
  /** Undefined unless the container runs the server of a known database. */
  readonly #server: DatabaseServer | undefined;
  /** The process that the container was first seen with; 0 = none yet. */
  #pid: number;
  #stopping = false;
  /** The container is known to have ended or to be gone. */
  #ended = false;
  #isPaused: boolean;
  #isRemoved = false;
  /** The mounts of a container with writable secrets, when it was last inspected. */
  #mounts: FileUser["Mounts"] | undefined;
  /**
   * Whether its changed writable secrets were saved in their volumes after its end. Any later change to them is another
   * task's.
   */
  #isSettled: boolean;

  constructor(task: Task, context: ContainerContext, modules: DockerModules) {
    const known = task.status?.container ?? null;
    this.#isSettled = hasEnded(task);
    const membership = task.networks.length > 0 ? modules.membership : undefined;
    this.view = new ContainerView(task.id, containerName(task), { ...modules, membership });
    this.setup = new ContainerSetup(task, this.view, context, modules);
    this.end = new ContainerEnd(known, modules);
    this.#task = task;
    this.#hooks = new Hooks(task, this.view, modules);
    this.#modules = modules;
    if (containerSpec(task).awaitsAttach)
      this.#attachment = new Attachment(modules.docker.getContainer(containerName(task)));
    const [files, ...aliases] = serverFilesAt(task.spec, context.scope);
    this.#server = files && { task, files: [files, ...aliases], view: this.view };
    if (this.#server) modules.databaseServers.add(this.#server);
    this.#pid = known?.pid ?? 0;
    this.#isPaused = known?.paused ?? false;
  }

  get hasEnded(): boolean {
    return this.#ended;
  }

  /** Why a pre_stop hook has failed; empty if none has. */
  get stopFailure(): string {
    return this.#hooks.stopFailure;
  }

  /** Starts the container unless it has been started before, and runs its hooks. `before` precedes the start. */
  async launch(signal: AbortSignal, before?: () => Promise<void>): Promise<ContainerInspectInfo> {
    const { setup, view } = this;
    view.watch();
    // A container that was just created need not be inspected. Any other may have run before.
    if (setup.isFresh || (await view.inspect(signal)).State.Status === "created") {
      await setup.applyVolumeOptions(signal);
      using _ = await setup.imageVolumes.acquire(signal);
      setup.isFresh = false;
      await before?.();
      await this.run(signal);
    }
    const found = await this.#existing(signal);
    if (found.State.Running) this.end.notEnded(found);
    this.#pid ||= found.State.Pid;
    await this.#hooks.afterStart(found, signal);
    return found;
  }

  /** Starts the container, which does not run. */
  async run(signal: AbortSignal): Promise<void> {
    const { starts, clock, databaseServers } = this.#modules;
    this.setup.checkBinds();
    this.end.notEnded();
    this.#stopping = this.#ended = this.end.isSignalled = false;
    const run = async (): Promise<void> => {
      using _ = this.#server && (await databaseServers.acquire(this.#server, signal));
      await starts.run(() => this.setup.run(signal), signal);
    };
    await (this.#attachment?.thenStart(run, clock, signal) ?? run());
  }

  /** Returns when the container is healthy or has exited with 0; throws if it is unhealthy or has failed. */
  async untilHealthy(signal: AbortSignal): Promise<void> {
    await this.view.until(signal, async () => {
      const found = await this.#existing(signal);
      const exit = await this.#exitOf(found, signal);
      if (exit && exit.code !== 0) throw failedPrecondition(`task: non-zero exit (${exit.code})`);
      if (exit || found.State.Health?.Status === "healthy") return true;
      const unhealthy = unhealthyReason(found);
      if (!unhealthy) return null;
      await this.stop(signal);
      throw failedPrecondition(unhealthy);
    });
  }

  /** See `TaskController.wait`. */
  async wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    let earlier: Endpoints | undefined;
    let unwatch: Cancel | undefined;
    const ending = async (): Promise<TaskExit | null> => {
      const found = await this.#existing(signal);
      earlier ??= found.NetworkSettings.Networks ?? {};
      const exit = await this.#exitOf(found, signal);
      const unhealthy = unhealthyReason(found);
      this.#ended = exit !== null;
      if (exit) return unhealthy ? { ...exit, error: unhealthy } : exit;
      if (found.State.Paused !== this.#isPaused) await this.#reportPause(onFacts, signal);
      unwatch ??= this.#watchStop(found, beforeStop, signal);
      const error =
        disconnectedReason(this.#task, found, earlier) ||
        unhealthy ||
        this.#restartedReason(found) ||
        outdatedBinding(this.#task, found, this.#modules.interfaces);
      if (!error) return null;
      await beforeStop?.(error);
      await this.stop(signal);
      return { code: exitOf(await this.view.inspect(signal))?.code ?? 137, error };
    };
    const periodMs = hasRestrictedPort(this.#task.endpoint) ? ADDRESSES_PERIOD_MS : undefined;
    try {
      const exit = await this.view.until(signal, ending, periodMs);
      if (exit.code !== 0 || exit.error !== "") await this.keepOutput(signal);
      return exit;
    } finally {
      unwatch?.();
    }
  }

  /** Runs the pre_stop hooks if the container runs, each once. They have one grace period together. */
  async beforeStop(signal: AbortSignal, graceNs?: number): Promise<void> {
    if (graceNs !== 0) await this.#hooks.beforeStop(this.#graceSeconds(graceNs) * 1_000, signal);
  }

  async stop(signal: AbortSignal, graceNs?: number): Promise<void> {
    // Set before the first wait, so that the exit is not mistaken for a stop by the engine.
    this.#stopping = true;
    using _ = await this.#modules.pauses?.exclude(this.#task.id, signal);
    await this.beforeStop(signal, graceNs);
    const t = this.#graceSeconds(graceNs);
    const stop = (): Promise<void> => this.view.change((c) => c.stop({ t }), signal);
    try {
      await this.#modules.stops.run(this.#task.id, stop, signal);
    } catch (error) {
      // A container that is gone or does not run counts as stopped, so a stop can be repeated.
      // After any other error it may still run, and must not be marked as ended.
      if (!isSwarmError(error, "not-found", "failed-precondition")) throw error;
      if (error.code === "failed-precondition") await this.#deleteUnstarted(signal);
    }
    this.#ended = true;
  }

  /** Deletes the container and its files. That kills what still runs. */
  async remove(signal: AbortSignal): Promise<void> {
    this.#isRemoved = true;
    const { imageVolumes } = this.setup;
    // The engine deletes anonymous volumes with the container.
    if ((await imageVolumes.names(signal)).length > 0) {
      if (!this.#ended) await this.stop(signal, 0);
      await imageVolumes.handOn(signal);
    }
    const isUnsettled = this.hasWritableFiles && !this.#isSettled;
    const found = isUnsettled && (await this.view.look(signal));
    if (found && found.State.Status !== "created") this.#mounts = found.Mounts;
    await this.setup.delete(signal, await imageVolumes.haveUnadoptedFiles());
    // A task that ends by its removal, as on a node that leaves, may have changed a file as it stopped.
    if (isUnsettled) await this.#settleFiles(false, signal);
    await imageVolumes.removeUnused(signal);
    this.view.unwatch();
    if (this.#server) this.#modules.databaseServers.remove(this.#server);
    this.#modules.fileDir.remove(keyOf(this.#task));
    await this.#modules.lastOutput?.remove(keyOf(this.#task));
    if (this.hasWritableFiles)
      await this.#modules.writableFiles.release(this.#task, this.#modules.docker, signal);
  }

  get hasWritableFiles(): boolean {
    return containerSpec(this.#task).writableSecrets.length > 0;
  }

  /**
   * Saves the container's changed writable secrets in volumes, and says what has become of each
   * (`WritableFiles.settle`).
   */
  async writtenFiles(signal: AbortSignal): Promise<WrittenFiles> {
    const found = this.hasWritableFiles && (await this.view.look(signal));
    if (found) this.#mounts = found.Mounts;
    return this.#settleFiles(found ? found.State.Running : false, signal);
  }

  /**
   * `writtenFiles` for a container that has ended. It avoids asking the engine, which may have stopped with the
   * container.
   */
  lastWrittenFiles(signal: AbortSignal): Promise<WrittenFiles> {
    return this.#mounts ? this.#settleFiles(false, signal) : this.writtenFiles(signal);
  }

  async factsOf(found: ContainerInspectInfo, signal: AbortSignal): Promise<TaskFacts> {
    const isPaused = found.State.Paused && !this.#modules.pauses?.hides(found.Id);
    return {
      ...(isPaused && { isPaused }),
      containerId: found.Id,
      pid: found.State.Pid,
      exitCode: found.State.ExitCode,
      ports: boundPorts(this.#task, found),
      outdatedVolumes: await this.setup.volumes.outdated(signal),
    };
  }

  /** The container's log. With `restarts`, following goes on after each restart. */
  async *logs(
    read: LogRead,
    signal: AbortSignal,
    restarts: boolean = false,
  ): AsyncIterable<LogLine> {
    const { docker, lastOutput } = this.#modules;
    const mayStart = read.follow && read.endedAtMs === undefined;
    let found = mayStart
      ? await this.#started("", signal)
      : (this.view.cached ?? (await this.view.find(signal)));
    if (!found) return yield* lastOutput?.read(keyOf(this.#task), read) ?? [];
    for (let rest = read; found;) {
      let last = "";
      for await (const line of readEngineLog(
        docker,
        { id: found.Id, tty: found.Config.Tty },
        rest,
        signal,
      )) {
        last = line.timestamp;
        yield line;
      }
      found = mayStart && restarts && (await this.#started(found.State.StartedAt, signal));
      if (last !== "") rest = { ...read, tail: null, sinceMs: Date.parse(last) + 1 };
    }
  }

  taskAccess(): TaskAccess {
    return new DockerTaskAccess(containerName(this.#task), this.#modules, this.#attachment);
  }

  /** Saves the end of the log, in case the container is removed. */
  async keepOutput(signal: AbortSignal): Promise<void> {
    const container = { id: containerName(this.#task), tty: containerSpec(this.#task).tty };
    await this.#modules.lastOutput?.keep(keyOf(this.#task), container, signal);
  }

  async #settleFiles(Running: boolean, signal: AbortSignal): Promise<WrittenFiles> {
    const Mounts = this.#mounts;
    if (!Mounts) return { imageVolumes: [], changedFiles: [], setAsideFiles: [] };
    const container = { Mounts, State: { Running } };
    const written = await this.#modules.writableFiles.settle(this.#task, container, signal);
    this.#isSettled = !Running;
    return written;
  }

  /** A restart gives the container a new network namespace, and leaves its sidecars in the old one. */
  #restartedReason({ State: { Pid: pid } }: ContainerInspectInfo): string {
    this.#pid ||= pid;
    if (pid === this.#pid || !this.#task.spec?.sidecars.length) return "";
    return "the container was restarted outside the swarm, which disconnects its sidecars";
  }

  #graceSeconds(graceNs: number | undefined): number {
    return graceNs === undefined
      ? graceSeconds(containerSpec(this.#task))
      : Math.ceil(graceNs / 1e9);
  }

  /** Waits for a start other than the one at `lastStart`; the container may not exist yet. False if it is removed. */
  #started(lastStart: string, signal: AbortSignal): Promise<ContainerInspectInfo | false> {
    return this.view.until(signal, async () => {
      if (this.#isRemoved) return false;
      const found = await this.view.find(signal);
      return found?.State.Status === "created" || found?.State.StartedAt === lastStart
        ? null
        : found;
    });
  }

  /** Reports a lasting pause of the container, and the end of that pause. */
  async #reportPause(onFacts: OnFacts | undefined, signal: AbortSignal): Promise<void> {
    if (!this.#isPaused) await sleep(this.#modules.clock, PAUSE_WAIT_MS, signal);
    const found = await this.#existing(signal);
    if (!found.State.Running) return;
    await onFacts?.(await this.factsOf(found, signal));
    this.#isPaused = found.State.Paused;
  }

  /** The exit of the task's program; null while it runs. Throws an interruption if the engine has stopped it. */
  async #exitOf(found: ContainerInspectInfo, signal: AbortSignal): Promise<TaskExit | null> {
    const exit = exitOf(found);
    if (!exit) this.end.notEnded(found);
    else if (!this.#stopping && (await this.#wasStopped(found, signal))) throw stoppedByEngine();
    return exit;
  }

  /** Many servers exit with 0 on a signal. In doubt, it is better to run a one-shot again than to leave a server down. */
  async #wasStopped(found: ContainerInspectInfo, signal: AbortSignal): Promise<boolean> {
    if (await this.end.isByEngine(found, signal)) return true;
    const isFinal = found.State.ExitCode === 0 && restartsUnlessComplete(this.#task);
    return isFinal && this.end.mayBeAskedFor(found, signal);
  }

  /** Takes the task out of the load balancers as soon as its container is stopped externally. */
  #watchStop(
    found: ContainerInspectInfo,
    beforeStop: BeforeStop | undefined,
    signal: AbortSignal,
  ): Cancel {
    const container = {
      taskId: this.#task.id,
      id: found.Id,
      pid: found.State.Pid,
      fatal: fatalSignals(found),
      graceMs: graceSeconds(containerSpec(this.#task)) * 1_000,
      isRunning: () =>
        this.view.inspect(signal).then(
          ({ State }) => State.Running,
          () => false,
        ),
    };
    return watchOutsideStop(container, this.#modules, (reason) => {
      if (this.#stopping) return;
      this.end.isSignalled = reason !== "";
      beforeStop?.(reason).catch((error: unknown) => {
        // Nothing waits for the other nodes here, so it does not matter if that wait is cut short.
        if (signal.aborted || isSwarmError(error, "cancelled")) return;
        const fields = { err: error, task: this.#task.id };
        this.#modules.log.warn(fields, "a stopping task could not leave the load balancers");
      });
    });
  }

  /** The container. Throws `not-found` if it was removed. */
  async #existing(signal: AbortSignal): Promise<ContainerInspectInfo> {
    return (await this.view.look(signal)) ?? this.view.inspect(signal);
  }

  /** Deletes a container that was never started: a start requested by an earlier swarmd may still be pending. */
  async #deleteUnstarted(signal: AbortSignal): Promise<void> {
    const found = await this.view.find(signal);
    if (found?.State.Status === "created") await this.setup.delete(signal);
  }
}
