import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdtemp, open, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import Docker from "dockerode";
import { isErrnoException } from "../../lib/errno.ts";
import { eventually } from "../fakes/eventually.ts";
import { type Engine, imageRoot, missingForMachines } from "../lab/image.ts";
import { BUSYBOX, importImage, makeBusyboxTar } from "./busybox-image.ts";
import { skipWhere } from "../skip-where.ts";

export { IMAGE } from "./busybox-image.ts";

/** The engine whose swarm mode Skep is compared with. */
export const REFERENCE: Engine = "28";

/**
 * Runs dockerd in a new mount namespace with the programs of the Debian at `$1`: containerd, runc and iptables are
 * those that its Docker Engine was packaged with. All other files are the host's, so that tests can mount them into
 * containers, except for the directories whose paths are compiled into the engine; those are below `$2`. Mounts are
 * shared within the namespace, as they are under systemd, and end with it.
 */
const START = `
  root=$1 dir=$2
  shift 2
  for name in docker containerd; do
    mkdir -p "$dir/run/$name" "/run/$name"
    mount --bind "$dir/run/$name" "/run/$name"
  done
  mount --bind -o ro "$root/etc/alternatives" /etc/alternatives
  mount --bind -o ro "$root/usr" /usr
  mount --make-rshared /
  PATH=/usr/sbin:/usr/bin exec dockerd "$@"`;

/** A Docker Engine that belongs to the test. */
export interface TestEngine {
  readonly host: string;
  readonly docker: Docker;
  /** The directory with its files, to which tests may add. */
  readonly dir: string;
  /** The directory in which it looks for the sockets of plugins. */
  readonly pluginDir: string;
  /** Tar file with the image. */
  readonly imageTar: string;
  /** Stops the engine and starts it again. */
  restart(): Promise<void>;
  /** The engine's log. */
  log(): Promise<string>;
  /** Runs a command in the engine's network namespace; returns its output. */
  enter(command: string): string;
  /** Command prefix for running in its network and mount namespaces, with the image's programs. */
  inside(): readonly string[];
}

export interface EngineOptions {
  /** @default the one that SKEP_ENGINE names */
  readonly version?: Engine;
  /**
   * Shares the machine's loopback interface, and its containers have no network. Otherwise the engine has its own
   * network namespace.
   */
  readonly onHostNetwork?: boolean;
  /** Further flags of dockerd. */
  readonly flags?: readonly string[];
}

/** Why no Docker Engine can be started here; empty if one can. */
export function missingForEngines(): string {
  if (!existsSync(BUSYBOX)) return `${BUSYBOX} is missing: install busybox-static`;
  return missingForMachines();
}

class PrivateEngine implements TestEngine {
  readonly host: string;
  readonly docker: Docker;
  readonly dir: string;
  readonly pluginDir: string;
  imageTar = "";
  readonly #options: EngineOptions;
  #process: ChildProcess | null = null;

  constructor(dir: string, options: EngineOptions) {
    this.dir = dir;
    this.pluginDir = join(dir, "run/docker/plugins");
    this.#options = options;
    this.host = `unix://${join(dir, "docker.sock")}`;
    this.docker = new Docker({ socketPath: join(dir, "docker.sock") });
  }

  async start(): Promise<void> {
    const log = await open(join(this.dir, "dockerd.log"), "a");
    await writeFile(join(this.dir, "daemon.json"), "{}");
    const args = [
      `--config-file=${join(this.dir, "daemon.json")}`,
      `--data-root=${join(this.dir, "data")}`,
      `--exec-root=${join(this.dir, "exec")}`,
      `--pidfile=${join(this.dir, "pid")}`,
      `--host=${this.host}`,
      "--iptables=false",
      "--ip6tables=false",
      ...(this.#options.flags ?? []),
    ];
    const stdio = ["ignore", log.fd, log.fd] as const;
    const started = spawn("unshare", this.#unshareArguments(args), { stdio: [...stdio] });
    this.#process = started;
    await log.close();
    await eventually("the engine answers", async () => {
      if (hasEnded(started)) throw new Error(`the engine has ended:\n${await this.log()}`);
      return this.#answers();
    });
  }

  #unshareArguments(args: readonly string[]): readonly string[] {
    const shell = ["--mount", "--propagation=slave", "/bin/sh", "-ec"];
    const rest = ["sh", imageRoot(this.#options.version), this.dir, ...args];
    if (this.#options.onHostNetwork)
      return [...shell, START, ...rest, "--bridge=none", "--ip-forward=false"];
    // In its own network namespace: two engines in one would both claim docker0.
    return ["--net", ...shell, `ip link set lo up${START}`, ...rest];
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    const running = this.#process;
    if (!running || hasEnded(running)) return;
    const exited = new Promise((resolve) => running.once("exit", resolve));
    running.kill(signal);
    await exited;
  }

  async restart(): Promise<void> {
    await this.stop("SIGTERM");
    await this.start();
  }

  async importImage(): Promise<void> {
    this.imageTar = await makeBusyboxTar(this.dir);
    await importImage(this.docker, this.imageTar);
  }

  async log(): Promise<string> {
    return readFile(join(this.dir, "dockerd.log"), "utf8");
  }

  enter(command: string): string {
    const enter = [`--net=/proc/${this.#pid()}/ns/net`, "/bin/sh", "-ec", command];
    return execFileSync("nsenter", enter, { encoding: "utf8" });
  }

  inside(): readonly string[] {
    return ["nsenter", `--target=${this.#pid()}`, "--net", "--mount", "--"];
  }

  #pid(): number {
    const pid = this.#process?.pid;
    if (pid === undefined || this.#options.onHostNetwork) throw new Error("it has no network");
    return pid;
  }

  async #answers(): Promise<boolean> {
    try {
      await this.docker.ping();
      return true;
    } catch (error) {
      if (isErrnoException(error, "ENOENT", "ECONNREFUSED")) return false;
      throw error;
    }
  }
}

/**
 * Gives the suite its own engine, started before and stopped after it. If none can be started, the suite is skipped
 * with the reason, but fails if SKEP_CI=1.
 */
export function useEngine(options: EngineOptions = {}): () => TestEngine {
  let engine: PrivateEngine | null = null;
  let dir = "";

  before(async function (this: Mocha.Context) {
    this.timeout(60_000);
    skipWhere(this, missingForEngines());
    dir = await mkdtemp(join(tmpdir(), "skep-engine-"));
    engine = new PrivateEngine(dir, options);
    await engine.start();
    await engine.importImage();
  });

  after(async function (this: Mocha.Context) {
    this.timeout(60_000);
    if (!engine) return;
    try {
      for (const { Id: id } of await engine.docker.listContainers({ all: true }))
        await engine.docker.getContainer(id).remove({ force: true, v: true }).catch(ignoreRemoved);
    } finally {
      await engine.stop("SIGTERM");
    }
    await rm(dir, { recursive: true, force: true });
  });

  return () => {
    if (!engine) throw new Error("the engine is there in tests and hooks only");
    return engine;
  };
}

/** Whether a process has exited, or was killed. */
export function hasEnded({ exitCode, signalCode }: ChildProcess): boolean {
  return exitCode !== null || signalCode !== null;
}

/** The engine may be removing the container already (409), or have done so since it was listed (404). */
export function ignoreRemoved(error: { readonly statusCode?: number }): void {
  if (error.statusCode !== 404 && error.statusCode !== 409) throw error;
}
