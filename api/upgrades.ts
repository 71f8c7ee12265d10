import type { IncomingMessage } from "node:http";
import type { Duplex } from "node:stream";
import { text } from "node:stream/consumers";
import { cancelled } from "../lib/abort.ts";
import { assert } from "../lib/assert.ts";
import type { Clock } from "../lib/clock.ts";
import { actionText } from "./access/action-text.ts";
import type { Authorizer } from "./access/authorizer.ts";
import { AuthorizedServices } from "./access/authorized-services.ts";
import type { ApiRequest, Received } from "./api-request.ts";
import { pageNotFound, splitVersion } from "./api-version.ts";
import { JsonObject } from "./json-object.ts";
import type { Passthrough } from "./local/passthrough.ts";
import type { ApiModules } from "./modules.ts";
import { splitTarget } from "./query.ts";
import { badRequest, RequestError } from "./request-error.ts";
import { refuseUpgrade, replyHead } from "./respond.ts";
import type { Takeover } from "./route.ts";
import { findRoute, type Found } from "./router.ts";
import { refuseUnsupportedClient } from "./unsupported-clients.ts";
import { ADMIN } from "../contract/routes/route.ts";

/** Maximum body size of a request that takes over its connection. */
const BODY_BYTES_MAX = 256 * 1024;
/** How long a client has to close its side after ours is closed. */
const CLOSE_WAIT_MS = 2_000;

/** A request with its connection, as Node provides them. */
export interface Upgrade {
  readonly request: IncomingMessage;
  readonly socket: Duplex;
  /** The first bytes after the request and its body. */
  readonly head: Buffer;
}

/** Reads the optional body of such a request and leaves the connection at its end. */
async function readBody({ request, socket, head }: Upgrade): Promise<JsonObject> {
  const length = Number(request.headers["content-length"] ?? 0);
  if (request.headers["transfer-encoding"] !== undefined || !Number.isSafeInteger(length))
    throw badRequest("a request that takes over its connection needs a Content-Length");
  if (length > BODY_BYTES_MAX)
    throw new RequestError(413, `request body larger than ${BODY_BYTES_MAX} bytes`);
  if (head.length > 0) socket.unshift(head);
  const body = await text(request).catch(() => {
    throw badRequest("the body ended too early");
  });
  return JsonObject.parse(body);
}

export interface UpgradesModules extends Pick<ApiModules, "execs" | "resumed"> {
  readonly clock: Pick<Clock, "after">;
  /** Takes over requests without a route; undefined when there is no local engine. */
  readonly passthrough?: Pick<Passthrough, "upgrade" | "versions"> | undefined;
  readonly authorizer: Authorizer;
  readonly headers: () => Readonly<Record<string, string>>;
  readonly received: (received: Received, signal: AbortSignal) => ApiRequest;
  readonly report: (request: IncomingMessage, error: unknown, signal: AbortSignal) => void;
}

/** Handles requests that take over their connection, until the connection ends. */
export class Upgrades {
  readonly #modules: UpgradesModules;
  readonly #running = new Set<AbortController>();

  constructor(modules: UpgradesModules) {
    this.#modules = modules;
  }

  /** Answers one request; never rejects. */
  async take(upgrade: Upgrade): Promise<void> {
    const { request, socket, head } = upgrade;
    const { authorizer, passthrough, execs, resumed, headers, report } = this.#modules;
    const abort = new AbortController();
    try {
      refuseUnsupportedClient(request);
      const { path, query } = splitTarget(request.url ?? "/");
      const split = splitVersion(path, passthrough?.versions);
      const verb = `${request.method} ${split.path}`;
      const own = findRoute(request.method ?? "", split.path);
      const found = own?.traits.includes("upgrades") ? own : undefined;
      // A connection to the engine can carry any further request.
      const right = found?.right ?? ADMIN;
      const person = await authorizer.personOf(request);
      await authorizer.check(person, right, actionText(found, verb));
      const authorized = new AuthorizedServices();
      authorizer.guard(person, authorized, socket);
      if (!found && passthrough) {
        if (execs && !socket.destroyed) socket.once("close", execs.opened(request.url ?? ""));
        return passthrough.upgrade(request, socket, head);
      }
      if (!found) throw pageNotFound();
      await resumed?.(abort.signal);
      const target = { version: split.version, query, verb, person, authorized };
      await this.#serve(upgrade, found, target, abort);
    } catch (error) {
      report(request, error, abort.signal);
      if (abort.signal.aborted) socket.destroy();
      else refuseUpgrade(socket, error, headers());
    }
  }

  close(reason: unknown): void {
    for (const abort of this.#running) abort.abort(reason);
  }

  async #serve(
    upgrade: Upgrade,
    route: Found,
    target: Pick<Received, "version" | "query" | "verb" | "person" | "authorized">,
    abort: AbortController,
  ): Promise<void> {
    const { socket, request } = upgrade;
    const { authorizer, received, headers } = this.#modules;
    this.#running.add(abort);
    socket.once("close", () => abort.abort(cancelled("the client went away")));
    try {
      const body = await readBody(upgrade);
      if (route.traits.includes("untimed")) socket.once("end", () => socket.destroy()).read(0);
      const all = { ...target, params: route.params, headers: request.headers, body };
      const asked = received(all, abort.signal);
      await authorizer.checkObjects(asked, route.right);
      const takeover = await route.handle(asked);
      assert("run" in takeover, "a route that upgrades takes over its connection");
      abort.signal.throwIfAborted();
      const type = { "Content-Type": takeover.contentType, Connection: "Upgrade", Upgrade: "tcp" };
      socket.write(replyHead(101, { ...headers(), ...type }));
      await this.#run(takeover, upgrade, abort.signal);
    } finally {
      this.#running.delete(abort);
    }
  }

  /** From here on, a failure only closes the client's connection. */
  async #run(takeover: Takeover, { socket, request }: Upgrade, signal: AbortSignal): Promise<void> {
    try {
      await takeover.run(socket, signal);
      await closed(socket, this.#modules.clock);
    } catch (error) {
      this.#modules.report(request, error, signal);
      socket.destroy();
    }
  }
}

/** Ends our side and waits briefly until the client has ended its side. */
async function closed(socket: Duplex, clock: Pick<Clock, "after">): Promise<void> {
  if (socket.destroyed) return;
  const done = new Promise<void>((resolve) => socket.once("close", () => resolve()));
  socket.end();
  socket.resume();
  const cancel = clock.after(CLOSE_WAIT_MS, () => socket.destroy());
  await done;
  cancel();
}
