/** Brings volumes to one moment, at which they are read. */
import { deadline } from "../../../lib/deadline.ts";
import { DEFAULTS } from "../../../contract/defaults.ts";
import { failedPrecondition, SwarmError } from "../../../lib/errors.ts";
import { briefDuration, NS_PER_MS } from "../../../lib/units.ts";
import { stateOf } from "../../../model/task-state.ts";
import {
  TaskState,
  VolumeWorkStep,
  type AccessOutput,
  type AccessRequest,
  type Task,
  type UserVolumeWork,
  type VolumeBackup,
} from "../../../proto/generated.ts";
import { leaseVolume } from "../incoming.ts";
import { Busy, LeaseSet } from "../../node-work/leases.ts";
import { type Client, warn } from "../../node-work/client.ts";
import type { DataModules } from "../modules.ts";
import { volumeWork } from "../../node-work/node-calls.ts";
import { replicaName } from "../replicas.ts";
import { mustOwnAlone } from "../team-scope.ts";
import { withConfinement } from "../../store/confined-commands.ts";
import {
  containerForCommand,
  runBackupCommand,
  taskForCommand,
  type Exec,
  type ServiceSlot,
} from "./command.ts";
import { existingCopy, type FoundVolume } from "./find-copy.ts";
import { PausedReplicas } from "./paused-replicas.ts";
import { StoppedReplicas, tasksOn } from "./stopped-replicas.ts";
import { archiveOf, tarOf, type Source } from "./transfer.ts";
import { storageOf } from "../../../model/data/task-storage.ts";
import { LateWriters } from "./late-writers.ts";
import { meansFor, writersOf } from "./writers.ts";

/** The schedule that requests a backup. That of a service has rights only over its own service. */
export interface Scheduled {
  readonly replica: ServiceSlot;
  /** Runs the command, and records it in the audit log. */
  readonly exec: (ask: AccessRequest, signal: AbortSignal) => AsyncIterable<AccessOutput>;
  /** The swarm's schedule holds all writers, by the means that suits them, and never keeps a copy of changing files. */
  readonly isOfSwarm?: boolean;
}

export interface BackupOptions
  extends
    Pick<UserVolumeWork, "command" | "stop">,
    Partial<Pick<VolumeBackup, "pause" | "pauseLimitNs" | "timeoutNs">> {
  readonly scheduled?: Scheduled;
  readonly commandTaskIds?: UserVolumeWork["commandTaskIds"];
}

/** A replica is not ready, which unlike other causes of {@link Busy} may never end. */
export class StillStarting extends Busy {}

/** The backup of volumes on one node, with one command and one stop or pause for all of them. */
export class Backup {
  /** Whether all volumes have been read, and checked for changes where that is needed. */
  isRead = false;
  readonly #volumes: readonly FoundVolume[];
  readonly #options: BackupOptions;
  readonly #modules: DataModules;
  readonly #client: Client;

  constructor(
    volumes: readonly FoundVolume[],
    options: BackupOptions,
    modules: DataModules,
    client: Client,
  ) {
    this.#volumes = volumes;
    this.#options = options.scheduled?.isOfSwarm
      ? { ...options, ...meansFor(modules, volumes) }
      : options;
    this.#modules = modules;
    this.#client = client;
  }

  /**
   * Calls `read` for each volume. Replicas that were stopped or paused for the backup run again when this resolves.
   * @param prepare runs while the volumes are leased, before the command
   */
  async make(
    read: (source: Source) => Promise<void>,
    prepare: () => Promise<void> = () => Promise.resolve(),
  ): Promise<void> {
    const { command, stop, pause = false, pauseLimitNs = 0, scheduled } = this.#options;
    const modules = this.#modules;
    // 1. Check first, so that no replica is disturbed for a backup that cannot be made.
    using leases = new LeaseSet();
    for (const found of this.#volumes) leases.add(leaseVolume(modules, found));
    using stopped = new StoppedReplicas(modules, this.#client);
    using paused = new PausedReplicas(modules, this.#client);
    for (const found of stop ? this.#volumes : []) mustOwnAlone(modules, found);
    if (scheduled && (stop || pause)) this.#mustHaveStarted();
    for (const found of stop || pause || command !== "" ? this.#volumes : [])
      await this.#mustBeReadable(found);
    await prepare();
    // That may have taken hours.
    if (scheduled && (stop || pause)) this.#mustHaveStarted();
    const hasDump = command !== "" && (await this.#runCommand());
    // Another service may have started on them meanwhile.
    for (const found of stop ? this.#volumes : []) mustOwnAlone(modules, found);
    const own = this.#held();
    const sources = this.#volumes.map((found) => {
      const isOther = ({ id }: Task): boolean => !own.some((task) => task.id === id);
      const others = stop || pause ? tasksOn(modules, found).filter(isOther) : [];
      if (others.length > 0 && !scheduled?.isOfSwarm)
        this.#warn(
          [found],
          `it was in use by ${others.map(replicaName).join(", ")}: a schedule ${stop ? "stops" : "pauses"} only its own service`,
        );
      return { ...found, requireUnmounted: stop && others.length === 0 };
    });
    // 2. Stop or pause once for all volumes, so that they are from one moment. If a later step throws, the disposal of
    // `paused` and `stopped` lets the replicas run again.
    const started = own.filter((task) => stateOf(task) >= TaskState.STARTING);
    using late = scheduled?.isOfSwarm
      ? new LateWriters(modules, this.#volumes, stop ? own : started)
      : undefined;
    await stopped.stop(stop ? own : []);
    const freezeId = await paused.pause(pause ? started : [], this.#volumes, pauseLimitNs);
    // A command is how users get a dump, which is consistent whatever the other files do.
    const isStopped = stop && (!scheduled?.isOfSwarm || own.length > 0);
    const isLive = !isStopped && freezeId === undefined && (pause || !hasDump);
    // 3. Read. Where nothing keeps the files consistent, changes during the read lead to a warning.
    const before = isLive ? await this.#fingerprints() : [];
    // Nothing writes to a clone once it is made.
    const isCloned = freezeId !== undefined && !paused.isPaused;
    if (isCloned) late?.mustBeNone();
    for (const source of sources) await read({ ...source, freezeId });
    if (isLive) await this.#warnOfChanges(before);
    else if (!isCloned) late?.mustBeNone();
    this.isRead = true;
    await paused.resume();
    await stopped.start();
  }

  /** The tasks that a stop or a pause applies to. */
  #held(): readonly Task[] {
    const { scheduled } = this.#options;
    if (scheduled?.isOfSwarm) return writersOf(this.#modules, this.#volumes);
    return this.#users().filter(
      ({ serviceId }) => !scheduled || serviceId === scheduled.replica.serviceId,
    );
  }

  /** A database that is interrupted while it sets itself up may stay broken for good. */
  #mustHaveStarted(): void {
    const starting = this.#held().find((task) => stateOf(task) === TaskState.STARTING);
    if (!starting) return;
    const text = `${replicaName(starting)} is still starting: try again when it is ready`;
    throw new StillStarting("failed-precondition", text);
  }

  /** One for each volume. */
  async #fingerprints(): Promise<readonly string[]> {
    const { nodes } = this.#modules;
    const all: string[] = [];
    for (const { nodeId, volume } of this.#volumes) {
      const work = volumeWork({ step: VolumeWorkStep.FINGERPRINT, volume });
      let text = "";
      for await (const output of nodes.outputs({ nodeId, work }, this.#client.signal))
        if (output.kind === "stdout") text += Buffer.from(output.stdout).toString();
      all.push(text);
    }
    return all;
  }

  /** tar notices only a file that changes while that one file is read. */
  async #warnOfChanges(before: readonly string[]): Promise<void> {
    const after = await this.#fingerprints();
    const changed = this.#volumes.filter((_, at) => before[at] !== after[at]);
    if (changed.length === 0) return;
    if (this.#options.scheduled?.isOfSwarm)
      throw failedPrecondition(
        `files of volume ${namesOf(changed).join(", ")} have changed while they were read, so the backup was not kept. A task has started meanwhile, or is a job that can be neither paused nor stopped. Choose a time at which it does not run`,
        {
          details: {
            reason: "changed-meanwhile",
            kind: "volume",
            name: namesOf(changed).join(", "),
          },
        },
      );
    const remedy = this.#options.scheduled ? "skep.backup.pause or skep.backup.stop" : "--stop";
    this.#warn(
      changed,
      `files have changed during the backup, so a database may not start from it, or have wrong data. Use ${remedy}`,
    );
  }

  #users(): readonly Task[] {
    return [...new Set(this.#volumes.flatMap((found) => tasksOn(this.#modules, found)))];
  }

  #warn(volumes: readonly FoundVolume[], what: string): void {
    warn(this.#client, `volume ${namesOf(volumes).join(", ")}: ${what}`);
  }

  /** Starts reading the volume, so that any error of its node is known before a replica is stopped. */
  async #mustBeReadable(found: FoundVolume): Promise<void> {
    for await (const _ of tarOf({ ...found, requireUnmounted: false }, this.#modules, this.#client))
      return;
    const text = `tar on node ${this.#modules.nodes.nameOf(found.nodeId)} writes nothing: install GNU tar there`;
    throw failedPrecondition(text);
  }

  /** Returns whether there was a task to run it in. */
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
      // The files of a stopped service are at rest, and need no dump. Its directories are in no set, though.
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

function namesOf(volumes: readonly FoundVolume[]): readonly string[] {
  return volumes.map(({ volume }) => volume.name);
}

export async function backUpVolume(
  request: UserVolumeWork,
  modules: DataModules,
  client: Client,
): Promise<void> {
  const found = await existingCopy(request, modules, client.signal);
  const stopper = tasksOn(modules, found).find(
    ({ serviceId }) => modules.store.view.service.get(serviceId)?.spec?.volumeBackup?.stop,
  );
  if (stopper && !request.stop) {
    const message = `${replicaName(stopper)} keeps running, because skep.backup.stop applies only to the service's own backups. The backup of a database may be unusable. Use --stop`;
    warn(client, message);
  }
  await new Backup([found], request, modules, client).make(async (source) => {
    for await (const stdout of archiveOf(source, modules, client))
      await client.send({ kind: "stdout", stdout });
  });
}
