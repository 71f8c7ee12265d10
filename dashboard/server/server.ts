import http from "node:http";
import type { Duplex } from "node:stream";
import { onAbort } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { DASHBOARD_PATH, ERROR_HEADER } from "../../lib/docker-api/extensions.ts";
import { ERROR_CODES, messageOf, SwarmError } from "../../lib/errors.ts";
import type { Random } from "../../lib/random.ts";
import type { ApiStreams } from "../../client/api.ts";
import { foreign, foreignToPage, foreignToSocket, SECURITY_HEADERS } from "./guard.ts";
import type { PageFile } from "./page-files.ts";
import { passOn } from "./pass-on.ts";
import { Session } from "./session.ts";
import { Terminals } from "./terminals.ts";

/** Sessions and unused links of one server. */
export const SESSIONS_MAX = 1_024;

/** Sessions of one person. A further one replaces their oldest, so that nobody can lock others out. */
export const OWN_SESSIONS_MAX = 64;

/** Below the path of the page: requests for swarmd. */
const API = "api";

/** Below the path of the page: WebSockets for shells in tasks. */
const TERMINAL = "terminal";

const OVER = "This link has been used or has expired. For a new one: swarm dashboard";

export interface DashboardModules {
  readonly clock: Pick<Clock, "after">;
  readonly random: Pick<Random, "bytes">;
  readonly page: ReadonlyMap<string, PageFile>;
}

/** Somebody who is to see the dashboard. */
export interface Visitor {
  /** The API, with this person's rights. */
  readonly api: ApiStreams;
  /** Who they are, for the audit log. */
  readonly client: string;
  /** Scheme, host and port at which their browser reaches the server. */
  readonly origin: string;
}

interface Visit extends Visitor {
  readonly session: Session;
  readonly terminals: Terminals;
}

/** Serves the page to browsers that have used a link, and passes its requests on to swarmd. */
export class DashboardServer {
  readonly #modules: DashboardModules;
  /** By the path of the page, oldest first. */
  readonly #visits = new Map<string, Visit>();

  constructor(modules: DashboardModules) {
    this.#modules = modules;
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
    const { path, signal } = session;
    this.#visits.set(path, {
      ...visitor,
      session,
      terminals: new Terminals({ ...visitor, signal }),
    });
    onAbort(signal, () => this.#visits.delete(path));
    return `${visitor.origin}${session.link}`;
  }

  /** Answers a browser's request. */
  answer(request: http.IncomingMessage, response: http.ServerResponse): void {
    for (const [name, value] of Object.entries(SECURITY_HEADERS)) response.setHeader(name, value);
    this.#answer(request, response).catch((error: unknown) => refuse(response, error));
  }

  /** Answers a browser's request for a WebSocket. */
  upgrade(request: http.IncomingMessage, connection: Duplex, head: Buffer): void {
    const { headers, url = "" } = request;
    // It closes after an error, which is all that matters.
    connection.on("error", () => {});
    try {
      const [visit, rest] = this.#find(url);
      if (visit) deny(foreignToSocket(headers, visit.origin));
      if (!visit?.session.accepts(headers.cookie)) throw new SwarmError("unauthenticated", OVER);
      if (!rest.startsWith(TERMINAL))
        throw new SwarmError("not-found", "the page opens terminals only");
      visit.terminals.open(rest.slice(TERMINAL.length), request, connection, head);
    } catch (error) {
      refuseUpgrade(connection, error);
    }
  }

  /** Ends all sessions, with their streams and terminals. */
  close(): void {
    for (const { session, terminals } of this.#visits.values()) {
      terminals.close();
      session.end();
    }
  }

  /** The visit that `path` belongs to, and what follows the path of its page. */
  #find(path: string): readonly [Visit | undefined, string] {
    const end = path.indexOf("/", DASHBOARD_PATH.length) + 1;
    return [this.#visits.get(path.slice(0, end)), path.slice(end)];
  }

  async #answer(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { method = "", headers, url = "" } = request;
    const [path = "", search = ""] = url.split("?", 2);
    const [known, rest] = this.#find(path);
    if (rest.startsWith(`${API}/`)) {
      if (known) deny(foreignToPage(method, headers, known.origin));
      if (!known?.session.accepts(headers.cookie)) throw new SwarmError("unauthenticated", OVER);
      const asker = { ...known, signal: known.session.signal };
      return passOn(request, { path: rest.slice(API.length), search }, response, asker);
    }
    const visit =
      known ?? [...this.#visits.values()].find(({ session }) => session.isOpenedBy(path));
    const file = known && this.#modules.page.get(rest || "index.html");
    if (method !== "GET" || !visit || (known && !file)) {
      response.writeHead(404, { "Content-Type": "text/plain; charset=utf-8" }).end(`${OVER}\n`);
      return;
    }
    const { session, origin } = visit;
    deny(foreign(method, headers, origin));
    if (file)
      response
        .writeHead(200, { "Content-Type": file.type, "Content-Encoding": "gzip" })
        .end(file.gzip);
    else response.writeHead(303, { Location: session.path, "Set-Cookie": session.open() }).end();
  }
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
  const text = JSON.stringify({ message: messageOf(error) });
  const code = error instanceof SwarmError ? error.code : "internal";
  const headers = { "Content-Type": "application/json", [ERROR_HEADER]: `code=${code}` };
  response.writeHead(statusOf(error), headers).end(text);
}
