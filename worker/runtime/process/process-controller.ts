import { NS_PER_MS } from "../../../lib/units.ts";
import { abortable, linked } from "../../../lib/abort.ts";
import { sleep, type Clock } from "../../../lib/clock.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import type { Limit } from "../../../lib/limit.ts";
import { Interruption, PublishMode, type Task } from "../../../proto/generated.ts";
import { EMPTY_VOLUME_PERIOD_MS, FILLED_VOLUME_PERIOD_MS } from "../mounts.ts";
import type { NetworkDialer } from "../network-dialer.ts";
import { COMMAND_MARK, hasStartedCommand, programOf, TASK_MARK, WORKER_MARK } from "../proc.ts";
import { PAUSE_WAIT_MS } from "../freezes.ts";
import { NO_NETWORK } from "../runtime.ts";
import type {
  BeforeStop,
  LogLine,
  LogRead,
  OnFacts,
  TaskController,
  TaskExit,
  TaskFacts,
  TaskFiles,
  TaskNetwork,
  TaskNetworking,
} from "../runtime.ts";
import type { ExecRequest, TaskAccess } from "../task-access.ts";
import type { TemplateScope } from "../../../model/template.ts";
import type { CoverWatch } from "./cover-watch.ts";
import { toHealthCheck, watchHealth, type Health, type HealthOutcome } from "./health.ts";
import type { Isolation, IsolationRequest } from "./isolation.ts";
import { KeptMounts, type KeptMountsModules } from "./kept-mounts.ts";
import { taskFor } from "./process-exec.ts";
import type { ProcessPauses } from "./process-pauses.ts";
import { planStop, processSpec } from "./process-plan.ts";
import type { ProcessEnd } from "./process-record.ts";
import type { ProcessTable } from "./process-table.ts";
import { ProcessTaskAccess } from "./process-task-access.ts";
import { readLog } from "./read-log.ts";
import type { CommandLine } from "./sandbox.ts";
import type { TaskLogs } from "./task-logs.ts";
import { ownPorts, refuseRestrictedPorts, withPorts, type TaskPorts } from "./task-ports.ts";
import { wantedVolumes, type WantedVolume } from "../volume-options.ts";
import { restartsUnlessComplete } from "../../../model/completion.ts";
import { interrupted } from "../interruption.ts";

/** How long to wait for a killed group to end before the step is tried again. */
const KILL_WAIT_MS = 10_000;

const unhealthy = ({ detail }: HealthOutcome): string => `unhealthy process: ${detail}`;
const OUT_OF_MEMORY = "out of memory";

/** How long a stop waits for a program that is just starting, and how often it checks. */
const COMMAND_START_MAX_MS = 500;
const COMMAND_POLL_MS = 5;

export interface ProcessModules extends KeptMountsModules {
  readonly clock: Clock;
  readonly table: ProcessTable;
  readonly logs: TaskLogs;
  readonly isolation: Isolation;
  readonly starts: Limit;
  /** Value of the environment variable (a "mark") that identifies this worker's processes. */
  readonly worker: string;
  readonly dialer: NetworkDialer;
  readonly ports: TaskPorts;
  readonly covers: CoverWatch;
  readonly pauses: ProcessPauses;
}

export interface ControlledTask {
  readonly task: Task;
  readonly scope: TemplateScope;
  readonly files: TaskFiles;
  /** Null if the task is on none of the cluster's networks. */
  readonly networking: TaskNetworking | null;
}

/** Runs one task as a process, under a small shell that records its exit status. */
export class ProcessController implements TaskController {
  #task: Task;
  readonly #kept: KeptMounts;
  readonly #scope: TemplateScope;
  readonly #files: TaskFiles;
  readonly #networking: TaskNetworking | null;
  readonly #modules: ProcessModules;
  /** The process ended while swarmd was down, perhaps on the signal of a shutdown. */
  readonly #hasEndedUnwatched: boolean;
  /** An earlier swarmd may have reported a pause, but not its end. */
  #isReportedPaused: boolean;

  constructor({ task, scope, files, networking }: ControlledTask, modules: ProcessModules) {
    this.#kept = new KeptMounts(task, scope, modules);
    this.#task = this.#kept.task;
    this.#scope = scope;
    this.#files = files;
    this.#networking = networking;
    this.#modules = modules;
    this.#hasEndedUnwatched = modules.table.has(task.id) && modules.table.pid(task.id) === null;
    this.#isReportedPaused = task.status?.container?.paused ?? false;
    const volumes = (): readonly string[] => [
      ...new Set([...this.#volumes().map(({ name }) => name), ...this.#kept.names]),
    ];
    modules.pauses.register(task.id, { serviceId: task.serviceId, volumes });
  }

  async prepare(signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if (this.#modules.table.has(this.#task.id)) return;
    planStop(processSpec(this.#task));
    const network = await this.#join(signal);
    try {
      await this.#modules.isolation.prepare(this.#request(network));
    } catch (error) {
      await this.#leave();
      throw error;
    }
  }

  async start(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    const { table, starts, ports, covers } = this.#modules;
    const { id } = this.#task;
    const network = table.has(id) ? NO_NETWORK : await this.#join(signal);
    using link = linked(signal);
    let reports: Promise<void> | undefined;
    try {
      if (!table.has(id)) await starts.run(() => this.#launch(network, signal), signal);
      covers.add(id);
      reports = this.#reportVolumes(onFacts, link.signal).catch((error) => link.abort(error));
      await this.#healthyStart(signal, onFacts);
      await this.#networking?.untilListening?.(
        (targets) => Promise.resolve(ports.listensOn(id, table.pid(id), targets)),
        signal,
      );
      await ports.settle(id, () => table.pid(id), signal);
    } finally {
      link.abort();
      await reports;
      if (table.pid(id) === null) {
        await this.#kept.handOn(signal);
        await this.#leave();
      }
    }
  }

  async wait(signal: AbortSignal, beforeStop?: BeforeStop, onFacts?: OnFacts): Promise<TaskExit> {
    using link = linked(signal);
    const reports = [
      this.#reportPauses(onFacts, link.signal),
      this.#reportVolumes(onFacts, link.signal),
    ].map((one) => one.catch((error) => link.abort(error)));
    try {
      return await this.#untilEnded(link.signal, beforeStop);
    } finally {
      link.abort();
      await Promise.all(reports);
    }
  }

  filledImageVolumes(): Promise<readonly string[]> {
    return this.#modules.table.has(this.#task.id) ? this.#kept.filled() : Promise.resolve([]);
  }

  wasFrozenSince(sinceMs: number): boolean {
    return this.#modules.pauses.wasFrozenSince(this.#task.id, sinceMs);
  }

  /** Reports each lasting pause and its end, until `signal` aborts. */
  async #reportPauses(onFacts: OnFacts | undefined, signal: AbortSignal): Promise<void> {
    const { pauses, clock } = this.#modules;
    const { id } = this.#task;
    for (;;) {
      while (pauses.isWithdrawn(id) === this.#isReportedPaused) await pauses.changed.wait(signal);
      if (!this.#isReportedPaused) await sleep(clock, PAUSE_WAIT_MS, signal);
      this.#isReportedPaused = pauses.isWithdrawn(id);
      const facts = await this.facts();
      if (facts?.pid) await onFacts?.(facts);
    }
  }

  /**
   * Reports which of the named volumes in place of anonymous ones have files, until `signal` aborts. The first report
   * corrects the status of an adopted task.
   */
  async #reportVolumes(onFacts: OnFacts | undefined, signal: AbortSignal): Promise<void> {
    const { names } = this.#kept;
    if (names.length === 0) return;
    let reported: string | undefined;
    for (;;) {
      const filled = await this.#kept.filled();
      const facts = filled.join() === reported ? null : await this.facts();
      signal.throwIfAborted();
      if (facts?.pid) await onFacts?.(facts);
      reported = filled.join();
      const isFull = filled.length === names.length;
      const periodMs = isFull ? FILLED_VOLUME_PERIOD_MS : EMPTY_VOLUME_PERIOD_MS;
      await sleep(this.#modules.clock, periodMs, signal);
    }
  }

  async #untilEnded(signal: AbortSignal, beforeStop?: BeforeStop): Promise<TaskExit> {
    const { table, ports, covers } = this.#modules;
    covers.add(this.#task.id);
    ports.maintain(this.#task.id, () => table.pid(this.#task.id));
    const result = await this.#health("healthy", ["unhealthy"], signal);
    const sick = result?.status === "unhealthy" ? unhealthy(result) : "";
    if (sick) {
      await beforeStop?.(sick);
      await this.shutdown(signal);
    }
    const end = await abortable(table.ended(this.#task.id), signal);
    await this.#kept.handOn(signal);
    await this.#leave();
    if (end.code === 0 && this.#hasEndedUnwatched && restartsUnlessComplete(this.#task))
      throw interrupted(Interruption.NODE, "the process ended while swarmd was down");
    return { code: end.code, error: sick || this.#errorOf(end) };
  }

  async shutdown(signal: AbortSignal, graceNs?: number): Promise<void> {
    await this.#stop(signal, graceNs);
    await this.#kept.handOn(signal);
    await this.#leave();
  }

  async remove(signal: AbortSignal, graceNs?: number): Promise<void> {
    await this.shutdown(signal, graceNs);
    const { table, logs, isolation, ports } = this.#modules;
    await isolation.remove(this.#task.id);
    ports.remove(this.#task.id);
    table.forget(this.#task.id);
    this.#modules.pauses.forget(this.#task.id);
    logs.remove(this.#task.id);
  }

  async facts(): Promise<TaskFacts | null> {
    const { table, ports } = this.#modules;
    const { id } = this.#task;
    if (!table.has(id)) return null;
    const { names } = this.#kept;
    const leader = table.pid(id) ?? 0;
    return {
      containerId: "",
      pid: leader === 0 ? 0 : programOf(leader)?.pid || leader,
      exitCode: table.end(id)?.code ?? 0,
      ports: leader === 0 ? [] : ports.of(id),
      ...(this.#isReportedPaused && leader !== 0 && { isPaused: true }),
      outdatedVolumes: this.#modules.volumes.outdated(this.#volumes()),
      ...(names.length > 0 && {
        imageVolumes: names,
        filledImageVolumes: await this.#kept.filled(),
      }),
    };
  }

  logs(read: LogRead, signal: AbortSignal): AsyncIterable<LogLine> {
    const { logs, table } = this.#modules;
    const { id } = this.#task;
    const mayGrow = (): boolean => !table.has(id) || table.pid(id) !== null;
    return readLog(logs.of(id), read, mayGrow, signal);
  }

  taskAccess(): TaskAccess {
    const { table, isolation } = this.#modules;
    const { id } = this.#task;
    const taskProcess = {
      kill: (name: NodeJS.Signals) => this.#modules.table.signal(this.#task.id, name),
      pid: () => table.pid(id),
      ended: () => table.ended(id),
      ports: () => this.#modules.ports.of(id),
      enterNetwork: (pid: number) => isolation.enterNetwork?.(id, pid),
      enter: async (request: ExecRequest, init: number, signal: AbortSignal) => {
        const task = taskFor(request, this.#running());
        const line = await isolation.enter(task, this.#scope, init, request.command);
        await this.#modules.pauses.untilResumed(id, signal);
        // The marks let a later swarmd find what a command left behind.
        const marks = { ...this.#marks(), [COMMAND_MARK]: "1" };
        return { ...line, env: { ...line.env, ...marks } };
      },
    };
    return new ProcessTaskAccess(taskProcess, this.#modules);
  }

  /** Waits until the task's networks are set up on this node, and returns its interfaces. */
  async #join(signal: AbortSignal): Promise<TaskNetwork> {
    const network = (await this.#networking?.join(signal)) ?? NO_NETWORK;
    if (network.interfaces.length === 0) refuseRestrictedPorts(this.#task);
    return network;
  }

  /** The managers assign the address to another task as soon as they know that this one has ended. */
  #leave(): Promise<void> {
    this.#modules.covers.remove(this.#task.id);
    this.#modules.ports.release(this.#task.id);
    return this.#modules.isolation.leave(this.#task.id);
  }

  /** Returns when the started task is healthy; throws if its start has failed. */
  async #healthyStart(signal: AbortSignal, onFacts?: OnFacts): Promise<void> {
    const { table } = this.#modules;
    throwIfNeverRan(table.end(this.#task.id));
    const facts = toHealthCheck(processSpec(this.#task).healthcheck) && (await this.facts());
    if (facts) await onFacts?.(facts);
    const result = await this.#health("starting", ["healthy", "unhealthy"], signal);
    if (result?.status === "unhealthy") {
      await this.shutdown(signal);
      throw failedPrecondition(unhealthy(result));
    }
    const end = table.end(this.#task.id);
    if (result === null && end && end.code !== 0)
      throw failedPrecondition(`task: non-zero exit (${end.code})`);
  }

  async #stop(signal: AbortSignal, graceNs?: number): Promise<void> {
    const { table } = this.#modules;
    const { id } = this.#task;
    if (table.pid(id) === null) return;
    using _ = this.#modules.pauses.exclude(id);
    const stop = planStop(processSpec(this.#task));
    if (graceNs !== 0) {
      await this.#commandStarted(signal);
      table.signal(id, stop.signal);
      const graceMs = graceNs === undefined ? stop.graceMs : graceNs / NS_PER_MS;
      if (await this.#endsWithin(graceMs, signal)) return;
    }
    table.signal(id, "SIGKILL");
    if (!(await this.#endsWithin(KILL_WAIT_MS, signal)))
      throw new SwarmError("deadline", "the killed process is still running");
  }

  /**
   * Probes until the health is one of `wanted`. Returns null if the task ends first, and "healthy" at once if it
   * has no check.
   */
  async #health(
    from: Health["status"],
    wanted: readonly Health["status"][],
    parent: AbortSignal,
  ): Promise<HealthOutcome | null> {
    const check = toHealthCheck(processSpec(this.#task).healthcheck);
    if (!check) return { status: "healthy", detail: "" };
    const { clock, table } = this.#modules;
    using link = linked(parent);
    const command = (): Promise<CommandLine> => this.#probe(check.command, link.signal);
    const modules = { clock, command, wasFrozenSince: this.wasFrozenSince.bind(this) };
    const ended = table.ended(this.#task.id).then(() => link.abort());
    try {
      const before: Health = { status: from, streak: 0 };
      return await watchHealth(before, wanted, check, modules, link.signal);
    } catch (error) {
      parent.throwIfAborted();
      if (!link.signal.aborted) throw error;
      await ended;
      return null;
    }
  }

  /** The command line that checks the task's health with `command`. It has no task mark, as it serves swarmd only. */
  async #probe(command: readonly string[], signal: AbortSignal): Promise<CommandLine> {
    const { table, isolation, worker } = this.#modules;
    const leader = table.pid(this.#task.id);
    const init =
      leader === null ? 0 : (programOf(leader)?.init ?? (isolation.mayEscape ? leader : 0));
    const line = await isolation.enter(this.#running(), this.#scope, init, command);
    await this.#modules.pauses.untilResumed(this.#task.id, signal);
    return { ...line, env: { ...line.env, [WORKER_MARK]: worker } };
  }

  #request({ interfaces, namespace }: TaskNetwork): IsolationRequest {
    const task = this.#taskWithPorts(interfaces.length > 0);
    return { task, scope: this.#scope, files: this.#files, interfaces, namespace };
  }

  /** The task with the variables that tell its program about its ports. */
  #taskWithPorts(hasOwnNetwork: boolean): Task {
    const { ports } = this.#modules;
    return withPorts(this.#task, hasOwnNetwork ? ownPorts(this.#task) : ports.of(this.#task.id));
  }

  /** The running task, with the variables of {@link #taskWithPorts}. */
  #running(): Task {
    return this.#taskWithPorts(this.#modules.isolation.network(this.#task.id) !== "");
  }

  /** Opens the task's ports on the node, unless its program listens on them itself. */
  async #openPorts({ interfaces: [first], nodePorts }: TaskNetwork): Promise<void> {
    const { ports } = this.#modules;
    const published = this.#task.endpoint?.ports ?? [];
    const onHost = published.filter(({ publishMode }) => publishMode === PublishMode.HOST);
    if (first) await ports.publish(this.#task.id, onHost, first.address);
    else await ports.assign(this.#task.id, nodePorts);
  }

  async #launch(network: TaskNetwork, signal: AbortSignal): Promise<void> {
    const { table, logs, isolation } = this.#modules;
    const { id } = this.#task;
    await this.#kept.acquire(signal);
    this.#task = this.#kept.task;
    await this.#openPorts(network);
    this.#modules.volumes.applyOptions(this.#task, this.#volumes());
    const line = await isolation.start(this.#request(network), this.#marks());
    const log = logs.of(id);
    await table.start(id, line, { stdout: log.path("stdout"), stderr: log.path("stderr") });
  }

  #volumes(): readonly WantedVolume[] {
    return wantedVolumes(processSpec(this.#task).mounts, this.#scope);
  }

  /** Variables that identify the processes of this task. */
  #marks(): Readonly<Record<string, string>> {
    return { [TASK_MARK]: this.#task.id, [WORKER_MARK]: this.#modules.worker };
  }

  /** Why an exit counts as a failure regardless of its status; empty otherwise. */
  #errorOf({ code, complaint }: ProcessEnd): string {
    if (complaint !== "") return complaint;
    if (code === 0) return "";
    return this.#modules.isolation.oomKills(this.#task.id) > 0 ? OUT_OF_MEMORY : "";
  }

  /** Waits until a stop signal can reach the task's program, and not only its wrapper. */
  async #commandStarted(signal: AbortSignal): Promise<void> {
    const { clock, table } = this.#modules;
    for (let waited = 0; waited < COMMAND_START_MAX_MS; waited += COMMAND_POLL_MS) {
      const pid = table.pid(this.#task.id);
      if (pid === null || hasStartedCommand(pid)) return;
      await sleep(clock, COMMAND_POLL_MS, signal);
    }
  }

  /** Waits up to `ms` for the task to end; returns whether it has. */
  async #endsWithin(ms: number, signal: AbortSignal): Promise<boolean> {
    const { clock, table } = this.#modules;
    const deadline = new AbortController();
    const passed = sleep(clock, ms, deadline.signal).then(
      () => false,
      () => false,
    );
    const ended = table.ended(this.#task.id).then(() => true);
    try {
      return await abortable(Promise.race([ended, passed]), signal);
    } finally {
      deadline.abort();
    }
  }
}

function throwIfNeverRan(end: ProcessEnd | null): void {
  if (end && end.complaint !== "")
    throw failedPrecondition(`starting the process failed: ${end.complaint}`);
}
