import { Server } from "@grpc/grpc-js";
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
  SchedulingService,
  type ControlApi,
  type DispatcherApi,
  type LogBrokerApi,
  type LogsApi,
  type ManagersApi,
  type MembershipApi,
  type NetworkMapsApi,
  type NodeCaApi,
  type ReachApi,
  type ReachBrokerApi,
  type SchedulingApi,
} from "../proto/generated.ts";
import { LocalConnection, type LocalPeer } from "../proto/local-connection.ts";
import type { NodeTls } from "../proto/node-tls.ts";
import type { RpcService } from "../proto/method.ts";
import { serve, type Incoming, type ServeHooks } from "../proto/rpc-server.ts";
import type { Clock } from "../lib/clock.ts";
import { SwarmError } from "../lib/errors.ts";
import type { Logger } from "../lib/log.ts";
import { hostPortText } from "../lib/host-port.ts";
import { managerPingTimes, Pings } from "../proto/pings.ts";
import { bindErrno } from "../proto/rpc-error.ts";

/** The APIs that a manager serves on its control port. */
export interface ManagerApis {
  readonly control: ControlApi;
  readonly dispatcher: DispatcherApi;
  readonly networkMaps: NetworkMapsApi;
  readonly nodeCa: NodeCaApi;
  readonly membership: MembershipApi;
  readonly managers: ManagersApi;
  readonly logs: LogsApi;
  readonly logBroker: LogBrokerApi;
  readonly taskAccess: ReachApi;
  readonly accessBroker: ReachBrokerApi;
  readonly scheduling: SchedulingApi;
}

/** How long calls in progress may continue when the server stops, milliseconds. */
const STOP_GRACE_MS = 2_000;

const CHANNEL_OPTIONS = {
  // Nothing reads these statistics, and each call would add to them.
  "grpc.enable_channelz": 0,
  // For connections that never make a call; `Pings` watches the others.
  "grpc.keepalive_time_ms": 120_000,
  "grpc.keepalive_permit_without_calls": 1,
  "grpc.http2.min_ping_interval_without_data_ms": 1_000,
  "grpc.max_receive_message_length": 16 << 20,
  "grpc.max_send_message_length": 16 << 20,
} as const;

export interface ControlServerModules {
  readonly clock: Clock;
  readonly tls: NodeTls;
  readonly log: Logger;
  readonly authorize: (incoming: Incoming) => Caller;
}

/**
 * The manager's gRPC server. It listens before the manager joins Raft, because its address is part of the
 * membership. Until {@link attach} is called, calls fail with `unavailable`.
 */
export class ControlServer {
  readonly #server = new Server(CHANNEL_OPTIONS);
  readonly #pings: Pings;
  readonly #modules: ControlServerModules;
  /** Implementations by service definition. */
  readonly #services = new Map<object, object>();
  /** Aborts when the server closes. */
  readonly #life = new AbortController();
  #apis: ManagerApis | undefined;

  /** @param options.timeoutFactor multiplies the time that a peer has to answer a ping */
  constructor(options: { readonly timeoutFactor: number }, modules: ControlServerModules) {
    this.#pings = new Pings(
      (count) => managerPingTimes(count, options.timeoutFactor),
      modules.clock,
    );
    this.#modules = modules;
    this.#add(ControlService, "control");
    this.#add(DispatcherService, "dispatcher");
    this.#add(NetworkMapsService, "networkMaps");
    this.#add(NodeCaService, "nodeCa");
    this.#add(MembershipService, "membership");
    this.#add(ManagersService, "managers");
    this.#add(LogsService, "logs");
    this.#add(LogBrokerService, "logBroker");
    this.#add(ReachService, "taskAccess");
    this.#add(ReachBrokerService, "accessBroker");
    this.#add(SchedulingService, "scheduling");
  }

  /**
   * Starts to listen. Returns the port, which the system chooses when `port` is 0.
   * @throws SwarmError `unavailable` when the port is taken
   */
  listen(host: string, port: number): Promise<number> {
    const address = hostPortText({ host, port });
    const credentials = this.#modules.tls.server("optional");
    return new Promise((resolve, reject) => {
      this.#server.bindAsync(address, credentials, (error, bound) => {
        if (!error) {
          resolve(bound);
          return;
        }
        const why =
          bindErrno(error) === "EADDRINUSE" ? "bind: address already in use" : error.message;
        const text =
          bindErrno(error) === "EADDRNOTAVAIL"
            ? `cannot listen on ${address}: this machine does not have that address. ` +
              "Bring up its interface, or name another with --listen-addr (in a swarm: swarm rejoin --listen-addr)"
            : `cannot listen on ${address}: ${why}. ` +
              "Stop what uses the port; a node that is not in a swarm yet can also use another port (--listen-addr)";
        reject(new SwarmError("unavailable", text, { cause: error }));
      });
    });
  }

  /** Starts to answer calls. */
  attach(apis: ManagerApis): void {
    this.#apis = apis;
  }

  /** A connection within this process. Its calls pass the same checks as those from the network. */
  connect(peer: LocalPeer): LocalConnection {
    const find = <Api>(service: RpcService<Api>): Api => this.#services.get(service) as Api;
    return new LocalConnection(peer, { hooks: this.#hooks(), find }, this.#life.signal);
  }

  /** Stops listening. Calls in progress have {@link STOP_GRACE_MS} to finish before they are cut off. */
  async close(after: (ms: number, fire: () => void) => () => void): Promise<void> {
    const stopping = new SwarmError("unavailable", "this manager is stopping");
    this.#life.abort(stopping);
    let cancel: (() => void) | undefined;
    // Even a forced shutdown waits for peers that cannot be reached any more, so its end is not awaited.
    await new Promise<void>((resolve) => {
      cancel = after(STOP_GRACE_MS, resolve);
      this.#server.tryShutdown(() => resolve());
    });
    cancel?.();
    this.#server.forceShutdown();
  }

  #add<Api extends object>(service: RpcService<Api>, name: keyof ManagerApis): void {
    const lazy: Record<string, unknown> = {};
    for (const method of Object.keys(service.methods)) {
      lazy[method] = (request: unknown, call: unknown): unknown => {
        const api = this.#apis?.[name] as unknown as Record<
          string,
          (...args: unknown[]) => unknown
        >;
        if (!api) throw new SwarmError("unavailable", "this manager is still starting");
        return api[method]?.(request, call);
      };
    }
    serve(this.#server, service, lazy as Api, this.#hooks());
    this.#services.set(service, lazy);
  }

  #hooks(): ServeHooks {
    const { authorize, log } = this.#modules;
    return {
      authorize,
      onCall: (connection) => this.#pings.heard(connection),
      onError: (error, path) => log.error({ err: error, path }, "a call failed"),
    };
  }
}
