import { setMaxListeners } from "node:events";
import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Duplex } from "node:stream";
import type { Logins } from "../dashboard/server/login.ts";
import type { DashboardModules, DashboardServer } from "../dashboard/server/server.ts";
import type { ApiStreams } from "../client/api.ts";
import type { Person } from "../api/access/person.ts";
import type { Sessions } from "../api/access/sessions.ts";
import { isLoopback, openListener, type TlsOptions } from "../api/listener.ts";
import type { Dashboard, Invitation } from "../api/modules.ts";
import { RequestError } from "../api/request-error.ts";
import { cancelled } from "../lib/abort.ts";
import { invalid, messageOf, SwarmError, type ErrorCode } from "../lib/errors.ts";
import { hostPortText, splitHostPort, type HostPort } from "../lib/host-port.ts";
import type { Logger } from "../lib/log.ts";

export interface NodeDashboardModules extends Omit<DashboardModules, "page" | "logins"> {
  /** Opens a client of the node's API with the rights of `person`. */
  readonly apiAs: (person: Person, signal: AbortSignal) => Promise<ApiStreams>;
  readonly openSessions: () => Promise<Sessions>;
  readonly log: Logger;
}

interface Loaded {
  readonly server: DashboardServer;
  readonly sessions: Sessions;
}

const CODES: Readonly<Record<number, ErrorCode>> = {
  400: "invalid",
  401: "unauthenticated",
  403: "denied",
  404: "not-found",
};

/** For `catch`: the dashboard's server knows errors by their codes. */
function throwCoded(error: unknown): never {
  if (!(error instanceof RequestError)) throw error;
  throw new SwarmError(CODES[error.status] ?? "unavailable", error.message);
}

/** The dashboard of swarmd, served on the API's addresses and optionally on its own port. */
export class NodeDashboard implements Dashboard {
  readonly #hostname: string;
  readonly #modules: NodeDashboardModules;
  readonly #life = new AbortController();
  #loaded: Loaded | undefined;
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
      throw invalid(
        `--dashboard-addr ${addr} needs TLS, since other machines reach it: give --tlscacert, --tlscert and --tlskey, or a loopback address`,
      );
    // Browsers log in on the page, so they need no certificate.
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
    const { server, sessions } = await this.#load();
    return server.invite({
      api,
      client,
      origin,
      team: person.team,
      // Without a quorum, or on a worker, the session cannot be stored. The link must work all the same.
      storeSession: () =>
        sessions.open(person, client).catch((err: unknown) => {
          this.#modules.log.warn({ err }, "a session of the dashboard is kept in memory only");
          return undefined;
        }),
    });
  }

  answer(request: IncomingMessage, response: ServerResponse): void {
    this.#load().then(
      ({ server }) => server.answer(request, response),
      (error: unknown) =>
        response.writeHead(503, { "Content-Type": "text/plain" }).end(messageOf(error)),
    );
  }

  upgrade(request: IncomingMessage, connection: Duplex, head: Buffer): void {
    // Ignore errors: the connection closes after one, and nothing else needs to be done.
    connection.on("error", () => {});
    this.#load().then(
      ({ server }) => server.upgrade(request, connection, head),
      () => connection.destroy(),
    );
  }

  /** Ends all requests, and closes the port. */
  close(): void {
    this.#loaded?.server.close();
    this.#life.abort(cancelled("swarmd is stopping"));
    this.#port?.listener.close();
    this.#port?.listener.closeAllConnections();
  }

  /** Loads the dashboard's code on demand: most nodes never show it. */
  async #load(): Promise<Loaded> {
    if (!this.#loaded) {
      const { DashboardServer: PageServer } = await import("../dashboard/server/server.ts");
      const { readPage } = await import("../dashboard/server/page-files.ts");
      const sessions = await this.#modules.openSessions();
      const modules = { ...this.#modules, logins: this.#loginsOf(sessions) };
      this.#loaded ??= { server: new PageServer({ ...modules, page: readPage() }), sessions };
    }
    this.#life.signal.throwIfAborted();
    return this.#loaded;
  }

  #loginsOf(sessions: Sessions): Logins {
    const { signal } = this.#life;
    const { log, apiAs } = this.#modules;
    return {
      log,
      methods: () => sessions.methods().catch(throwCoded),
      withToken: (text) => sessions.withToken(text).catch(throwCoded),
      beginAtProvider: () => sessions.beginAtProvider().catch(throwCoded),
      finishAtProvider: (...answer) => sessions.finishAtProvider(...answer).catch(throwCoded),
      inviteCli: (secrets) => sessions.inviteCli(secrets).catch(throwCoded),
      touch: (secrets) => sessions.touch(secrets).catch(throwCoded),
      end: (secrets) => sessions.end(secrets).catch(throwCoded),
      resume: async (secrets) => {
        const person = await sessions.personOf(secrets).catch(throwCoded);
        const client = person.accessToken?.spec?.user ?? person.name;
        return { api: await apiAs(person, signal), client, signal };
      },
    };
  }
}
