/** Reads the start of a byte stream in parts, then returns the rest of it. */
export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>;
  #held: Buffer = Buffer.alloc(0);

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#source = chunks[Symbol.asyncIterator]();
  }

  /** The text up to the next line break, without it; undefined if there is none within `bytesMax`. */
  async line(bytesMax: number): Promise<string | undefined> {
    for (;;) {
      const end = this.#held.indexOf("\n");
      if (end >= 0 && end <= bytesMax) return this.#cut(end + 1).toString("utf8", 0, end);
      if (end >= 0 || this.#held.length > bytesMax || !(await this.#more())) return undefined;
    }
  }

  /** The next `count` bytes, or fewer at the end of the stream. For small counts: each chunk is copied. */
  async take(count: number): Promise<Buffer> {
    while (this.#held.length < count && (await this.#more()));
    return this.#cut(Math.min(count, this.#held.length));
  }

  /** Whether the unread bytes begin with `prefix`. They stay unread. */
  async beginsWith(prefix: Uint8Array): Promise<boolean> {
    while (this.#held.length < prefix.length && (await this.#more()));
    return this.#held.subarray(0, prefix.length).equals(prefix);
  }

  /** The unread rest of the stream. A reader that stops early can continue with another call. */
  async *rest(): AsyncIterable<Uint8Array> {
    if (this.#held.length > 0) yield this.#cut(this.#held.length);
    for (;;) {
      const next = await this.#source.next();
      if (next.done) return;
      yield next.value;
    }
  }

  /** Closes the source, whatever its position. */
  async close(): Promise<void> {
    await this.#source.return?.();
  }

  #cut(count: number): Buffer {
    const cut = this.#held.subarray(0, count);
    this.#held = this.#held.subarray(count);
    return cut;
  }

  async #more(): Promise<boolean> {
    const next = await this.#source.next();
    if (next.done) return false;
    this.#held = Buffer.concat([this.#held, next.value]);
    return true;
  }
}
