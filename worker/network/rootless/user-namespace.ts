import { accessSync, constants, existsSync, mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Clock } from "../../../lib/clock.ts";
import { failedPrecondition } from "../../../lib/errors.ts";
import { isAlive, signalProcess, textOf, type ProcessStat } from "../../runtime/proc.ts";
import { Detached, findPauseProcess, startPauseProcess } from "../pause-process.ts";
import type { Underlay } from "../kernel/devices/devices.ts";
import { HOST_END, VXLAN_PREFIX } from "../kernel/names.ts";

/** The namespace's only uplink: a TAP interface whose other end is a program on the node's own network. */
const UPLINK = "uplink";
/** The device that it needs. */
const TUN = "/dev/net/tun";
/** Size limit of the uplink's log file. */
const LOG_BYTES_MAX = 65_536;

/** Settings that forbid unprivileged user namespaces: the forbidding value, and the command that allows them. */
const FORBIDDEN: readonly (readonly [path: string, value: string, allowed: string])[] = [
  ["kernel/unprivileged_userns_clone", "0", "kernel.unprivileged_userns_clone=1"],
  [
    "kernel/apparmor_restrict_unprivileged_userns",
    "1",
    "kernel.apparmor_restrict_unprivileged_userns=0",
  ],
  ["user/max_user_namespaces", "0", "user.max_user_namespaces=10000"],
];

/** Why an unprivileged user cannot create a user namespace, with the command for root to fix it. */
export function userNamespaceRefusal(
  failure: string,
  setting: (path: string) => string = (path) => textOf(`/proc/sys/${path}`).trim(),
): string {
  const found = FORBIDDEN.find(([path, value]) => setting(path) === value);
  const next = found ? `run \`sysctl -w ${found[2]}\` as root` : "run swarmd as root";
  return `ordinary users may not make user namespaces here (${failure}): ${next}`;
}

function tunRefusal(): string {
  if (!existsSync(TUN)) return `there is no ${TUN}: run \`modprobe tun\` as root`;
  try {
    accessSync(TUN, constants.R_OK | constants.W_OK);
    return "";
  } catch {
    return `this user may not open ${TUN}: run \`chmod 666 ${TUN}\` as root`;
  }
}

/** Command prefix for running in the user and network namespaces of `pausePid`, as their root. */
export function enterPauseProcess(pausePid: number): readonly string[] {
  return ["nsenter", `--target=${pausePid}`, "--user", "--net", "--preserve-credentials", "--"];
}

export interface UplinkOptions {
  /** The UDP port of VXLAN; WireGuard has the next one. */
  readonly vxlanPort: number;
  readonly underlay: Underlay;
}

/**
 * A user namespace with a network namespace, in which an ordinary user has root privileges. Two processes keep it
 * alive: an idle one, and `pasta`, which is its uplink. Both outlive swarmd, and are found again through `dir`.
 */
export class UserNamespace {
  /** A process in the namespace. */
  readonly pid: number;
  readonly #pauseProcess: ProcessStat;
  readonly #dir: string;
  readonly #clock: Clock;

  constructor(pauseProcess: ProcessStat, dir: string, clock: Clock) {
    this.#pauseProcess = pauseProcess;
    this.pid = pauseProcess.pid;
    this.#dir = dir;
    this.#clock = clock;
  }

  /** The namespace that an earlier swarmd left, or else a new one. Throws `failed-precondition` if there can be none. */
  static async open(dir: string, clock: Clock, signal: AbortSignal): Promise<UserNamespace> {
    mkdirSync(dir, { recursive: true, mode: 0o700 });
    const lacks = tunRefusal();
    if (lacks !== "") throw failedPrecondition(lacks);
    const pauseProcess = (await findPauseProcess(dir)) ?? (await keep(dir, clock, signal));
    return new UserNamespace(pauseProcess, dir, clock);
  }

  /** Command prefix for running in the namespace, as its root. */
  get enter(): readonly string[] {
    return enterPauseProcess(this.pid);
  }

  /** Whether the uplink exists: it disappears when its program exits. */
  get isConnected(): boolean {
    return this.#hasDevice(`${UPLINK}:`);
  }

  /** Whether any overlay is set up there, by this swarmd or an earlier one. */
  get hasOverlays(): boolean {
    return this.#hasDevice(HOST_END.device) || this.#hasDevice(VXLAN_PREFIX);
  }

  /** Connects the namespace with the node's network. Throws `failed-precondition` if that is not possible. */
  async connect({ vxlanPort, underlay }: UplinkOptions, signal: AbortSignal): Promise<void> {
    const args = [
      "--foreground",
      "--quiet",
      "--config-net",
      // Otherwise tasks would reach the programs on the node's loopback addresses.
      "--no-map-gw",
      `--ns-ifname=${UPLINK}`,
      `--mtu=${underlay.mtu}`,
      ...(underlay.isLocal ? [`--interface=${underlay.device}`] : []),
      "--tcp-ports=none",
      `--udp-ports=${vxlanPort},${vxlanPort + 1}`,
      "--tcp-ns=none",
      "--udp-ns=none",
      this.#log,
      `--log-size=${LOG_BYTES_MAX}`,
      `${this.pid}`,
    ];
    const known = this.#uplinks();
    if (known.some(({ words }) => args.every((word) => words.includes(word)))) return;
    this.#disconnect();
    const uplink = new Detached(["pasta", ...args], this.#dir);
    const isUp = (): boolean =>
      ["route", "ipv6_route"].some((name) =>
        textOf(`/proc/${this.pid}/net/${name}`).includes(UPLINK),
      );
    const failure = await uplink.until(isUp, this.#clock, signal);
    if (failure !== "")
      throw failedPrecondition(
        `pasta cannot connect overlays with this node's network: ${failure}`,
      );
  }

  /** Destroys the namespace and everything in it except processes. */
  close(): void {
    this.#disconnect();
    if (isAlive(this.pid, this.#pauseProcess.startTime)) signalProcess(this.pid, "SIGKILL");
  }

  /** The argument that identifies the uplink's command line. */
  get #log(): string {
    return `--log-file=${join(this.#dir, "uplink.log")}`;
  }

  #hasDevice(name: string): boolean {
    return textOf(`/proc/${this.pid}/net/dev`).includes(name);
  }

  #disconnect(): void {
    for (const { pid } of this.#uplinks()) signalProcess(pid, "SIGKILL");
  }

  /** The uplink's processes with their command lines. Their environment is hidden. */
  #uplinks(): readonly { readonly pid: number; readonly words: readonly string[] }[] {
    return readdirSync("/proc").flatMap((name) => {
      const words = /^\d+$/.test(name) ? textOf(`/proc/${name}/cmdline`).split("\0") : [];
      return words.includes(this.#log) ? [{ pid: Number(name), words }] : [];
    });
  }
}

/** Ends the namespace that an earlier swarmd has left, if any. */
export async function closeUserNamespace(dir: string, clock: Clock): Promise<void> {
  const pauseProcess = await findPauseProcess(dir);
  if (pauseProcess) new UserNamespace(pauseProcess, dir, clock).close();
}

async function keep(dir: string, clock: Clock, signal: AbortSignal): Promise<ProcessStat> {
  const unshare = ["unshare", "--user", "--map-root-user", "--net", "--"];
  const pauseProcess = await startPauseProcess(unshare, dir, clock, signal);
  if (typeof pauseProcess !== "string") return pauseProcess;
  throw failedPrecondition(userNamespaceRefusal(pauseProcess));
}
