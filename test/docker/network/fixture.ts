import { execFile } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { systemClock } from "../../../lib/clock.ts";
import { make } from "../../../proto/codec.ts";
import { missingRequirement } from "../../../worker/network/kernel/requirements.ts";
import { Tools } from "../../../worker/network/kernel/tools.ts";
import type { OverlayDelta, OverlayMaps } from "../../../worker/network/overlays.ts";
import { findMarked, signalProcess } from "../../../worker/runtime/proc.ts";
import { joinScript } from "../../../worker/runtime/process/overlay-links.ts";
import type { WrittenOverlay } from "../../fakes/written-overlay.ts";
import { Lan, type LanFamilies } from "../../lab/lan.ts";
import { skipWhere } from "../../skip-where.ts";
import { CallProcess } from "./call-process.ts";
import type { PeerCalls } from "./peer-program.ts";
import type { PlaneCalls, PlaneSettings } from "./plane-program.ts";
import { buildPrograms, type Programs } from "./programs.ts";
import { toolsPath } from "./tools-path.ts";

const run = promisify(execFile);

/** Port on which every task answers with its name. */
export const TASK_PORT = 80;

export type Peer = CallProcess<PeerCalls>;

/** A host with a data plane; it is a network namespace. */
export interface Host {
  readonly namespace: string;
  readonly address: string;
  readonly settings: PlaneSettings;
  /** Its IPv6 address, if the fixture has such addresses. */
  readonly ipv6: string;
  readonly plane: CallProcess<PlaneCalls>;
  /** A program in the host's own namespace, outside the tasks. */
  readonly peer: Peer;
}

/** Skips a suite with the reason if the machine cannot have overlays. */
export async function needOverlays(context: Mocha.Context): Promise<void> {
  const tools = new Tools(systemClock);
  const lacks = await missingRequirement(tools);
  tools.close();
  skipWhere(context, lacks);
}

/** Hosts connected by a switch, with their data planes and tasks; nothing of it is visible outside. Needs root. */
export class NetworkFixture {
  readonly lan: Lan;
  readonly hosts: Host[];
  /** A client outside the cluster, connected to the switch. */
  readonly outsider: Peer;
  readonly #programs: Programs;
  #started = 0;
  readonly #tasks = new Map<string, { readonly namespace: string; readonly peer: Peer }>();
  /** Overlays whose maps each host has. */
  readonly #told = new Map<Host, Set<string>>();

  private constructor(lan: Lan, programs: Programs, hosts: Host[]) {
    this.lan = lan;
    this.hosts = hosts;
    this.#programs = programs;
    this.outsider = new CallProcess(programs.peer, lan.switch);
  }

  /** @param reconcileMs interval at which the data planes repair changes by others; @default 500 */
  static async open(
    count: number,
    reconcileMs?: number,
    families?: LanFamilies,
  ): Promise<NetworkFixture> {
    const programs = await buildPrograms();
    const lan = await Lan.open("kp", families);
    const hosts: Host[] = [];
    for (let number = 0; number < count; number++) {
      const namespace = await lan.plug();
      const nodeId = `n${number}`;
      const dir = await mkdtemp(join(tmpdir(), "skep-fabric-"));
      const settings = { nodeId, dir, reconcileMs };
      const plane = await openPlane(programs, namespace, settings);
      const peer = new CallProcess<PeerCalls>(programs.peer, namespace);
      hosts.push({
        namespace,
        address: lan.address(number),
        ipv6: lan.ipv6(number),
        settings,
        plane,
        peer,
      });
    }
    return new NetworkFixture(lan, programs, hosts);
  }

  /** Sends every host the complete maps of the overlays that it is on. */
  async tell(...overlays: readonly WrittenOverlay[]): Promise<void> {
    await Promise.all(
      this.hosts.map(async (host, number) => {
        const maps: OverlayMaps = new Map(
          overlays
            .filter(({ nodes }) => nodes.has(`n${number}`))
            .map((overlay) => [overlay.network.id, overlay]),
        );
        const told = this.#told.get(host) ?? new Set();
        const ids = new Set([...told, ...maps.keys()]);
        const deltas: OverlayDelta[] = [...ids].map((networkId) => {
          return { networkId, isWhole: true, changes: [] };
        });
        this.#told.set(host, new Set(maps.keys()));
        await host.plane.call("follow", { maps, deltas });
      }),
    );
  }

  /** Starts a task that is on the maps of these overlays; it answers with its id. */
  async start(id: string, ...overlays: readonly WrittenOverlay[]): Promise<Peer> {
    const attachments = overlays.map(({ network, tasks }) => {
      const { address, ipv6 } = tasks.get(id) ?? {};
      const addresses = [`${address}/24`, ...(ipv6 ? [`${ipv6}/64`] : [])];
      return { networkId: network.id, addresses };
    });
    const nodeId = overlays[0]?.tasks.get(id)?.nodeId ?? "";
    const host = this.host(Number(nodeId.slice(1)));
    const networks = attachments.map((one) => make("NetworkAttachment", one));
    const ports = overlays.flatMap(
      ({ services, tasks }) => services.get(tasks.get(id)?.serviceId ?? "")?.ports ?? [],
    );
    const task = make("Task", { id, networks, endpoint: make("Endpoint", { ports }) });
    const { interfaces } = await host.plane.call("join", task);
    const namespace = `${host.namespace}t${this.#started++}`;
    await run("ip", ["netns", "add", namespace]);
    await this.run(
      namespace,
      "env",
      `PATH=${toolsPath()}`,
      "sh",
      "-ec",
      joinScript(namespace, interfaces, interfaces[0]?.fabric ?? ""),
    );
    const peer = new CallProcess<PeerCalls>(this.#programs.peer, namespace);
    this.#tasks.set(id, { namespace, peer });
    await peer.call("serve", { name: id, port: TASK_PORT });
    return peer;
  }

  /** Kills a task, as in a power loss: its host and the maps do not change. */
  async kill(id: string): Promise<void> {
    const task = this.#tasks.get(id);
    this.#tasks.delete(id);
    if (!task) return;
    for (const { ifname } of JSON.parse(await this.run(task.namespace, "ip", "-json", "link")))
      await this.run(task.namespace, "ip", "link", "set", ifname, "down");
    await task.peer.kill();
    await run("ip", ["netns", "del", task.namespace]);
  }

  /**
   * Restarts a host whose tasks have ended, as after a power loss: the kernel no longer has any overlay state.
   * @param startEngine runs before the data plane
   */
  async reboot(number: number, startEngine: () => Promise<void>): Promise<void> {
    const host = this.host(number);
    const { namespace } = host;
    await host.plane.kill();
    await endFabric(host);
    for (const { ifname } of JSON.parse(await this.run(namespace, "ip", "-json", "link")))
      if (ifname === "skep0")
        await this.run(namespace, "ip", "link", "del", ifname).catch(() => {});
    const forget = "nft flush ruleset; conntrack -F; echo 0 > /proc/sys/net/ipv4/ip_forward";
    await this.run(namespace, "sh", "-c", `(${forget}) 2>&1`);
    await startEngine();
    await this.restart(number);
  }

  /** Replaces the data plane of a host by a new one, which knows no maps. */
  async restart(number: number): Promise<void> {
    const host = this.host(number);
    await host.plane.kill();
    const plane = await openPlane(this.#programs, host.namespace, host.settings);
    this.hosts[number] = { ...host, plane };
    this.#told.delete(host);
  }

  host(number: number): Host {
    const host = this.hosts[number];
    if (!host) throw new Error(`there is no host ${number}`);
    return host;
  }

  /** Runs a program of the machine in a namespace of the fixture; returns its output. */
  async run(namespace: string, ...command: readonly string[]): Promise<string> {
    const { stdout } = await run("nsenter", [`--net=/run/netns/${namespace}`, ...command]);
    return stdout;
  }

  /** The public key of a host. */
  async keyOf(number: number): Promise<string> {
    const { wireguardKey, lacksEncryption } = await this.host(number).plane.call(
      "describe",
      undefined,
    );
    if (wireguardKey === "") throw new Error(`host ${number} cannot encrypt: ${lacksEncryption}`);
    return wireguardKey;
  }

  /** A file that refers to the fabric of a host. */
  async fabricOf(number: number): Promise<string> {
    return (await this.host(number).plane.call("fabric", undefined)).namespace;
  }

  /** Runs a program of the machine in the fabric of a host; returns its output. */
  async inFabric(number: number, ...command: readonly string[]): Promise<string> {
    return (await run("nsenter", [`--net=${await this.fabricOf(number)}`, ...command])).stdout;
  }

  /** The MTU of a task's interfaces, in the order of its networks. */
  async mtusOf(task: string): Promise<readonly number[]> {
    const shown = await this.run(
      this.namespaceOf(task),
      "ip",
      "-json",
      "link",
      "show",
      "type",
      "veth",
    );
    return (JSON.parse(shown) as { mtu: number }[]).map(({ mtu }) => mtu);
  }

  namespaceOf(task: string): string {
    const found = this.#tasks.get(task);
    if (!found) throw new Error(`there is no task ${task}`);
    return found.namespace;
  }

  /** Whether a single ping from a task, with this much data, is answered. */
  async pings(task: string, address: string, bytes = 56): Promise<boolean> {
    const namespace = this.namespaceOf(task);
    const ping = ["busybox", "ping", "-c", "1", "-W", "1", "-s", `${bytes}`, address];
    return this.run(namespace, ...ping).then(
      () => true,
      (error: { readonly stdout?: string; readonly stderr?: string }) => {
        // Any other failure, such as a missing program, says nothing about the network.
        if (/100% packet loss|sendto: /.test(`${error.stdout}${error.stderr}`)) return false;
        throw error;
      },
    );
  }

  async close(): Promise<void> {
    for (const id of this.#tasks.keys()) await this.kill(id);
    for (const host of this.hosts) {
      await Promise.all([host.plane.kill(), host.peer.kill()]);
      await endFabric(host);
      await rm(host.settings.dir, { recursive: true, force: true });
    }
    await this.outsider.kill();
    await this.lan.close();
    await this.#programs.remove();
  }
}

/** Kills the fabric's process, the one that keeps its namespace, and `wireguard-go`. */
async function endFabric({ settings }: Host): Promise<void> {
  for (const dir of [settings.dir, join(settings.dir, "wireguard")])
    for (const { pid } of await findMarked(dir)) signalProcess(pid, "SIGKILL");
}

async function openPlane(
  programs: Programs,
  namespace: string,
  settings: PlaneSettings,
): Promise<Host["plane"]> {
  const plane = new CallProcess<PlaneCalls>(programs.plane, namespace, {
    ...process.env,
    PATH: toolsPath(),
  });
  await plane.call("open", settings);
  return plane;
}
