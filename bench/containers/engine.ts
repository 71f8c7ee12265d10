import { execFileSync, spawnSync, type ChildProcess } from "node:child_process";
import { createReadStream, existsSync, readdirSync, readFileSync, rmdirSync } from "node:fs";
import { chmod, copyFile, mkdir, readdir, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import Docker from "dockerode";
import { isErrnoException } from "../../lib/errno.ts";
import { REFERENCE } from "../../test/docker/engine.ts";
import { imageRoot } from "../../test/lab/image.ts";
import { linkOf, textOf } from "../../worker/runtime/proc.ts";
import { isInstalled } from "../installed.ts";
import { end, start } from "../child.ts";
import { PRIVATE_RUN } from "../private-run.ts";
import { until } from "../waiting.ts";

/** Debian's `busybox-static`, which needs no other files in the image. */
const BUSYBOX = "/bin/busybox";
const IMAGE = "skep-bench:1";
const CGROUPS = "/sys/fs/cgroup";
/** Moves the shell into the control group given first, then executes the rest of the line. */
const JOIN = 'mkdir -p "$0" && echo $$ >"$0/cgroup.procs"; exec "$@"';
/**
 * Prepares the mount namespace of a host, then executes the rest of the line. The programs are those of the Debian at
 * `$1`, if that is not empty. The Node.js at `$2` stays available as `$3`, unless it needs libraries that this Debian
 * lacks. Mounts are shared within the namespace, as they are under systemd.
 */
const PREPARE = `
  root=$1 node=$3
  : >"$node"
  mount --bind "$2" "$node"
  shift 3
  if [ -n "$root" ]; then
    mount --bind -o ro "$root/etc/alternatives" /etc/alternatives
    mount --bind -o ro "$root/usr" /usr
    PATH=/usr/sbin:/usr/bin
    "$node" --version || mount --bind /usr/bin/node "$node"
  fi
  mount --make-rshared /
  exec "$@"`;

/** A Docker Engine with its containers. Killing it kills everything, like the failure of a machine. */
export interface Engine {
  /** Ends together with every process that the engine has started. */
  readonly process: ChildProcess;
  readonly socketPath: string;
  readonly docker: Docker;
  /**
   * Command prefix for running on the engine's host. The command sees the same files and processes, counts in {@link
   * cpu}, and ends with the engine, as does everything that it starts.
   */
  readonly enter: readonly string[];
  /** The Node.js on that host. */
  readonly node: string;
  /** CPU seconds used so far by everything on that host; NaN when they are not accounted. */
  cpu(): number;
}

/** The root of the lab's image with the reference engine; empty if it is not built. */
function labRoot(): string {
  return existsSync(imageRoot(REFERENCE)) ? imageRoot(REFERENCE) : "";
}

/** Whether engines can be started on this machine. */
export function hasEngines(): boolean {
  const programs = ["unshare", "nsenter", ...(labRoot() === "" ? ["dockerd", "docker-init"] : [])];
  return existsSync(BUSYBOX) && programs.every(isInstalled);
}

/** A sentence that says which engine {@link startEngine} starts. */
export function describeEngine(): string {
  const root = labRoot();
  const version = execFileSync("chroot", [root || "/", "dockerd", "--version"], {
    encoding: "utf8",
  }).trim();
  return root === ""
    ? `the engines are this machine's ${version}; for Engine ${REFERENCE}: npm run lab:image -- ${REFERENCE}`
    : `the engines are ${version}, from the lab's image`;
}

/**
 * Control group of the engine in `namespace`. The name is fixed, so that the group is found after the engine has
 * exited.
 */
function cgroupOf(namespace: string): string {
  return `skep-bench-${namespace}`;
}

/** Where Linux accounts CPU time: the hierarchy of a cgroup v1 controller, or the unified one of cgroup v2. */
function accountOf(namespace: string): string {
  const controller = join(CGROUPS, "cpuacct");
  return join(existsSync(controller) ? controller : CGROUPS, cgroupOf(namespace), "engine");
}

function usedCpu(account: string): number {
  try {
    return Number(readFileSync(join(account, "../cpuacct.usage"), "utf8")) / 1e9;
  } catch {
    return NaN;
  }
}

/** Starts an engine in `directory` and the network `namespace`; resolves when it answers. */
export async function startEngine(
  directory: string,
  namespace: string,
  signal: AbortSignal,
): Promise<Engine> {
  await mkdir(directory, { recursive: true });
  const config = join(directory, "daemon.json");
  await writeFile(config, "{}");
  const socketPath = join(directory, "docker.sock");
  const node = join(directory, "node");
  const apart = ["unshare", "--pid", "--fork", "--kill-child=SIGKILL", "--mount-proc"];
  const prepare = ["sh", "-ec", PREPARE, "sh", labRoot(), process.execPath, node];
  const options = [
    `--config-file=${config}`,
    `--data-root=${join(directory, "data")}`,
    `--exec-root=${join(directory, "exec")}`,
    `--pidfile=${join(directory, "pid")}`,
    `--cgroup-parent=/${cgroupOf(namespace)}`,
    `--host=unix://${socketPath}`,
  ];
  const account = accountOf(namespace);
  const accounted = ["sh", "-c", JOIN, account];
  const process_ = start({
    command: "docker-init",
    args: ["--", "dockerd", ...options],
    namespace,
    within: [...accounted, ...PRIVATE_RUN, ...apart, ...prepare],
    quiet: true,
  });
  // `unshare` itself is in the new mount namespace, but only its children are in the new PID namespace.
  const spaces = `/proc/${process_.pid}/ns`;
  const enter = ["nsenter", `--mount=${spaces}/mnt`, `--pid=${spaces}/pid_for_children`];
  const engine: Engine = {
    process: process_,
    socketPath,
    docker: new Docker({ socketPath }),
    enter: [...accounted, ...enter, "env", `--chdir=${process.cwd()}`],
    node,
    cpu: () => usedCpu(account),
  };
  const answers = (): Promise<true | undefined> => {
    if (process_.exitCode !== null)
      throw new Error(`the engine has ended with status ${process_.exitCode}`);
    return engine.docker.ping().then(
      () => true,
      () => undefined,
    );
  };
  try {
    await until("the engine answers", answers, signal);
    return engine;
  } catch (error) {
    await killEngine(engine, namespace, new AbortController().signal);
    throw error;
  }
}

/** The processes on the engine's host with an argument that ends with one of `endings`. */
export function processesOn({ process: { pid } }: Engine, endings: readonly string[]): number[] {
  const host = linkOf(`/proc/${pid}/ns/pid_for_children`);
  const fits = (word: string): boolean => endings.some((ending) => word.endsWith(ending));
  return readdirSync("/proc")
    .filter((id) => /^\d+$/.test(id) && linkOf(`/proc/${id}/ns/pid`) === host)
    .filter((id) => textOf(`/proc/${id}/cmdline`).split("\0").some(fits))
    .map(Number);
}

/** Kills the engine with everything on its host, and removes their control groups. */
export async function killEngine(
  engine: Engine,
  namespace: string,
  signal: AbortSignal,
): Promise<void> {
  await end(engine.process, "SIGKILL");
  const controllers = await readdir(CGROUPS).catch(() => []);
  const groups = ["", ...controllers].map((name) => join(CGROUPS, name, cgroupOf(namespace)));
  // Killed processes take a moment to exit.
  const empty = (): Promise<true | undefined> =>
    Promise.resolve(groups.map(removeGroups).every(Boolean) || undefined);
  await until("the engine's control groups are empty", empty, signal);
}

/** Whether a control group is gone. */
function removeGroups(group: string): boolean {
  if (!existsSync(group)) return true;
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeGroups(join(group, entry.name));
  try {
    rmdirSync(group);
    return true;
  } catch (error) {
    if (isErrnoException(error, "EBUSY", "ENOTEMPTY")) return false;
    throw error;
  }
}

async function makeBusyboxTar(directory: string): Promise<string> {
  const root = join(directory, "rootfs");
  await mkdir(join(root, "bin"), { recursive: true });
  for (const name of ["tmp", "etc", "proc", "sys", "dev"]) await mkdir(join(root, name));
  await copyFile(BUSYBOX, join(root, "bin/busybox"));
  await chmod(join(root, "bin/busybox"), 0o755);
  for (const name of ["sh", "sleep"]) await symlink("busybox", join(root, "bin", name));
  const tar = join(directory, "rootfs.tar");
  spawnSync("tar", ["-C", root, "-cf", tar, "."]);
  return tar;
}

/** A tar file of the image that all engines load, so that its ID is the same on each. */
export class BenchImage {
  readonly #directory: string;
  readonly #makeTar: (directory: string) => Promise<string>;
  #saved: string | undefined;
  #id = "";

  /** @param makeTar creates files below the directory and resolves to a tar file of them */
  constructor(directory: string, makeTar = makeBusyboxTar) {
    this.#directory = directory;
    this.#makeTar = makeTar;
  }

  /** The reference for services: an ID, which is not looked up in a registry. */
  get id(): string {
    return this.#id;
  }

  /** Loads the image into an engine. */
  async give({ docker }: Engine): Promise<void> {
    this.#saved ??= await this.#make(docker);
    const stream = await docker.loadImage(createReadStream(this.#saved));
    await finished(docker, stream);
  }

  async #make(docker: Docker): Promise<string> {
    const tar = await this.#makeTar(this.#directory);
    const [repo, tag] = IMAGE.split(":");
    await finished(docker, await docker.importImage(tar, { repo, tag }));
    this.#id = (await docker.getImage(IMAGE).inspect()).Id;
    const saved = join(this.#directory, "saved.tar");
    await writeFile(saved, await docker.getImage(IMAGE).get());
    return saved;
  }
}

function finished(docker: Docker, stream: NodeJS.ReadableStream): Promise<void> {
  return new Promise((resolve, reject) => {
    docker.modem.followProgress(stream, (error: Error | null) =>
      error ? reject(error) : resolve(),
    );
  });
}
