import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import { systemClock } from "../../lib/clock.ts";
import type { Failure, Tally, Visits } from "./app/visits.ts";

/** Maximum wait for a visitor that has been told to end. */
const END_MS = 90_000;

const ONE_REQUEST: Omit<Visits, "targets"> = {
  protocol: "http",
  count: 1,
  parallel: 1,
  everyMs: 0,
  failuresMax: 50,
};

/** A client that sends requests to an application repeatedly, and counts the answers. */
export class Visitor {
  /** The requests that have failed so far. */
  readonly failures: Failure[] = [];
  readonly #process: ChildProcess;
  readonly #closed: Promise<unknown[]>;
  #lastLine = "";
  readonly #err: Buffer[] = [];

  private constructor([program = "", ...args]: readonly string[]) {
    this.#process = spawn(program, args, { stdio: ["pipe", "pipe", "pipe"] });
    this.#closed = once(this.#process, "close");
    // It may have ended before it is told to; its exit status says how.
    this.#process.stdin?.on("error", () => {});
    createInterface(this.#process.stdout!).on("line", (line) => {
      if (/^\{"at":.*\}$/.test(line)) this.failures.push(JSON.parse(line) as Failure);
      else this.#lastLine = line;
    });
    this.#process.stderr?.on("data", (chunk: Buffer) => this.#err.push(chunk));
  }

  /** Starts a visitor; `command` is the command line that runs app/visitor.ts in the right place. */
  static send(command: readonly string[], visits: Partial<Visits>): Visitor {
    return new Visitor([...command, JSON.stringify({ ...ONE_REQUEST, ...visits })]);
  }

  /** Lets it end as soon as it has sent the minimum number of requests; resolves to the result. */
  async tally(): Promise<Tally> {
    // Sends data as well as EOF, which `docker exec` forwards in a separate call.
    this.#process.stdin?.end("\n");
    const cancel = systemClock.after(END_MS, () => this.#process.kill("SIGKILL"));
    const [code] = (await this.#closed) as [number | null];
    cancel();
    if (this.#process.killed) throw new Error(`did not end: ${this.#process.spawnargs.join(" ")}`);
    if (code !== 0) throw new Error(`the visitor ended with ${code}: ${text(this.#err)}`);
    return { ...(JSON.parse(this.#lastLine) as Tally), failures: this.failures };
  }
}

function text(chunks: readonly Buffer[]): string {
  return Buffer.concat(chunks).toString().trim();
}
