import { abortable, linked, type Linked } from "../../lib/abort.ts";
import { SwarmError, unavailable } from "../../lib/errors.ts";
import type {
  AccessRequest,
  AccessInput,
  AccessOutput,
  ServeAccessRequest,
} from "../../proto/generated.ts";
import { asErrorCode } from "../../proto/rpc-error.ts";

type Items<T> = AsyncIterator<T>;

/**
 * One client's access to tasks on a node. The client's messages go to the node, and the node's messages to the
 * client. Nothing is buffered: each side is read only when the other side takes more, so a slow reader slows down
 * the sender, however many hops there are.
 */
export class AccessSession implements Disposable {
  readonly id: string;
  readonly nodeId: string;
  readonly ask: AccessRequest;
  readonly #inputs: Items<AccessInput>;
  readonly #link: Linked;
  #isAnswered = false;
  #isOver = false;
  readonly #answered = Promise.withResolvers<Items<ServeAccessRequest>>();

  /** @param inputs the client's messages after the first; `signal` aborts when the client disconnects */
  constructor(
    { id, nodeId, ask }: Pick<AccessSession, "id" | "nodeId" | "ask">,
    inputs: Items<AccessInput>,
    signal: AbortSignal,
  ) {
    this.id = id;
    this.nodeId = nodeId;
    this.ask = ask;
    this.#inputs = inputs;
    this.#link = linked(signal);
  }

  /** Aborts when the session is over. */
  get signal(): AbortSignal {
    return this.#link.signal;
  }

  /** Ends the session with an error for both the client and the node. */
  fail(error: SwarmError): void {
    this.#link.abort(error);
  }

  async answered(): Promise<void> {
    await abortable(this.#answered.promise, this.signal);
  }

  /** Passes on the node's messages. Throws the error that the node reports. */
  async *outputs(): AsyncIterable<AccessOutput> {
    const outputs = await abortable(this.#answered.promise, this.signal);
    for (;;) {
      const next = await abortable(this.#next(outputs), this.signal);
      if (next.done) throw this.#cut();
      const { output, errorCode, errorMessage, done } = next.value;
      if (errorCode !== "") throw new SwarmError(asErrorCode(errorCode), errorMessage);
      if (done) return;
      if (output) yield output;
    }
  }

  /** Whether the node has answered, which it may do only once. */
  get isAnswered(): boolean {
    return this.#isAnswered;
  }

  /**
   * Accepts the node's answer: `outputs` are its messages. Passes on the client's messages until the session is
   * over.
   */
  async *serve(
    outputs: Items<ServeAccessRequest>,
    signal: AbortSignal,
  ): AsyncIterable<AccessInput> {
    this.#isAnswered = true;
    this.#answered.resolve(outputs);
    for (;;) {
      const next = await abortable(abortable(this.#inputs.next(), this.signal), signal);
      if (next.done) break;
      yield next.value;
    }
    // The client has finished sending, but still reads.
    await abortable(abortable(new Promise<never>(() => {}), this.signal), signal);
  }

  async #next(outputs: Items<ServeAccessRequest>): Promise<IteratorResult<ServeAccessRequest>> {
    try {
      return await outputs.next();
    } catch (cause) {
      throw this.#cut(cause);
    }
  }

  #cut(cause?: unknown): SwarmError {
    const text = `node ${this.nodeId} disconnected during the request`;
    return unavailable(text, { cause });
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  [Symbol.dispose](): void {
    this.#isOver = true;
    this.#link.abort(new SwarmError("cancelled", "the session is over"));
    this.#link[Symbol.dispose]();
  }
}
