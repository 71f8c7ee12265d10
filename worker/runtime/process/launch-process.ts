import type { ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { SwarmError, type ErrorCode } from "../../../lib/errors.ts";
import { spawn } from "../../../lib/spawn.ts";
import type { Launched, Launcher, LaunchRequest } from "./launch.ts";
import { WORKER_MARK } from "../proc.ts";
import type { ProcessRecord } from "./process-record.ts";
import { nodeCommand } from "../../../lib/node-command.ts";

/** Keeps the heap small: every fork copies its pages, garbage included. */
const FLAGS = ["--max-semi-space-size=1", "--v8-pool-size=1"];

/** Asks the launch process for a start; `id` identifies it in the answers. */
export interface ToLaunchProcess {
  readonly id: number;
  readonly request: LaunchRequest;
}

/** Reports of the launch process about the start `id`, in this order; nothing follows `failed` or `ended`. */
export type FromLaunchProcess = { readonly id: number } & (
  | { readonly kind: "failed"; readonly code: ErrorCode; readonly message: string }
  | { readonly kind: "launched"; readonly record: ProcessRecord }
  | { readonly kind: "started" }
  | { readonly kind: "ended"; readonly code: number | null }
);

/** The compiled entry point, or its source. */
function entryPoint(): string {
  const compiled = import.meta.url.endsWith(".js");
  const name = compiled ? "./launch-entry.js" : "./launch-entry.ts";
  return fileURLToPath(new URL(name, import.meta.url));
}

interface Waiting {
  readonly resolve: (launched: Launched) => void;
  readonly reject: (error: SwarmError) => void;
  readonly started: PromiseWithResolvers<void>;
  readonly ended: PromiseWithResolvers<number | null>;
}

/**
 * Starts processes from a small helper process, which starts with the first of them and ends with this process.
 * Forking a process as large as swarmd blocks its event loop for milliseconds, and hundreds of forks in a row would
 * delay its answers to the managers' pings. If the helper dies, the tasks keep running without a parent, and the
 * next start creates another helper.
 */
export class LaunchProcess implements Launcher {
  readonly #worker: string;
  readonly #waiting = new Map<number, Waiting>();
  #process: ChildProcess | null = null;
  #gone: Promise<void> = Promise.resolve();
  #launches = 0;

  /** `worker` is the mark by which a later swarmd finds the helper if it outlives this process. */
  constructor(worker: string) {
    this.#worker = worker;
  }

  launch(request: LaunchRequest): Promise<Launched> {
    const id = this.#launches++;
    this.#process ??= this.#fork();
    // Without a channel, the helper's exit or its failure to start rejects this start.
    if (this.#process.connected) this.#process.send({ id, request } satisfies ToLaunchProcess);
    return new Promise((resolve, reject) => {
      this.#waiting.set(id, {
        resolve,
        reject,
        started: Promise.withResolvers(),
        ended: Promise.withResolvers(),
      });
    });
  }

  async close(): Promise<void> {
    if (this.#process?.connected) this.#process.disconnect();
    await this.#gone;
  }

  #fork(): ChildProcess {
    const env = { [WORKER_MARK]: this.#worker };
    const [node, ...args] = nodeCommand(...FLAGS, entryPoint());
    // In its own session, it does not get the signals sent to swarmd's terminal.
    const child = spawn(node, args, {
      env,
      detached: true,
      stdio: ["inherit", "inherit", "inherit", "ipc"],
    });
    child.on("message", (message: FromLaunchProcess) => this.#onMessage(message));
    const gone = Promise.withResolvers<void>();
    this.#gone = gone.promise;
    const onGone = (reason: string): void => {
      if (this.#process === child) this.#onGone(reason);
      gone.resolve();
    };
    // A helper that never started emits no `exit`. After any other error, `exit` follows.
    child.on("error", ({ message }) => {
      if (child.pid === undefined) onGone(`cannot start the launch process: ${message}`);
    });
    child.once("exit", () => onGone("the launch process has ended"));
    return child;
  }

  #onMessage(message: FromLaunchProcess): void {
    const waiting = this.#waiting.get(message.id);
    if (!waiting) return;
    const { started, ended } = waiting;
    if (message.kind === "failed") waiting.reject(new SwarmError(message.code, message.message));
    else if (message.kind === "started") started.resolve();
    else if (message.kind === "ended") ended.resolve(message.code);
    else {
      const { record } = message;
      waiting.resolve({ record, started: started.promise, ended: ended.promise });
    }
    if (message.kind === "failed" || message.kind === "ended") this.#waiting.delete(message.id);
  }

  #onGone(reason: string): void {
    this.#process = null;
    const lost = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const { reject, ended } of lost) {
      reject(new SwarmError("aborted", reason));
      ended.resolve(null);
    }
  }
}
