import type { Duplex, Writable } from "node:stream";
import { abortable } from "../../../lib/abort.ts";
import { every, type Cancel, type Clock } from "../../../lib/clock.ts";
import { messageOf } from "../../../lib/errors.ts";
import { write } from "../../../lib/stream-write.ts";

const HEARTBEAT_MS = 5_000;
/** Time without data or heartbeats after which a connection counts as broken. */
export const SILENCE_MAX_MS = 30_000;

/** A frame is its length and that many bytes. An empty one is a heartbeat. */
const HEADER_BYTES = 4;
/** Sent instead of a length when the data is complete. A closed connection would not prove that. */
const END = 0xffff_ffff;

function headerOf(length: number): Buffer {
  const header = Buffer.allocUnsafe(HEADER_BYTES);
  header.writeUInt32BE(length);
  return header;
}

export interface PeerStreamModules {
  readonly clock: Clock;
  /** Gets the peer's data, and is ended only if that is complete. Once it is destroyed, the rest is dropped. */
  readonly input: Writable;
  /** Called if the connection fails before the peer's data is complete. */
  readonly onBroken: (reason: string) => void;
}

/**
 * The data of a transfer over a direct connection between two nodes, in both directions. The caller closes the socket.
 */
export class PeerStream implements Disposable {
  readonly #socket: Duplex;
  readonly #modules: PeerStreamModules;
  readonly #stopTicks: Cancel;
  readonly #received: Promise<void>;
  #isReceived = false;
  #isSent = false;
  #silentMs = 0;
  /** The part of a header that has arrived, and the bytes that the current frame still lacks. */
  #header = Buffer.alloc(0);
  #missingBytes = 0;

  constructor(socket: Duplex, modules: PeerStreamModules) {
    this.#socket = socket;
    this.#modules = modules;
    this.#stopTicks = every(modules.clock, HEARTBEAT_MS, () => this.#tick());
    this.#received = new Promise((resolve) => {
      socket.on("data", (chunk: Buffer) => {
        this.#take(chunk);
        if (this.#isReceived) resolve();
      });
    });
    socket.on("error", (error) => this.#break(messageOf(error)));
    socket.on("close", () => this.#break("it was closed"));
    for (const event of ["drain", "close"]) modules.input.on(event, () => socket.resume());
    socket.resume();
  }

  /** Resolves when there is room for more. */
  send(data: Uint8Array, signal: AbortSignal): Promise<void> {
    this.#socket.cork();
    this.#socket.write(headerOf(data.length));
    const written = write(this.#socket, data, signal);
    this.#socket.uncork();
    return written;
  }

  /** Tells the peer that the data is complete, and waits for the same from it. Closing the socket then loses nothing. */
  async finish(signal: AbortSignal): Promise<void> {
    this.#isSent = true;
    const flushed = new Promise((resolve) => this.#socket.write(headerOf(END), resolve));
    await abortable(Promise.all([flushed, this.#received]), signal);
  }

  [Symbol.dispose](): void {
    this.#stopTicks();
  }

  #take(chunk: Buffer): void {
    const { input } = this.#modules;
    this.#silentMs = 0;
    for (let at = 0; at < chunk.length && !this.#isReceived;) {
      const wanted = this.#missingBytes || HEADER_BYTES - this.#header.length;
      const part = chunk.subarray(at, at + wanted);
      at += part.length;
      if (this.#missingBytes === 0) this.#takeHeader(part);
      else {
        this.#missingBytes -= part.length;
        if (!input.destroyed && !input.write(part)) this.#socket.pause();
      }
    }
  }

  #takeHeader(part: Buffer): void {
    this.#header = Buffer.concat([this.#header, part]);
    if (this.#header.length < HEADER_BYTES) return;
    this.#missingBytes = this.#header.readUInt32BE();
    this.#header = Buffer.alloc(0);
    this.#isReceived = this.#missingBytes === END;
    if (this.#isReceived) this.#modules.input.end();
  }

  #tick(): void {
    if (!this.#isSent && this.#socket.writableLength === 0) this.#socket.write(headerOf(0));
    // Time in which this node has paused reading does not count as the peer's silence.
    this.#silentMs = this.#socket.isPaused() ? 0 : this.#silentMs + HEARTBEAT_MS;
    if (this.#silentMs >= SILENCE_MAX_MS)
      this.#break(`nothing has arrived for ${SILENCE_MAX_MS / 1_000} s`);
  }

  #break(reason: string): void {
    if (!this.#isReceived) this.#modules.onBroken(reason);
  }
}
