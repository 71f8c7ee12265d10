import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

/** The names that git prints. It takes no lock, which would make the user's own commands fail. */
export function namesFromGit(root: string, ...args: readonly string[]): readonly string[] {
  const text = execFileSync("git", ["--no-optional-locks", ...args, "-z"], {
    cwd: root,
    encoding: "utf8",
  });
  return text.split("\0").filter((name) => name !== "");
}

/**
 * Finds saved files by asking git. `fs.watch` would need a watcher for each folder, new ones too, and on some shared
 * file systems it reports nothing.
 */
export class Changes {
  readonly #root: string;
  /** When each file that ever differed from the commit was last written. Such a file may be changed back. */
  readonly #writtenAt = new Map<string, bigint | undefined>();

  constructor(root: string) {
    this.#root = root;
  }

  /** The files that were written or removed since the last call. The first call returns all that are uncommitted. */
  take(): readonly string[] {
    const status = namesFromGit(this.#root, "status", "--porcelain", "--no-renames", "-uall");
    const uncommitted = status.map((line) => line.slice("XY ".length));
    const changed: string[] = [];
    for (const file of new Set([...uncommitted, ...this.#writtenAt.keys()])) {
      const options = { bigint: true, throwIfNoEntry: false } as const;
      const at = fs.lstatSync(path.join(this.#root, file), options)?.mtimeNs;
      if (!this.#writtenAt.has(file) || this.#writtenAt.get(file) !== at) changed.push(file);
      this.#writtenAt.set(file, at);
    }
    return changed;
  }
}
