import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { ProcessCalls, type Calls } from "./process-calls.ts";

/** In the program: serves the calls of the test that started it. */
export function serveCalls(calls: Calls): void {
  new ProcessCalls(process, calls);
  process.on("disconnect", () => process.exit());
}

/** In the test: a program that runs in a network namespace. */
export class CallProcess<C extends Calls> {
  readonly #child: ChildProcess;
  readonly #calls: ProcessCalls<C>;

  constructor(program: string, namespace: string, env: NodeJS.ProcessEnv = process.env) {
    const args = [`--net=/run/netns/${namespace}`, process.execPath, program];
    const stdio = ["ignore", "inherit", "inherit", "ipc"] as const;
    this.#child = spawn("nsenter", args, { env, stdio: [...stdio], serialization: "advanced" });
    this.#calls = new ProcessCalls(this.#child);
    this.#child.once("exit", () => this.#calls.end("the program has ended"));
  }

  call<K extends keyof C & string>(
    name: K,
    input: Parameters<C[K]>[0],
  ): Promise<Awaited<ReturnType<C[K]>>> {
    return this.#calls.call(name, input);
  }

  /** Kills it, as in a power loss. */
  async kill(): Promise<void> {
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const ended = once(this.#child, "exit");
    this.#child.kill("SIGKILL");
    await ended;
  }
}
