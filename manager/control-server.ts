import { Server } from "@grpc/grpc-js";
import { onAbort } from "../lib/abort.ts";
import type { BaseModules } from "../lib/base-modules.ts";
import { isErrnoException } from "../lib/errno.ts";
import type { Caller } from "../proto/call.ts";
import {
  ControlService,
  DispatcherService,
  LogBrokerService,
  LogsService,
  ManagersService,
  MembershipService,
  NetworkMapsService,
  NodeCaService,
  ReachBrokerService,
  ReachService,
  LeavingService,
  SchedulingService,
  NodeStreamService,
  StandbyService,
  type NodeStreamApi,
} from "../proto/generated.ts";
import { Listener } from "../proto/listener.ts";
import { LocalConnection, type LocalPeer } from "../proto/local-connection.ts";
import { ServedStream } from "../proto/node-stream/server.ts";
import { silenceMsOf } from "../proto/node-stream/watchdog.ts";
import type { NodeTls } from "../proto/node-tls.ts";
import type { RpcService, Handler, Method } from "../proto/method.ts";
import { serve, type Incoming, type ServeHooks, type ServedCall } from "../proto/rpc-server.ts";
import { messageOf, unavailable } from "../lib/errors.ts";
import { REQUESTS_APART_MS } from "../lib/faults.ts";
import { hostPortText } from "../lib/host-port.ts";
import { NodeStreams } from "./node-streams.ts";

const SERVICES = {
  control: ControlService,
  dispatcher: DispatcherService,
  standby: StandbyService,
  networkMaps: NetworkMapsService,
  nodeCa: NodeCaService,
  membership: MembershipService,
  managers: ManagersService,
  logs: LogsService,
  logBroker: LogBrokerService,
  taskAccess: ReachService,
  accessBroker: ReachBrokerService,
  scheduling: SchedulingService,
  leaving: LeavingService,
};

type ApiOf<Service> = Service extends RpcService<infer Api> ? Api : never;

export type ManagerApis = {
  readonly [Name in keyof typeof SERVICES]: ApiOf<(typeof SERVICES)[Name]>;
};

/** How long calls in progress may continue when the server stops, milliseconds. */
const STOP_GRACE_MS = 2_000;

const CHANNEL_OPTIONS = {
  // Nothing reads these statistics, and each call would add to them.
  "grpc.enable_channelz": 0,
  // Keepalive detects a peer whose process hangs. It can be slow, because a registered node is watched on its own
  // stream.
  "grpc.keepalive_time_ms": 120_000,
  "grpc.keepalive_permit_without_calls": 1,
  "grpc.http2.min_ping_interval_without_data_ms": 1_000,
  "grpc.max_receive_message_length": 16 << 20,
  "grpc.max_send_message_length": 16 << 20,
} as const;

export interface ControlServerModules extends Pick<BaseModules, "clock" | "log" | "faults"> {
  readonly tls: NodeTls;
  readonly authorize: (incoming: Incoming) => Caller;
}

/**
 * The manager's gRPC server. It listens before the manager joins Raft, because its address is part of the
 * membership. Until {@link attach} is called, calls fail with `unavailable`.
 */
export class ControlServer {
  readonly streams: NodeStreams;
  readonly #server = new Server(CHANNEL_OPTIONS);
  readonly #listener: Listener;
  readonly #methods = new Map<string, readonly [Method, Handler]>();
  readonly #modules: ControlServerModules;
  /** Implementations by service definition. */
  readonly #services = new Map<object, object>();
  /** Aborts when the server closes. */
  readonly #life = new AbortController();
  #apis: ManagerApis | undefined;

  /** @param options.timeoutFactor multiplies the time that a silent node has to answer */
  constructor(
    options: { readonly nodeId: string; readonly timeoutFactor: number },
    modules: ControlServerModules,
  ) {
    this.streams = new NodeStreams(options, modules.clock);
    this.#listener = new Listener(
      this.#server.createConnectionInjector(modules.tls.server("optional")),
    );
    this.#modules = modules;
    for (const name of Object.keys(SERVICES) as (keyof ManagerApis)[]) this.#add(name);
    this.#addNodeStream(options.timeoutFactor);
  }

  /**
   * Starts to listen. Returns the port, which the system chooses when `port` is 0.
   * @throws SwarmError `unavailable` when the port is taken
   */
  async listen(host: string, port: number): Promise<number> {
    try {
      return await this.#listener.listen(host, port);
    } catch (error) {
      const address = hostPortText({ host, port });
      const why = isErrnoException(error, "EADDRINUSE")
        ? "bind: address already in use"
        : messageOf(error);
      const text = isErrnoException(error, "EADDRNOTAVAIL")
        ? `cannot listen on ${address}: this machine does not have that address. ` +
          "Bring up its interface, or name another with --listen-addr (in a swarm: swarm rejoin --listen-addr)"
        : `cannot listen on ${address}: ${why}. ` +
          "Stop what uses the port; a node that is not in a swarm yet can also use another port (--listen-addr)";
      throw unavailable(text, { cause: error });
    }
  }

  attach(apis: ManagerApis): void {
    this.#apis = apis;
  }

  /** A connection within this process. Its calls pass the same checks as those from the network. */
  connect(peer: LocalPeer): LocalConnection {
    const find = <Api>(service: RpcService<Api>): Api => this.#services.get(service) as Api;
    return new LocalConnection(peer, { hooks: this.#hooks(), find }, this.#life.signal);
  }

  /** Stops listening. Calls in progress have {@link STOP_GRACE_MS} to finish before they are cut off. */
  async close(): Promise<void> {
    const stopping = unavailable("this manager is stopping");
    this.#life.abort(stopping);
    this.#listener.close();
    for (const stream of this.streams.open.keys()) stream.close(stopping);
    let cancel: (() => void) | undefined;
    // Even a forced shutdown waits for peers that cannot be reached any more, so its end is not awaited.
    await new Promise<void>((resolve) => {
      cancel = this.#modules.clock.after(STOP_GRACE_MS, resolve);
      this.#server.tryShutdown(() => resolve());
    });
    cancel?.();
    this.#server.forceShutdown();
    this.#listener.disconnectAll();
  }

  #add(name: keyof ManagerApis): void {
    const service: RpcService<object> = SERVICES[name];
    const lazy: Record<string, unknown> = {};
    for (const [method, definition] of Object.entries(service.methods)) {
      lazy[method] = (request: unknown, call: unknown): unknown => {
        const api = this.#apis?.[name] as unknown as Record<
          string,
          (...args: unknown[]) => unknown
        >;
        if (!api) throw unavailable("this manager is still starting");
        return api[method]?.(request, call);
      };
      this.#methods.set(definition.path, [definition, lazy[method] as Handler]);
    }
    serve(this.#server, service, lazy, this.#hooks());
    this.#services.set(service, lazy);
  }

  /** The calls on a node's stream have the same handlers, and pass the same check, as gRPC calls. */
  #addNodeStream(timeoutFactor: number): void {
    const { authorize, clock } = this.#modules;
    const hooks = this.#hooks();
    const open: NodeStreamApi["open"] = (messages, call) => {
      const { incoming, caller, signal } = call as ServedCall;
      const stream = new ServedStream({
        clock,
        timeoutFactor,
        find: (path) => this.#methods.get(path),
        authorize: (path) => authorize(path ? { ...incoming, path } : incoming),
        onError: (error, path) => hooks.onError(error, path),
        silenceMs: () => silenceMsOf(this.streams.open.size),
        disconnect: () => this.#listener.disconnect(incoming.peer ?? ""),
      });
      this.streams.open.set(stream, caller.nodeId);
      onAbort(signal, () => this.streams.remove(stream, caller.nodeId));
      return stream.serve(messages, signal);
    };
    serve(this.#server, NodeStreamService, { open }, hooks);
  }

  #hooks(): ServeHooks {
    const { authorize, log, faults } = this.#modules;
    return {
      authorize,
      onError: (error, path) => {
        log.error({ err: error, path }, "a call failed");
        faults?.caught({ loop: path, everyMs: REQUESTS_APART_MS }, error);
      },
    };
  }
}
