/** Which bind mounts hold data. Unless a label says so, only the paths can tell before a task has run. */
import type { Labels } from "./api/base-types.ts";
import { entriesOf } from "./api/host-access.ts";
import { DATA_LABEL } from "./api/labels.ts";
import type { Mount } from "./api/service-types.ts";

/** The kernel's and the runtime's own directories. Desktops mount disks below /run/media. */
const NOT_FILES = /^\/(?:dev|proc|sys|(?:var\/)?run(?!\/media))(?:\/|$)/;

const LOGS = /^\/var\/log(?:\/|$)|\/logs?\/?$|\.log$/;

const SOCKETS = /\.sock(?:et)?$/;

/** Settings that people often mount without `:ro`. */
const SETTINGS =
  /^\/etc\/(?:localtime|timezone|hosts|machine-id)$|(?:\.(?:conf|cnf|cfg|ini|toml|ya?ml|pem|crt|key|d)|\/Caddyfile)\/?$/;

/** Whether the path is a socket, a device or part of the system, and cannot have data whatever a user declares. */
export function isSystemPath(source: string): boolean {
  return NOT_FILES.test(source) || SOCKETS.test(source);
}

/** Whether a task that may write to this bind mount is expected to need the content later. */
export function mayHoldData(source: string, target: string): boolean {
  if (isSystemPath(source) || SETTINGS.test(source)) return false;
  // The target says what the program writes there, wherever the node keeps it.
  return !LOGS.test(target) && !/^\/var\/log(?:\/|$)/.test(source);
}

/** Whether `target` is among the `declared` targets of {@link DATA_LABEL}. */
export function isDeclaredData(target: string, declared: readonly string[]): boolean {
  return declared.some((one) => cleanPath(one) === cleanPath(target));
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

/** Whether a missing path can be meant as a directory. One in place of a socket or of a file of settings would only hide the mistake. */
export function mayBeDirectory(source: string): boolean {
  return !isSystemPath(source) && (!SETTINGS.test(source) || /\.d\/?$/.test(source));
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
