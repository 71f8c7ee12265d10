/** Copying files out of a task and into it. */

export interface ArchiveRequest {
  /** `stat` writes a {@link PathInfo} as JSON to the output, `read` a tar archive. `write` unpacks the input into a directory. */
  readonly Action: "stat" | "read" | "write";
  /** An absolute path in the task. */
  readonly Path: string;
  /** For `write`: as Docker's `copyUIDGID`. */
  readonly CopyOwner?: boolean;
}

export interface PathInfo {
  readonly Type: "missing" | "file" | "directory" | "link";
  /** The absolute path that a link leads to in the end. */
  readonly LinkTarget: string;
}
