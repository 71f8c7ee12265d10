/** Options of a tmpfs that concern only the files in it. */
const HARMLESS =
  /^(?:(?:no)?exec|nosuid|nodev|r[ow]|(?:no|rel|strict|nodir)atime|(?:[ug]id|mode)=\d+|(?:size|nr_inodes|nr_blocks)=\d+[kmg%]?)$/i;

/** Whether an option of a tmpfs, such as `uid=1000`, leaves the protection of its container as it is. */
export function isHarmlessTmpfsOption(option: string): boolean {
  return HARMLESS.test(option);
}

/** Whether Docker accepts an option in `TmpfsOptions.Options`. It takes the others only as `docker run --tmpfs`. */
export function isDockersTmpfsOption(option: string): boolean {
  return option === "exec" || option === "noexec";
}
