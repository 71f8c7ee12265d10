/** Makes volumes consistent for a backup, by a dump command or by pausing or stopping the tasks that write to them. */
import { abortable } from "../../lib/abort.ts";
import { deadline } from "../../lib/deadline.ts";
import { DEFAULTS } from "../../contract/defaults.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import { briefDuration, NS_PER_MS } from "../../lib/units.ts";
import { pausesProcesses } from "../../model/capability.ts";
import { ownerOf } from "../../model/owner.ts";
import { stateOf } from "../../model/task-state.ts";
import {
  TaskState,
  VolumeWorkStep,
  type AccessOutput,
  type AccessRequest,
  type Task,
  type UserVolumeWork,
  type VolumeBackup,
} from "../../proto/generated.ts";
import { leaseVolume } from "../volumes/incoming.ts";
import { Busy, LeaseSet } from "../node-work/leases.ts";
import { type Client, warn } from "../node-work/client.ts";
import type { DataModules } from "../volumes/modules.ts";
import { volumeWork } from "../node-work/node-calls.ts";
import { canBeHeld, replicaName } from "../volumes/replicas.ts";
import { mustOwnAlone, mustOwnServices } from "../volumes/team-scope.ts";
import { withConfinement } from "../store/confined-commands.ts";
import {
  containerForCommand,
  runBackupCommand,
  taskForCommand,
  type Exec,
  type ServiceSlot,
} from "./command.ts";
import { existingCopy, type FoundVolume } from "./find-copy.ts";
import { PausedReplicas } from "./paused-replicas.ts";
import { STALL_MS, withStallWatch } from "./stall-watch.ts";
import { StoppedReplicas, tasksOn } from "./stopped-replicas.ts";
import { archiveOf, changedMeanwhile, tarOf, type Source } from "./transfer.ts";
import { storageOf } from "../../model/data/task-storage.ts";
import { LateWriters } from "./late-writers.ts";
import { writersOf } from "./writers.ts";

/**
 * The longest pause under the default schedule. The node resumes the tasks then, so that they run again within 10 s.
 */
const UNASKED_PAUSE_NS_MAX = 9_500 * NS_PER_MS;

/** The schedule that requests a backup. */
export interface Scheduled {
  readonly replica: ServiceSlot;
  /** Runs the backup command in a task, and records it in the audit log. */
  readonly exec: (ask: AccessRequest, signal: AbortSignal) => AsyncIterable<AccessOutput>;
  /**
   * Whether it is the swarm-wide schedule, which may interrupt any service. A service's own schedule may interrupt only
   * its team's.
   */
  readonly isOfSwarm?: boolean;
  /** Whether it is the default schedule, which no user has set. It never stops a task, and pauses one once, for at most 10 s. */
  readonly isUnasked?: boolean;
}

export interface BackupOptions
  extends
    Pick<UserVolumeWork, "command" | "stop">,
    Partial<Pick<VolumeBackup, "pause" | "pauseLimitNs" | "timeoutNs">> {
  readonly scheduled?: Scheduled;
  readonly commandTaskIds?: UserVolumeWork["commandTaskIds"];
}

/** A replica is still starting. Unlike other causes of {@link Busy}, that may never end. */
export class StillStarting extends Busy {}

/**
 * The backup of volumes on one node, with one command and one stop or pause for all of them. Unless a command has made a dump,
 * no task writes to the volumes while they are read, and the backup fails if anything else does.
 *
 * The caller takes the steps in this order: {@link begin}, {@link quiesce}, reading the volumes, {@link verify}, {@link end}.
 * If a step throws, the disposal lets the replicas run again.
 */
export class Backup implements Disposable {
  readonly #volumes: readonly FoundVolume[];
  readonly #options: BackupOptions;
  readonly #modules: DataModules;
  readonly #client: Client;
  readonly #leases = new LeaseSet();
  readonly #stopped: StoppedReplicas;
  readonly #paused: PausedReplicas;
  /**
   * Detects tasks that start on the volumes during the backup. Undefined when writes do no harm: after a dump, or once
   * the volumes are cloned.
   */
  #late: LateWriters | undefined;
  /**
   * The volumes that no stop or pause protects, each with its fingerprint from before it was read. {@link verify}
   * compares them.
   */
  readonly #unheld = new Map<FoundVolume, string>();

  constructor(
    volumes: readonly FoundVolume[],
    options: BackupOptions,
    modules: DataModules,
    client: Client,
  ) {
    this.#volumes = volumes;
    this.#options = options;
    this.#modules = modules;
    this.#client = client;
    this.#stopped = new StoppedReplicas(modules, client);
    // For a backup to a file, `--force` alone only replaces that file.
    const forceFlags = options.scheduled ? "--force" : "--stop --force";
    this.#paused = new PausedReplicas(modules, client, forceFlags);
  }

  /** Whether a node was asked to pause a task. */
  get hasPaused(): boolean {
    return this.#paused.hasAsked;
  }

  /**
   * Reserves the volumes against other operations, and checks them, so that no replica is disturbed for a backup that
   * cannot be made.
   */
  async begin(): Promise<void> {
    for (const found of this.#volumes) this.#leases.add(leaseVolume(this.#modules, found));
    if (holdsWritersFor(this.#options)) this.#mustBeAbleToHold();
    for (const found of this.#volumes) await this.#mustBeReadable(found);
  }

  /**
   * Runs the command, and stops or pauses the writers if that is needed. Returns how to read each volume.
   * @param isArchive whether the volumes are read whole, which takes so long that their node should copy them aside
   */
  async quiesce({ isArchive }: { readonly isArchive: boolean }): Promise<readonly Source[]> {
    const holdsWriters = holdsWritersFor(this.#options);
    // Check again: hours may have passed since `begin`.
    if (holdsWriters) this.#mustBeAbleToHold();
    const hasDump = this.#options.command !== "" && (await this.#runCommand());
    if (holdsWriters || !hasDump) return await this.#holdWriters(isArchive);
    return this.#volumes.map((found) => ({ ...found, requireUnmounted: false, hasDump }));
  }

  /** Throws if anything has written to the volumes while they were read. */
  async verify(): Promise<void> {
    this.#late?.mustBeNone();
    for (const [found, before] of this.#unheld)
      if ((await this.#fingerprint(found)) !== before) throw changedMeanwhile(found);
  }

  /** Waits until the replicas that were stopped or paused run again, and releases the volumes. */
  async end(): Promise<void> {
    try {
      await this.#paused.resume();
      await this.#stopped.start();
    } finally {
      this[Symbol.dispose]();
    }
  }

  [Symbol.dispose](): void {
    this.#late?.[Symbol.dispose]();
    this.#paused[Symbol.dispose]();
    this.#stopped[Symbol.dispose]();
    this.#leases[Symbol.dispose]();
  }

  /** Stops or pauses the tasks that write to any of the volumes, once for all volumes. */
  async #holdWriters(mayCopy: boolean): Promise<readonly Source[]> {
    const { pauseLimitNs = 0, scheduled } = this.#options;
    const modules = this.#modules;
    // Another service may have started on the volumes during the command.
    this.#mustHaveRights();
    const writers = writersOf(modules, this.#volumes);
    const toStop = writers.filter((task) => this.#stops(task));
    const toPause = writers.filter(
      (task) => !toStop.includes(task) && stateOf(task) >= TaskState.STARTING,
    );
    const sources = this.#volumes.map((found) => {
      const stopsAll = tasksOn(modules, found).every(({ id }) =>
        toStop.some((one) => one.id === id),
      );
      return { ...found, requireUnmounted: stopsAll && toStop.length > 0 };
    });
    this.#late = new LateWriters(modules, this.#volumes, [...toStop, ...toPause]);
    this.#mustBePausable(toPause);
    await this.#stopped.stop(toStop);
    const limitNs = scheduled?.isUnasked ? UNASKED_PAUSE_NS_MAX : pauseLimitNs;
    const freezeId = await this.#paused.pause(toPause, this.#volumes, { limitNs, mayCopy });
    // If no task was paused or stopped, a standalone container or a host process may still write. A fingerprint detects
    // that.
    for (const source of freezeId ? [] : sources)
      if (!source.requireUnmounted) this.#unheld.set(source, await this.#fingerprint(source));
    // The node has cloned the volumes and resumed the tasks. Later writes cannot reach the clones, so stop watching for
    // them.
    if (freezeId !== undefined && !this.#paused.isPaused) {
      using late = this.#late;
      this.#late = undefined;
      late.mustBeNone();
    }
    return sources.map((source) => ({ ...source, freezeId }));
  }

  /** Whether the task is stopped rather than paused. A job or a one-off run cannot be restarted, so it is always paused. */
  #stops(task: Task): boolean {
    const { stop, scheduled } = this.#options;
    if (scheduled?.isUnasked || !canBeHeld(this.#modules.store, task)) return false;
    // A node of 0.6.0 cannot pause a process. Users who set a swarm-wide schedule were told that it stops such tasks
    // instead.
    return stop || (Boolean(scheduled?.isOfSwarm) && !this.#canBePaused(task));
  }

  #canBePaused({ spec, nodeId }: Task): boolean {
    const description = this.#modules.store.view.node.get(nodeId)?.description;
    if (spec?.runtime !== "process" || !description) return true;
    return pausesProcesses(description);
  }

  #mustBePausable(tasks: readonly Task[]): void {
    const task = tasks.find((one) => !this.#canBePaused(one));
    if (!task) return;
    const node = this.#modules.nodes.nameOf(task.nodeId);
    const { scheduled } = this.#options;
    // The default schedule never stops a service, and `skep.backup.stop` takes effect only with the service's own
    // schedule.
    const labels = scheduled?.isUnasked ? "labels skep.backup.schedule and" : "label";
    const remedy = scheduled
      ? `give the service the ${labels} skep.backup.stop=true`
      : "add --stop";
    throw failedPrecondition(
      `${replicaName(task)} is a process, which the swarmd of node ${node} is too old to pause. Upgrade that node, or ${remedy} to stop it for the backup`,
      { details: { reason: "not-supported", kind: "node", name: node } },
    );
  }

  #mustBeAbleToHold(): void {
    this.#mustHaveRights();
    if (this.#options.scheduled) this.#mustHaveStarted();
  }

  /**
   * Throws unless the caller may interrupt all writers. A team must not be able to pause another team's service by
   * mounting its volume.
   */
  #mustHaveRights(): void {
    const { stop, scheduled } = this.#options;
    const modules = this.#modules;
    const { service } = modules.store.view;
    for (const found of stop ? this.#volumes : []) mustOwnAlone(modules, found);
    if (scheduled?.isOfSwarm) return;
    const services = writersOf(modules, this.#volumes).map((task) => service.get(task.serviceId));
    if (!scheduled) return mustOwnServices(modules, services);
    const team = ownerOf(service.get(scheduled.replica.serviceId)?.spec);
    if (team === "" || services.every((one) => ownerOf(one?.spec) === team)) return;
    const text = `a service outside team ${team} writes to volume ${namesOf(this.#volumes).join(", ")}, and this schedule may not pause it. Make a dump with skep.backup.command, or remove skep.backup.schedule and rely on the swarm's schedule`;
    throw new SwarmError("denied", text);
  }

  /** Throws while a writer is starting: a database that is interrupted during its initialization may stay broken for good. */
  #mustHaveStarted(): void {
    const writers = writersOf(this.#modules, this.#volumes);
    const starting = writers.find((task) => stateOf(task) === TaskState.STARTING);
    if (!starting) return;
    const text = `${replicaName(starting)} is still starting: try again when it is ready`;
    throw new StillStarting("failed-precondition", text);
  }

  /** A value that changes with any file of the volume. tar and rsync only notice a change to the file that they are reading. */
  async #fingerprint({ nodeId, volume }: FoundVolume): Promise<string> {
    const work = volumeWork({ step: VolumeWorkStep.FINGERPRINT, volume });
    let text = "";
    for await (const output of this.#modules.nodes.outputs({ nodeId, work }, this.#client.signal))
      if (output.kind === "stdout") text += Buffer.from(output.stdout).toString();
    return text;
  }

  #users(): readonly Task[] {
    return [...new Set(this.#volumes.flatMap((found) => tasksOn(this.#modules, found)))];
  }

  #warn(volumes: readonly FoundVolume[], what: string): void {
    warn(this.#client, `volume ${namesOf(volumes).join(", ")}: ${what}`);
  }

  /** Starts reading the volume, so that any error of its node is known before a replica is stopped. */
  async #mustBeReadable(found: FoundVolume): Promise<void> {
    const source = { ...found, requireUnmounted: false };
    for await (const _ of tarOf(source, this.#modules, this.#client)) return;
    const text = `tar on node ${this.#modules.nodes.nameOf(found.nodeId)} writes nothing: install GNU tar there`;
    throw failedPrecondition(text);
  }

  /** Runs the backup command. Returns false if a scheduled backup finds no running task to run it in. */
  async #runCommand(): Promise<boolean> {
    const { command, scheduled, commandTaskIds, timeoutNs } = this.#options;
    const { nodes, store, clock, team } = this.#modules;
    const client = this.#client;
    const names = namesOf(this.#volumes);
    const users = this.#users().filter(
      ({ id }) => !team || scheduled || commandTaskIds?.includes(id),
    );
    const task = taskForCommand(users, scheduled?.replica);
    if (!task && scheduled) {
      // A stopped service needs no dump, since nothing writes to its volumes. With bind mounts it gets the warning,
      // because only a dump would back those up.
      const spec = store.view.service.get(scheduled.replica.serviceId)?.spec;
      if (spec?.stopped && storageOf(spec.task).directories.length === 0) return false;
      this.#warn(this.#volumes, "its replica does not run, so the command was not run");
      return false;
    }
    const text = `no running task uses volume ${names.join(", ")}, so the command cannot be run`;
    if (!task) throw failedPrecondition(text);
    client.report({ step: "command", subject: replicaName(task), node: nodes.nameOf(task.nodeId) });
    const container = containerForCommand(task, store.view.node.get(task.nodeId), names);
    if (!scheduled) {
      // Outside teams, only admins may name a command.
      const role = team ? "operator" : "admin";
      const exec: Exec = (ask) =>
        nodes.ask(task.nodeId, withConfinement(store.view, ask, role), client.signal);
      await runBackupCommand(command, task, exec, container);
      return true;
    }
    const limitNs = timeoutNs || DEFAULTS.backupCommandMs * NS_PER_MS;
    const late = `the command in ${replicaName(task)} has not ended within ${briefDuration(limitNs)} (skep.backup.timeout), so no backup was made`;
    using limit = deadline(
      clock,
      limitNs / NS_PER_MS,
      client.signal,
      new SwarmError("deadline", late),
    );
    const exec: Exec = (ask) =>
      scheduled.exec(withConfinement(store.view, ask, "service"), limit.signal);
    await runBackupCommand(command, task, exec, container).catch((error: unknown) => {
      limit.signal.throwIfAborted();
      throw error;
    });
    return true;
  }
}

/** Whether the writers are stopped or paused even if the command can be run. */
export function holdsWritersFor({ command, stop, pause }: BackupOptions): boolean {
  return command === "" || stop || Boolean(pause);
}

function namesOf(volumes: readonly FoundVolume[]): readonly string[] {
  return volumes.map(({ volume }) => volume.name);
}

export async function backUpVolume(
  request: UserVolumeWork,
  unwatched: DataModules,
  client: Client,
): Promise<void> {
  const modules = withStallWatch(unwatched, client);
  const found = await existingCopy(request, modules, client.signal);
  using backup = new Backup([found], request, modules, client);
  const send = async (stdout: Uint8Array): Promise<void> => {
    const text = "the client has read nothing of the backup for a minute, so it was given up";
    using limit = deadline(
      modules.clock,
      STALL_MS,
      client.signal,
      new SwarmError("deadline", text),
    );
    await abortable(client.send({ kind: "stdout", stdout }), limit.signal);
  };
  await backup.begin();
  // The last chunk ends the manifest. It is held back until `verify` passes, so the archive of a failed backup never looks
  // complete.
  let last: Uint8Array | undefined;
  for (const source of await backup.quiesce({ isArchive: true }))
    for await (const chunk of archiveOf(source, modules, client)) {
      if (last) await send(last);
      last = chunk;
    }
  await backup.verify();
  try {
    await backup.end();
  } finally {
    if (last) await send(last);
  }
}
