/** A process's mounts without a source get named volumes, which outlast the task like a container's (docs/volumes.md#volumes-of-images). */
import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { STACK_LABEL } from "../../../contract/api/labels.ts";
import { cleanPath, holdsNothing, isDeclaredData } from "../../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { IMAGE_PATH_LABEL } from "../../../contract/image-volume.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import type { Logger } from "../../../lib/log.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { mountKey } from "../../../model/data/volume-access.ts";
import { expandName, type TemplateScope } from "../../../model/template.ts";
import { make } from "../../../proto/codec.ts";
import {
  ImageVolumeUse,
  MountType,
  TaskState,
  type Mount,
  type Task,
} from "../../../proto/generated.ts";
import { isKnownEmpty } from "../volume-swap.ts";
import { processSpec } from "./process-plan.ts";
import type { ProcessTable } from "./process-table.ts";
import type { Volumes } from "./volumes.ts";

export interface KeptMountsModules {
  readonly log: Logger;
  readonly table: Pick<ProcessTable, "has">;
  readonly volumes: Volumes;
  /** The directory with the volumes that end with the task, each under the index of its mount. */
  readonly anonymousDir: (taskId: string) => string;
}

/** A leader of release 0.6.0 names no use. Its job may be that of an init step, which has a new name for each run. */
function keepsVolumes({ imageVolumeUse, jobIteration }: Task): boolean {
  if (imageVolumeUse === ImageVolumeUse.KEPT) return true;
  return imageVolumeUse !== ImageVolumeUse.ANONYMOUS && !jobIteration;
}

/** The mount with the name of its volume; undefined unless it has no source, is on the node's disk, and may hold data. */
function named(mount: Mount, task: Task, scope: TemplateScope): Mount | undefined {
  const { name: driver = "", options = {} } = mount.volume?.driver ?? {};
  const isPlain = (driver === "" || driver === "local") && Object.keys(options).length === 0;
  const replica = imageReplicaOf(task);
  if (mount.type !== MountType.VOLUME || mount.source !== "" || !isPlain || replica === "")
    return undefined;
  const target = cleanPath(expandName(mount.target, scope) ?? "");
  if (holdsNothing(target) && !isDeclaredData(target, task.spec?.dataTargets ?? []))
    return undefined;
  const stack = task.serviceAnnotations?.labels[STACK_LABEL];
  const labels = {
    ...mount.volume?.labels,
    ...(stack && { [STACK_LABEL]: stack }),
    [IMAGE_PATH_LABEL]: target,
  };
  const volume = make("MountVolumeOptions", { ...mount.volume, labels });
  return { ...mount, source: imageVolumeAt(replica, "", target), volume };
}

/** `task` with these mounts. Anyone who deploys can choose the names of `kept`, so those count as a member's, never as an admin's. */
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
  /** The task with the named volumes in its mounts. */
  readonly task: Task;
  readonly names: readonly string[];
  readonly #modules: KeptMountsModules;

  constructor(task: Task, scope: TemplateScope, modules: KeptMountsModules) {
    this.#modules = modules;
    const own = processSpec(task).mounts;
    const mounts = own.map((mount, index) => {
      const wanted = named(mount, task, scope);
      return wanted && this.#settle(task, wanted, index) ? wanted : mount;
    });
    const kept = mounts.filter((mount) => !own.includes(mount));
    this.names = kept.map(({ source }) => source).toSorted();
    this.task = kept.length === 0 ? task : withMounts(task, mounts, kept);
  }

  /** Those of {@link names} that have files now. */
  async filled(): Promise<readonly string[]> {
    const names: string[] = [];
    for (const name of this.names)
      if (!(await isKnownEmpty(this.#modules.volumes.pathOf(name)))) names.push(name);
    return names;
  }

  /** Whether the task uses the named volume. One that an earlier release has started gets it by a rename, which its mount follows. */
  #settle(task: Task, { source, volume }: Mount, index: number): boolean {
    const { table, volumes, anonymousDir, log } = this.#modules;
    const anonymous = join(anonymousDir(task.id), String(index));
    const hasStarted = table.has(task.id);
    if (!existsSync(anonymous)) return hasStarted || keepsVolumes(task);
    if (!keepsVolumes(task)) return false;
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
