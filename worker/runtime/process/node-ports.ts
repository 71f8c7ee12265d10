import { once } from "node:events";
import { readdirSync } from "node:fs";
import { createServer, type AddressInfo } from "node:net";
import { isErrnoException, tryOr } from "../../../lib/errno.ts";
import { SwarmError } from "../../../lib/errors.ts";
import { PortProtocol } from "../../../proto/generated.ts";
import { parseSockets } from "../listened-ports.ts";
import { linkOf, processTree, textOf } from "../proc.ts";
import { bindUdp } from "../../sockets.ts";

/** Ports to try before concluding that none is free. */
const ATTEMPTS_MAX = 100;

/** Binds a port briefly, 0 = any free one, and returns its number. Throws the system's error. */
async function tryPort(protocol: PortProtocol, port: number): Promise<number> {
  if (protocol === PortProtocol.UDP) {
    const socket = await bindUdp("udp4", port);
    try {
      return socket.address().port;
    } finally {
      socket.close();
    }
  }
  const server = createServer().listen({ port, exclusive: true });
  await once(server, "listening");
  const { port: found } = server.address() as AddressInfo;
  server.close();
  return found;
}

/**
 * Finds a port of this node that is free for all of `protocols` and not in `taken`, and adds it to `taken`. Throws
 * `exhausted` if none is found.
 */
export async function freePort(
  protocols: readonly PortProtocol[],
  taken: Set<number>,
): Promise<number> {
  for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
    try {
      let port = 0;
      for (const protocol of protocols) port = await tryPort(protocol, port);
      if (taken.has(port)) continue;
      taken.add(port);
      return port;
    } catch (error) {
      // The port is free for one protocol only.
      if (!isErrnoException(error, "EADDRINUSE")) throw error;
    }
  }
  throw new SwarmError(
    "exhausted",
    "this node has no free port to publish: see what listens with: ss -lntu",
  );
}

/** The process's open files, as /proc names them; empty if the process is gone. */
function openFiles(pid: number): readonly string[] {
  const dir = `/proc/${pid}/fd`;
  return tryOr(() => readdirSync(dir).map((name) => linkOf(`${dir}/${name}`)), []);
}

type Protocol = typeof PortProtocol.TCP | typeof PortProtocol.UDP;

/** Sockets that listen on `ports` in the network namespace of a process, as a map from socket name to port. */
function listeners(
  pid: number | "self",
  protocol: Protocol,
  ports: readonly number[],
): ReadonlyMap<string, number> {
  const name = protocol === PortProtocol.TCP ? "tcp" : "udp";
  const tables = [name, `${name}6`].map((one) => textOf(`/proc/${pid}/net/${one}`));
  const sockets = parseSockets(tables.join("\n"), name);
  const wanted = sockets.filter(({ listens, port }) => listens && ports.includes(port));
  return new Map(wanted.map(({ link, port }) => [link, port]));
}

/** Whether any program of this node, swarmd included, listens on a port. */
export function isListenedOn(protocol: PortProtocol, port: number): boolean {
  return protocol !== PortProtocol.SCTP && listeners("self", protocol, [port]).size > 0;
}

/** Those of `ports` on which `leader` or one of its descendants listens. */
export function listeningPorts(
  leader: number,
  protocol: Protocol,
  ports: readonly number[],
): ReadonlySet<number> {
  const sockets = listeners(leader, protocol, ports);
  const found = new Set<number>();
  if (sockets.size === 0) return found;
  for (const { pid } of processTree(leader))
    for (const file of openFiles(pid)) {
      const port = sockets.get(file);
      if (port !== undefined) found.add(port);
    }
  return found;
}
