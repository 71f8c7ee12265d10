import { Duplex } from "node:stream";

class End extends Duplex {
  other: End | undefined;
  /** Lets the other end write again. */
  #goOn: (() => void) | undefined;

  override _read(): void {
    const goOn = this.#goOn;
    this.#goOn = undefined;
    goOn?.();
  }

  override _write(chunk: Buffer, _encoding: BufferEncoding, done: () => void): void {
    // As with sockets, a reader is never called from within a write.
    queueMicrotask(() => {
      const { other } = this;
      if (this.destroyed || !other || other.destroyed) {
        this.destroy();
        done();
      } else if (chunk.length === 0 || other.push(chunk)) done();
      else other.#goOn = done;
    });
  }

  override _final(done: () => void): void {
    this.other?.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.other?.push(null);
    this._read();
    done(error);
  }
}

/**
 * The two ends of a connection within this process. A writer waits for its reader. When one end is destroyed, the other
 * reads to the end of the data, and is destroyed by its next write. Node's own `duplexPair` leaves a writer waiting
 * when the other end is gone.
 */
export function duplexPair(): readonly [Duplex, Duplex] {
  const one = new End();
  const two = new End();
  one.other = two;
  two.other = one;
  return [one, two];
}
