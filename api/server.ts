import { createServer, type IncomingMessage, type Server, type ServerResponse } from "node:http";
import type { Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { Server as TlsServer } from "node:https";
import { cancelled } from "../lib/abort.ts";
import { assert } from "../lib/assert.ts";
import type { Cancel } from "../lib/clock.ts";
import { BASELINE_HEADER, DASHBOARD_PATH, LEADERLESS_HEADER } from "../contract/api/extensions.ts";
import { BASELINE_RELEASE } from "../contract/baseline.ts";
import { duplexPair } from "../lib/duplex-pair.ts";
import { invalid, SwarmError } from "../lib/errors.ts";
import { REQUESTS_APART_MS } from "../lib/faults.ts";
import { afterAwake } from "../lib/stalls.ts";
import { AccessFile } from "./access/access-file.ts";
import { actionText } from "./access/action-text.ts";
import { Authorizer } from "./access/authorizer.ts";
import { checkFilters, hidesValues } from "./access/hidden-replies.ts";
import { AuthorizedServices } from "./access/authorized-services.ts";
import type { Person } from "./access/person.ts";
import { rightToEngine } from "./access/rights.ts";
import { narrowed } from "./access/scope.ts";
import type { Sessions } from "./access/sessions.ts";
import { ApiRequest, localCaller, type Received } from "./api-request.ts";
import {
  dockerRelease,
  formatVersion,
  pageNotFound,
  splitVersion,
  toldVersions,
  versionIn,
  type ApiVersion,
} from "./api-version.ts";
import { EventLog } from "./event-log.ts";
import { Examiner } from "./health/examiner.ts";
import { JsonObject } from "./json-object.ts";
import { JsonTexts } from "./json-texts.ts";
import { HEADER_BYTES_MAX, openListener, type Listener, type TlsOptions } from "./listener.ts";
import { passOn } from "./local/ask-local.ts";
import { SilentEngineError } from "./local/engine-watch.ts";
import { isLocalPath, NO_ENGINE, noEngine } from "./local/local-paths.ts";
import type { Dashboard, ApiModules } from "./modules.ts";
import { splitTarget } from "./query.ts";
import { projectBodyBytes, readJsonBody } from "./request-body.ts";
import { RequestError, toHttpError, badRequest, lateError } from "./request-error.ts";
import { Responder } from "./respond.ts";
import { readTurn, type Reply, type Takeover } from "./route.ts";
import { findRoute, type Found } from "./router.ts";
import { PlannerThreads } from "./stacks/planner-threads.ts";
import { refuseUnsupportedClient } from "./unsupported-clients.ts";
import { Upgrades, type Upgrade } from "./upgrades.ts";
import { can } from "./version-changes.ts";
import { WaitingReads } from "./waiting-reads.ts";
import { checkPsArgs } from "./local/secret-variables.ts";

/** Time limit of a request that does not stream; the same as in Docker. */
const REQUEST_TIME_MS = 20_000;
/** An examination of faulty networks or slow managers takes tens of seconds, and may first wait for another one. */
const SLOW_REQUEST_TIME_MS = 90_000;
const JOIN_TIME_MAX_MS = 600_000;
/** How long closing waits for running requests. */
const CLOSE_GRACE_MS = 2_000;

export interface ApiOptions {
  /** `unix://PATH` or `tcp://HOST:PORT`, at least one. */
  readonly hosts: readonly string[];
  /** Required for TCP on anything but loopback. */
  readonly tls?: TlsOptions | undefined;
  /**
   * File with the roles of clients that connect over TCP. @default every client with a certificate may do
   * everything
   */
  readonly access?: string | undefined;
  /** Calls `listen` for a host, now or later. @default at once */
  readonly openHost?: (host: string, listen: () => Promise<void>) => Promise<void>;
}

export interface OpenPort {
  /** Gives a TLS port another certificate for new connections. */
  renew(tls: TlsOptions): void;
  /** Stops listening, and ends its connections after a short time. */
  close(): void;
}

/** A join goes on after its time limit, so its client may ask to wait longer for the result (RFC 7240 §4.3). */
function limitOf({ key, traits }: Found, prefer: string): number {
  if (traits.includes("slow")) return SLOW_REQUEST_TIME_MS;
  const seconds = key === "POST /swarm/join" && /\bwait=(\d+)/.exec(prefer)?.[1];
  return seconds ? Math.min(JOIN_TIME_MAX_MS, Number(seconds) * 1_000) : REQUEST_TIME_MS;
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeIdleConnections();
  });
}

/** Identifies a connection. The result is the same for a TLS socket and for the TCP socket under it. */
const peerOf = ({ remoteAddress, remotePort }: Socket): string => `${remoteAddress} ${remotePort}`;

type Headers = Readonly<Record<string, string>>;

interface Running {
  readonly abort: AbortController;
  readonly responder: Responder;
  /** Aborts as soon as the server closes. */
  streams: boolean;
  /**
   * Set if this request may close the port that it came through: its connection stays open so that it gets the
   * response.
   */
  keptPeer?: string;
}

export class ApiServer {
  readonly examiner: Examiner;
  readonly #modules: ApiModules;
  readonly #events: EventLog;
  readonly #planner: PlannerThreads;
  readonly #texts: JsonTexts;
  readonly #authorizer: Authorizer;
  readonly #upgrades: Upgrades;
  readonly #listeners: Listener[] = [];
  /** Serves the connections of {@link connectAs}; it listens nowhere. */
  readonly #inner: Server = createServer({ maxHeaderSize: HEADER_BYTES_MAX })
    .on("request", (request, response) => this.#request(request, response))
    .on("upgrade", (request, socket, head) => this.#upgrade({ request, socket, head }));
  readonly #running = new Set<Running>();
  readonly #reads = new WaitingReads();
  /** The version for which {@link #headers} was computed. */
  #version: ApiVersion = 0;
  #headers: Headers = {};
  /** Connections that have been taken over and no longer carry HTTP. */
  readonly #upgraded = new Set<Duplex>();
  #closing = false;

  constructor(modules: ApiModules, access: AccessFile | undefined) {
    this.#modules = modules;
    this.#authorizer = new Authorizer(access, modules);
    this.#planner = new PlannerThreads(modules.clock);
    this.#texts = new JsonTexts(modules.clock);
    this.#events = new EventLog(modules.clock);
    this.examiner = new Examiner(modules.clock, (received, signal) =>
      this.#received(received, signal),
    );
    this.#upgrades = new Upgrades({
      ...modules,
      authorizer: this.#authorizer,
      headers: () => this.#replyHeaders(),
      received: (received, signal) => this.#received(received, signal),
      report: (...args) => this.#report(...args),
    });
  }

  /** Addresses for clients: the hosts of the options, with the actual ports. */
  get addresses(): readonly string[] {
    return this.#listeners.map(({ address }) => address);
  }

  /** Keeps the swarm's events from now on, if this node is a manager. */
  followEvents(): void {
    this.#events.follow(this.#modules.control(), () => localCaller(this.#modules));
  }

  /** Adds a listener. Throws what {@link openListener} does. */
  async listen(host: string, tls: TlsOptions | undefined): Promise<OpenPort> {
    const listener = await openListener(host, tls, (...args) => this.#request(...args));
    listener.server.on("upgrade", (request, socket, head) =>
      this.#upgrade({ request, socket, head }),
    );
    if (tls?.isManaged)
      listener.server.prependListener("secureConnection", (socket: Duplex) =>
        this.#authorizer.manage(socket),
      );
    this.#listeners.push(listener);
    const { server } = listener;
    // The server's own list lacks upgraded connections, and those in their handshake.
    const sockets = new Set<Socket>();
    server.on("connection", (socket: Socket) => {
      sockets.add(socket);
      socket.once("close", () => sockets.delete(socket));
    });
    const close = (): void => {
      this.#listeners.splice(this.#listeners.indexOf(listener), 1);
      const cancel = this.#modules.clock.after(CLOSE_GRACE_MS, () => {
        const kept = new Set([...this.#running].map(({ keptPeer }) => keptPeer));
        for (const socket of sockets) if (!kept.has(peerOf(socket))) socket.destroy();
      });
      void closed(server).then(cancel);
    };
    return { renew: (next) => (server as TlsServer).setSecureContext(next), close };
  }

  async openSessions(): Promise<Sessions> {
    const { Sessions: Loaded } = await import("./access/sessions.ts");
    return new Loaded(this.#authorizer, this.#modules);
  }

  /** Opens a connection from within this process. Its requests are checked and recorded as those of `person`. */
  connectAs(person: Person): Duplex {
    const [client, server] = duplexPair();
    this.#authorizer.deputize(server, person);
    this.#inner.emit("connection", server);
    return client;
  }

  /** Stops listening, ends streams, and gives running requests a short time to finish. */
  async close(): Promise<void> {
    this.#closing = true;
    const reason = cancelled("swarmd is stopping");
    for (const { abort, streams } of this.#running) if (streams) abort.abort(reason);
    this.#upgrades.close(reason);
    this.#planner.close();
    await this.#events.close();
    const servers = this.#listeners.map(({ server }) => server);
    const cancel = this.#modules.clock.after(CLOSE_GRACE_MS, () => {
      for (const { abort } of this.#running) abort.abort(reason);
      for (const server of servers) server.closeAllConnections();
      this.#modules.execs?.cutAll();
      for (const socket of this.#upgraded) socket.destroy();
    });
    await Promise.all(servers.map(closed));
    this.#texts.clear();
    cancel();
  }

  #received(received: Received, signal: AbortSignal): ApiRequest {
    const shared = {
      events: this.#events,
      planner: this.#planner,
      examiner: this.examiner,
      texts: this.#texts,
    };
    return new ApiRequest(received, this.#modules, shared, signal);
  }

  /** Docker's clients keep their 404 for `/`: only browsers are redirected. */
  #dashboardOf({ url = "", headers }: IncomingMessage): Dashboard | undefined {
    const isPage =
      url === "/" ? headers.accept?.includes("text/html") : `${url}/`.startsWith(DASHBOARD_PATH);
    return isPage ? this.#modules.dashboard : undefined;
  }

  #request(request: IncomingMessage, response: ServerResponse): void {
    const dashboard = this.#dashboardOf(request);
    if (dashboard) dashboard.answer(request, response);
    else void this.#serve(request, response);
  }

  #upgrade(upgrade: Upgrade): void {
    const { request, socket, head } = upgrade;
    this.#upgraded.add(socket);
    // Node no longer handles the errors of an upgraded socket. A close event follows each of them.
    socket.on("error", () => {});
    socket.once("close", () => {
      this.#upgraded.delete(socket);
      // Nor does Node end the request, so a reader of its body would wait forever.
      request.destroy();
    });
    const dashboard = this.#dashboardOf(request);
    if (dashboard) dashboard.upgrade(request, socket, head);
    else void this.#upgrades.take(upgrade);
  }

  /** Answers one request; never rejects. */
  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const abort = new AbortController();
    const errors = can(versionIn(request.url ?? "/"), "JSON errors");
    const responder = new Responder(response, {
      headers: () => this.#replyHeaders(),
      errors: errors ? "json" : "text",
      signal: abort.signal,
    });
    const running: Running = { abort, responder, streams: false };
    this.#running.add(running);
    response.once("close", () => {
      this.#running.delete(running);
      if (!response.writableFinished) abort.abort(cancelled("the client went away"));
    });
    try {
      await this.#answer(request, response, running);
    } catch (error) {
      // A bug in the handling of one request is logged and must not crash the manager.
      this.#report(request, error, abort.signal);
      responder.error(error);
    }
  }

  async #answer(
    request: IncomingMessage,
    response: ServerResponse,
    running: Running,
  ): Promise<void> {
    refuseUnsupportedClient(request);
    const { headers, method = "", url = "/" } = request;
    const target = splitTarget(url);
    const { version, path } = splitVersion(target.path, this.#modules.passthrough?.versions);
    const found = findRoute(method, path);
    const verb = `${method} ${path}`;
    // Access is checked in two steps. The role comes first: it follows from the route alone, so nobody without it gets
    // a body read or a request passed to the engine.
    const right = found?.right ?? rightToEngine(method, path);
    const step = found?.traits.find((trait) => trait === "login" || trait === "logout");
    const person = await this.#authorizer.personOf(request, step);
    await this.#authorizer.check(person, right, actionText(found, verb));
    if (person.role !== "admin") checkPsArgs(target.query);
    running.responder.hidesValues = hidesValues(person, found?.key);
    if (running.responder.hidesValues) checkFilters(target.query, person);
    const authorized = new AuthorizedServices();
    // A login or logout may end its own token, which must not cut off its reply.
    if (!step) this.#authorizer.guard(person, authorized, response);
    if (!found && method === "OPTIONS")
      return running.responder.reply({ kind: "empty", status: 200 }, () => {});
    if (!found) return this.#pass(path, request, response, running);
    const { params, traits } = found;
    if (path !== "/_ping") await this.#modules.resumed?.(running.abort.signal);
    const readsBody = (method === "POST" || method === "PUT") && !traits.includes("ignores-body");
    const hasProject = traits.includes("project");
    using _body = hasProject ? this.#planner.hold(projectBodyBytes(request)) : undefined;
    const body = readsBody
      ? await readJsonBody(request, this.#modules.clock, hasProject)
      : new JsonObject({});
    // A list is limited by a filter instead of being refused. Members also see shared objects, which a label cannot
    // express, so the handlers of those lists filter for them.
    const isList = right.about === "list" || (right.about === "shared-list" && !person.team);
    const isNarrow = isList && person.label !== "";
    const query = isNarrow ? narrowed(target.query, person) : target.query;
    const { signal } = running.abort;
    signal.throwIfAborted();
    this.followEvents();
    const received = { version, params, query, headers, body, verb, person, authorized };
    const asked = this.#received(received, signal);
    // The second step needs the body and the stored objects. No handler runs before it has passed.
    await this.#authorizer.checkObjects(asked, right);
    if (traits.includes("upgrades"))
      throw badRequest("this request takes over its connection: send Connection: Upgrade");
    if (traits.includes("closes-port")) {
      response.setHeader("Connection", "close");
      running.keptPeer = peerOf(request.socket);
    }
    await this.#run(found, asked, running, () =>
      this.#pass(path, request, response, running, readsBody ? body.source : undefined),
    );
  }

  /**
   * Passes a request that does not concern the swarm to the local engine. Throws when there is none. `body` is the
   * request body if it has been read.
   */
  async #pass(
    path: string,
    request: IncomingMessage,
    response: ServerResponse,
    { abort: { signal }, responder }: Running,
    body?: string,
  ): Promise<void> {
    const { passthrough } = this.#modules;
    if (!isLocalPath(path)) throw pageNotFound();
    if (!passthrough) throw noEngine(path, NO_ENGINE);
    this.#modules.execs?.refuseCut(request.url ?? "");
    // Fail at once if the engine does not answer. Clients ask for a digest before they create or update a service, and
    // go on without one.
    if (
      path.startsWith("/distribution/") &&
      (await passthrough.glance("/_ping", signal)) === "silent"
    )
      throw new SilentEngineError("it cannot ask the registry");
    if (!responder.hidesValues) return passthrough.request(request, response, signal, body);
    // The engine gets the query as it was checked, since its own parser might read the original differently.
    const target = splitTarget(request.url ?? "/");
    await passthrough.greet(signal);
    const read = { method: "GET", path: `${target.path}?${target.query.toString()}` };
    await responder.reply(passOn(await passthrough.call(read, signal)), () => {});
  }

  /** Headers of every reply. While the server closes, they tell clients to close the connection. */
  #replyHeaders(): Headers {
    const newest = toldVersions(this.#modules.passthrough?.versions).max;
    if (newest !== this.#version) {
      const { os } = this.#modules.node.hostFacts();
      this.#version = newest;
      this.#headers = {
        Server: `Docker/${dockerRelease(newest)} (${os})`,
        "Api-Version": formatVersion(newest),
        Ostype: os,
        "Docker-Experimental": "false",
        [BASELINE_HEADER]: BASELINE_RELEASE,
      };
    }
    return {
      ...this.#headers,
      ...(this.#modules.node.localState().isLeaderless && { [LEADERLESS_HEADER]: "true" }),
      ...(this.#closing && { Connection: "close" }),
    };
  }

  async #run(
    route: Found,
    request: ApiRequest,
    running: Running,
    pass: () => Promise<void>,
  ): Promise<void> {
    const { abort, responder } = running;
    running.streams = route.traits.includes("streams");
    const isTimed = !running.streams && !route.traits.includes("untimed");
    const cancel = isTimed ? this.#limit(route, request, running) : (): void => {};
    try {
      const isRead = route.key.startsWith("GET ") && route.key !== "GET /_ping" && !running.streams;
      const reply = await (isRead ? this.#read(route, request) : route.handle(request));
      assert("kind" in reply, "only a route that upgrades takes over its connection");
      abort.signal.throwIfAborted();
      if (reply.kind !== "local") return await responder.reply(reply, cancel);
      cancel();
      await pass();
    } catch (error) {
      const isRefusal =
        abort.signal.aborted || error instanceof RequestError || error instanceof SwarmError;
      // Record the error as a fault of this route. A later success does not clear the fault, because that request may
      // be for another object.
      if (!isRefusal)
        this.#modules.faults?.caught({ loop: route.key, everyMs: REQUESTS_APART_MS }, error);
      throw error;
    } finally {
      cancel();
    }
  }

  async #read(route: Found, request: ApiRequest): Promise<Reply | Takeover> {
    using _waiting = this.#reads.add(request.person.name);
    await readTurn();
    request.call.signal.throwIfAborted();
    return await route.handle(request);
  }

  /** Replies when the time limit of a route expires, even if its handler ignores the signal. */
  #limit(route: Found, { headers }: ApiRequest, { abort, responder }: Running): Cancel {
    const limitMs = limitOf(route, String(headers["prefer"] ?? ""));
    return afterAwake(this.#modules.clock, limitMs, () => {
      const error = lateError(route.key);
      abort.abort(error);
      responder.error(error);
    });
  }

  #report(request: IncomingMessage, error: unknown, signal: AbortSignal): void {
    const { log } = this.#modules;
    const path = request.url?.replace(/\?.*$/, "");
    const fields = { method: request.method, path };
    if (signal.aborted || error instanceof RequestError || error instanceof SwarmError)
      log.debug({ ...fields, status: toHttpError(error).status, err: error }, "request refused");
    else log.error({ ...fields, err: error }, "request failed");
  }
}

/** Opens the HTTP API on all hosts. If one fails, closes the others and throws. */
export async function openApiServer(options: ApiOptions, modules: ApiModules): Promise<ApiServer> {
  const plain = options.tls ? undefined : options.hosts.find((host) => host.startsWith("tcp:"));
  if (options.access !== undefined && plain !== undefined)
    throw invalid(
      `--access needs TLS to identify the clients of ${plain}: give --tlscacert, --tlscert ` +
        "and --tlskey",
    );
  const access = options.access ? await AccessFile.open(options.access, modules) : undefined;
  const api = new ApiServer(modules, access);
  // A client without a certificate may have a token.
  const tls = options.tls && { ...options.tls, isCertificateOptional: access !== undefined };
  try {
    const { openHost = (_, listen) => listen() } = options;
    for (const host of options.hosts)
      await openHost(host, async () => {
        await api.listen(host, tls);
      });
  } catch (error) {
    await api.close();
    throw error;
  }
  return api;
}
