/** What the container of a task has mounted. It follows worker/runtime/docker. */
import { holdsNothing } from "../../../contract/bind-mount.ts";
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { writableFilesOf } from "../../../model/data/file-volumes.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { taskMounts } from "../../../model/workload.ts";
import { ImageVolumeUse, MountType, type Mount, type Task } from "../../../proto/generated.ts";

/** Every node mounts the same file server here. */
export const SHARE = "/mnt/nfs";

/** The path at which each image declares a volume. Other images declare none. */
const DECLARED_VOLUMES: Readonly<Record<string, string>> = {
  redis: "/data",
  caddy: "/config",
};

export interface Mounted {
  /**
   * `kept` is a volume of the image, or one without a source, that the node has given a name. `scratch` is one that it has not,
   * which ends with the container. `file` is a writable secret, whose volume appears with the first write.
   */
  readonly kind: "volume" | "kept" | "scratch" | "directory" | "file" | "shared";
  readonly source: string;
  readonly target: string;
}

function unnamed(task: Task, target: string): Mounted {
  const replica = imageReplicaOf(task);
  return task.imageVolumeUse === ImageVolumeUse.KEPT && replica !== "" && !holdsNothing(target)
    ? { kind: "kept", source: imageVolumeAt(replica, "", target), target }
    : { kind: "scratch", source: `${task.id}:${target}`, target };
}

function mounted(task: Task, { type, source: template, target, volume }: Mount): Mounted {
  const source = template.replace("{{.Task.Slot}}", String(task.slot));
  if (source.startsWith(SHARE) || volume?.driver?.options["type"] === "nfs")
    return { kind: "shared", source, target };
  if (type !== MountType.VOLUME) return { kind: "directory", source, target };
  return source === "" ? unnamed(task, target) : { kind: "volume", source, target };
}

export function mountsOf(task: Task): readonly Mounted[] {
  const all = taskMounts(task.spec).map((mount) => mounted(task, mount));
  if (task.spec?.runtime !== "container") return all;
  const { container } = task.spec;
  for (const { volume, target } of writableFilesOf(task, container))
    all.push({ kind: "file", source: volume, target });
  const declared = DECLARED_VOLUMES[container.image.split(":")[0]!];
  if (declared && all.every(({ target }) => target !== declared)) all.push(unnamed(task, declared));
  return all;
}

/** The names of the local volumes that a task mounts. */
export function volumesOf(task: Task, kinds = ["volume", "kept", "file"]): readonly string[] {
  return mountsOf(task).flatMap(({ kind, source }) => (kinds.includes(kind) ? source : []));
}
