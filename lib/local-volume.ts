/** Types of the driver `local` whose data is not on the node, or does not outlive a task. */
const NOT_ON_DISK = /^(?:nfs|cifs|smb|ceph|glusterfs|davfs|fuse|tmpfs)/;

/** Templates that give each task a volume of its own. */
const PER_TASK = /\.Task\.(?:ID|Name)\b/;

/** A mount of the type `volume`. */
export interface VolumeMount {
  readonly source: string;
  /** Name of the driver; empty for the default. */
  readonly driver: string;
  /** The driver's option `type`. */
  readonly fileSystem: string;
}

/** Whether the next task of a slot finds the volume's data on the same node, and only there. */
export function isLocalVolume({ source, driver, fileSystem }: VolumeMount): boolean {
  if (source === "" || PER_TASK.test(source)) return false;
  return (driver === "" || driver === "local") && !NOT_ON_DISK.test(fileSystem);
}
