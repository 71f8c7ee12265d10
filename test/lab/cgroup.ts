import fs from "node:fs";
import path from "node:path";
import { eventually } from "../fakes/eventually.ts";

/** A control group (version 2) that holds all processes of a machine. Needs root. */
export class Cgroup {
  readonly path: string;

  constructor(name: string) {
    const [, mount] = /^\S+ (\S+) cgroup2 /m.exec(fs.readFileSync("/proc/mounts", "utf8")) ?? [];
    if (!mount) throw new Error("machines need cgroup v2, which is not mounted");
    this.path = path.join(mount, name);
  }

  /** The command line that creates the group and runs a command in it. */
  command(...command: readonly string[]): readonly string[] {
    const enter = 'mkdir -p "$0" && echo $$ >"$0/cgroup.procs" && exec "$@"';
    return ["sh", "-c", enter, this.path, ...command];
  }

  setFrozen(isFrozen: boolean): void {
    fs.writeFileSync(path.join(this.path, "cgroup.freeze"), isFrozen ? "1" : "0");
  }

  /** Kills all its processes at once, and removes it. */
  async kill(): Promise<void> {
    if (!fs.existsSync(this.path)) return;
    fs.writeFileSync(path.join(this.path, "cgroup.kill"), "1");
    const events = path.join(this.path, "cgroup.events");
    await eventually(`${this.path} is empty`, () =>
      fs.readFileSync(events, "utf8").includes("populated 0"),
    );
    removeTree(this.path);
  }
}

function removeTree(group: string): void {
  for (const entry of fs.readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeTree(path.join(group, entry.name));
  fs.rmdirSync(group);
}
