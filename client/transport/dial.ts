/** HTTP over the standard input and output of a program, such as `ssh HOST swarm dial-stdio`. */
import type { ChildProcessWithoutNullStreams } from "node:child_process";
import http from "node:http";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { isErrnoException } from "../../lib/errno.ts";
import { failedPrecondition, type SwarmError } from "../../lib/errors.ts";
import { installAdvice } from "../../contract/host-advice.ts";
import { localPackageManager } from "../../contract/local-package-manager.ts";
import { spawn } from "../../lib/spawn.ts";
import type { Target } from "./exchange.ts";

/** Characters of a program's standard error that are kept for the message of its failure. */
export const STDERR_KEPT = 2_000;

/** A program's standard error as the message of its failure. ssh ends its lines with CR LF. */
export function stderrText(said: string): string {
  return said.trim().replaceAll(/\r+\n?/g, "\n");
}

/** The error for an `ssh` that is not installed; undefined if `error`, from starting `file`, is another. */
export function missingSsh(file: string, error: unknown): SwarmError | undefined {
  if (file !== "ssh" || !isErrnoException(error, "ENOENT")) return undefined;
  const next = installAdvice(localPackageManager(), ["ssh"]);
  const text = `ssh is not installed on this machine, or not in PATH. Next: ${next}`;
  return failedPrecondition(text, { cause: error, details: { missing: file } });
}

/** The beginning of a response. A login shell may have printed anything before the first. */
const STATUS_LINE = /HTTP\/1\.[01] \d{3} /;

/** A connection that is a program. It has those methods of a socket that an {@link http.Agent} calls. */
class ProgramConnection extends Duplex {
  readonly #child: ChildProcessWithoutNullStreams;

  constructor([file = "", ...args]: readonly string[]) {
    super();
    const child = spawn(file, args);
    this.#child = child;
    let said = "";
    child.stderr.on("data", (chunk) => (said = (said + String(chunk)).slice(-STDERR_KEPT)));
    /**
     * The tail of what was printed before the first HTTP response, as by a login shell; undefined once that has begun.
     */
    let greeting: Buffer | undefined = Buffer.alloc(0);
    child.stdout.on("data", (chunk: Buffer) => {
      const all = greeting ? Buffer.concat([greeting, chunk]) : chunk;
      const start = greeting ? all.toString("latin1").search(STATUS_LINE) : 0;
      greeting = start < 0 ? all.subarray(-STDERR_KEPT) : undefined;
      if (start >= 0 && !this.push(all.subarray(start))) child.stdout.pause();
    });
    // The exit code and standard error tell why the program has stopped reading.
    child.stdin.on("error", () => {});
    child.once("error", (error) =>
      this.destroy(missingSsh(file, error) ?? new Error(`cannot run ${file}: ${error.message}`)),
    );
    // Destroy the connection when it ends, or the HTTP agent would hand it out again.
    this.once("end", () => this.destroy());
    child.once("close", (code) => {
      const printed = stderrText(greeting?.toString() ?? "");
      if (code === 0 && printed === "") this.push(null);
      else this.destroy(new Error(stderrText(said) || printed || `${file} was ended`));
    });
  }

  override _read(): void {
    this.#child.stdout.resume();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    this.#child.stdin.write(chunk, () => done());
  }

  override _final(done: () => void): void {
    this.#child.stdin.end(() => done());
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    for (const pipe of this.#pipes()) pipe.destroy();
    this.#child.kill();
    done(error);
  }

  ref(): void {
    for (const handle of [this.#child, ...this.#pipes()]) handle.ref();
  }

  /** An idle connection does not keep this process alive. Its program ends with its input. */
  unref(): void {
    for (const handle of [this.#child, ...this.#pipes()]) handle.unref();
  }

  setKeepAlive(): void {}

  setTimeout(): void {}

  #pipes(): readonly Socket[] {
    const { stdin, stdout, stderr } = this.#child;
    return [stdin, stdout, stderr] as Socket[];
  }
}

/** The means to connect by running `command`. Connections are reused, because each costs a process. */
export function dialing(command: () => readonly string[]): Pick<Target, "connect" | "agent"> {
  const connect = (): Duplex => new ProgramConnection(command());
  return {
    connect,
    agent: Object.assign(new http.Agent({ keepAlive: true }), { createConnection: connect }),
  };
}
