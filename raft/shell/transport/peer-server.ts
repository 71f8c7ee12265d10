import { Metadata, Server, type ServerReadableStream, type ServiceDefinition } from "@grpc/grpc-js";
import { failedPrecondition, invalid, SwarmError, unavailable } from "../../../lib/errors.ts";
import type { Logger } from "../../../lib/log.ts";
import {
  RaftTransportService,
  type RaftExchangeResponse,
  type RaftHello,
} from "../../../proto/generated.ts";
import type { NodeTls } from "../../../proto/node-tls.ts";
import { bindErrno, toStatus } from "../../../proto/rpc-error.ts";
import {
  decodeRequest,
  messagesOf,
  PROTOCOL_VERSION,
  RECEIVE_BYTES_MAX,
  type PeerRequest,
} from "./frames.ts";
import { callerNodeId } from "./peer-identity.ts";
import { receiveSnapshot, type ReceivingCall } from "./snapshot-streams.ts";
import type { TransportEvents } from "./transport.ts";

type ExchangeCall = ServerReadableStream<PeerRequest, RaftExchangeResponse>;

export interface Accepted {
  readonly from: number;
  readonly boot: number;
  /** Increases with each accepted stream. */
  readonly order: number;
  readonly refuse: (error: SwarmError) => void;
}

export class PeerServer {
  readonly #clusterId: string;
  readonly #log: Logger;
  readonly #server: Server;
  readonly #accepted = new Set<Accepted>();
  #order = 0;
  /** The newest boot count seen of each member. */
  readonly #boots = new Map<number, number>();
  #self: { readonly id: number; readonly events: TransportEvents } | undefined;

  constructor(
    options: { readonly clusterId: string; readonly pingTimeoutMs: number },
    modules: { readonly log: Logger },
  ) {
    this.#clusterId = options.clusterId;
    this.#log = modules.log;
    this.#server = new Server({
      "grpc.max_receive_message_length": RECEIVE_BYTES_MAX,
      "grpc.max_send_message_length": RECEIVE_BYTES_MAX,
      "grpc.keepalive_time_ms": 5000,
      "grpc.keepalive_timeout_ms": options.pingTimeoutMs,
      // Channelz creates a date for each frame, and its counters are not used.
      "grpc.enable_channelz": 0,
    });
    const { methods } = RaftTransportService;
    const exchange = { ...methods["exchange"], requestDeserialize: decodeRequest };
    this.#server.addService({ ...methods, exchange } as unknown as ServiceDefinition, {
      exchange: (call: ExchangeCall, done: ExchangeDone) => this.#exchange(call, done),
      installSnapshot: (call: ReceivingCall) => void this.#installSnapshot(call),
    });
  }

  /** Binds `addr`. Resolves with the port. */
  bind(addr: string, tls: NodeTls): Promise<number> {
    return new Promise((resolve, reject) => {
      this.#server.bindAsync(addr, tls.server("required"), (error, port) => {
        if (!error) resolve(port);
        else
          reject(
            unavailable(
              `the Raft port ${addr} cannot be opened (${error.message}): ` +
                (bindErrno(error) === "EADDRNOTAVAIL"
                  ? "this machine does not have that address"
                  : "is another process using it?"),
              { cause: error },
            ),
          );
      });
    });
  }

  /** Starts to accept streams for member `id`. Until then, peers are told to try again later. */
  start(id: number, events: TransportEvents): void {
    this.#self = { id, events };
  }

  /** Ends all streams of a removed member, with the reason. */
  tellRemoved(id: number): void {
    for (const stream of this.#accepted) if (stream.from === id) stream.refuse(removedError(id));
  }

  /** The newest boot count seen of member `id`; 0 = none. */
  bootOf(id: number): number {
    return this.#boots.get(id) ?? 0;
  }

  get streams(): readonly Accepted[] {
    return [...this.#accepted];
  }

  /** Ends those of `streams` that are still open. Their peers may reconnect. */
  end(streams: readonly Accepted[]): void {
    for (const stream of streams) if (this.#accepted.has(stream)) stream.refuse(outdatedError());
  }

  close(): void {
    this.#server.forceShutdown();
  }

  #exchange(call: ExchangeCall, done: ExchangeDone): void {
    let stream: Accepted | undefined;
    const finish = (error: SwarmError | undefined): void => {
      if (stream) this.#accepted.delete(stream);
      call.removeAllListeners("data");
      if (error) done(toStatus(error));
      else done(null, {});
    };
    call.on("data", (request: PeerRequest) => {
      try {
        if (stream) this.#frame(stream, request);
        else {
          const order = this.#order++;
          stream = { ...this.#accept(call, request), order, refuse: finish };
          this.#accepted.add(stream);
          call.sendMetadata(new Metadata());
        }
      } catch (error) {
        finish(asSwarmError(error));
      }
    });
    call.on("end", () => {
      if (stream) this.#gone(stream);
      finish(undefined);
    });
    call.on("cancelled", () => {
      if (stream) this.#gone(stream);
    });
  }

  /** A peer ended a stream. This is reported unless the peer has opened another stream since. */
  #gone(stream: Accepted): void {
    if (!this.#accepted.delete(stream)) return;
    const { from } = stream;
    const later = [...this.#accepted].some(
      (other) => other.from === from && other.order > stream.order,
    );
    if (!later) this.#self?.events.onReset(from);
  }

  #frame({ from, boot }: Accepted, request: PeerRequest): void {
    const self = this.#self;
    // Frames of an earlier run of the peer may still arrive after the hello of the next one.
    if (!self || request.kind !== "frame" || this.#boots.get(from) !== boot) return;
    self.events.onMessages(from, messagesOf(request.messages, from, self.id));
  }

  /** Verifies a hello against the peer's certificate. */
  #accept(
    call: ExchangeCall | ReceivingCall,
    request: { readonly kind?: string; readonly hello?: RaftHello | null },
  ): Pick<Accepted, "from" | "boot"> {
    const subject = call.getAuthContext()?.sslPeerCertificate?.subject;
    const nodeId = callerNodeId(subject, this.#clusterId);
    const self = this.#self;
    if (!self) throw unavailable("this manager is still starting");
    const { hello } = request;
    if (!hello) throw invalid("a stream must begin with a hello");
    const { from, boot, addr, controlAddr, lastIndex } = hello;
    // Checked before the hello: a removed member that was away may address this node by an outdated id.
    if (self.events.isRemoved(from)) throw removedError(from);
    this.#checkHello(hello, self.id);
    if ((self.events.nodeIdOf(from) ?? nodeId) !== nodeId)
      throw new SwarmError("denied", `node ${nodeId} is not member ${from}`);
    const newest = this.bootOf(from);
    if (boot < newest)
      throw failedPrecondition(
        `member ${from} was started from an old copy of its state directory (start ${boot}, ` +
          `seen ${newest}): remove it from the swarm and join it again`,
      );
    const acknowledged = self.events.acknowledgedBy(from);
    if (lastIndex < acknowledged)
      throw failedPrecondition(
        `member ${from} has lost entries that it had acknowledged (it has ${lastIndex}, it had ` +
          `${acknowledged}): an old copy of its state directory was put in place, or its disk ` +
          `lost writes; remove it from the swarm and join it again`,
      );
    this.#boots.set(from, boot);
    const seen = { term: hello.seenTerm, index: hello.seenIndex, boot: hello.seenBoot };
    self.events.onHello({ id: from, nodeId, addr, controlAddr }, seen);
    return { from, boot };
  }

  #checkHello(hello: RaftHello, selfId: number): void {
    if (hello.version !== PROTOCOL_VERSION)
      throw failedPrecondition(
        `Raft protocol ${hello.version} is not spoken here, only ${PROTOCOL_VERSION}`,
      );
    if (hello.clusterId !== this.#clusterId || hello.to !== selfId)
      throw failedPrecondition(
        `this is member ${selfId} of cluster ${this.#clusterId}, not ${hello.to} of ` +
          `${hello.clusterId}`,
      );
  }

  async #installSnapshot(call: ReceivingCall): Promise<void> {
    try {
      await receiveSnapshot(call, (offer) => {
        this.#accept(call, offer);
        return this.#self?.events;
      });
    } catch (error) {
      this.#log.warn({ err: error }, "receiving a snapshot failed");
      call.emit("error", toStatus(asSwarmError(error)));
    }
  }
}

type ExchangeDone = (
  error: ReturnType<typeof toStatus> | null,
  response?: RaftExchangeResponse,
) => void;

function removedError(id: number): SwarmError {
  return failedPrecondition(
    `member ${id} was removed from the swarm: it must not take part any more`,
    { details: { removed: String(id) } },
  );
}

function outdatedError(): SwarmError {
  return unavailable("the cluster's roots have changed: connect again");
}

function asSwarmError(error: unknown): SwarmError {
  return error instanceof SwarmError
    ? error
    : new SwarmError("internal", "the peer port failed", { cause: error });
}
