import { createSocket, type Socket } from "node:dgram";
import { once } from "node:events";
import { isIPv6 } from "node:net";

/** Well below the number of ports that the kernel chooses from. */
const REMEMBERED_MAX = 10_000;

const usedPorts = new Set<number>();

/**
 * A socket for datagrams to `address`, on a port that this program has not used before: a client that reuses an earlier
 * client's port would be routed to the same task.
 */
export async function newUdpClient(address: string, from?: string): Promise<Socket> {
  if (usedPorts.size >= REMEMBERED_MAX) usedPorts.clear();
  for (;;) {
    const socket = createSocket(isIPv6(address) ? "udp6" : "udp4");
    await once(socket.bind({ address: from }), "listening");
    const { port } = socket.address();
    if (usedPorts.has(port)) socket.close();
    else {
      usedPorts.add(port);
      return socket;
    }
  }
}
