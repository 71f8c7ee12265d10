import { existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Task } from "../../../proto/generated.ts";
import { overlayFiles, readNodeFile } from "../network-files.ts";
import { textOf } from "../proc.ts";
import type { TaskInterface } from "../runtime.ts";
import { coversIn, writeCovers, type Cover } from "./covers.ts";
import { joinScript, removeLinks } from "./overlay-links.ts";
import { enterPauseProcess } from "../../network/rootless/user-namespace.ts";
import { processSpec } from "./process-plan.ts";
import { quoted, type CommandLine } from "./sandbox.ts";

/** Search path of the network setup programs; the task has its own search path. */
const BIN = "/usr/bin:/bin:/usr/sbin:/sbin";

/** Shell script that starts a command in new namespaces, with its own network namespace as descriptor 6. */
const MAKE_NAMESPACES = 'exec 6</proc/self/ns/net; exec /usr/bin/unshare --net --mount -- "$@"';

/**
 * Shell script that gives the task's program a network namespace with its interfaces, as the root of the user namespace
 * that has the fabric (the network namespace with the node's overlays). The argument before the program is the script
 * that connects it. Errors are written to descriptor 3, like those of a sandbox. The kernel removes everything with the
 * last process.
 */
function networkScript(mounts: readonly Cover[]): string {
  const { uid, gid } = { uid: process.getuid?.() ?? 0, gid: process.getgid?.() ?? 0 };
  const steps = [
    // The task's own variables must not change what the script does.
    'env -i PATH=$PATH sh -ec "$1"',
    "echo 0 >/proc/sys/net/ipv4/ip_unprivileged_port_start",
    ...mounts.map(({ source, target }) => `mount --bind ${quoted(source)} ${quoted(target)}`),
  ];
  const inside = [
    "exec 7>&2 2>&3",
    `own=$PATH; PATH=${BIN}`,
    ...steps.map((step) => `${step} || { echo 125 >&3; exit 125; }`),
    "exec 2>&7 6<&- 7>&-; shift",
    "PATH=$own",
    // The program runs as its own user, without root privileges.
    `exec /usr/bin/unshare --user --map-user=${uid} --map-group=${gid} -- "$@"`,
  ];
  return inside.join("\n");
}

export interface RootlessNetwork {
  readonly interfaces: readonly TaskInterface[];
  /** A process in the fabric. */
  readonly namespace: number;
}

/**
 * The networks of tasks on a rootless node. Their network namespaces are below the node's user namespace, and end with
 * their processes.
 */
export class RootlessNetworks {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** The command line that starts a program on the task's overlays. */
  start(
    task: Task,
    hostname: string,
    { interfaces, namespace }: RootlessNetwork,
    line: CommandLine,
  ): CommandLine {
    const [first] = interfaces;
    if (!first) return line;
    const dir = join(this.#dir, task.id);
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    writeFileSync(join(dir, "keeper"), `${namespace}`, { mode: 0o600 });
    const files = overlayFiles(processSpec(task), hostname, first, readNodeFile);
    const connecting = joinScript(dir, interfaces, "/proc/self/fd/6");
    const script = networkScript(writeCovers(dir, files, true));
    const making = ["/bin/sh", "-c", MAKE_NAMESPACES, "skep-make"];
    const joining = ["/bin/sh", "-c", script, "skep-network", connecting];
    return {
      ...line,
      argv: [...enterPauseProcess(namespace), ...making, ...joining, ...line.argv],
    };
  }

  /**
   * Command prefix for running next to a process of the task; undefined if the task is on the node's network. The
   * task's network belongs to the fabric's user namespace, and the task's own user namespace is a child of that.
   */
  enter(taskId: string, pid: number): readonly string[] | undefined {
    if (this.path(taskId) === "") return undefined;
    const user = `--user=/proc/${this.#pauseProcessOf(taskId)}/ns/user`;
    return [
      ...enter(user, `--net=/proc/${pid}/ns/net`, `--mount=/proc/${pid}/ns/mnt`),
      ...enter(`--user=/proc/${pid}/ns/user`),
    ];
  }

  covers(taskId: string): readonly Cover[] {
    return coversIn(join(this.#dir, taskId));
  }

  /** The task's mount namespace belongs to the user namespace of the node's overlays. */
  enterMounter(taskId: string): readonly string[] {
    return [`--user=/proc/${this.#pauseProcessOf(taskId)}/ns/user`, "--preserve-credentials"];
  }

  /** A file that exists while the task has a network namespace of its own; empty if it uses the node's. */
  path(taskId: string): string {
    const path = join(this.#dir, taskId, "keeper");
    return existsSync(path) ? path : "";
  }

  tasks(): readonly string[] {
    return existsSync(this.#dir) ? readdirSync(this.#dir) : [];
  }

  async leave(taskId: string): Promise<void> {
    if (this.path(taskId) !== "")
      await removeLinks(join(this.#dir, taskId), this.#pauseProcessOf(taskId));
  }

  async remove(taskId: string): Promise<void> {
    await this.leave(taskId);
    rmSync(join(this.#dir, taskId), { recursive: true, force: true });
  }

  /** A process in the fabric that the task is connected to. */
  #pauseProcessOf(taskId: string): number {
    return Number(textOf(this.path(taskId)));
  }
}

function enter(...namespaces: readonly string[]): readonly string[] {
  return ["/usr/bin/nsenter", ...namespaces, "--preserve-credentials", "--"];
}
