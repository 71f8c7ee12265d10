/** A process's mounts without a source get named volumes, which outlast the task like a container's (docs/data.md#use-the-volumes-that-an-image-declares). */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { cleanPath, isDataTarget } from "../../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { IMAGE_PATH_LABEL } from "../../../contract/image-volume.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import type { Clock } from "../../../lib/clock.ts";
import { unavailable } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { mountKey } from "../../../model/data/volume-access.ts";
import { expandName, type TemplateScope } from "../../../model/template.ts";
import { make } from "../../../proto/codec.ts";
import { MountType, TaskState, type Mount, type Task } from "../../../proto/generated.ts";
import { keepingOf } from "../volume-keeping.ts";
import { forgetSource, hasSource, noteSource, takeOverSource } from "../volume-source.ts";
import { isKnownEmpty } from "../volume-swap.ts";
import type { ProcessPauses } from "./process-pauses.ts";
import { processSpec } from "./process-plan.ts";
import type { ProcessTable } from "./process-table.ts";
import { Volumes } from "./volumes.ts";

export interface KeptMountsModules {
  readonly clock: Clock;
  readonly log: Logger;
  readonly pauses: Pick<ProcessPauses, "userOf">;
  readonly table: Pick<ProcessTable, "has">;
  readonly volumes: Volumes;
  /** The directory with the volumes that end with the task, each under the index of its mount. */
  readonly anonymousDir: (taskId: string) => string;
}

/** The mount with the name of its volume; undefined unless it has no source, is on the node's disk, and may hold data. */
function named(mount: Mount, task: Task, scope: TemplateScope): Mount | undefined {
  const { name: driver = "", options = {} } = mount.volume?.driver ?? {};
  const isPlain = (driver === "" || driver === "local") && Object.keys(options).length === 0;
  const replica = imageReplicaOf(task);
  if (mount.type !== MountType.VOLUME || mount.source !== "" || !isPlain || replica === "")
    return undefined;
  const target = cleanPath(expandName(mount.target, scope) ?? "");
  if (!isDataTarget(target, task.spec?.dataTargets)) return undefined;
  const stack = task.serviceAnnotations?.labels[STACK_LABEL];
  const labels = {
    ...mount.volume?.labels,
    ...(stack && { [STACK_LABEL]: stack }),
    [IMAGE_PATH_LABEL]: target,
  };
  const volume = make("MountVolumeOptions", { ...mount.volume, labels });
  return { ...mount, source: imageVolumeAt(replica, "", target), volume };
}

/**
 * `task` with these mounts. Anyone who deploys can choose the volume names of `kept`, so those mounts are checked as if
 * a team member had added them. An admin's mounts would not be checked.
 */
function withMounts(task: Task, mounts: readonly Mount[], kept: readonly Mount[]): Task {
  const process = { ...processSpec(task), mounts };
  const spec = make("TaskSpec", { ...task.spec, runtime: "process", process });
  const guards = [
    ...kept.map((mount) => ({ key: mountKey(spec, mount), isByMember: true })),
    ...(task.volumeAccess?.guards ?? []),
  ];
  return { ...task, spec, volumeAccess: make("VolumeAccess", { ...task.volumeAccess, guards }) };
}

/** Invariant: a task that has started uses the named volume exactly if it has no anonymous one for that mount. */
export class KeptMounts {
  /** The volumes that have the task's files, or get them when it has stopped. */
  readonly names: readonly string[];
  readonly #own: Task;
  readonly #modules: KeptMountsModules;
  /** The mounts with the names of their volumes, by index. */
  readonly #kept = new Map<number, Mount>();
  /** The indexes of those whose files are in an anonymous volume until the task has stopped, with its data directory. */
  readonly #sources = new Map<number, string>();

  constructor(task: Task, scope: TemplateScope, modules: KeptMountsModules) {
    this.#own = task;
    this.#modules = modules;
    for (const [index, mount] of processSpec(task).mounts.entries()) {
      const wanted = named(mount, task, scope);
      if (!wanted) continue;
      const source = this.#anonymousPath(index);
      if (modules.table.has(task.id) && hasSource(modules.volumes.pathOf(wanted.source), source))
        this.#sources.set(index, source);
      if (this.#sources.has(index) || this.#settle(task, wanted, index))
        this.#kept.set(index, wanted);
    }
    this.names = [...this.#kept.values()].map(({ source }) => source).toSorted();
  }

  /** The task with the named volumes in its mounts. */
  get task(): Task {
    const own = processSpec(this.#own).mounts;
    const mounts = own.map((one, index) =>
      this.#sources.has(index) ? one : (this.#kept.get(index) ?? one),
    );
    const kept = mounts.filter((mount) => !own.includes(mount));
    return kept.length === 0 ? this.#own : withMounts(this.#own, mounts, kept);
  }

  /** Those of {@link names} that have files now. */
  async filled(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const [index, { source: name }] of this.#kept) {
      const path = this.#sources.get(index) ?? this.#modules.volumes.pathOf(name);
      if (!(await isKnownEmpty(path))) names.push(name);
    }
    return names.toSorted();
  }

  /**
   * Call it just before the task's start, since its predecessor may stop until then. It may change {@link task}.
   * @throws SwarmError `unavailable` while another task uses one of the volumes, unless the task may then start on an
   *   anonymous volume instead (`named-if-free`)
   */
  async acquire(signal: AbortSignal): Promise<void> {
    const { pauses, volumes: store, clock } = this.#modules;
    this.#sources.clear();
    for (const [index, { source: name }] of this.#kept) {
      const path = store.pathOf(name);
      const user = pauses.userOf(name);
      if (!user) await takeOverSource({ name, path }, clock.now(), { store, signal });
      else if (keepingOf(this.#own) === "named-if-free") {
        await noteSource(path, this.#anonymousPath(index));
        this.#sources.set(index, this.#anonymousPath(index));
      } else throw unavailable(`waits until task ${user} has stopped, which uses volume ${name}`);
    }
  }

  /** Moves the files of the stopped task's anonymous volumes into the named ones, unless another task has outlived it on those. */
  async handOn(signal: AbortSignal): Promise<void> {
    const { pauses, volumes: store, clock } = this.#modules;
    for (const [index, { source: name }] of this.#kept) {
      const source = this.#sources.get(index);
      if (source === undefined) continue;
      const path = store.pathOf(name);
      if (!pauses.userOf(name) && existsSync(source) && existsSync(path)) {
        await noteSource(path, source);
        await takeOverSource({ name, path }, clock.now(), { store, signal });
      } else if (hasSource(path, source)) await forgetSource(path);
      this.#sources.delete(index);
    }
  }

  #anonymousPath(index: number): string {
    return new Volumes(this.#modules.anonymousDir(this.#own.id)).pathOf(String(index));
  }

  /**
   * Whether the task uses the named volume. If an earlier version of Skep started the task on an anonymous volume, that
   * is renamed to the named one, and the task's mount follows the rename.
   */
  #settle(task: Task, { source, volume }: Mount, index: number): boolean {
    const { table, volumes, anonymousDir, log } = this.#modules;
    const anonymous = join(anonymousDir(task.id), String(index));
    const hasStarted = table.has(task.id);
    const isKept = keepingOf(task) !== "anonymous";
    if (!existsSync(anonymous)) return hasStarted || isKept;
    if (!isKept) return false;
    if (!hasStarted) {
      rmSync(anonymous, { recursive: true });
      return true;
    }
    // The files of a task that is known to have ended may be outdated.
    const state = task.status?.state;
    if (state !== TaskState.STARTING && state !== TaskState.RUNNING) return false;
    try {
      return volumes.adopt(source, anonymous, volume?.labels ?? {});
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      const fields = { volume: source, reason: error.message };
      log.warn(fields, "an anonymous volume cannot be handed on to the next task");
      return !existsSync(anonymous);
    }
  }
}
