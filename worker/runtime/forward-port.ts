import type { Socket as Datagrams } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6, type AddressInfo, type Socket } from "node:net";
import { every, type Clock } from "../../lib/clock.ts";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, SwarmError } from "../../lib/errors.ts";
import type { HostPort } from "../../lib/host-port.ts";
import { PortProtocol } from "../../proto/generated.ts";
import { localSockets, bindUdp, type Sockets } from "../sockets.ts";

const CONNECTIONS_MAX = 4_096;
/** Maximum UDP clients tracked per port; a new one evicts the one that has been idle longest. */
const CLIENTS_MAX = 1_024;
/** A UDP client is forgotten after one to two of these periods of silence. */
const CLIENT_IDLE_MS = 60_000;
const OPTIONS = { allowHalfOpen: true, noDelay: true } as const;
const NEVER = new AbortController().signal;

export interface ForwardedPort {
  readonly port: number;
  /** Frees the port and closes its open connections. */
  close(): void;
}

export interface ForwardOptions {
  /** The sockets from which the destination is reached now. @default those of this process's network namespace */
  readonly reach?: () => Sockets;
  /** The address to listen on. @default all */
  readonly host?: string;
}

/**
 * Forwards a port of this node; port 0 picks a free one. Throws `failed-precondition` if
 * another program listens on it.
 */
export async function forwardPort(
  protocol: PortProtocol,
  port: number,
  to: HostPort,
  clock: Clock,
  { reach: sockets = () => localSockets, host }: ForwardOptions = {},
): Promise<ForwardedPort> {
  const reach = async (): Promise<Socket> => sockets().connect(to, NEVER);
  if (protocol === PortProtocol.SCTP)
    throw new SwarmError("unimplemented", "a process on an overlay cannot publish SCTP ports");
  const isUdp = protocol === PortProtocol.UDP;
  try {
    return await (isUdp
      ? forwardDatagrams(port, host, to, clock, sockets)
      : forwardConnections(port, host, reach));
  } catch (error) {
    if (!isErrnoException(error, "EADDRINUSE", "EACCES")) throw error;
    const [name, flag] = isUdp ? ["udp", "u"] : ["tcp", "t"];
    throw failedPrecondition(
      `port ${port}/${name} of this node cannot be published (${error.code}): find its owner with: ` +
        `ss -ln${flag}p sport = :${port}`,
      { cause: error },
    );
  }
}

async function forwardConnections(
  port: number,
  host: string | undefined,
  reach: () => Promise<Socket>,
): Promise<ForwardedPort> {
  const open = new Set<Socket>();
  const hold = (socket: Socket, other: Socket): void => {
    open.add(socket);
    socket.once("close", () => open.delete(socket));
    // If one connection fails, so does the other; if one ends, the other may still send what is left.
    socket.on("error", () => other.resetAndDestroy());
    socket.pipe(other);
  };
  const server = createServer(OPTIONS, (client) => {
    client.on("error", () => {});
    reach().then(
      (task) => {
        hold(client, task);
        hold(task, client);
      },
      () => client.resetAndDestroy(),
    );
  });
  server.maxConnections = CONNECTIONS_MAX;
  server.listen({ port, host });
  await once(server, "listening");
  return {
    port: (server.address() as AddressInfo).port,
    close() {
      server.close();
      for (const socket of open) socket.destroy();
    },
  };
}

/** The socket through which one UDP client reaches the task. */
interface Client {
  /** Undefined if none could be opened. */
  readonly socket: Promise<Datagrams | undefined>;
  isSilent: boolean;
}

async function forwardDatagrams(
  port: number,
  host: string | undefined,
  to: HostPort,
  clock: Clock,
  sockets: () => Sockets,
): Promise<ForwardedPort> {
  const server = await (host === undefined
    ? bound(port)
    : bindUdp(isIPv6(host) ? "udp6" : "udp4", port, host));
  /** By address and port, longest idle first. */
  const clients = new Map<string, Client>();
  const forget = (name: string): void => {
    void clients.get(name)?.socket.then((socket) => socket?.close());
    clients.delete(name);
  };
  server.on("message", (data, { address, port: from }) => {
    if (from === 0) return; // there is nothing to answer to
    const name = `${address} ${from}`;
    const known = clients.get(name);
    const open = async (): Promise<Datagrams> => {
      const socket = await sockets().udp(isIPv6(to.host) ? "udp6" : "udp4");
      socket.on("message", (answer) => {
        const client = clients.get(name);
        if (!client) return;
        client.isSilent = false;
        server.send(answer, from, address);
      });
      return socket.on("error", () => {}); // the task does not listen: the datagram is lost
    };
    const socket = known?.socket ?? open().catch(() => void clients.delete(name));
    if (!known) {
      const [oldest] = clients.keys();
      if (clients.size >= CLIENTS_MAX && oldest !== undefined) forget(oldest);
    }
    clients.delete(name);
    clients.set(name, { socket, isSilent: false });
    void socket.then((opened) => opened?.send(data, to.port, to.host));
  });
  server.on("error", () => {}); // an answer to a client that has gone
  const cancel = every(clock, CLIENT_IDLE_MS, () => {
    for (const [name, client] of clients) {
      if (client.isSilent) forget(name);
      client.isSilent = true;
    }
  });
  return {
    port: server.address().port,
    close() {
      cancel();
      server.close();
      for (const name of clients.keys()) forget(name);
    },
  };
}

/** A socket on all addresses, of IPv6 as well if the kernel supports it. */
async function bound(port: number): Promise<Datagrams> {
  try {
    return await bindUdp("udp6", port);
  } catch (error) {
    if (isErrnoException(error, "EADDRINUSE", "EACCES")) throw error;
    return bindUdp("udp4", port);
  }
}
