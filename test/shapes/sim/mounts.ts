/** What the container of a task has mounted. It follows worker/runtime/docker. */
import { imageVolumeAt } from "../../../contract/image-volume-at.ts";
import { imageReplicaOf } from "../../../model/data/image-volumes.ts";
import { taskMounts } from "../../../model/workload.ts";
import { MountType, type Mount, type Task } from "../../../proto/generated.ts";

/** Every node mounts the same file server here. */
export const SHARE = "/mnt/nfs";

/** The path at which each image declares a volume. Other images declare none. */
const DECLARED_VOLUMES: Readonly<Record<string, string>> = {
  mariadb: "/var/lib/mysql",
  redis: "/data",
  caddy: "/config",
};

export interface Mounted {
  /**
   * `kept` is a volume of the image, or one without a source, that the node has given a name. `scratch` is one that it has not,
   * which ends with the container. `file` is the node's copy of a writable secret.
   */
  readonly kind: "volume" | "kept" | "scratch" | "directory" | "file" | "shared";
  readonly source: string;
  readonly target: string;
}

function unnamed(task: Task, target: string, replica: string): Mounted {
  return replica === ""
    ? { kind: "scratch", source: `${task.id}:${target}`, target }
    : { kind: "kept", source: imageVolumeAt(replica, "", target), target };
}

function mounted(task: Task, { type, source: template, target, volume }: Mount): Mounted {
  const source = template.replace("{{.Task.Slot}}", String(task.slot));
  if (source.startsWith(SHARE) || volume?.driver?.options["type"] === "nfs")
    return { kind: "shared", source, target };
  if (type !== MountType.VOLUME) return { kind: "directory", source, target };
  return source === "" ? unnamed(task, target, "") : { kind: "volume", source, target };
}

export function mountsOf(task: Task): readonly Mounted[] {
  const all = taskMounts(task.spec).map((mount) => mounted(task, mount));
  if (task.spec?.runtime !== "container") return all;
  const { image, writableSecrets } = task.spec.container;
  for (const target of writableSecrets)
    all.push({ kind: "file", source: `${task.serviceAnnotations?.name}:${target}`, target });
  const declared = DECLARED_VOLUMES[image.split(":")[0]!];
  if (declared && all.every(({ target }) => target !== declared))
    all.push(unnamed(task, declared, imageReplicaOf(task)));
  return all;
}

/** The names of the local volumes that a task mounts. */
export function volumesOf(task: Task, kinds = ["volume", "kept"]): readonly string[] {
  return mountsOf(task).flatMap(({ kind, source }) => (kinds.includes(kind) ? source : []));
}
