import { connect, type TLSSocket } from "node:tls";
import { nodeIdOf } from "../../../../ca/identity.ts";
import type { Cancel, Clock } from "../../../../lib/clock.ts";
import { messageOf } from "../../../../lib/errors.ts";
import { secureContextOf, type TlsMaterial } from "../../../../proto/node-tls.ts";

/** Maximum bytes queued for a node; further packets are dropped, as on any congested link. */
const QUEUE_MAX = 2 ** 20;
/** Maximum lifetime of a connection, and therefore of its key, milliseconds. */
export const LINK_AGE_MAX_MS = 12 * 3_600_000;
/** Maximum records per connection, and therefore per key (RFC 8446 §5.5 allows 2^24.5). */
const RECORDS_MAX = 2 ** 24;
/** Maximum size of a TLS record, bytes. */
const RECORD_BYTES = 2 ** 14;
/** Time without an answer after which a connection counts as broken, milliseconds. */
const SILENCE_MS = 3_000;
const RETRY_MS = 500;

export interface RelayPeer {
  readonly nodeId: string;
  /** IP address for other nodes. */
  readonly address: string;
}

export interface LinkModules {
  readonly clock: Clock;
  /** The node's current certificate. */
  readonly material: () => TlsMaterial;
  /** Called with the reason when the node becomes unreachable, and with an empty string when it recovers. */
  readonly onReach: (peer: RelayPeer, reason: string) => void;
}

/**
 * Carries packets to one other node, over a TLS connection that it opens when there is something to send. The
 * connection is replaced regularly: the next one is ready before the old one ends, so no packet is lost.
 */
export class Link {
  readonly #peer: RelayPeer;
  readonly #port: number;
  readonly #modules: LinkModules;
  #socket: TLSSocket | undefined;
  /** Will replace the socket once it is secure. */
  #next: TLSSocket | undefined;
  #cancelConnect: Cancel = () => {};
  /** Packets for the first connection. */
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  #openedMs = 0;
  #records = 0;
  #triedMs = -Infinity;
  /** When data was sent that has not been acknowledged yet. */
  #askedMs: number | undefined;
  #lastReason = "";

  constructor(peer: RelayPeer, port: number, modules: LinkModules) {
    this.#peer = peer;
    this.#port = port;
    this.#modules = modules;
  }

  /** Sends whole packets, or drops them if too many are waiting. */
  send(packets: Buffer): void {
    const nowMs = this.#modules.clock.monotonic();
    if (this.#askedMs !== undefined && nowMs - this.#askedMs > SILENCE_MS)
      this.#lose(this.#socket, "it does not answer");
    const isWorn = nowMs - this.#openedMs > LINK_AGE_MAX_MS || this.#records > RECORDS_MAX;
    if ((!this.#socket || isWorn) && !this.#next && nowMs - this.#triedMs > RETRY_MS)
      this.#connect(nowMs);
    if (this.#socket) this.#write(this.#socket, packets, nowMs);
    else if (this.#next && this.#waitingBytes < QUEUE_MAX) {
      this.#waiting.push(packets);
      this.#waitingBytes += packets.length;
    }
  }

  close(): void {
    this.#cancelConnect();
    this.#next?.destroy();
    this.#socket?.destroy();
    this.#next = this.#socket = undefined;
  }

  #write(socket: TLSSocket, packets: Buffer, nowMs: number): void {
    if (socket.writableLength > QUEUE_MAX) return;
    socket.write(packets);
    this.#records += Math.ceil(packets.length / RECORD_BYTES);
    this.#askedMs ??= nowMs;
  }

  #connect(nowMs: number): void {
    const { clock, material } = this.#modules;
    this.#triedMs = nowMs;
    const socket = connect({
      ...secureContextOf(material()),
      host: this.#peer.address,
      port: this.#port,
      checkServerIdentity: (_host, { raw }) => this.#refusalOf(raw),
    });
    this.#next = socket;
    this.#cancelConnect = clock.after(SILENCE_MS, () => socket.destroy(new Error("timeout")));
    let reason = "";
    socket.setNoDelay(true);
    socket.on("secureConnect", () => this.#use(socket));
    socket.on("data", () => {
      if (this.#socket !== socket) return;
      this.#askedMs = undefined;
      this.#reportReach("");
    });
    socket.on("error", (error) => (reason = messageOf(error)));
    socket.on("close", () => {
      // A node closes connections that are idle.
      const isIdle = socket === this.#socket && this.#askedMs === undefined;
      this.#lose(socket, reason || (isIdle ? "" : "it closed the connection"));
    });
  }

  #refusalOf(certificate: Buffer): Error | undefined {
    const nodeId = nodeIdOf(certificate);
    return nodeId === this.#peer.nodeId ? undefined : new Error(`node ${nodeId} answers there`);
  }

  #use(socket: TLSSocket): void {
    this.#cancelConnect();
    this.#socket?.end();
    this.#socket = socket;
    this.#next = undefined;
    this.#openedMs = this.#modules.clock.monotonic();
    this.#records = 0;
    this.#askedMs = undefined;
    const waiting = this.#waiting;
    this.#forget();
    for (const packets of waiting) this.#write(socket, packets, this.#openedMs);
  }

  /** Ends a connection. Nothing happens if another one has replaced it. */
  #lose(socket: TLSSocket | undefined, reason: string): void {
    socket?.destroy();
    if (socket === this.#next) {
      this.#cancelConnect();
      this.#next = undefined;
      this.#forget();
    } else if (socket === this.#socket) {
      this.#socket = undefined;
      this.#askedMs = undefined;
    } else return;
    if (reason !== "") this.#reportReach(reason);
  }

  #forget(): void {
    this.#waiting = [];
    this.#waitingBytes = 0;
  }

  #reportReach(reason: string): void {
    if ((reason === "") === (this.#lastReason === "")) return;
    this.#lastReason = reason;
    this.#modules.onReach(this.#peer, reason);
  }
}
