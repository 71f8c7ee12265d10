import type { RemoteInfo, Socket } from "node:dgram";
import { isErrnoException } from "../../../lib/errno.ts";
import type { PortModules, PortOptions, PortServer } from "./port-server.ts";
import { UdpClient } from "./udp-client.ts";

/** A published UDP port: each client keeps one task as long as it goes on sending. */
export class UdpPort implements PortServer {
  readonly #options: PortOptions;
  readonly #modules: PortModules;
  /** By address and port. */
  readonly #clients = new Map<string, UdpClient>();
  #server: Socket | null = null;

  constructor(options: PortOptions, modules: PortModules) {
    this.#options = options;
    this.#modules = modules;
  }

  async listen(): Promise<void> {
    const { host } = this.#options;
    if (host !== undefined) return this.#bind(host);
    try {
      // Accepts IPv4 too.
      await this.#bind("::");
    } catch (error) {
      if (!isErrnoException(error, "EAFNOSUPPORT", "EADDRNOTAVAIL", "EINVAL")) throw error;
      await this.#bind("0.0.0.0");
    }
  }

  retarget(isThere: (taskId: string) => boolean): void {
    for (const client of this.#clients.values()) if (!isThere(client.taskId)) client.destroy();
  }

  close(): void {
    for (const client of this.#clients.values()) client.destroy();
    this.#server?.close();
    this.#server = null;
  }

  async #bind(host: string): Promise<void> {
    const server = await this.#modules.sockets.bind({ port: this.#options.port, host });
    this.#server = server;
    // Errors of clients that have gone away.
    server.on("error", () => {});
    server.on("message", (data, from) => this.#take(data, from));
  }

  #take(data: Buffer, from: RemoteInfo): void {
    if (from.port === 0) return; // only raw sockets can send from port 0, and nobody can answer there
    const name = `${from.address} ${from.port}`;
    (this.#clients.get(name) ?? this.#begin(name, from))?.take(data);
  }

  #begin(name: string, { address, port }: RemoteInfo): UdpClient | null {
    const { connections, counts, clock, upstream } = this.#modules;
    const client = new UdpClient({
      clock,
      upstream,
      rotation: this.#options.rotation,
      address,
      answer: (data) => this.#server?.send(data, port, address),
      onForgotten: (isUnreachable) => {
        if (isUnreachable) counts.unreachable++;
        connections.delete(client);
        this.#clients.delete(name);
      },
    });
    if (!connections.add(client)) {
      client.destroy();
      return null;
    }
    this.#clients.set(name, client);
    return client;
  }
}
