import { once } from "node:events";
import net from "node:net";
import { isErrnoException } from "../../lib/errno.ts";

/** Number of ports that are tried. */
const ATTEMPTS_MAX = 100;
const PORT_MAX = 65_535;

async function isFree(port: number, address: string): Promise<boolean> {
  const server = net.createServer().listen(port, address);
  try {
    await once(server, "listening");
    return true;
  } catch (error) {
    if (isErrnoException(error, "EADDRINUSE")) return false;
    throw error;
  } finally {
    server.close();
  }
}

/** The first port, from `wanted` upwards, that is free at all of `addresses`. */
export async function freePort(wanted: number, addresses: readonly string[]): Promise<number> {
  const last = Math.min(wanted + ATTEMPTS_MAX - 1, PORT_MAX);
  for (let port = wanted; port <= last; port++) {
    const free = await Promise.all(addresses.map((address) => isFree(port, address)));
    if (!free.includes(false)) return port;
  }
  throw new Error(
    `no port from ${wanted} to ${last} is free on this machine: see what listens with \`ss -lnt\``,
  );
}
