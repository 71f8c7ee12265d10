import type { EventEmitter } from "node:events";
import type {
  Metadata,
  Server,
  ServerDuplexStream,
  ServerReadableStream,
  ServerUnaryCall,
  ServerWritableStream,
  ServiceDefinition,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import type { Call, Caller } from "./call.ts";
import { widenWindow } from "./window.ts";
import type { Method, RpcService, Handler } from "./method.ts";
import { toStatus } from "./rpc-error.ts";
import { cancelled } from "../lib/abort.ts";
import { isSwarmError } from "../lib/errors.ts";

export interface Incoming {
  /** The peer's leaf certificate as DER if TLS has verified it; otherwise undefined. */
  readonly certificate: Buffer | undefined;
  readonly metadata: Metadata;
  readonly addr: string;
  /** Address and port, which identify the connection. Absent for a call within the process. */
  readonly peer?: string;
  /** `/skep.v1.Control/GetNode` */
  readonly path: string;
}

/** The context of a call from the network. A long call can be authorized again with `incoming`. */
export interface ServedCall extends Call {
  readonly incoming: Incoming;
}

export interface ServeHooks {
  /** Identifies and authorizes the caller; throws `unauthenticated` or `denied`. */
  authorize(incoming: Incoming): Caller;
  /** Called with errors that the caller did not cause. */
  onError(error: unknown, path: string): void;
}

type AnyCall =
  | ServerUnaryCall<unknown, unknown>
  | ServerReadableStream<unknown, unknown>
  | ServerWritableStream<unknown, unknown>
  | ServerDuplexStream<unknown, unknown>;

/** The address in `1.2.3.4:5` or `[::1]:5`, without the port. */
export function hostOf(peer: string): string {
  return peer.replace(/:\d+$/, "").replace(/^\[|\]$/g, "");
}

/** One object for all calls: grpc-js reports the end of every call as a cancellation, and a stack trace is expensive. */
const CALLER_GONE = cancelled("the caller went away");

function incomingOf(call: AnyCall, path: string): Incoming {
  const certificate = call.getAuthContext().sslPeerCertificate?.raw;
  const peer = call.getPeer();
  return { certificate, metadata: call.metadata, addr: hostOf(peer), peer, path };
}

/** Writes all items, and waits whenever the peer reads too slowly. */
async function pump(
  stream: ServerWritableStream<unknown, unknown> | ServerDuplexStream<unknown, unknown>,
  items: AsyncIterable<unknown>,
  signal: AbortSignal,
): Promise<void> {
  for await (const item of items) {
    if (signal.aborted) return;
    if (stream.write(item)) continue;
    await new Promise<void>((resolve) => {
      const done = (): void => {
        stream.off("drain", done);
        signal.removeEventListener("abort", done);
        resolve();
      };
      stream.once("drain", done);
      signal.addEventListener("abort", done, { once: true });
    });
  }
}

/**
 * Runs a handler with a Call whose signal follows the connection. If the authorization or the handler throws, calls
 * `fail` with the error's status.
 */
async function handle(
  call: AnyCall,
  path: string,
  hooks: ServeHooks,
  run: (context: ServedCall) => Promise<void>,
  fail: (error: ReturnType<typeof toStatus>) => void,
): Promise<void> {
  const controller = new AbortController();
  (call as EventEmitter).on("cancelled", () => controller.abort(CALLER_GONE));
  try {
    const incoming = incomingOf(call, path);
    await run({ signal: controller.signal, caller: hooks.authorize(incoming), incoming });
  } catch (error) {
    if (!isSwarmError(error)) hooks.onError(error, path);
    fail(toStatus(error));
  }
}

function adapt(
  method: Method,
  handler: Handler,
  hooks: ServeHooks,
): UntypedServiceImplementation[string] {
  const { path } = method;
  if (method.responseStream) {
    return (stream: ServerDuplexStream<unknown, unknown> & { request?: unknown }) => {
      // The end of the caller's messages must not end the other direction.
      const input = method.requestStream
        ? stream.iterator({ destroyOnReturn: false })
        : stream.request;
      const run = async (context: Call): Promise<void> => {
        // Such calls may carry images and volumes.
        if (method.requestStream) widenWindow(stream);
        await pump(stream, handler(input, context) as AsyncIterable<unknown>, context.signal);
        stream.end();
      };
      void handle(stream, path, hooks, run, (status) => stream.emit("error", status));
    };
  }
  return (
    call: (ServerUnaryCall<unknown, unknown> | ServerReadableStream<unknown, unknown>) & {
      request?: unknown;
    },
    reply: (error: ReturnType<typeof toStatus> | null, value?: unknown) => void,
  ) => {
    const input = method.requestStream ? call : call.request;
    const run = async (context: Call): Promise<void> => {
      reply(null, await handler(input, context));
    };
    void handle(call, path, hooks, run, (status) => reply(status));
  };
}

/**
 * Adds an implementation of a generated service to a gRPC server. Every call is authorized first. Errors are sent
 * with their code.
 */
export function serve<Api extends object>(
  server: Server,
  service: RpcService<Api>,
  implementation: Api,
  hooks: ServeHooks,
): void {
  const handlers: UntypedServiceImplementation = {};
  const definition: Record<string, unknown> = {};
  for (const [key, method] of Object.entries(service.methods)) {
    const handler = (implementation[key as keyof Api] as Handler).bind(implementation);
    definition[key] = method;
    handlers[key] = adapt(method, handler, hooks);
  }
  server.addService(definition as unknown as ServiceDefinition, handlers);
}
