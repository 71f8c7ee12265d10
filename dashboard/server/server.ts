import http from "node:http";
import type { Duplex } from "node:stream";
import { onAbort } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import {
  CALLBACK_PATH,
  splitSessionPath,
  type SessionSecrets,
} from "../../contract/dashboard-login.ts";
import { DASHBOARD_PATH, ERROR_HEADER, TEAM_HEADER } from "../../contract/api/extensions.ts";
import { ERROR_CODES, invalid, messageOf, SwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";
import type { ApiStreams } from "../../client/api.ts";
import { foreign, foreignToPage, foreignToSocket, ownOrigin, SECURITY_HEADERS } from "./guard.ts";
import { LoginHandler, sendJson, type Logins } from "./login.ts";
import type { PageFile } from "./page-files.ts";
import { actingFor, passOn, type Asker } from "./pass-on.ts";
import { cookieHeader, cookieIn, Session } from "./session.ts";
import { STREAM } from "./stream-messages.ts";
import { Streams } from "./streams.ts";
import { Terminals } from "./terminals.ts";

/** Unused links and sessions in the memory of one server. */
export const SESSIONS_MAX = 1_024;

/** Sessions of one person. A further one replaces their oldest, so that nobody can lock others out. */
export const OWN_SESSIONS_MAX = 64;

/** Below the path of a session: requests for swarmd. */
const API = "api";

/** Below the path of a session: WebSockets for shells in tasks. */
const TERMINAL = "terminal";

const OVER = "This link has been used or has expired. For a new one: swarm dashboard";

export interface DashboardModules {
  readonly clock: Pick<Clock, "after" | "monotonic">;
  readonly random: Pick<Random, "bytes">;
  readonly page: ReadonlyMap<string, PageFile>;
  /** Logins by token or identity provider. If this is missing, one-time links are the only way to log in. */
  readonly logins?: Logins;
}

export interface Visitor {
  /** The API, with this person's rights. */
  readonly api: ApiStreams;
  /** Who they are, for the audit log. */
  readonly client: string;
  /** Scheme, host and port at which their browser reaches the server. */
  readonly origin: string;
  /** The team that the page begins with. */
  readonly team?: string;
  /** Stores their session in the swarm; undefined if that is not possible now. */
  readonly storeSession?: () => Promise<SessionSecrets | undefined>;
}

interface Visit extends Visitor {
  readonly session: Session;
}

/** Serves the page, logs browsers in, and passes their requests on to swarmd. */
export class DashboardServer {
  readonly #modules: DashboardModules;
  /** By the key of the session, oldest first. */
  readonly #visits = new Map<string, Visit>();
  readonly #terminals = new Terminals();
  readonly #streams: Streams;
  readonly #login: LoginHandler | undefined;

  constructor(modules: DashboardModules) {
    this.#modules = modules;
    this.#streams = new Streams(modules.clock);
    this.#login = modules.logins && new LoginHandler(modules.logins, modules.clock);
  }

  /** Returns a one-time link. Throws `exhausted` when there are too many sessions. */
  invite(visitor: Visitor): string {
    const own = [...this.#visits.values()].filter(({ client }) => client === visitor.client);
    if (own.length >= OWN_SESSIONS_MAX) own[0]?.session.end();
    if (this.#visits.size >= SESSIONS_MAX)
      throw new SwarmError(
        "exhausted",
        `this node has ${SESSIONS_MAX} dashboard sessions already: use "swarm dashboard --serve"`,
      );
    const session = new Session(visitor.origin, this.#modules.clock, this.#modules.random);
    this.#visits.set(session.key, { ...visitor, session });
    onAbort(session.signal, () => this.#visits.delete(session.key));
    return `${visitor.origin}${session.link}`;
  }

  answer(request: http.IncomingMessage, response: http.ServerResponse): void {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    this.#answer(request, response).catch((error: unknown) => refuse(response, error));
  }

  upgrade(request: http.IncomingMessage, connection: Duplex, head: Buffer): void {
    // The connection closes itself after an error, so the error needs no handling.
    connection.on("error", () => {});
    this.#upgrade(request, connection, head).catch((error: unknown) =>
      refuseUpgrade(connection, error),
    );
  }

  /** Ends all terminals and streams, and the sessions in memory. */
  close(): void {
    this.#terminals.close();
    this.#streams.close();
    for (const { session } of this.#visits.values()) session.end();
  }

  #originOf(key: string, headers: http.IncomingHttpHeaders): string {
    return this.#visits.get(key)?.origin ?? ownOrigin(headers);
  }

  /** Throws `unauthenticated` unless the key and the cookie belong to one session. */
  async #askerOf(key: string, cookies: string | undefined): Promise<Asker> {
    const visit = this.#visits.get(key);
    if (visit?.session.accepts(cookies)) return { ...visit, signal: visit.session.signal };
    const { logins } = this.#modules;
    if (!logins) throw new SwarmError("unauthenticated", OVER);
    return logins.resume({ key, cookie: cookieIn(cookies) });
  }

  async #upgrade(request: http.IncomingMessage, connection: Duplex, head: Buffer): Promise<void> {
    const { headers, url = "" } = request;
    const { key, rest } = splitSessionPath(url);
    deny(foreignToSocket(headers, this.#originOf(key, headers)));
    // A page cannot set the headers of a WebSocket.
    const team = new URLSearchParams(url.split("?")[1]).get("team");
    const askerNow = async (): Promise<Asker> =>
      actingFor(await this.#askerOf(key, headers.cookie), team);
    if (rest.startsWith(`${STREAM}/`)) {
      const asked = { url: rest.slice(STREAM.length), key, asker: askerNow };
      return this.#streams.open(asked, request, connection, head);
    }
    const asker = await askerNow();
    if (!rest.startsWith(TERMINAL))
      throw new SwarmError("not-found", "the page opens terminals and streams only");
    this.#terminals.open(
      { url: rest.slice(TERMINAL.length), key, asker },
      request,
      connection,
      head,
    );
  }

  async #answer(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { method = "", headers, url = "" } = request;
    const [path = "", search = ""] = url.split("?", 2);
    if (path === "/" || `${path}/` === DASHBOARD_PATH)
      return void response.writeHead(302, { Location: DASHBOARD_PATH }).end();
    if (!path.startsWith(DASHBOARD_PATH)) throw notFound();
    const { key, rest } = splitSessionPath(path);
    const origin = this.#originOf(key, headers);
    const file = this.#modules.page.get(
      rest === "" || path === CALLBACK_PATH ? "index.html" : rest,
    );
    if (method === "GET" && file) {
      deny(foreign(method, headers, origin));
      response.writeHead(200, { "Content-Type": file.type, "Content-Encoding": "gzip" });
      return void response.end(file.gzip);
    }
    if (method === "GET" && rest.startsWith("open/"))
      return this.#openLink(path, headers, response);
    deny(foreignToPage(method, headers, origin));
    if (rest.startsWith(`${API}/`)) {
      const team = headers[TEAM_HEADER.toLowerCase()]?.toString();
      const asker = actingFor(await this.#askerOf(key, headers.cookie), team);
      return passOn(request, { path: rest.slice(API.length), search }, response, asker);
    }
    const { logins } = this.#modules;
    const verb = `${method} ${rest}`;
    if (verb === "GET login")
      return sendJson(response, (await logins?.methods()) ?? { hasTokens: false });
    if (verb === "POST login" && this.#login) return this.#login.answer(request, response, origin);
    if (verb === "POST login/provider" && logins)
      return sendJson(response, await logins.beginAtProvider());
    if (verb === "POST invitation") {
      if (!logins || this.#visits.has(key))
        throw invalid(
          "this session is not stored in the swarm: use the command line that opened it",
        );
      return sendJson(response, {
        text: await logins.inviteCli({ key, cookie: cookieIn(headers.cookie) }),
      });
    }
    if (verb === "POST activity") {
      const session = this.#visits.get(key)?.session;
      if (session?.accepts(headers.cookie)) session.touch();
      else await logins?.touch({ key, cookie: cookieIn(headers.cookie) });
      return sendJson(response, {});
    }
    if (verb === "POST logout") return this.#logOut(key, headers, response);
    throw notFound();
  }

  async #logOut(
    key: string,
    headers: http.IncomingHttpHeaders,
    response: http.ServerResponse,
  ): Promise<void> {
    // The browser forgets the session even if the swarm cannot remove it now.
    response.setHeader(
      "Set-Cookie",
      cookieHeader({ key, cookie: "" }, this.#originOf(key, headers)),
    );
    const session = this.#visits.get(key)?.session;
    if (session?.accepts(headers.cookie)) session.end();
    else await this.#modules.logins?.end({ key, cookie: cookieIn(headers.cookie) });
    sendJson(response, {});
  }

  async #openLink(
    path: string,
    headers: http.IncomingHttpHeaders,
    response: http.ServerResponse,
  ): Promise<void> {
    const visit = [...this.#visits.values()].find(({ session }) => session.isOpenedBy(path));
    if (!visit) {
      response.writeHead(404, { "Content-Type": "text/plain; charset=utf-8" }).end(`${OVER}\n`);
      return;
    }
    const { session, origin, team } = visit;
    deny(foreign("GET", headers, origin));
    const inMemory = session.open();
    const stored = await visit.storeSession?.();
    if (stored) session.end();
    response.setHeader("Set-Cookie", stored ? cookieHeader(stored, origin) : inMemory);
    const Location = `${DASHBOARD_PATH}${(stored ?? session).key}/${team ? `?team=${team}` : ""}`;
    response.writeHead(303, { Location }).end();
  }
}

function notFound(): SwarmError {
  return new SwarmError("not-found", `page not found: the dashboard is at ${DASHBOARD_PATH}`);
}

function deny(reason: string | undefined): void {
  if (reason !== undefined) throw new SwarmError("denied", reason);
}

function statusOf(error: unknown): number {
  return error instanceof SwarmError ? ERROR_CODES[error.code].http : 500;
}

/** Browsers do not show pages why a WebSocket was refused, so the status is enough. */
function refuseUpgrade(connection: Duplex, error: unknown): void {
  const status = statusOf(error);
  const head = `HTTP/1.1 ${status} ${http.STATUS_CODES[status]}`;
  connection.end(`${head}\r\nConnection: close\r\nContent-Length: 0\r\n\r\n`, () =>
    connection.destroy(),
  );
}

function refuse(response: http.ServerResponse, error: unknown): void {
  if (response.headersSent) return void response.destroy();
  const code = error instanceof SwarmError ? error.code : "internal";
  response.setHeader(ERROR_HEADER, `code=${code}`);
  sendJson(response, { message: messageOf(error) }, statusOf(error));
}
