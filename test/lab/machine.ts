import assert from "node:assert/strict";
import { execFileSync, spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import { isIPv6 } from "node:net";
import path from "node:path";
import { setTimeout } from "node:timers/promises";
import Docker from "dockerode";
import { eventually } from "../fakes/eventually.ts";
import { run, type Run } from "../system/swarm-process.ts";
import { Cgroup } from "./cgroup.ts";
import { LabDisk } from "./disk.ts";
import { imageStoreOf, imageRoot } from "./image.ts";
import type { Lan } from "./lan.ts";
import { BLOCK_LOG } from "../../lib/block-log.ts";

/** Where its swarmd logs blocks of the event loop, if this process collects them. They are passed on when it is scrapped. */
const BLOCKS = "/var/log/skep-blocks";
const BLOCKS_SETTING = "/etc/systemd/system/swarmd.service.d/blocks.conf";

/** Maximum time until systemd runs, and longest silence of the engine in a request, milliseconds. */
const ANSWER_MS = 120_000;
/** More than swarmd may delay a shutdown. */
const SHUTDOWN_MS = 150_000;
/** How systemd-nspawn ends when its machine reboots. */
const REBOOT_EXIT_CODE = 133;
const REBOOT_POLL_MS = 200;
/** Size of the disk, which is in memory and takes only what is used. */
const DISK_MEGABYTES = 1_024;
/** Number of lines of the journal that a failed test prints. */
const LOG_LINES = 60;
const ENVIRONMENT = [
  "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin",
  "HOME=/root",
  "USER=root",
  "LANG=C.UTF-8",
];
/** Of the kernel's settings, only those of the network are writable: the others are shared with this machine. */
const NSPAWN_ENVIRONMENT = {
  SYSTEMD_NSPAWN_UNIFIED_HIERARCHY: "1",
  SYSTEMD_NSPAWN_API_VFS_WRITABLE: "network",
  SYSTEMD_SECCOMP: "0",
};
/** The engine cannot keep its layers on an overlay, so these directories are directly on the disk. */
const ENGINE_DIRECTORIES = ["docker", "containerd"];

export interface MachineOptions {
  /** Its host name. */
  readonly name: string;
  /** A new directory for its disk, journal and sockets. */
  readonly dir: string;
  readonly lan: Lan;
  /** Its number in the LAN, into which it is plugged already. */
  readonly index: number;
}

/**
 * A whole Debian system with systemd, systemd-networkd, systemd-resolved, ufw, sshd, Docker Engine and Node.js. It runs
 * under systemd-nspawn, so it shares this machine's kernel. Needs root.
 */
export class Machine {
  readonly name: string;
  readonly index: number;
  /** Its network namespace. */
  readonly namespace: string;
  readonly address: string;
  /** A client of its engine. */
  readonly docker: Docker;
  readonly disk: LabDisk;
  readonly #dir: string;
  readonly #lan: Lan;
  readonly #cgroup: Cgroup;
  #nspawn: ChildProcess | undefined;
  /** Process id of its systemd; undefined while it is off. */
  #init: number | undefined;
  #isFrozen = false;
  #isScrapped = false;

  /** Creates its disk; it is off. */
  constructor({ name, dir, lan, index }: MachineOptions) {
    this.name = name;
    this.index = index;
    this.namespace = lan.namespace(index);
    this.address = lan.address(index);
    this.#dir = dir;
    this.#lan = lan;
    this.#cgroup = new Cgroup(this.namespace);
    this.docker = new Docker({ socketPath: this.live("/run/docker.sock"), timeout: ANSWER_MS });
    this.disk = new LabDisk(path.join(dir, "disk"));
    this.disk.install(DISK_MEGABYTES);
    const onDisk = (part: string): string => path.join(this.disk.path, part);
    for (const part of ["changes", "work", ...ENGINE_DIRECTORIES]) fs.mkdirSync(onDisk(part));
    fs.mkdirSync(this.file("/"));
    const layers = `lowerdir=${imageRoot()},upperdir=${onDisk("changes")},workdir=${onDisk("work")}`;
    execFileSync("mount", ["-t", "overlay", "-o", layers, "overlay", this.file("/")]);
    this.write("/etc/hostname", `${name}\n`);
    this.write("/etc/hosts", `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${name}\n`);
    // Not in daemon.json, which tests replace.
    if (imageStoreOf(index) === "containerd")
      this.write("/etc/default/docker", "DOCKER_OPTS=--feature=containerd-snapshotter\n");
    // An engine that finds no IPv4 name server would give its containers public ones.
    if (isIPv6(lan.gateway))
      this.write("/etc/docker/daemon.json", JSON.stringify({ dns: [lan.gateway] }));
    this.write("/etc/systemd/network/10-lan.network", networkFile(lan, index));
  }

  /** Whether it is on and not frozen. */
  get isRunning(): boolean {
    return this.#init !== undefined && !this.#isFrozen;
  }

  /** Path, on this machine, of a file on its disk; also while it is off. Absolute symlinks escape the disk. */
  file(name: string): string {
    return path.join(this.#dir, "root", name);
  }

  /** Path, on this machine, of what its processes see at `name` while it is on: sockets, /run and /tmp too. */
  live(name: string): string {
    return path.join(this.#dir, "live", name);
  }

  /** Writes a file on its disk, and creates the directory. */
  write(name: string, content: string): void {
    fs.mkdirSync(path.dirname(this.file(name)), { recursive: true });
    fs.writeFileSync(this.file(name), content);
  }

  /** Mounts a directory of this machine at `directory` on its disk, read-only. Call it before the boot. */
  share(source: string, directory: string): void {
    fs.mkdirSync(this.file(directory), { recursive: true });
    execFileSync("mount", ["--bind", "--read-only", source, this.file(directory)]);
  }

  /** Copies files of this machine into a directory on its disk. */
  async copy(sources: readonly string[], directory = "/root"): Promise<void> {
    const { code, err } = await run("cp", ["-a", ...sources, this.file(directory)]);
    assert.equal(code, 0, err);
  }

  /** The command line that runs a command on it, as root in /root. It works while its link is cut. */
  command(...command: readonly string[]): readonly string[] {
    assert.ok(this.#init, `${this.name} is off`);
    const enter = ["nsenter", `--target=${this.#init}`, "--all"];
    return [...enter, "env", "--ignore-environment", "--chdir=/root", ...ENVIRONMENT, ...command];
  }

  /** Runs a shell command; resolves to its exit code and output. */
  try(script: string): Promise<Run> {
    const [program = "", ...args] = this.command("bash", "-o", "pipefail", "-c", script);
    return run(program, args);
  }

  /** Runs a shell command that must succeed; resolves to its output without the final line break. */
  async run(script: string): Promise<string> {
    const { code, out, err } = await this.try(script);
    assert.equal(code, 0, `${this.name}# ${script}\n${out}${err}`);
    return out.trimEnd();
  }

  /** Switches it on; resolves when its engine answers, unless that is not expected to start. */
  async boot({ needsEngine = true } = {}): Promise<void> {
    if (process.env[BLOCK_LOG])
      this.write(BLOCKS_SETTING, `[Service]\nEnvironment=${BLOCK_LOG}=${BLOCKS}\n`);
    if (this.#nspawn) await this.#lan.replug(this.index);
    const env = { PATH: process.env["PATH"], ...NSPAWN_ENVIRONMENT };
    const nspawn = this.#spawn(this.#cgroup.command(...this.#nspawnCommand()), "console", env);
    this.#nspawn = nspawn;
    const findInit = (): number | undefined => {
      assert.equal(nspawn.exitCode, null, `${this.name} did not boot: ${this.#read("console")}`);
      return childrenOf(nspawn.pid).find((pid) => {
        return fs.existsSync(`/proc/${pid}/root/run/systemd/private`);
      });
    };
    this.#init = await eventually(`systemd runs on ${this.name}`, findInit, ANSWER_MS);
    fs.symlinkSync(`/proc/${this.#init}/root`, path.join(this.#dir, "live"));
    await this.run(`systemctl start multi-user.target ${needsEngine ? "docker" : ""}`);
    const follow = ["journalctl", "--follow", "--lines=all", "--output=with-unit"];
    this.#spawn(this.command(...follow), "journal", process.env);
  }

  /** Cuts the power: it falls silent, all its processes end at once, and only its disk stays. */
  async powerOff(): Promise<void> {
    await this.#lan.cut(this.index);
    await this.#kill();
  }

  /** Shuts it down as `systemctl poweroff` does; resolves when it is off. */
  async shutDown(): Promise<void> {
    const from = this.#read("console").length;
    await this.run("systemctl --no-block poweroff");
    const isOff = (): true | undefined => {
      this.#resumeCommands();
      return this.#read("console").includes("Powering off.", from) || undefined;
    };
    await eventually(`${this.name} has shut down`, isOff, SHUTDOWN_MS);
    await this.powerOff();
  }

  /**
   * During a shutdown, systemd pauses all processes, and the `nsenter` of a command then pauses too. It runs outside the
   * machine's PID namespace, so systemd cannot resume it, and the machine cannot end before `nsenter` has collected the
   * command's exit status. This finds only an `nsenter` that the test has started directly.
   */
  #resumeCommands(): void {
    for (const pid of childrenOf(process.pid)) {
      try {
        const words = fs.readFileSync(`/proc/${pid}/cmdline`, "utf8").split("\0");
        if (words.includes(`--target=${this.#init}`)) process.kill(pid, "SIGCONT");
      } catch {
        // It has ended meanwhile.
      }
    }
  }

  /**
   * Boots it again whenever it has shut down for a reboot, until the result is disposed. systemd-nspawn leaves that to
   * its caller.
   */
  allowReboots(): AsyncDisposable {
    const end = new AbortController();
    const watch = async (): Promise<void> => {
      while (!end.signal.aborted) {
        await setTimeout(REBOOT_POLL_MS);
        this.#resumeCommands();
        if (this.#nspawn?.exitCode !== REBOOT_EXIT_CODE) continue;
        await this.powerOff();
        await this.boot();
      }
    };
    const watching = watch();
    return {
      [Symbol.asyncDispose]: () => {
        end.abort();
        return watching;
      },
    };
  }

  /** Freezes or resumes all its processes. Its kernel keeps forwarding packets. */
  setFrozen(isFrozen: boolean): void {
    this.#cgroup.setFrozen(isFrozen);
    this.#isFrozen = isFrozen;
  }

  /** Stops a service until it is started again: by `systemctl stop`, or by killing its main process first. */
  async stopService(unit: string, signal: "SIGTERM" | "SIGKILL" = "SIGTERM"): Promise<void> {
    const kill = `systemctl kill --signal=SIGKILL --kill-whom=main ${unit}.service && `;
    await this.run(`${signal === "SIGKILL" ? kill : ""}systemctl stop '${unit}.*'`);
  }

  /** Starts a service, however often it was started just before. */
  async startService(unit: string): Promise<void> {
    await this.run(`systemctl reset-failed '${unit}.*' && systemctl start ${unit}.service`);
  }

  /** Its journal over all boots, or the lines of one service. */
  journal(unit?: string): string {
    const all = this.#read("journal");
    if (unit === undefined) return all;
    const lines = all.split("\n").filter((line) => line.includes(` ${unit}.service[`));
    return lines.join("\n");
  }

  /** The last lines of its journal. */
  journalTail(): string {
    return this.journal().trimEnd().split("\n").slice(-LOG_LINES).join("\n");
  }

  /** Switches it off and discards its disk. */
  async scrap(): Promise<void> {
    if (this.#isScrapped) return;
    this.#isScrapped = true;
    await this.#kill();
    const [blockLog, blocks] = [process.env[BLOCK_LOG], this.file(BLOCKS)];
    if (blockLog && fs.existsSync(blocks)) fs.appendFileSync(blockLog, fs.readFileSync(blocks));
    execFileSync("umount", ["--lazy", this.file("/")]);
    this.disk.scrap();
  }

  async #kill(): Promise<void> {
    const nspawn = this.#nspawn;
    const isAlive = nspawn?.exitCode === null && nspawn.signalCode === null;
    const ended = isAlive ? once(nspawn, "exit") : undefined;
    // The machine may be shutting down. Its commands can be found only while `#init` is set.
    this.#resumeCommands();
    this.#init = undefined;
    this.#isFrozen = false;
    fs.rmSync(path.join(this.#dir, "live"), { force: true });
    await Promise.all([this.#cgroup.kill(), ended]);
    // systemd-nspawn removes this itself, unless it is killed.
    fs.rmSync(`/run/systemd/nspawn/propagate/${this.namespace}`, { recursive: true, force: true });
  }

  #nspawnCommand(): readonly string[] {
    return [
      "systemd-nspawn",
      "--quiet",
      "--boot",
      `--directory=${this.file("/")}`,
      `--machine=${this.namespace}`,
      `--hostname=${this.name}`,
      `--network-namespace-path=/run/netns/${this.namespace}`,
      "--register=no",
      "--keep-unit",
      "--link-journal=no",
      "--resolv-conf=off",
      "--timezone=off",
      "--console=read-only",
      "--capability=CAP_NET_ADMIN,CAP_IPC_LOCK,CAP_BPF",
      "--bind=/dev/net/tun",
      ...ENGINE_DIRECTORIES.map((name) => `--bind=${this.disk.path}/${name}:/var/lib/${name}`),
      "systemd.firstboot=off",
    ];
  }

  /** Starts a process that ends with the machine, and appends its output to a log. */
  #spawn(
    [program = "", ...args]: readonly string[],
    log: string,
    env: NodeJS.ProcessEnv,
  ): ChildProcess {
    const output = fs.openSync(path.join(this.#dir, `${log}.log`), "a");
    const child = spawn(program, args, { stdio: ["ignore", output, output], env });
    fs.closeSync(output);
    return child;
  }

  #read(log: string): string {
    return fs.readFileSync(path.join(this.#dir, `${log}.log`), { encoding: "utf8", flag: "a+" });
  }
}

/** The configuration of systemd-networkd for a machine's link. */
function networkFile(lan: Lan, index: number): string {
  return [
    "[Match]",
    "Name=eth0",
    "[Network]",
    ...lan.cidrs(index).map((cidr) => `Address=${cidr}`),
    `Gateway=${lan.gateway}`,
    `DNS=${lan.gateway}`,
    "IPv6AcceptRA=no",
    "IPv6DuplicateAddressDetection=0",
    "",
  ].join("\n");
}

/** The ids of the child processes. */
export function childrenOf(pid: number | undefined): readonly number[] {
  const children = fs.readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8");
  return children.split(" ").filter(Boolean).map(Number);
}
