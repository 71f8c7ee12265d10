import { Metadata } from "@grpc/grpc-js";
import { abortable, cancelled, linked, onAbort, type Linked } from "../lib/abort.ts";
import { isSwarmError, messageOf, SwarmError } from "../lib/errors.ts";
import type { Call } from "./call.ts";
import type { Method, RpcService, Handler } from "./method.ts";
import type { Incoming, ServeHooks } from "./rpc-server.ts";

/** The caller's identity for each call of a connection, as TLS would provide it. */
export type LocalPeer = Pick<Incoming, "certificate" | "addr">;

export interface LocalConnectionModules {
  /** The same hooks as those of the server on the network. */
  readonly hooks: ServeHooks;
  /** Returns the implementation of a service; throws `unavailable` while there is none. */
  readonly find: <Api>(service: RpcService<Api>) => Api;
}

/**
 * A connection to the services of the same process, with the interface of `RpcConnection`. Every call passes the
 * server's own authorization, and is cancelled with its caller or with the connection, as over the network.
 * Messages are passed without copying, so neither side may change them.
 */
export class LocalConnection {
  readonly #peer: LocalPeer;
  readonly #modules: LocalConnectionModules;
  readonly #life: Linked;

  /** Aborts with `signal` or when {@link close} is called. */
  constructor(peer: LocalPeer, modules: LocalConnectionModules, signal: AbortSignal) {
    this.#peer = peer;
    this.#modules = modules;
    this.#life = linked(signal);
  }

  api<Api>(service: RpcService<Api>): Api {
    const api: Record<string, Handler> = {};
    for (const [name, method] of Object.entries(service.methods)) {
      const handler: Handler = (request, call) => {
        const target = this.#modules.find(service) as Record<string, Handler>;
        return target[name]?.(request, call) as ReturnType<Handler>;
      };
      api[name] = (request, call) =>
        method.responseStream
          ? this.#stream(method, handler, request, call)
          : this.#single(method, handler, request, call);
    }
    return api as Api;
  }

  /** Cancels all calls of the connection. */
  close(): void {
    this.#life.abort(cancelled("the connection was closed"));
    this.#life[Symbol.dispose]();
  }

  async #single(method: Method, handler: Handler, request: unknown, call: Call): Promise<unknown> {
    using link = linked(call.signal);
    const release = onAbort(this.#life.signal, () => link.abort(this.#life.signal.reason));
    try {
      const { context, input } = this.#enter(method, request, link.signal);
      return await abortable(handler(input, context) as Promise<unknown>, link.signal);
    } catch (error) {
      throw this.#told(error, method, link.signal);
    } finally {
      release();
    }
  }

  async *#stream(
    method: Method,
    handler: Handler,
    request: unknown,
    call: Call,
  ): AsyncIterable<unknown> {
    using link = linked(call.signal);
    const release = onAbort(this.#life.signal, () => link.abort(this.#life.signal.reason));
    try {
      const { context, input } = this.#enter(method, request, link.signal);
      yield* this.#until(handler(input, context) as AsyncIterable<unknown>, method, link.signal);
    } catch (error) {
      throw this.#told(error, method, link.signal);
    } finally {
      link.abort(cancelled("the caller went away"));
      release();
    }
  }

  /** Authorizes the call; throws the errors of the check. */
  #enter({ path, requestStream }: Method, request: unknown, signal: AbortSignal) {
    const incoming = { ...this.#peer, metadata: new Metadata(), path };
    const context: Call = { caller: this.#modules.hooks.authorize(incoming), signal };
    const input = requestStream
      ? this.#until(request as AsyncIterable<unknown>, { path }, signal)
      : request;
    return { context, input };
  }

  /**
   * Yields the items of a stream until the signal aborts. Then it throws immediately, whatever the source waits
   * for.
   */
  async *#until(
    items: AsyncIterable<unknown>,
    { path }: Pick<Method, "path">,
    signal: AbortSignal,
  ): AsyncIterable<unknown> {
    const iterator = items[Symbol.asyncIterator]();
    let isOpen = true;
    const leave = (): void => {
      // Not awaited: the source ends by itself once it has noticed the signal.
      if (isOpen) void this.#leave(iterator, path);
      isOpen = false;
    };
    // The reader may never ask for another item, and the source must still release what it holds.
    const release = onAbort(signal, leave);
    try {
      for (;;) {
        const { done, value } = await abortable(iterator.next(), signal);
        isOpen &&= !done;
        if (done) return;
        yield value;
      }
    } finally {
      release();
      leave();
    }
  }

  async #leave(iterator: AsyncIterator<unknown>, path: string): Promise<void> {
    try {
      await iterator.return?.();
    } catch (error) {
      if (!isSwarmError(error)) this.#modules.hooks.onError(error, path);
    }
  }

  /**
   * Converts an error to the one that a caller over the network would get: bugs of the other side appear as
   * `internal`.
   */
  #told(error: unknown, { path }: Method, signal: AbortSignal): unknown {
    if (isSwarmError(error) || signal.aborted) return error;
    this.#modules.hooks.onError(error, path);
    return new SwarmError("internal", messageOf(error), { cause: error });
  }
}
