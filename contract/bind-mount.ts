/** Which bind mounts hold data. Only the paths can tell before a task has run. */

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
