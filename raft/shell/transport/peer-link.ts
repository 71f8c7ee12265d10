import {
  Client,
  Metadata,
  type ChannelCredentials,
  type ChannelOptions,
  type ClientWritableStream,
} from "@grpc/grpc-js";
import type { BaseModules } from "../../../lib/base-modules.ts";
import type { Cancel } from "../../../lib/clock.ts";
import type { SwarmError } from "../../../lib/errors.ts";
import { backoffMs, type Backoff } from "../../../lib/retry.ts";
import { RaftTransportService } from "../../../proto/generated.ts";
import { fromStatus } from "../../../proto/rpc-error.ts";
import { RECEIVE_BYTES_MAX } from "./frames.ts";
import { MANAGER_SERVER_NAME } from "./peer-identity.ts";

/**
 * The backoff between connection attempts. They are not more frequent because each costs some milliseconds of CPU time,
 * which a group that has just lost a member needs for its election. A peer that comes back sends its hello (the
 * handshake), and this node then connects at once.
 */
const RECONNECT: Backoff = { firstMs: 250, maxMs: 2000, factor: 2 };

/** If the peer does not accept the hello within this time, the attempt is repeated. */
const CONNECT_MS = 3000;

/** A replaced stream is cancelled if its peer does not end it within this time. */
const FINISH_MS = 3000;

/**
 * Maximum size of the frames that wait for a slow peer. Beyond it, the stream is closed and the waiting frames are
 * lost.
 */
const QUEUE_BYTES_MAX = 16 * 1024 * 1024;

const CHANNEL_OPTIONS = {
  "grpc.ssl_target_name_override": MANAGER_SERVER_NAME,
  "grpc.default_authority": MANAGER_SERVER_NAME,
  "grpc.keepalive_time_ms": 5000,
  "grpc.keepalive_permit_without_calls": 1,
  "grpc.max_receive_message_length": RECEIVE_BYTES_MAX,
  "grpc.max_send_message_length": RECEIVE_BYTES_MAX,
  // Each stream has its own connection, because streams of one connection share its flow control.
  "grpc.use_local_subchannel_pool": 1,
  "grpc.enable_retries": 0,
  // Channelz creates a date for each frame, and its counters are not used.
  "grpc.enable_channelz": 0,
  // Managers connect to each other directly, whatever `https_proxy` says.
  "grpc.enable_http_proxy": 0,
} as const;

export function channelOptions(pingTimeoutMs: number): ChannelOptions {
  return { ...CHANNEL_OPTIONS, "grpc.keepalive_timeout_ms": pingTimeoutMs };
}

export interface PeerLinkOptions {
  readonly addr: string;
  /** The stream breaks if the peer does not answer an HTTP/2 ping within this time. */
  readonly pingTimeoutMs: number;
  /** Called for each attempt, so that the newest certificates are used. */
  readonly credentials: () => ChannelCredentials;
  readonly hello: () => Buffer;
  /** Whether another attempt is worthwhile. If not, the link waits for {@link PeerLink.hurry}. */
  readonly worthTrying: () => boolean;
}

export interface PeerLinkModules extends Pick<BaseModules, "clock" | "random"> {
  /** Called when the peer has accepted the stream. */
  readonly onOpen: () => void;
  /** Called when an open stream has ended for any reason other than {@link PeerLink.close}. */
  readonly onBreak: () => void;
  /** Called when an attempt has failed or the peer has ended a stream. */
  readonly onRefused: (error: SwarmError) => void;
}

/** One outgoing stream of frames to a peer. It is reopened whenever it breaks. */
export class PeerLink {
  readonly #options: PeerLinkOptions;
  readonly #modules: PeerLinkModules;
  #state: "connecting" | "open" | "waiting" | "closed" = "waiting";
  #client: Client | undefined;
  #stream: ClientWritableStream<Buffer> | undefined;
  #queue: Buffer[] = [];
  #queuedBytes = 0;
  #blocked = false;
  #attempt = 0;
  #cancelTimer: Cancel = () => {};

  constructor(options: PeerLinkOptions, modules: PeerLinkModules) {
    this.#options = options;
    this.#modules = modules;
    this.#connect();
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** Queues a frame. The frame is lost unless the stream is open. */
  send(frame: Buffer): void {
    if (this.#state !== "open") return;
    if (!this.#blocked) {
      this.#write(frame);
      return;
    }
    this.#queue.push(frame);
    this.#queuedBytes += frame.length;
    if (this.#queuedBytes > QUEUE_BYTES_MAX) this.#stream?.cancel();
  }

  /** Connects now instead of waiting for the next attempt. */
  hurry(): void {
    if (this.#state !== "waiting") return;
    this.#cancelTimer();
    this.#connect();
  }

  /** Closes the stream for good, without calling the callbacks of {@link PeerLinkModules}. */
  close(): void {
    this.#state = "closed";
    this.#cancelTimer();
    this.#stream?.end();
    this.#client?.close();
    this.#dropQueue();
  }

  /** Like {@link close}, but waits until the peer has received all frames given to the stream. */
  finish(): void {
    if (this.#state !== "open") return this.close();
    this.#state = "closed";
    for (const frame of this.#queue) this.#stream?.write(frame);
    this.#dropQueue();
    this.#stream?.end();
    this.#cancelTimer = this.#modules.clock.after(FINISH_MS, () => this.#client?.close());
  }

  #connect(): void {
    const { addr, credentials, hello, pingTimeoutMs } = this.#options;
    const { path, responseDeserialize } = RaftTransportService.methods.exchange!;
    this.#state = "connecting";
    const client = new Client(addr, credentials(), channelOptions(pingTimeoutMs));
    const stream = client.makeClientStreamRequest(
      path,
      (frame: Buffer) => frame,
      responseDeserialize,
      new Metadata(),
      {},
      (error) => this.#ended(client, error ? fromStatus(error) : undefined),
    );
    this.#client = client;
    this.#stream = stream;
    this.#blocked = false;
    stream.on("metadata", () => this.#opened(stream));
    stream.on("drain", () => this.#drain(stream));
    stream.on("error", () => stream.cancel());
    stream.write(hello());
    this.#cancelTimer = this.#modules.clock.after(CONNECT_MS, () => stream.cancel());
  }

  #opened(stream: ClientWritableStream<Buffer>): void {
    if (this.#stream !== stream || this.#state !== "connecting") return;
    this.#cancelTimer();
    this.#state = "open";
    this.#attempt = 0;
    this.#modules.onOpen();
  }

  #ended(client: Client, error: SwarmError | undefined): void {
    client.close();
    if (this.#client !== client) return;
    this.#cancelTimer();
    if (this.#state === "closed") return;
    const wasOpen = this.#state === "open";
    this.#dropQueue();
    this.#state = "waiting";
    this.#retryLater();
    if (error) this.#modules.onRefused(error);
    if (wasOpen) this.#modules.onBreak();
  }

  #retryLater(): void {
    const wait = backoffMs(RECONNECT, this.#attempt++, this.#modules.random);
    this.#cancelTimer = this.#modules.clock.after(wait, () => {
      if (this.#options.worthTrying()) this.#connect();
      else this.#retryLater();
    });
  }

  #write(frame: Buffer): void {
    if (this.#stream?.write(frame) === false) this.#blocked = true;
  }

  #drain(stream: ClientWritableStream<Buffer>): void {
    if (this.#stream !== stream) return;
    this.#blocked = false;
    const queue = this.#queue;
    this.#dropQueue();
    for (const [i, frame] of queue.entries()) {
      if (this.#blocked) {
        this.#queue = queue.slice(i);
        for (const waiting of this.#queue) this.#queuedBytes += waiting.length;
        return;
      }
      this.#write(frame);
    }
  }

  #dropQueue(): void {
    this.#queue = [];
    this.#queuedBytes = 0;
  }
}
