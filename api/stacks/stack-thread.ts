import type { Duplex } from "node:stream";
import { Worker, type MessagePort } from "node:worker_threads";
import { onAbort } from "../../lib/abort.ts";
import type { Cancel, Clock } from "../../lib/clock.ts";
import { SPLIT_ADVICE } from "../../contract/api/stack-record-types.ts";
import type { StackRequest } from "../../contract/api/stack-types.ts";
import { Limit } from "../../lib/limit.ts";
import { portStream } from "../../contract/port-stream.ts";
import { badRequest, RequestError } from "../request-error.ts";
import type { Decoded } from "../route-input.ts";

/** Stacks that a manager plans or deploys at once, and requests that wait for their turn. */
const THREADS_MAX = 4;
const WAITING_MAX = 32;
/** The heap of one thread. */
const HEAP_MIB_MAX = 512;
/** Time for reading the files. The limits of `compose/` keep it to seconds. */
const READ_MS_MAX = 120_000;

const ADVICE = `deploy it from the command line, or ${SPLIT_ADVICE}`;

export interface StackJob {
  readonly action: "plan" | "deploy";
  readonly name: string;
  readonly body: Decoded<StackRequest>;
  /** Whether errors in the files are the answer, instead of a refusal. */
  readonly wantsProblems: boolean;
}

export type FromStackThread =
  /** It has read the files. */
  | { readonly kind: "read" }
  /** It opens a connection to the API. */
  | { readonly kind: "connect"; readonly port: MessagePort }
  | { readonly kind: "done"; readonly json: Uint8Array }
  | {
      readonly kind: "refused";
      readonly status: number;
      readonly message: string;
      readonly code: string;
    };

/** Opens a connection to the API with the rights of the caller. */
type Connect = () => Duplex;

/** The thread's entry point: the compiled one, or the one that loads the sources. */
function entryPoint(): URL {
  const compiled = import.meta.url.endsWith(".js");
  return new URL(compiled ? "./stack-entry.js" : "./source-entry.mjs", import.meta.url);
}

function join(one: Duplex, other: Duplex): void {
  const close = (): void => {
    one.destroy();
    other.destroy();
  };
  one.on("error", close).once("close", close).pipe(other).on("error", close).pipe(one);
}

/**
 * Plans and deploys stacks, each in a thread of its own that is a client of the API. Even in linear time, reading and
 * comparing the largest files takes seconds, in which the main thread would answer nothing.
 */
export class StackThreads {
  readonly #clock: Clock;
  readonly #limit = new Limit(THREADS_MAX);
  #requests = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Does the job, and returns the JSON of its reply. Throws the job's refusal, and 503 if too many requests wait. */
  async run(job: StackJob, connect: Connect, signal: AbortSignal): Promise<Uint8Array> {
    if (this.#requests >= THREADS_MAX + WAITING_MAX)
      throw new RequestError(
        503,
        `this manager is busy with ${this.#requests} other requests to plan or deploy stacks: try again later`,
      );
    this.#requests++;
    try {
      return await this.#limit.run(() => this.#inThread(job, connect, signal), signal);
    } finally {
      this.#requests--;
    }
  }

  async #inThread(job: StackJob, connect: Connect, signal: AbortSignal): Promise<Uint8Array> {
    const worker = new Worker(entryPoint(), {
      workerData: job,
      execArgv: [],
      resourceLimits: { maxOldGenerationSizeMb: HEAP_MIB_MAX },
    });
    let release: Cancel = () => {};
    let cancel: Cancel = () => {};
    try {
      return await new Promise((resolve, reject) => {
        release = onAbort(signal, () => reject(signal.reason));
        cancel = this.#clock.after(READ_MS_MAX, () =>
          reject(badRequest(`reading the files took more than ${READ_MS_MAX / 1000} s: ${ADVICE}`)),
        );
        worker.on("message", (message: FromStackThread) => {
          if (message.kind === "read") cancel();
          else if (message.kind === "connect") join(portStream(message.port), connect());
          else if (message.kind === "done") resolve(message.json);
          else reject(new RequestError(message.status, message.message, { code: message.code }));
        });
        worker.on("error", (error: NodeJS.ErrnoException) =>
          reject(
            error.code === "ERR_WORKER_OUT_OF_MEMORY"
              ? badRequest(`the stack needs more than ${HEAP_MIB_MAX} MiB of memory: ${ADVICE}`)
              : error,
          ),
        );
        worker.once("exit", () => reject(new Error("the thread of a stack ended without a reply")));
      });
    } finally {
      release();
      cancel();
      await worker.terminate();
    }
  }
}
