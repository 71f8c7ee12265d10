import { Readable, Writable } from "node:stream";
import type { WebSocket } from "ws";
import type { ExecTerminal } from "../../client/calls/exec.ts";
import type { EndMessage, PageMessage, Size } from "./terminal-messages.ts";

/** Output that a page has received and not drawn yet. With more, the program waits. */
const UNDRAWN_BYTES_MAX = 512 * 1024;

/** Input that waits for the program. More ends the terminal. */
const UNREAD_BYTES_MAX = 1024 * 1024;

export function endTerminal(socket: WebSocket, message: EndMessage): void {
  socket.send(JSON.stringify(message));
  socket.close();
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) > 0;
}

/** Undefined when `data` is something else. */
function readMessage(data: Buffer): PageMessage | undefined {
  try {
    const { rows, columns, drawn } = JSON.parse(data.toString()) as Record<string, unknown>;
    if (isCount(drawn)) return { drawn };
    if (isCount(rows) && isCount(columns)) return { rows, columns };
  } catch {
    // Not JSON.
  }
  return undefined;
}

/** The terminal in the page at the other end of `socket`, with which it ends. */
export class PageTerminal implements ExecTerminal {
  readonly input = new Readable({ read: () => {} });
  readonly isInputTTY = false;
  readonly output: Writable;
  readonly errors: Writable;
  readonly #resized = new Set<() => void>();
  readonly #initial: Size;
  #size: Size;
  #undrawnBytes = 0;
  /** Called when the page has drawn enough to get more. */
  #goOn: (() => void) | undefined;

  constructor(socket: WebSocket, size: Size) {
    this.#initial = size;
    this.#size = size;
    this.output = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        socket.send(chunk);
        this.#undrawnBytes += chunk.length;
        if (this.#undrawnBytes < UNDRAWN_BYTES_MAX) done();
        else this.#goOn = done;
      },
    });
    this.errors = this.output;
    socket.on("message", (data: Buffer, isBinary) => {
      const message = isBinary ? undefined : readMessage(data);
      if (message) this.#hear(message);
      else if (!isBinary) endTerminal(socket, { error: "the page sent an unknown message" });
      else if (this.input.readableLength > UNREAD_BYTES_MAX)
        endTerminal(socket, { error: "the program does not read what was typed or pasted" });
      else this.input.push(data);
    });
    socket.once("close", () => {
      this.input.destroy();
      this.output.destroy();
    });
  }

  size(): Size {
    return this.#size;
  }

  /** Also calls `listener` at once when the size has changed already. */
  onResize(listener: () => void): () => void {
    this.#resized.add(listener);
    if (this.#size !== this.#initial) listener();
    return () => this.#resized.delete(listener);
  }

  /** Keys reach the program as they are, Ctrl-C included. */
  setRaw(): void {}

  onInterrupt(): () => void {
    return () => {};
  }

  #hear(message: PageMessage): void {
    if ("drawn" in message) {
      this.#undrawnBytes -= message.drawn;
      if (this.#undrawnBytes >= UNDRAWN_BYTES_MAX) return;
      const goOn = this.#goOn;
      this.#goOn = undefined;
      goOn?.();
    } else {
      this.#size = message;
      for (const listener of this.#resized) listener();
    }
  }
}
