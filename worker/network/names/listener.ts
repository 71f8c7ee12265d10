import type { RemoteInfo, Socket as UdpSocket } from "node:dgram";
import type { Server, Socket } from "node:net";
import { onAbort } from "../../../lib/abort.ts";
import type { Clock } from "../../../lib/clock.ts";
import { Scope } from "../../../lib/scope.ts";
import { QUERY_BYTES_MAX } from "./core/message.ts";
import { Quota } from "./quota.ts";
import { messagesFrom, withLength } from "./tcp-framing.ts";

export interface Sender {
  readonly address: string;
  readonly isStream: boolean;
}

/** Returns the response; undefined = none. Throws only the signal's reason. */
export type Respond = (
  query: Buffer,
  sender: Sender,
  signal: AbortSignal,
) => Buffer | undefined | Promise<Buffer>;

export interface ListenerModules {
  readonly clock: Clock;
  readonly respond: Respond;
}

/** Open connections: in total, and for each client address. Further ones are closed at once. */
const CONNECTIONS_MAX = { all: 1_000, each: 50 };
const CONNECTION_IDLE_MS = 10_000;
/** Maximum bytes queued for sending by UDP; further responses are dropped, as UDP allows. */
const UDP_QUEUE_BYTES_MAX = 1 << 20;

/** Serves DNS queries by UDP and TCP until it is closed. */
export class Listener {
  readonly #modules: ListenerModules;
  readonly #scope = new Scope(new AbortController().signal);
  readonly #connections = new Quota(CONNECTIONS_MAX);

  constructor(modules: ListenerModules) {
    this.#modules = modules;
  }

  /** Takes over a bound socket. */
  serveUdp(udp: UdpSocket): void {
    udp.on("error", () => {}); // the client asks again
    udp.on("message", (query, from) => this.#onMessage(udp, query, from, this.#scope));
    onAbort(this.#scope.signal, () => udp.close());
  }

  /** Takes over a server that listens. */
  serveTcp(tcp: Server): void {
    tcp.on("error", () => {}); // a connection could not be accepted: the client connects again
    tcp.on("connection", (socket) => {
      socket.setNoDelay().allowHalfOpen = true;
      this.#scope.run((inner) => this.#converse(socket, inner));
    });
    onAbort(this.#scope.signal, () => tcp.close());
  }

  close(): Promise<void> {
    return this.#scope.close();
  }

  #onMessage(udp: UdpSocket, query: Buffer, { address, port }: RemoteInfo, scope: Scope): void {
    if (port === 0) return; // only raw sockets can send from port 0, and nobody can answer there
    const send = (response: Buffer | undefined): void => {
      if (!response || scope.signal.aborted || udp.getSendQueueSize() > UDP_QUEUE_BYTES_MAX) return;
      udp.send(response, port, address, () => {}); // if it is lost, the client asks again
    };
    const response = this.#modules.respond(query, { address, isStream: false }, scope.signal);
    if (response instanceof Promise) scope.run(async () => send(await response));
    else send(response);
  }

  /** Answers the queries on one connection, one after the other. */
  async #converse(socket: Socket, signal: AbortSignal): Promise<void> {
    const { clock, respond } = this.#modules;
    const connections = this.#connections;
    const address = socket.remoteAddress ?? "";
    const destroy = (): void => void socket.destroy();
    socket.on("error", destroy); // clients may disconnect at any time
    if (!connections.take(address)) {
      destroy();
      return;
    }
    const release = onAbort(signal, destroy);
    let cancel = clock.after(CONNECTION_IDLE_MS, destroy);
    try {
      for await (const query of messagesFrom(socket, QUERY_BYTES_MAX)) {
        const response = await respond(query, { address, isStream: true }, signal);
        if (!response) break;
        await new Promise((resolve) => socket.write(withLength(response), resolve));
        cancel();
        cancel = clock.after(CONNECTION_IDLE_MS, destroy);
      }
    } catch {
      // The connection broke: the client connects again.
    } finally {
      cancel();
      release();
      connections.release(address);
      destroy();
    }
  }
}
