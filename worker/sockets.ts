import { createSocket, type Socket as Datagrams, type SocketType } from "node:dgram";
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { onAbort } from "../lib/abort.ts";
import type { HostPort } from "../lib/host-port.ts";

/** Opens sockets in one network namespace. A socket stays in the namespace in which it was opened. */
export interface Sockets {
  /** Resolves with a connection that supports half-close. Throws the system error, or the signal's reason. */
  connect(to: HostPort, signal: AbortSignal): Promise<Socket>;
  /** A UDP socket that can send. */
  udp(type: SocketType): Promise<Datagrams>;
}

export const localSockets: Sockets = {
  connect({ host, port }, signal) {
    return new Promise((resolve, reject) => {
      const socket = connect({ host, port, allowHalfOpen: true, noDelay: true });
      const release = onAbort(signal, () => socket.destroy(signal.reason as Error));
      socket.once("connect", () => {
        release();
        resolve(socket);
      });
      socket.once("error", (error) => {
        release();
        reject(error);
      });
    });
  },

  udp: (type) => Promise.resolve(createSocket(type)),
};

/** A UDP socket of this process's own namespace, bound to `port`. Throws the system error. */
export async function bindUdp(
  type: SocketType,
  port: number,
  address?: string,
): Promise<Datagrams> {
  const socket = createSocket(type);
  socket.bind({ port, ...(address !== undefined && { address }), exclusive: true });
  try {
    await once(socket, "listening");
    return socket;
  } catch (error) {
    socket.close();
    throw error;
  }
}
