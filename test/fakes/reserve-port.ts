import { once } from "node:events";
import { createServer } from "node:net";
import { isErrnoException } from "../../lib/errno.ts";

/** Test ports are below the kernel's ephemeral range (32768 and up) and Skep's published range (30000 and up). */
const FIRST_PORT = 20_000;
const PORTS = 10_000;

/** Processes begin at different ports, so that one does not get the ports of another that has only just ended. */
let next = (process.pid * 97) % PORTS;

/**
 * A port, for TCP and UDP at every address, that belongs to this process until it ends. For a number that must be known
 * before anything listens on it; otherwise listen on port 0.
 *
 * The port itself is not probed, since it could be taken before it is used. Processes agree on its owner by a lock: an
 * abstract unix socket, which the kernel releases with the process.
 */
export async function reservePort(): Promise<number> {
  for (let tried = 0; tried < PORTS; tried++) {
    const port = FIRST_PORT + (next++ % PORTS);
    const lock = createServer().listen(`\0skep-test-port-${port}`).unref();
    try {
      await once(lock, "listening");
      return port;
    } catch (error) {
      if (!isErrnoException(error, "EADDRINUSE")) throw error;
    }
  }
  throw new Error(`all ${PORTS} ports of the tests are reserved: see by whom with \`ss -lxp\``);
}
