import { once } from "node:events";
import { createServer, type AddressInfo, type Server as NetServer, type Socket } from "node:net";
import type { ConnectionInjector } from "@grpc/grpc-js";

/** After this much silence the kernel probes a peer, and closes the connection ten seconds later. */
const KEEPALIVE_MS = 15_000;
/**
 * Connections that may wait to be accepted. A busy manager must get through all of them before their nodes give up, after
 * five seconds. Otherwise it wastes every handshake, and no node ever connects.
 */
const BACKLOG = 32;

/** Accepts the connections of a gRPC server. grpc-js can do that too, but cannot close a single one. */
export class Listener {
  readonly #server: NetServer;
  readonly #connections = new Map<string, Socket>();

  constructor(injector: ConnectionInjector) {
    const options = { noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEPALIVE_MS };
    this.#server = createServer(options, (socket) => {
      this.#add(socket);
      injector.injectConnection(socket);
    });
    // A failed accept, as without file descriptors, concerns only that client.
    this.#server.on("error", () => {});
  }

  /** Returns the port. Throws the system's error. */
  async listen(host: string, port: number): Promise<number> {
    await once(this.#server.listen({ host, port, backlog: BACKLOG }), "listening");
    return (this.#server.address() as AddressInfo).port;
  }

  /** Closes the connection of a call's `getPeer()`. */
  disconnect(peer: string): void {
    this.#connections.get(peer)?.destroy();
  }

  /** Stops accepting connections. */
  close(): void {
    this.#server.close();
  }

  disconnectAll(): void {
    for (const connection of this.#connections.values()) connection.destroy();
  }

  #add(socket: Socket): void {
    const peer = `${socket.remoteAddress}:${socket.remotePort}`;
    this.#connections.set(peer, socket);
    socket.once("close", () => {
      if (this.#connections.get(peer) === socket) this.#connections.delete(peer);
    });
  }
}
