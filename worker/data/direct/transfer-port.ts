/**
 * Connections between the two nodes of a direct transfer. The leader gives both a one-time "grant". After mutual TLS,
 * the sender presents the grant's ID, and the target node accepts with one byte.
 */
import { once } from "node:events";
import type { AddressInfo, Socket } from "node:net";
import { connect, createServer, type Server, type TLSSocket } from "node:tls";
import { nodeIdOf } from "../../../ca/identity.ts";
import { abortable, onAbort } from "../../../lib/abort.ts";
import type { Cancel, Clock } from "../../../lib/clock.ts";
import { deadline, realDeadline } from "../../../lib/deadline.ts";
import { isErrnoException } from "../../../lib/errno.ts";
import { unavailable } from "../../../lib/errors.ts";
import { splitHostPort } from "../../../lib/host-port.ts";
import { afterAwake } from "../../../lib/stalls.ts";
import type { DirectWork } from "../../../proto/generated.ts";
import { secureContextOf, type TlsMaterial } from "../../../proto/node-tls.ts";

/** Time for connecting and presenting a grant. A firewall that drops packets delays a transfer by this much. */
export const CONNECT_TIMEOUT_MS = 3_000;
/** Time after which an unused grant expires. The leader has to reach the sender meanwhile. */
export const GRANT_LIFETIME_MS = 30_000;
const CONNECTIONS_MAX = 128;
const ACCEPTED = Buffer.of(1);

type Grant = Pick<DirectWork, "grantId" | "peerId">;

interface OpenGrant extends Grant {
  readonly accept: (socket: TLSSocket) => void;
}

export interface TransferPortOptions {
  /** Undefined = all addresses. */
  readonly host: string | undefined;
  /** The preferred port. If it is in use, any free port is taken. */
  readonly port: number;
}

export interface TransferPortModules {
  readonly clock: Clock;
  readonly tls: { readonly material: TlsMaterial };
}

/** Reads `bytes`, or else what arrives first. Rejects if the connection ends before that. */
function read(socket: TLSSocket, bytes?: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const attempt = (): void => {
      const data = socket.read(bytes) as Buffer | null;
      if (!data) return;
      socket.off("readable", attempt);
      resolve(data);
    };
    socket.on("readable", attempt).on("error", reject);
    socket.on("close", () => reject(new Error("the connection was not accepted")));
  });
}

const originOf = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress} ${remotePort}`;

/** A node's port for direct transfers. It is open only while a grant waits for its peer. */
export class TransferPort {
  readonly #options: TransferPortOptions;
  readonly #modules: TransferPortModules;
  readonly #grants = new Map<string, OpenGrant>();
  /** The timeouts of connections that have presented no grant yet, by origin. */
  readonly #timeouts = new Map<string, Cancel>();
  #server: Promise<Server> | undefined;

  constructor(options: TransferPortOptions, modules: TransferPortModules) {
    this.#options = options;
    this.#modules = modules;
  }

  /**
   * Accepts one connection from the grant's peer at the returned port. `socket` rejects when the grant expires.
   * `signal` revokes the grant, and closes the connection.
   */
  async expect(
    { grantId, peerId }: Grant,
    signal: AbortSignal,
  ): Promise<{ readonly port: number; readonly socket: Promise<TLSSocket> }> {
    const { clock, tls } = this.#modules;
    const text = `the sender did not connect within ${GRANT_LIFETIME_MS / 1_000} s`;
    const life = realDeadline(clock, GRANT_LIFETIME_MS, signal, unavailable(text));
    const listening = (this.#server ??= this.#listen());
    const socket = new Promise<TLSSocket>((resolve, reject) => {
      const accept = (accepted: TLSSocket): void => {
        onAbort(signal, () => accepted.destroy());
        resolve(accepted);
        life.abort();
      };
      this.#grants.set(grantId, { grantId, peerId, accept });
      onAbort(life.signal, () => {
        life[Symbol.dispose]();
        this.#revoke(grantId);
        reject(life.signal.reason);
      });
    });
    // Prevent an unhandled rejection: the caller awaits `socket` only after it has reported the port.
    socket.catch(() => {});
    const server = await abortable(listening, signal);
    // The certificate may have been renewed while other grants kept the port open.
    server.setSecureContext(secureContextOf(tls.material));
    return { port: (server.address() as AddressInfo).port, socket };
  }

  /** Connects to the grant's peer at `address`. Only `signal` closes the connection, also if this fails. */
  async dial({ grantId, peerId }: Grant, address: string, signal: AbortSignal): Promise<TLSSocket> {
    const { clock, tls } = this.#modules;
    using limit = deadline(clock, CONNECT_TIMEOUT_MS, signal);
    const socket = connect({
      ...secureContextOf(tls.material),
      ...splitHostPort(address),
      rejectUnauthorized: true,
      checkServerIdentity: (_host, { raw }) =>
        nodeIdOf(raw) === peerId ? undefined : new Error("another node answers there"),
    });
    onAbort(signal, () => socket.destroy());
    socket.setNoDelay(true).once("secureConnect", () => socket.write(grantId));
    await abortable(read(socket, ACCEPTED.length), limit.signal);
    return socket;
  }

  #revoke(grantId: string): void {
    this.#grants.delete(grantId);
    if (this.#grants.size > 0) return;
    // Accepted connections stay open. `expect` has reported a failure to listen.
    this.#server?.then((server) => server.close()).catch(() => {});
    this.#server = undefined;
  }

  async #listen(): Promise<Server> {
    const { host, port } = this.#options;
    const server = createServer({
      ...secureContextOf(this.#modules.tls.material),
      requestCert: true,
      rejectUnauthorized: true,
      noDelay: true,
    });
    server.maxConnections = CONNECTIONS_MAX;
    server.on("connection", (socket: Socket) => this.#limit(socket));
    server.on("secureConnection", (socket) => {
      this.#admit(socket).catch(() => socket.destroy());
    });
    try {
      await once(server.listen({ host, port }), "listening");
    } catch (error) {
      if (!isErrnoException(error, "EADDRINUSE")) throw error;
      await once(server.listen({ host, port: 0 }), "listening");
    }
    // Ignore errors of accepting a connection: the sender notices and reports them.
    return server.on("error", () => {});
  }

  #limit(socket: Socket): void {
    const origin = originOf(socket);
    const cancel = afterAwake(this.#modules.clock, CONNECT_TIMEOUT_MS, () => socket.destroy());
    this.#timeouts.set(origin, cancel);
    socket.once("close", () => {
      cancel();
      this.#timeouts.delete(origin);
    });
  }

  async #admit(socket: TLSSocket): Promise<void> {
    // The id is one TLS record, so it arrives whole.
    const grant = this.#grants.get((await read(socket)).toString());
    if (!grant || grant.peerId !== nodeIdOf(socket.getPeerCertificate().raw))
      return void socket.destroy();
    this.#timeouts.get(originOf(socket))?.();
    socket.write(ACCEPTED);
    grant.accept(socket);
  }
}
