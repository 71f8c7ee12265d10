/** Backs up the local volumes of services that have a schedule, into the leader's backup directory. */
import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { CLOCK_LOOK_MS, sleep } from "../../lib/clock.ts";
import { nextRunAt } from "../../lib/cron.ts";
import { DEFAULTS } from "../../lib/defaults.ts";
import { messageOf, SwarmError } from "../../lib/errors.ts";
import { writeCopy } from "../../lib/proved-file.ts";
import { sealed } from "../../lib/sealed-stream.ts";
import { fileTime } from "../../lib/units.ts";
import { isWanted } from "../../model/task-state.ts";
import { volumesOf } from "../../model/volume-mounts.ts";
import { make } from "../../proto/codec.ts";
import type { AccessInput, ReachApi, Service, Task, VolumeBackup } from "../../proto/generated.ts";
import type { Exec } from "./backup-command.ts";
import type { PlacedVolume } from "./incoming.ts";
import type { Client, DataModules } from "./modules.ts";
import { operate } from "./operation.ts";
import { replicaName } from "./replicas.ts";
import { backUpVolume } from "./volumes.ts";

/** Where this manager keeps backups. */
export interface BackupPlace {
  readonly dir: string;
  /** Undefined = they are not encrypted. */
  passphrase(): Promise<string | undefined>;
}

export interface ScheduleModules extends DataModules {
  /** This manager. */
  readonly nodeId: string;
  /** Runs commands in tasks, and records them in the audit log. */
  readonly taskAccess: Pick<ReachApi, "open">;
}

const NO_PLACE = "the leader's swarmd runs without --backup-dir: set it on every manager";
const NAME = /^\d{8}T\d{6}Z\.tar(?:\.enc)?$/;

async function* nothing(): AsyncIterable<AccessInput> {}

/** The schedules of all services, while this manager leads. One backup is made at a time. */
export class VolumeBackups {
  readonly #place: BackupPlace | undefined;
  readonly #modules: ScheduleModules;
  /** When schedules that have never been due were first seen, by service. */
  readonly #seenAtMs = new Map<string, number>();

  constructor(place: BackupPlace | undefined, modules: ScheduleModules) {
    this.#place = place;
    this.#modules = modules;
  }

  async run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.#modules;
    for (;;) {
      await sleep(clock, CLOCK_LOOK_MS, signal);
      const scheduled = [...store.view.service.all()].filter(({ spec }) => spec?.volumeBackup);
      for (const id of this.#seenAtMs.keys())
        if (!store.view.service.get(id)?.spec?.volumeBackup) this.#seenAtMs.delete(id);
      for (const service of scheduled)
        if (service.spec?.volumeBackup && this.#isDue(service, service.spec.volumeBackup))
          await this.#attempt(service.id, service.spec.volumeBackup, signal);
    }
  }

  /** Without a directory the failure is reported at once, and with one it is made up for at once. */
  #isDue({ id, backupStatus: status }: Service, rule: VolumeBackup): boolean {
    if ((status?.error === NO_PLACE) === (this.#place !== undefined)) return true;
    const nowMs = this.#modules.clock.now();
    if (!this.#seenAtMs.has(id)) this.#seenAtMs.set(id, nowMs);
    return nextRunAt(rule, status?.triedAtMs ?? this.#seenAtMs.get(id) ?? nowMs) <= nowMs;
  }

  async #attempt(serviceId: string, rule: VolumeBackup, signal: AbortSignal): Promise<void> {
    const { store, clock, log } = this.#modules;
    const triedAtMs = clock.now();
    let error = "";
    const volumes = this.#volumesOf(serviceId);
    if (!this.#place) error = NO_PLACE;
    else if (volumes.length === 0) error = "none of its tasks is on a node";
    for (const [task, placed] of this.#place ? volumes : [])
      await this.#backUp(task, placed, rule, signal).catch((failure: unknown) => {
        signal.throwIfAborted();
        error ||= messageOf(failure);
      });
    if (error !== "") log.error({ serviceId, reason: error }, "volumes could not be backed up");
    await store.update((tx) => {
      const service = tx.view.service.get(serviceId);
      const madeAtMs = error === "" ? triedAtMs : (service?.backupStatus?.madeAtMs ?? 0);
      if (service)
        tx.update("service", { ...service, backupStatus: { triedAtMs, madeAtMs, error } });
    }, signal);
  }

  /** Each volume once, with a task that has it. */
  #volumesOf(serviceId: string): readonly (readonly [Task, PlacedVolume])[] {
    const { view } = this.#modules.store;
    const found = new Map<string, readonly [Task, PlacedVolume]>();
    for (const task of view.task.by("service", serviceId)) {
      const node = isWanted(task) ? view.node.get(task.nodeId) : undefined;
      for (const volume of node ? volumesOf(task, node) : [])
        found.set(`${task.nodeId}/${volume.name}`, [task, { nodeId: task.nodeId, volume }]);
    }
    return [...found.values()];
  }

  async #backUp(
    task: Task,
    { nodeId, volume }: PlacedVolume,
    { command, stop, keep }: VolumeBackup,
    signal: AbortSignal,
  ): Promise<void> {
    const modules = this.#modules;
    if (!this.#place || !/^\w[\w.-]*$/.test(volume.name))
      throw new SwarmError("invalid", `"${volume.name}" is not a valid name for a volume`);
    const dir = join(this.#place.dir, "volumes", replicaName(task), volume.name);
    const passphrase = await this.#place.passphrase();
    const request = make("UserVolumeWork", { volume, node: nodeId, command, stop });
    const exec: Exec = (_, ask) => {
      async function* inputs(): AsyncIterable<AccessInput> {
        yield { kind: "ask", ask: { ...ask, client: `backup schedule of ${replicaName(task)}` } };
      }
      const caller = { nodeId: modules.nodeId, role: "manager", clusterId: "", addr: "" } as const;
      return modules.taskAccess.open(inputs(), { caller, signal });
    };
    async function* archive(): AsyncIterable<Uint8Array> {
      const work = (client: Client): Promise<void> =>
        backUpVolume(request, modules, client, { replica: task, exec });
      for await (const output of operate(work, nothing(), modules.clock, signal))
        if (output.kind === "stdout") yield output.stdout;
        else if (output.kind === "progress" && output.progress.step === "warning")
          modules.log.warn(
            { volume: volume.name, reason: output.progress.message },
            "a backup may be inconsistent",
          );
    }
    const isPlain = passphrase === undefined;
    const path = join(dir, `${fileTime(modules.clock.now())}.tar${isPlain ? "" : ".enc"}`);
    const content = isPlain ? archive() : sealed(archive(), passphrase, modules.random);
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await writeCopy({ path, replace: false, signal }, content, modules);
    const names = (await readdir(dir)).filter((name) => NAME.test(name)).toSorted();
    for (const name of names.slice(0, -(keep || DEFAULTS.volumeBackupsKept)))
      await rm(join(dir, name));
  }
}
