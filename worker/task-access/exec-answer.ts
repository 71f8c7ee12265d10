import { constants } from "node:os";
import { invalid } from "../../lib/errors.ts";
import { write } from "../../lib/stream-write.ts";
import type { ExecAsk, AccessInput, AccessOutput } from "../../proto/generated.ts";
import type { ExecRequest, ExecSession } from "../runtime/task-access.ts";
import type { Answer } from "./answer.ts";

function signalName(text: string): NodeJS.Signals {
  if (text in constants.signals) return text as NodeJS.Signals;
  throw invalid(`unknown signal ${text}`);
}

/** A command in a task, from its start to its exit status. */
export class ExecAnswer implements Answer {
  readonly #ask: ExecAsk;
  readonly #open: (request: ExecRequest) => Promise<ExecSession>;
  readonly #signal: AbortSignal;
  readonly #session = Promise.withResolvers<ExecSession | null>();
  #begun = false;

  /** @param open starts the command; throws if the task is not on this node */
  constructor(
    ask: ExecAsk,
    open: (request: ExecRequest) => Promise<ExecSession>,
    signal: AbortSignal,
  ) {
    this.#ask = ask;
    this.#open = open;
    this.#signal = signal;
  }

  async *outputs(): AsyncIterable<AccessOutput> {
    const session = await this.#start();
    yield { kind: "started", started: true };
    for await (const { stream, data } of session.output)
      yield stream === "stdout" ? { kind: stream, stdout: data } : { kind: stream, stderr: data };
    yield { kind: "exit", exit: await session.wait(this.#signal) };
  }

  async take(input: AccessInput): Promise<void> {
    const session = await this.#session.promise;
    if (!session) return;
    switch (input.kind) {
      case "data":
        return write(session.input, input.data, this.#signal);
      case "end":
        session.input.end();
        return;
      case "resize":
        return session.resize(input.resize);
      case "signal":
        return session.signal(signalName(input.signal));
      default:
        throw invalid("a command takes data, sizes and signals only");
    }
  }

  async close(): Promise<void> {
    if (!this.#begun) this.#session.resolve(null);
    await (await this.#session.promise)?.close();
  }

  async #start(): Promise<ExecSession> {
    this.#begun = true;
    try {
      const session = await this.#open(this.#ask);
      this.#session.resolve(session);
      return session;
    } catch (error) {
      this.#session.resolve(null);
      throw error;
    }
  }
}
