import { setMaxListeners } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { DashboardModules, DashboardServer } from "../dashboard/server/server.ts";
import type { ApiStreams } from "../client/api.ts";
import type { Person } from "../api/access/person.ts";
import { isLoopback, openListener, type TlsOptions } from "../api/listener.ts";
import type { Dashboard, Invitation } from "../api/modules.ts";
import { cancelled } from "../lib/abort.ts";
import { messageOf, SwarmError } from "../lib/errors.ts";
import { hostPortText, splitHostPort, type HostPort } from "../lib/host-port.ts";

export interface NodeDashboardModules extends Omit<DashboardModules, "page"> {
  /** Opens a client of the node's API with the rights of `person`. */
  readonly apiAs: (person: Person, signal: AbortSignal) => Promise<ApiStreams>;
}

/** The dashboard of swarmd, served on the API's addresses and optionally on its own port. */
export class NodeDashboard implements Dashboard {
  readonly #hostname: string;
  readonly #modules: NodeDashboardModules;
  readonly #life = new AbortController();
  #server: DashboardServer | undefined;
  #port: (HostPort & { readonly listener: Server }) | undefined;

  constructor(hostname: string, modules: NodeDashboardModules) {
    this.#hostname = hostname;
    this.#modules = modules;
    // Each request adds an abort listener.
    setMaxListeners(0, this.#life.signal);
  }

  /** Opens the port `ip:port`, with TLS unless it is on a loopback address. Throws `invalid` or `unavailable`. */
  async listen(addr: string, tls: TlsOptions | undefined): Promise<void> {
    const asked = splitHostPort(addr);
    const host = asked.host || "0.0.0.0";
    if (!tls && !isLoopback(host))
      throw new SwarmError(
        "invalid",
        `--dashboard-addr ${addr} needs TLS, since other machines reach it: give --tlscacert, --tlscert and --tlskey, or a loopback address`,
      );
    // The link is the login, so browsers need no certificate.
    const secure = tls && !isLoopback(host) ? { ...tls, isCertificateOptional: true } : undefined;
    const url = `tcp://${hostPortText({ ...asked, host })}`;
    const { server, address } = await openListener(url, secure, (...args) => this.answer(...args));
    server.on("upgrade", (request, connection, head) => this.upgrade(request, connection, head));
    this.#port = { host, port: splitHostPort(address).port, listener: server };
  }

  originFor(remoteHost: string | undefined): string | undefined {
    if (!this.#port) return undefined;
    const { host, port } = this.#port;
    const own = hostPortText(this.#port);
    if (isLoopback(host))
      return remoteHost === undefined ? new URL(`http://${own}`).origin : undefined;
    const isEverywhere = host === "0.0.0.0" || host === "::";
    return new URL(`https://${isEverywhere ? `${remoteHost ?? this.#hostname}:${port}` : own}`)
      .origin;
  }

  async invite({ person, client, origin }: Invitation): Promise<string> {
    const api = await this.#modules.apiAs(person, this.#life.signal);
    return (await this.#load()).invite({ api, client, origin });
  }

  answer(request: IncomingMessage, response: ServerResponse): void {
    this.#load().then(
      (server) => server.answer(request, response),
      (error: unknown) =>
        response.writeHead(503, { "Content-Type": "text/plain" }).end(messageOf(error)),
    );
  }

  upgrade(request: IncomingMessage, connection: Duplex, head: Buffer): void {
    // Without a server there is no session.
    if (this.#server) this.#server.upgrade(request, connection, head);
    else connection.destroy();
  }

  /** Ends all sessions, and closes the port. */
  close(): void {
    this.#server?.close();
    this.#life.abort(cancelled("swarmd is stopping"));
    this.#port?.listener.close();
    this.#port?.listener.closeAllConnections();
  }

  /** Loaded on demand: most nodes never show it. */
  async #load(): Promise<DashboardServer> {
    if (!this.#server) {
      const { DashboardServer: Loaded } = await import("../dashboard/server/server.ts");
      const { readPage } = await import("../dashboard/server/page-files.ts");
      this.#server ??= new Loaded({ ...this.#modules, page: readPage() });
    }
    this.#life.signal.throwIfAborted();
    return this.#server;
  }
}
