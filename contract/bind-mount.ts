/** Which mounts hold data: all that a task can write to, except at the paths that the system reserves for other things. */
import type { Labels } from "./api/base-types.ts";
import { entriesOf } from "./api/host-access.ts";
import { DATA_LABEL } from "./api/labels.ts";
import type { Mount } from "./api/service-types.ts";

/** The kernel's and the runtime's own directories. Desktops mount disks below /run/media. */
const NOT_FILES = /^\/(?:dev|proc|sys|(?:var\/)?run(?!\/media))(?:\/|$)/;

/**
 * Every node has these files for itself, and many Compose files mount them without `:ro`. As data that services share,
 * they would put all those services on one node.
 */
const OF_EVERY_NODE = /^\/etc\/(?:localtime|timezone|machine-id)$/;

/** Whether a task that may write to this bind mount needs the content later. Only the node can tell a socket or a device by its type. */
export function mayHoldData(source: string, target: string): boolean {
  return !OF_EVERY_NODE.test(cleanPath(source)) && !holdsNothing(source) && !holdsNothing(target);
}

/** Whether the path is in one of the kernel's or the runtime's own directories. */
export function isSystemPath(path: string): boolean {
  return NOT_FILES.test(path);
}

/** Whether `target` is among the `declared` targets of {@link DATA_LABEL}. */
export function isDeclaredData(target: string, declared: readonly string[]): boolean {
  return declared.some((one) => cleanPath(one) === cleanPath(target));
}

/** Whether a replica needs the files of a volume at `target`, given the `declared` targets of {@link DATA_LABEL}. */
export function isDataTarget(target: string, declared: readonly string[] = []): boolean {
  return !holdsNothing(target) || isDeclaredData(target, declared);
}

/** Whether a service with these labels writes data to the mount: to a named volume, or to a bind mount that holds data. */
export function writesData(mount: Mount, labels: Readonly<Labels> | null | undefined): boolean {
  const { Type = "bind", Source = "", Target = "", ReadOnly } = mount;
  if (ReadOnly || Source === "") return false;
  if (Type !== "bind" || mayHoldData(Source, Target)) return true;
  return isDeclaredData(Target, entriesOf(labels?.[DATA_LABEL] ?? ""));
}

/** One spelling for each path, so that `/srv/data/` and `/srv/data` are known to be the same. */
export function cleanPath(path: string): string {
  if (!path.startsWith("/") || path.includes("{{")) return path;
  const names = path.split("/").filter((name) => name !== "" && name !== ".");
  return `/${names.join("/")}`;
}

/**
 * What the Filesystem Hierarchy Standard calls temporary or logs. A mount below /tmp is not among them, because
 * Kafka and ZooKeeper keep their data there by default.
 */
const DISPOSABLE = /^\/(?:(?:var\/)?tmp$|var\/(?:cache|log)(?:\/|$))/;

/** Whether a replica can start without what it wrote to this path, be it the source or the target of a mount. */
export function holdsNothing(path: string): boolean {
  const clean = cleanPath(path);
  return NOT_FILES.test(clean) || DISPOSABLE.test(clean);
}
