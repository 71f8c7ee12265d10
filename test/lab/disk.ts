import { execFileSync } from "node:child_process";
import fs from "node:fs";
import path from "node:path";

/** A disk of limited size in memory (tmpfs). Needs root. */
export class LabDisk {
  readonly path: string;

  constructor(directory: string) {
    this.path = directory;
  }

  /** Mounts it, empty. */
  install(megabytes: number): void {
    fs.mkdirSync(this.path, { recursive: true });
    const options = `size=${megabytes}m,mode=700`;
    execFileSync("mount", ["-t", "tmpfs", "-o", options, "skep-lab", this.path]);
  }

  resize(megabytes: number): void {
    execFileSync("mount", ["-o", `remount,size=${megabytes}m`, this.path]);
  }

  /** Writes until the disk is full. */
  fill(): void {
    const file = fs.openSync(this.#filler, "w");
    const block = Buffer.alloc(1 << 20);
    try {
      for (;;) fs.writeSync(file, block);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
    } finally {
      fs.closeSync(file);
    }
  }

  /** Deletes what {@link fill} has written. */
  free(): void {
    fs.rmSync(this.#filler);
  }

  /** Unmounts it; everything on it is lost. */
  scrap(): void {
    execFileSync("umount", ["-l", this.path]);
  }

  get #filler(): string {
    return path.join(this.path, "filler");
  }
}
