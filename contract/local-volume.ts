import type { Mount } from "./api/service-types.ts";

import { fileTime } from "../lib/units.ts";
import { cleanPath } from "./bind-mount.ts";

/** Types of the driver `local` whose data is not on the node, or does not outlive a task. */
const NOT_ON_DISK = /^(?:nfs|cifs|smb|ceph|glusterfs|davfs|fuse|tmpfs)/;

/** Templates that give each task a volume of its own. */
const PER_TASK = /\.Task\.(?:ID|Name)\b/;

export interface VolumeMount {
  readonly source: string;
  /** Name of the driver; empty for the default. */
  readonly driver: string;
  /** The driver's option `type`. */
  readonly fileSystem: string;
}

/** Whether the data of such a volume is on its node's disk. */
export function isOnDisk({ driver, fileSystem }: Omit<VolumeMount, "source">): boolean {
  return (driver === "" || driver === "local") && !NOT_ON_DISK.test(fileSystem);
}

/** Whether the next task of a slot finds the volume's data on the same node, and only there. */
export function isLocalVolume(mount: VolumeMount): boolean {
  return mount.source !== "" && !PER_TASK.test(mount.source) && isOnDisk(mount);
}

/** The directory of the node that a volume with these `driver_opts` refers to, as with `type=none,o=bind`; empty if none. */
export function boundDirectory(options: Readonly<Record<string, string>>): string {
  const { o = "", device = "" } = options;
  return /(?:^|,)r?bind(?:,|$)/.test(o) && device.startsWith("/") ? device : "";
}

/**
 * What a volume of the driver `local` mounts: a directory or disk of the node, or a file server's export. Volumes with the same
 * device have the same files, whatever their names. Empty for an ordinary volume, a tmpfs or a plugin's volume.
 */
export function deviceOf(driver: string, options: Readonly<Record<string, string>>): string {
  const { o = "", device = "" } = options;
  const pathAt = device.indexOf("/");
  if (pathAt < 0 || (driver !== "" && driver !== "local")) return "";
  // NFS has its server before the path, or in the option `addr`.
  const [, address = ""] = device.startsWith(":") ? (/(?:^|,)addr=([^,]+)/.exec(o) ?? []) : [];
  return address + device.slice(0, pathAt) + cleanPath(device.slice(pathAt));
}

/** Whether the engine generated the name, for a mount without a source. */
export function isAnonymousName(name: string): boolean {
  return /^[\da-f]{64}$/.test(name);
}

/** Name suffix of the volume that receives another volume's new data. */
const INCOMING = ".skep-incoming";
const REPLACED = /\.skep-replaced-[\w-]+$/;

export function incomingName(name: string): string {
  return name + INCOMING;
}

export function isIncomingName(name: string): boolean {
  return name.endsWith(INCOMING);
}

/** The name of the volume that keeps the data which the volume `name` had until `atMs`. */
export function replacedName(name: string, atMs: number): string {
  return `${name}.skep-replaced-${fileTime(atMs)}`;
}

/** The volume whose new or earlier data the volume `name` holds; `name` itself for any other volume. */
export function originalName(name: string): string {
  return isIncomingName(name) ? name.slice(0, -INCOMING.length) : name.replace(REPLACED, "");
}

export function isReplacedName(name: string): boolean {
  return REPLACED.test(name);
}

export function isLocalVolumeMount({ Type, Source: source = "", VolumeOptions }: Mount): boolean {
  const { Name: driver = "", Options } = VolumeOptions?.DriverConfig ?? {};
  return (
    Type === "volume" && isLocalVolume({ source, driver, fileSystem: Options?.["type"] ?? "" })
  );
}
