import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Cancel } from "../../../lib/clock.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { failedPrecondition, messageOf, SwarmError } from "../../../lib/errors.ts";
import { backoffMs, type Backoff } from "../../../lib/retry.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { portName } from "../../../model/port-name.ts";
import type { NetworkCounts } from "../data-plane.ts";
import type { Overlay } from "../overlays.ts";
import type { PortTroubles } from "../port-troubles.ts";
import { HeldClients } from "./held-clients.ts";
import { OpenConnections } from "./open-connections.ts";
import type { PortModules, PortOptions, PortServer } from "./port-server.ts";
import { ownSockets, type PortSockets } from "./port-sockets.ts";
import type { ProgramPorts } from "./program-ports.ts";
import { hasOverlays, otherNodes, type PublishedPort } from "./published-ports.ts";
import { Rotation } from "./rotation.ts";
import { TcpPort } from "./tcp-port.ts";
import { UdpPort } from "./udp-port.ts";

/** Maximum concurrent TCP connections that a node forwards; each takes two file descriptors. */
const CONNECTIONS_MAX = 10_000;
/** Maximum concurrent UDP clients that a node forwards; each takes one file descriptor. */
const UDP_CLIENTS_MAX = 5_000;
const RETRY: Backoff = { firstMs: 200, maxMs: 5_000, factor: 2 };
/** Interval between checks of whether a process that may need a published port is listening, milliseconds. */
const PROGRAM_POLL_MS = 100;
/** A rotation starts at a random turn below this number. */
const TURNS = 1_000;
/** Ports below this one need a privilege that ordinary users do not have. */
const FIRST_FREE_PORT = 1_024;

export interface ServedPortsOptions {
  readonly nodeId: string;
  /** @default 10 000 */
  readonly connectionsMax?: number | undefined;
}

export interface ServedPortsModules extends BaseModules {
  readonly troubles: PortTroubles;
  /** Processes of this node that may listen on published ports themselves. */
  readonly programs: Pick<ProgramPorts, "follow" | "isAwaited" | "isOwn">;
  /** @default those of this process's network namespace */
  readonly sockets?: PortSockets | undefined;
  /** See {@link PortModules.upstream}. */
  readonly upstream?: PortModules["upstream"];
}

/** For a port that is not served any more. */
const NO_TARGETS = { targets: [], isSticky: false, holdsClients: false } as const;

interface ServedPort {
  readonly port: PublishedPort;
  /** Human-readable reason why it is not listening; empty if it is, or does not need to. */
  trouble: string;
  readonly rotation: Rotation;
  readonly server: PortServer;
  isWanted: boolean;
  isListening: boolean;
  /** A call of `listen` is in progress. */
  isOpening: boolean;
  failures: number;
  cancel: Cancel;
}

/** The published ports that swarmd listens on, and whose connections it forwards to serving tasks. */
export class ServedPorts {
  readonly #nodeId: string;
  readonly #modules: ServedPortsModules;
  readonly #tcp: OpenConnections;
  readonly #udp: OpenConnections;
  readonly #counts = { unreachable: 0 };
  readonly heldClients: HeldClients;
  /** By port name, header and listen address. */
  readonly #ports = new Map<string, ServedPort>();
  #mayHaveHeader: (address: string) => boolean = () => false;

  constructor({ nodeId, connectionsMax }: ServedPortsOptions, modules: ServedPortsModules) {
    this.#nodeId = nodeId;
    this.#modules = modules;
    this.#tcp = new OpenConnections(connectionsMax ?? CONNECTIONS_MAX, modules);
    this.#udp = new OpenConnections(UDP_CLIENTS_MAX, modules);
    this.heldClients = new HeldClients(modules);
  }

  get counts(): Pick<NetworkCounts, "open" | "refused" | "unreachable"> {
    return {
      open: this.#tcp.size + this.#udp.size,
      refused: this.#tcp.refused + this.#udp.refused,
      unreachable: this.#counts.unreachable,
    };
  }

  /**
   * Connections routed to each service. Undefined for a service with a port that a program on this node has bound
   * itself, because its clients bypass the proxy.
   */
  get connections(): ReadonlyMap<string, number | undefined> {
    const counts = new Map<string, number | undefined>();
    for (const { port, rotation, isListening } of this.#ports.values()) {
      const { serviceId } = port;
      const before = counts.has(serviceId) ? counts.get(serviceId) : 0;
      const isUnknown = !isListening && this.#modules.programs.isOwn(port);
      const count = isUnknown || before === undefined ? undefined : before + rotation.connections;
      counts.set(serviceId, count);
    }
    return counts;
  }

  /**
   * Serves exactly these ports of `ingress`; resolves when each was tried once.
   * @param host address to listen on for ports that name none; undefined = all
   */
  async serve(
    published: Iterable<PublishedPort>,
    ingress: Overlay | undefined,
    host?: string,
  ): Promise<void> {
    const wanted = new Map<string, readonly [PublishedPort, string | undefined]>();
    for (const port of published)
      for (const at of port.hosts ?? [host])
        wanted.set(`${portName(port)} ${port.header} ${at ?? "*"} ${port.refusal ?? ""}`, [
          port,
          at,
        ]);
    for (const [key, served] of this.#ports) {
      if (wanted.has(key)) continue;
      served.isWanted = false;
      served.cancel();
      served.server.close();
      this.#lead(served, NO_TARGETS, () => false);
      this.#ports.delete(key);
      this.#note(served, "");
    }
    this.#modules.programs.follow(ingress);
    const isOtherNode = ingress ? otherNodes(ingress, this.#nodeId) : () => false;
    // Accept a PROXY header only from nodes without overlays. The others forward in the kernel, and any of their tasks
    // could send a forged header from their address.
    this.#mayHaveHeader = ingress
      ? otherNodes(ingress, this.#nodeId, (node) => !hasOverlays(node))
      : () => false;
    const opening: Promise<void>[] = [];
    for (const [key, [port, at]] of wanted) {
      const served = this.#ports.get(key) ?? this.#createPort(port, at);
      // Keep no clients waiting on a port that a task's program here serves itself: they reach the program directly
      // when they try again.
      const holdsClients = port.holdsClients && !this.#modules.programs.isOwn(port);
      this.#lead(served, { ...port, holdsClients }, isOtherNode);
      served.server.retarget((taskId) => ingress?.tasks.has(taskId) ?? false);
      this.#ports.set(key, served);
      if (served.isListening) this.#yieldToProgram(served);
      // The process that had the port may have ended.
      else opening.push(this.#listen(served));
    }
    await Promise.all(opening);
  }

  /** Stops listening on ports that processes of this node may be about to take. */
  yieldToPrograms(): void {
    for (const served of this.#ports.values()) if (served.isListening) this.#yieldToProgram(served);
  }

  /** Stops listening, and ends open connections after a moment. */
  async close(): Promise<void> {
    await this.serve([], undefined);
    await Promise.all([this.#tcp.drain(), this.#udp.drain()]);
  }

  /** Routes clients to these targets, including clients that were waiting for one. */
  #lead({ port, rotation }: ServedPort, ...to: Parameters<Rotation["replace"]>): void {
    rotation.replace(...to);
    if (!rotation.isAwaited) this.heldClients.release(port);
  }

  #createPort(port: PublishedPort, host: string | undefined): ServedPort {
    const { clock, random, log, sockets = ownSockets } = this.#modules;
    const rotation = new Rotation(clock, random.int(TURNS));
    const options: PortOptions = {
      serviceId: port.serviceId,
      port: port.port,
      host,
      rotation,
      header: port.header,
      mayHaveHeader: (address) => this.#mayHaveHeader(address),
    };
    const isUdp = port.protocol === PortProtocol.UDP;
    const connections = isUdp ? this.#udp : this.#tcp;
    const modules: PortModules = {
      clock,
      log,
      sockets,
      upstream: this.#modules.upstream,
      connections,
      held: this.heldClients,
      counts: this.#counts,
    };
    const server = isUdp ? new UdpPort(options, modules) : new TcpPort(options, modules);
    const state = {
      isWanted: true,
      isListening: false,
      isOpening: false,
      failures: 0,
      trouble: "",
    };
    return { port, rotation, server, ...state, cancel: () => {} };
  }

  /** Records a port's problem, which lasts while any of its addresses has one. Returns whether anything changed. */
  #note(served: ServedPort, trouble: string): boolean {
    if (served.trouble === "" && trouble === "") return false;
    served.trouble = trouble;
    const name = portName(served.port);
    const first = [...this.#ports.values()].find(
      (one) => one.trouble !== "" && portName(one.port) === name,
    );
    return this.#modules.troubles.note(name, first?.trouble ?? "");
  }

  /** Listens, or schedules the next attempt. */
  async #listen(served: ServedPort): Promise<void> {
    if (served.isOpening) return;
    const { clock, random, log, programs } = this.#modules;
    const port = portName(served.port);
    served.cancel();
    if (programs.isAwaited(served.port, false)) {
      served.cancel = clock.after(PROGRAM_POLL_MS, () => void this.#listen(served));
      return;
    }
    served.isOpening = true;
    try {
      if (served.port.protocol === PortProtocol.SCTP)
        throw new SwarmError("unimplemented", "only nodes with overlays publish SCTP ports");
      if (served.port.refusal) throw failedPrecondition(served.port.refusal);
      await served.server.listen();
      served.isOpening = false;
      served.failures = 0;
      if (!served.isWanted) {
        served.server.close();
        return;
      }
      served.isListening = true;
      if (this.#note(served, "")) log.info({ port }, "the published port is served now");
      this.#yieldToProgram(served);
    } catch (error) {
      served.isOpening = false;
      if (!served.isWanted) return;
      // It is not a problem if one of the service's own tasks holds the port and serves it itself.
      const isOwn = isErrnoException(error, "EADDRINUSE") && programs.isOwn(served.port);
      const reason = isOwn ? "" : listenFailure(error, served.port);
      if (this.#note(served, reason) && !isOwn)
        log.warn({ port, reason }, "this node does not serve a published port");
      const wait = backoffMs(RETRY, served.failures++, random);
      served.cancel = clock.after(wait, () => void this.#listen(served));
    }
  }

  /** Stops listening on a port that a process of this node may be about to take. */
  #yieldToProgram(served: ServedPort): void {
    if (!this.#modules.programs.isAwaited(served.port, true)) return;
    served.server.close();
    served.isListening = false;
    void this.#listen(served);
  }
}

function listenFailure(error: unknown, { protocol, port }: PublishedPort): string {
  if (isErrnoException(error, "EADDRINUSE")) {
    const flag = protocol === PortProtocol.UDP ? "u" : "t";
    return `another program uses it: find it with \`ss -ln${flag}p sport = :${port}\``;
  }
  if (isErrnoException(error, "EACCES") && port < FIRST_FREE_PORT)
    return (
      `ports below ${FIRST_FREE_PORT} need a privilege that this user lacks: ` +
      `run \`sysctl net.ipv4.ip_unprivileged_port_start=${port}\` as root, or publish a higher one`
    );
  return messageOf(error);
}
