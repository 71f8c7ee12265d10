import { abortable, cancelled, onAbort } from "../../lib/abort.ts";
import type { Clock } from "../../lib/clock.ts";
import { SwarmError, unavailable } from "../../lib/errors.ts";
import type { Call, Caller } from "../call.ts";
import { NodeStreamService } from "../generated.ts";
import type { Handler, Method, RpcService } from "../method.ts";
import { RpcConnection, type ClientOptions } from "../rpc-client.ts";
import { CARRIED_PATHS, SESSION_PATH } from "./calls.ts";
import { CarriedCall } from "./carried-call.ts";
import { Outbox } from "./outbox.ts";
import { NODE_FACTOR, silenceMsOf, standbySilenceMs, Watchdog } from "./watchdog.ts";

const CANCELLED = cancelled("the call was cancelled");

type Transport = Pick<RpcConnection, "api" | "close" | "isConnected">;

export interface NodeConnectionModules {
  readonly clock: Clock;
  readonly dial: () => Transport;
  /** Multiplies the time that the manager has to answer. */
  readonly timeoutFactor: number;
  /**
   * The last `StreamMessage.silence_ms` of any manager: after how much silence it probes a node. Shared between
   * connections, because a busy manager may take long to send its first message.
   */
  readonly swarm: { silenceMs: number };
}

/** A node's connection to a manager. Its frequent calls share one stream. */
export class NodeConnection {
  readonly #modules: NodeConnectionModules;
  readonly #outbox = new Outbox();
  readonly #calls = new Map<number, CarriedCall>();
  readonly #life = new AbortController();
  readonly #watchdog: Watchdog;
  readonly #transport: Transport;
  /** Resolves when the manager has answered, or the connection has failed. */
  #opening: Promise<void> | undefined;
  #state: "opening" | "open" = "opening";
  #lastId = 0;
  #sessions = 0;

  constructor(modules: NodeConnectionModules) {
    this.#modules = modules;
    this.#transport = modules.dial();
    this.#watchdog = new Watchdog(
      {
        times: () => {
          const { silenceMs } = modules.swarm;
          const ms = NODE_FACTOR * (this.#sessions > 0 ? silenceMs : standbySilenceMs(silenceMs));
          return { silenceMs: ms, answerMs: ms * modules.timeoutFactor };
        },
        ask: () => this.#outbox.flush(true),
        onSilent: () => {
          // How long a TLS handshake may take is the caller's decision.
          if (this.#state === "opening" && !this.isConnected) this.#watchdog.restart();
          else this.#fail(unavailable("the manager does not answer"));
        },
      },
      modules.clock,
    );
  }

  /** Whether the TLS handshake is done, and the connection has not failed. */
  get isConnected(): boolean {
    return this.#transport.isConnected;
  }

  api<Api>(service: RpcService<Api>): Api {
    const api: Record<string, Handler> = {};
    for (const [name, method] of Object.entries(service.methods)) {
      const direct: Handler = (request, call) =>
        (this.#transport.api(service) as Record<string, Handler>)[name]!(request, call);
      const carried: Handler = (request, call) => {
        const responses = this.#responses(method, request, call);
        return method.responseStream ? responses : only(responses);
      };
      api[name] = CARRIED_PATHS.has(method.path) ? carried : direct;
    }
    return api as Api;
  }

  close(): void {
    this.#fail(cancelled("the connection was closed"));
  }

  #fail(error: unknown): void {
    if (this.#life.signal.aborted) return;
    this.#life.abort(error);
    this.#watchdog.stop();
    this.#outbox.end(error);
    for (const call of this.#calls.values()) call.fail(error);
    this.#transport.close();
  }

  async #read(caller: Caller, onAnswer: () => void): Promise<void> {
    const { signal } = this.#life;
    this.#watchdog.restart();
    try {
      const stream = this.#transport.api(NodeStreamService).open(
        this.#outbox.messages(() => 0),
        { caller, signal },
      );
      for await (const { frames, wantsAnswer, silenceMs } of stream) {
        this.#state = "open";
        onAnswer();
        // Accept a lower value only from a probe during a session. A manager that has just started has few streams yet,
        // and so reports too low a value.
        const { swarm } = this.#modules;
        swarm.silenceMs =
          this.#sessions > 0 && wantsAnswer ? silenceMs : Math.max(swarm.silenceMs, silenceMs);
        this.#watchdog.heard();
        for (const frame of frames) this.#calls.get(frame.call)?.take(frame);
        if (wantsAnswer) this.#outbox.flush();
      }
      throw unavailable("the manager ended the stream");
    } catch (error) {
      this.#fail(error);
      onAnswer();
    }
  }

  async *#responses(method: Method, request: unknown, call: Call): AsyncIterable<unknown> {
    const isSession = method.path === SESSION_PATH;
    if (isSession && this.#sessions++ === 0) this.#watchdog.restart();
    try {
      this.#opening ??= new Promise((resolve) => void this.#read(call.caller, resolve));
      if (this.#state === "opening") await abortable(this.#opening, call.signal);
      this.#life.signal.throwIfAborted();
      yield* this.#carry(method, request, call.signal);
    } finally {
      if (isSession) this.#sessions--;
    }
  }

  async *#carry(method: Method, request: unknown, signal: AbortSignal): AsyncIterable<unknown> {
    signal.throwIfAborted();
    const id = ++this.#lastId;
    const call = new CarriedCall(id, this.#outbox);
    const cancel = (reason: unknown): void => {
      if (this.#calls.delete(id) && !call.hasAll) call.end(CANCELLED);
      call.fail(reason);
    };
    this.#calls.set(id, call);
    call.open(method.path);
    const release = onAbort(signal, () => cancel(signal.reason));
    feed(call, method, request).catch(cancel);
    try {
      for (let bytes = await call.next(); bytes; bytes = await call.next())
        yield method.responseDeserialize(bytes);
    } finally {
      release();
      cancel(CANCELLED);
    }
  }
}

async function feed(call: CarriedCall, method: Method, request: unknown): Promise<void> {
  if (!method.requestStream) return call.send(method.requestSerialize(request));
  for await (const one of request as AsyncIterable<unknown>)
    await call.send(method.requestSerialize(one));
  call.end();
}

async function only(responses: AsyncIterable<unknown>): Promise<unknown> {
  for await (const response of responses) return response;
  throw new SwarmError("internal", "the manager ended a call without a response");
}

export function nodeConnector(
  credentials: ClientOptions["credentials"],
  clock: Clock,
  timeoutFactor: number = 1,
): (addr: string) => NodeConnection {
  const swarm = { silenceMs: silenceMsOf(0) };
  const now = (): number => clock.now();
  return (addr) => {
    // The stream's watchdog takes the place of gRPC's keepalive.
    const dial = (): Transport => new RpcConnection({ addr, credentials, now, keepaliveMs: 0 });
    return new NodeConnection({ clock, dial, swarm, timeoutFactor });
  };
}
