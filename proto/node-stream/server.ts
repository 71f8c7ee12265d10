import { cancelled, onAbort } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { isSwarmError, SwarmError, unavailable } from "../../lib/errors.ts";
import type { Call, Caller } from "../call.ts";
import { StreamFrameKind, type StreamFrame, type StreamMessage } from "../generated.ts";
import type { Handler, Method } from "../method.ts";
import { CARRIED_PATHS, SESSION_PATH } from "./calls.ts";
import { CarriedCall } from "./carried-call.ts";
import { Outbox } from "./outbox.ts";
import { standbySilenceMs, Watchdog } from "./watchdog.ts";

/** Maximum number of open calls on a stream. Each task of the node that starts or stops may have one. */
export const CALLS_MAX = 16_384;
/** A node that leaves this many frames unread is disconnected. */
const UNSENT_FRAMES_MAX = 4 * CALLS_MAX;

const NODE_GONE = cancelled("the caller went away");

export interface ServedStreamModules {
  readonly clock: Clock;
  /** The method with that path, and the handler that also answers it as a gRPC call. */
  readonly find: (path: string) => readonly [Method, Handler] | undefined;
  /** Checks that the stream's caller may still use `path`, or else the stream. Throws as `ServeHooks.authorize` does. */
  readonly authorize: (path?: string) => Caller;
  readonly onError: (error: unknown, path: string) => void;
  /** After how much silence the manager probes a registered node. See `silenceMsOf`. */
  readonly silenceMs: () => number;
  /** Multiplies the time that the node has to answer. */
  readonly timeoutFactor: number;
  /** Closes the stream's connection, which also ends the node's other calls. */
  readonly disconnect: () => void;
}

interface Served {
  readonly call: CarriedCall;
  readonly controller: AbortController;
}

async function* requestsOf(call: CarriedCall, method: Method): AsyncIterable<unknown> {
  for (let bytes = await call.next(); bytes; bytes = await call.next())
    yield method.requestDeserialize(bytes);
}

export class ServedStream {
  readonly watchdog: Watchdog;
  readonly #modules: ServedStreamModules;
  readonly #outbox = new Outbox();
  readonly #calls = new Map<number, Served>();
  #sessions = 0;
  #isClosed = false;

  constructor(modules: ServedStreamModules) {
    this.#modules = modules;
    this.watchdog = new Watchdog(
      {
        times: () => {
          const ms = modules.silenceMs();
          const silenceMs = this.#sessions > 0 ? ms : standbySilenceMs(ms);
          return { silenceMs, answerMs: silenceMs * modules.timeoutFactor };
        },
        ask: () => this.#outbox.flush(true),
        onSilent: () => {
          this.close(unavailable("the node does not answer"));
          modules.disconnect();
        },
      },
      modules.clock,
    );
  }

  /** Serves the node's calls. Returns the messages for the node, which end with an error. */
  async *serve(
    messages: AsyncIterable<StreamMessage>,
    signal: AbortSignal,
  ): AsyncIterable<StreamMessage> {
    const release = onAbort(signal, () => this.close(NODE_GONE));
    this.watchdog.restart();
    this.#outbox.flush();
    void this.#read(messages);
    try {
      yield* this.#outbox.messages(this.#modules.silenceMs);
    } finally {
      release();
      this.close(NODE_GONE);
    }
  }

  /** Ends the stream with `error`, and cancels its calls. */
  close(error: SwarmError): void {
    this.#isClosed = true;
    this.watchdog.stop();
    this.#outbox.end(error);
    for (const served of this.#calls.values()) cancel(served);
  }

  async #read(messages: AsyncIterable<StreamMessage>): Promise<void> {
    try {
      for await (const { frames, wantsAnswer } of messages) {
        if (this.#isClosed) return;
        this.#modules.authorize();
        this.watchdog.heard();
        for (const frame of frames) this.#take(frame);
        if (wantsAnswer) this.#outbox.flush();
      }
      this.close(NODE_GONE);
    } catch (error) {
      this.close(isSwarmError(error) ? error : NODE_GONE);
    }
  }

  #take(frame: StreamFrame): void {
    const served = this.#calls.get(frame.call);
    if (served) return frame.error ? cancel(served) : served.call.take(frame);
    // Ignore other frames for an unknown call: the node sent them before it learned that the call had ended.
    if (frame.kind !== StreamFrameKind.OPEN) return;
    if (this.#calls.size >= CALLS_MAX || this.#outbox.size >= UNSENT_FRAMES_MAX)
      throw new SwarmError("exhausted", "the node has too many calls in progress");
    void this.#answer(frame.call, frame.method);
  }

  async #answer(id: number, path: string): Promise<void> {
    const call = new CarriedCall(id, this.#outbox);
    const controller = new AbortController();
    this.#calls.set(id, { call, controller });
    if (path === SESSION_PATH && this.#sessions++ === 0) this.watchdog.restart();
    try {
      await this.#run(call, path, controller);
      call.end();
    } catch (error) {
      if (!isSwarmError(error)) this.#modules.onError(error, path);
      call.end(
        isSwarmError(error)
          ? error
          : new SwarmError("internal", "internal error; see the manager's log"),
      );
    } finally {
      if (path === SESSION_PATH) this.#sessions--;
      this.#calls.delete(id);
      cancel({ call, controller });
    }
  }

  async #run(call: CarriedCall, path: string, { signal }: AbortController): Promise<void> {
    const [method, handler] = (CARRIED_PATHS.has(path) && this.#modules.find(path)) || [];
    if (!method || !handler)
      throw new SwarmError("unimplemented", "the node's stream does not carry this call");
    const context: Call = { caller: this.#modules.authorize(path), signal };
    const request = method.requestStream
      ? requestsOf(call, method)
      : method.requestDeserialize((await call.next()) ?? Buffer.alloc(0));
    const result = handler(request, context);
    if (!method.responseStream) return call.send(method.responseSerialize(await result));
    for await (const response of result as AsyncIterable<unknown>)
      await call.send(method.responseSerialize(response));
  }
}

function cancel({ call, controller }: Served): void {
  call.fail(NODE_GONE);
  controller.abort(NODE_GONE);
}
