import { once } from "node:events";
import { createServer, isIPv4 } from "node:net";
import { networkInterfaces } from "node:os";
import { isErrnoException } from "../../../lib/errno.ts";
import type { Logger } from "../../../lib/log.ts";
import { PortProtocol, PublishMode } from "../../../proto/generated.ts";
import { portName } from "../../../model/port-name.ts";
import { isRelayed, leadsToOwnOnly } from "../client-policy.ts";
import type { Overlay } from "../overlays.ts";
import { addressFinder, type NodeInterfaces } from "../port-addresses.ts";
import type { PortTroubles } from "../port-troubles.ts";
import { connectUpstream, relay } from "../proxy/relay.ts";
import type { Difference } from "./difference.ts";
import type { LocalOverlay } from "./local-overlay.ts";
import type { ChangedOverlays, Reconciler, OverlaysInUse } from "./reconciler.ts";
import type { Tools } from "./tools.ts";
import { bindUdp } from "../../sockets.ts";

/** Maximum ports held. Further published ports work too, but other programs can bind them. */
const PORTS_MAX = 1_000;
/** IPv6 connections that one port forwards at once. */
const CONNECTIONS_MAX = 1_000;
/** Not held: the host's resolver may have bound it on one address, or need it when it restarts. */
const NAMES_PORT = 53;
const SOCKET = { allowHalfOpen: true, noDelay: true } as const;

type Release = () => void;

/**
 * Binds the published ports, so that no other program gets a port whose clients the kernel sends to tasks. IPv4
 * connections never reach these sockets. IPv6 connections do if they come from ::1 or no task has an IPv6 address, and
 * are forwarded to the same port of 127.0.0.1. A port that is published on certain addresses is bound only on the IPv4
 * ones; relayed-ports.ts handles the rest.
 */
export class PortHolder implements Reconciler {
  readonly #tools: Tools;
  readonly #log: Logger;
  /** By `8080/tcp`, or `8080/tcp 127.0.0.1` for one address. */
  readonly #held = new Map<string, Release>();
  /** Ports held by other programs. */
  readonly #taken = new Set<string>();
  readonly #troubles: PortTroubles;
  readonly #interfaces: () => NodeInterfaces;

  constructor(tools: Tools, troubles: PortTroubles, log: Logger, interfaces = networkInterfaces) {
    this.#interfaces = interfaces;
    this.#tools = tools;
    this.#troubles = troubles;
    this.#log = log;
  }

  async change(changed: ChangedOverlays): Promise<void> {
    const [before, after] = (["before", "after"] as const).map((side) =>
      publishedIn(
        [...changed.values()].flatMap((overlay) => overlay[side] ?? []),
        this.#interfaces,
      ),
    ) as [ReadonlySet<string>, ReadonlySet<string>];
    for (const name of before) if (!after.has(name)) this.#drop(name);
    await this.#holdAll(after);
  }

  /** Follows the node's addresses, and retries ports that other programs held or that exceeded the limit. */
  async reconcile(all: OverlaysInUse): Promise<readonly Difference[]> {
    const wanted = publishedIn(all.values(), this.#interfaces);
    for (const name of [...this.#held.keys(), ...this.#taken])
      if (!wanted.has(name)) this.#drop(name);
    await this.#holdAll(wanted);
    return [];
  }

  clear(): Promise<void> {
    this.close();
    return Promise.resolve();
  }

  close(): void {
    for (const release of this.#held.values()) release();
    this.#held.clear();
  }

  /** Releases a port that swarmd is about to serve itself. */
  free(port: string): void {
    for (const name of this.#held.keys()) if (portOf(name) === port) this.#unbind(name);
  }

  #unbind(name: string): void {
    this.#held.get(name)?.();
    this.#held.delete(name);
  }

  #drop(name: string): void {
    this.#unbind(name);
    if (this.#taken.has(name)) this.#release(name);
  }

  async #holdAll(names: ReadonlySet<string>): Promise<void> {
    for (const name of names)
      if (!this.#held.has(name) && this.#held.size < PORTS_MAX) await this.#hold(name);
  }

  async #hold(name: string): Promise<void> {
    const [port, protocol, host] = name.split(/[/ ]/);
    try {
      const hold = protocol === "udp" ? holdUdp : holdTcp;
      this.#held.set(name, await hold(Number(port), host));
      this.#release(name);
    } catch (error) {
      if (!isErrnoException(error)) throw error;
      if (this.#taken.has(name)) return;
      this.#taken.add(name);
      const flag = protocol === "udp" ? "u" : "t";
      const { out } = await this.#tools.try("ss", [`-Hln${flag}p`, `sport = :${port}`]);
      const [, program, pid] = /\("([^"]+)",pid=(\d+)/.exec(out) ?? [];
      const holder = program ? ` (${program}, process ${pid})` : "";
      const reason = `another program${holder} uses the port too; its clients reach the service instead`;
      this.#troubles.note(portOf(name), reason);
      this.#log.warn({ port: name, code: error.code, reason }, "a published port is in use");
    }
  }

  /** The port is no longer held by another program. */
  #release(name: string): void {
    this.#taken.delete(name);
    const port = portOf(name);
    if (![...this.#taken].some((other) => portOf(other) === port)) this.#troubles.note(port, "");
  }
}

/** The name without an address. */
function portOf(name: string): string {
  return name.split(" ")[0] ?? name;
}

function publishedIn(
  overlays: Iterable<LocalOverlay>,
  interfaces: () => NodeInterfaces,
): ReadonlySet<string> {
  const hostsOf = addressFinder(interfaces);
  const names = new Set<string>();
  for (const { map, nodeId } of overlays) {
    if (!map.network.ingress) continue;
    for (const service of map.services.values()) {
      // The service answers only through this node's own tasks, and none serves. Do not bind its ports: the IPv6 socket
      // would accept clients that have to be refused.
      if (leadsToOwnOnly(service) && !hasOwnTask(map, service.serviceId, nodeId)) continue;
      for (const config of service.ports) {
        const { protocol, publishMode, publishedPort: port } = config;
        if (publishMode !== PublishMode.INGRESS || port === 0 || port === NAMES_PORT) continue;
        // These are in use by swarmd itself (relayed-ports.ts).
        if (isRelayed(service, { protocol })) continue;
        if (protocol === PortProtocol.SCTP) continue;
        const name = portName({ protocol, port });
        const hosts = hostsOf(config);
        if (hosts === null) names.add(name);
        for (const host of hosts?.filter((one) => isIPv4(one)) ?? []) names.add(`${name} ${host}`);
      }
    }
  }
  return names;
}

function hasOwnTask({ tasks }: Overlay, ofService: string, onNode: string): boolean {
  for (const { serviceId, nodeId, serves } of tasks.values())
    if (serves && serviceId === ofService && nodeId === onNode) return true;
  return false;
}

async function holdUdp(port: number, host = "0.0.0.0"): Promise<Release> {
  const socket = await bindUdp("udp4", port, host);
  socket.on("error", () => {});
  return () => socket.close();
}

async function holdTcp(port: number, host?: string): Promise<Release> {
  // Two sockets: a dual-stack one would forward to itself if the nft rules were missing.
  const ipv4 = createServer((client) => client.resetAndDestroy());
  ipv4.listen({ port, host: host ?? "0.0.0.0" });
  await once(ipv4, "listening");
  if (host !== undefined) return () => ipv4.close();
  const ipv6 = createServer(SOCKET, (client) => {
    client.on("error", () => {});
    const upstream = connectUpstream(client, { port, host: "127.0.0.1", ...SOCKET });
    upstream.on("error", () => client.resetAndDestroy());
    const giveUp = (): void => void upstream.destroy();
    client.once("close", giveUp);
    upstream.once("connect", () => {
      client.off("close", giveUp);
      relay(client, upstream);
    });
  });
  ipv6.maxConnections = CONNECTIONS_MAX;
  ipv6.on("error", () => {}); // the host may have no IPv6
  ipv6.listen({ port, host: "::", ipv6Only: true });
  return () => {
    ipv4.close();
    ipv6.close();
  };
}
