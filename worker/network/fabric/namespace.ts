import { statfsSync, statSync } from "node:fs";
import { basename } from "node:path";
import type { Clock } from "../../../lib/clock.ts";
import { tryOr } from "../../../lib/errno.ts";
import { unavailable } from "../../../lib/errors.ts";
import { bootId, isAlive, signalProcess, type ProcessStat } from "../../runtime/proc.ts";
import { findPauseProcess, startPauseProcess } from "../pause-process.ts";
import { FABRIC_END, isTaskLink, isVxlan, TUNNEL } from "../kernel/names.ts";
import { enterNetwork, runScript, withInput } from "./run-script.ts";

/** File system type of namespaces, see statfs(2). */
const NSFS = 0x6e736673;
const NEVER = new AbortController().signal;

/**
 * The settings below /proc/sys/net of the fabric, the network namespace with the node's overlays. swarmd turns
 * forwarding on, once its rules keep the overlays apart.
 */
const SETTINGS = {
  // A task can send only with its own address, which is how the DNS server knows it. The uplink, which leads to the
  // host, has its own value.
  "ipv4/conf/all/rp_filter": 0,
  "ipv4/conf/default/rp_filter": 1,
  "ipv4/conf/all/proxy_arp": 1,
  // Traffic between tasks goes through the node on purpose.
  "ipv4/conf/all/send_redirects": 0,
  "ipv4/conf/default/send_redirects": 0,
};
const IPV6_SETTINGS = {
  "ipv6/conf/default/accept_dad": 0,
  "ipv6/conf/default/accept_ra": 0,
};

export interface FabricNamespaceOptions {
  /** Identifies the process that keeps the namespace alive. */
  readonly dir: string;
  /** A file in /run/netns on which the namespace is mounted instead; empty = none. */
  readonly file: string;
  /** A process in the user and network namespaces of a rootless node; 0 with root. */
  readonly userNamespace: number;
}

export function isNamespace(file: string): boolean {
  return tryOr(() => statfsSync(file).type === NSFS, false, "ENOENT", "ESRCH", "EACCES");
}

/** The network namespace that has the node's overlays. It outlives this process. */
export class FabricNamespace {
  /** File that refers to the namespace. */
  readonly file: string;
  /** Command prefix for running in it. */
  readonly enter: readonly string[];
  /** Differs from that of any earlier fabric, even across reboots. */
  readonly identity: string;
  readonly #pauseProcess: ProcessStat | undefined;

  /** The fabric that exists, or else a new one. Throws `unavailable` if there can be none. */
  static async open(
    { dir, file, userNamespace }: FabricNamespaceOptions,
    clock: Clock,
  ): Promise<FabricNamespace> {
    const pauseProcess = file === "" ? await pauseProcessOf(dir, userNamespace, clock) : undefined;
    if (!pauseProcess && !isNamespace(file))
      await runScript([], `rm -f ${file}; ip netns add ${basename(file)}`);
    const fabric = new FabricNamespace(
      pauseProcess ? `/proc/${pauseProcess.pid}/ns/net` : file,
      pauseProcess,
      userNamespace,
    );
    const write = (settings: object): string =>
      Object.entries(settings)
        .map(([path, value]) => `echo ${value} >/proc/sys/net/${path}`)
        .join("\n");
    const ipv6 = `if [ -d /proc/sys/net/ipv6 ]; then\n${write(IPV6_SETTINGS)}\nfi`;
    await runScript(fabric.enter, `${write(SETTINGS)}\n${ipv6}\nip link set lo up`);
    return fabric;
  }

  private constructor(file: string, pauseProcess: ProcessStat | undefined, userNamespace: number) {
    this.file = file;
    this.#pauseProcess = pauseProcess;
    this.enter = enterNetwork(file, userNamespace);
    this.identity = `${bootId()} ${statSync(file).ino} ${pauseProcess?.startTime ?? 0}`;
  }

  /** Id of the process that keeps it; 0 if it is mounted. */
  get pausePid(): number {
    return this.#pauseProcess?.pid ?? 0;
  }

  /** False once its pause process has been killed, or it has been unmounted. */
  get isKept(): boolean {
    const pauseProcess = this.#pauseProcess;
    return pauseProcess
      ? isAlive(pauseProcess.pid, pauseProcess.startTime)
      : isNamespace(this.file);
  }

  /** The names of its interfaces. */
  async links(): Promise<readonly string[]> {
    const listed = await runScript(this.enter, "cat /proc/self/net/dev");
    return [...listed.matchAll(/^\s*(\S+):/gm)].map(([, name = ""]) => name);
  }

  /** Deletes interfaces, ignoring those that no longer exist. */
  async deleteLinks(names: readonly string[]): Promise<void> {
    if (names.length === 0) return;
    const lines = names.map((name) => `link del ${name}`);
    try {
      await runScript(this.enter, withInput("ip -force -batch -", lines));
    } catch (error) {
      if (this.isKept && (await this.links()).some((name) => names.includes(name))) throw error;
    }
  }

  /** Deletes the interfaces first: the kernel keeps a namespace, with its VXLAN ids, as long as it has a socket. */
  async remove(): Promise<void> {
    if (!this.isKept) return;
    const isOwn = (name: string): boolean =>
      isVxlan(name) || isTaskLink(name) || name === FABRIC_END.device || name === TUNNEL;
    await this.deleteLinks((await this.links()).filter(isOwn));
    if (this.#pauseProcess) signalProcess(this.#pauseProcess.pid, "SIGKILL");
    else await runScript([], `ip netns delete ${basename(this.file)}`);
  }
}

async function pauseProcessOf(
  dir: string,
  userNamespace: number,
  clock: Clock,
): Promise<ProcessStat> {
  const enter =
    userNamespace === 0 ? [] : enterNetwork(`/proc/${userNamespace}/ns/net`, userNamespace);
  const unshare = [...enter, "unshare", "--net", "--"];
  const pauseProcess =
    (await findPauseProcess(dir)) ?? (await startPauseProcess(unshare, dir, clock, NEVER));
  if (typeof pauseProcess !== "string") return pauseProcess;
  throw unavailable(`no network namespace can be created: ${pauseProcess}`);
}
