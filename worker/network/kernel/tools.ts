import type { ChildProcessWithoutNullStreams } from "node:child_process";
import type { Clock } from "../../../lib/clock.ts";
import { unavailable } from "../../../lib/errors.ts";
import { SerialQueue } from "../../../lib/serial-queue.ts";
import { spawn } from "../../../lib/spawn.ts";
import { afterAwake } from "../../../lib/stalls.ts";

const TOOL_TIMEOUT_MS = 10_000;
const WAITING_MAX = 10_000;
/** Maximum length of a program's error output in an error message, characters. */
const FAILURE_MAX = 500;
/** Marks the end of a program's output on either stream; no program prints it. */
const END = "\x01";
/** Precedes the program's exit status. */
const STATUS = "\x02";
/** Delimiter of the here-document that is the program's input. */
const END_OF_INPUT = "end of input";

/** Some users who start swarmd have no sbin directories in their search path. */
export const TOOL_ENV: NodeJS.ProcessEnv = {
  ...process.env,
  PATH: `${process.env["PATH"] ?? "/usr/bin:/bin"}:/usr/sbin:/sbin`,
  LC_ALL: "C",
};

export interface ToolResult {
  readonly out: string;
  /** The program's error output; null if it succeeded. */
  readonly failure: string | null;
}

/**
 * Runs programs of iproute2 and netfilter, one at a time. A small long-running shell starts them, because forking
 * the large swarmd process would block it.
 */
export class Tools {
  /** Command prefix for running in the same namespaces as these programs. */
  readonly enter: readonly string[];
  readonly #clock: Clock;
  readonly #queue = new SerialQueue({ what: "programs", max: WAITING_MAX });
  #shell: ChildProcessWithoutNullStreams | undefined;
  #stdout: string[] = [];
  #stderr: string[] = [];
  #onEnd: (failure?: Error) => void = () => {};

  /** @param enter see {@link enter}; none for this process's own namespaces */
  constructor(clock: Clock, enter: readonly string[] = []) {
    this.enter = enter;
    this.#clock = clock;
  }

  /** Throws only if the program hangs, or cannot be started at all. */
  try(program: string, args: readonly string[], input: string = ""): Promise<ToolResult> {
    return this.#queue.run(() => this.#run(program, args, input));
  }

  /** Returns the program's output, or throws `unavailable` with the reason if it failed. */
  async run(program: string, args: readonly string[], input: string = ""): Promise<string> {
    const { out, failure } = await this.try(program, args, input);
    if (failure === null) return out;
    throw unavailable(`${[program, ...args].join(" ")} failed: ${failure}`);
  }

  close(): void {
    this.#shell?.stdin.end();
    this.#shell = undefined;
    this.#onEnd();
  }

  async #run(program: string, args: readonly string[], input: string): Promise<ToolResult> {
    const shell = this.#shell ?? this.#start();
    this.#stdout = [];
    this.#stderr = [];
    const words = [program, ...args].map((word) => `'${word.replaceAll("'", `'\\''`)}'`).join(" ");
    const stdin = input === "" ? "</dev/null" : `<<'${END_OF_INPUT}'\n${input}${END_OF_INPUT}`;
    const ended = new Promise<void>((resolve, reject) => {
      this.#onEnd = (failure) => {
        const isOver = [this.#stdout, this.#stderr].every((text) => text.at(-1)?.endsWith(END));
        if (isOver) resolve();
        else if (failure) reject(unavailable(`${program} cannot be run: ${failure.message}`));
        else if (this.#shell !== shell) reject(unavailable(`${program} did not end in time`));
      };
    });
    let isKilled = false;
    const cancel = afterAwake(this.#clock, TOOL_TIMEOUT_MS, () => {
      isKilled = true;
      this.#kill(shell);
    });
    shell.stdin.write(`${words} ${stdin}\nprintf '\\002%s\\001' $?\nprintf '\\001' >&2\n`);
    try {
      await ended;
    } finally {
      cancel();
      this.#onEnd = () => {};
      // After a pause of this process, the program's whole output may be read before the shell's end is noticed.
      if (isKilled) this.#shell = undefined;
    }
    return resultOf(this.#stdout.join(""), this.#stderr.join(""));
  }

  #start(): ChildProcessWithoutNullStreams {
    // The shell leads its own process group, so that a hanging program is killed with it.
    const [program, ...args] = [...this.enter, "/bin/sh"];
    const shell = spawn(program, args, { env: TOOL_ENV, detached: true });
    this.#shell = shell;
    const read = (texts: () => string[]) => (text: string) => {
      if (this.#shell !== shell) return;
      texts().push(text);
      if (text.endsWith(END)) this.#onEnd();
    };
    shell.stdout.setEncoding("utf8").on(
      "data",
      read(() => this.#stdout),
    );
    shell.stderr.setEncoding("utf8").on(
      "data",
      read(() => this.#stderr),
    );
    const ended = (failure?: Error): void => {
      if (this.#shell !== shell) return;
      this.#shell = undefined;
      this.#onEnd(failure);
    };
    shell.on("error", ended).on("exit", () => ended());
    shell.stdin.on("error", () => ended());
    return shell;
  }

  #kill(shell: ChildProcessWithoutNullStreams): void {
    if (shell.pid !== undefined && shell.exitCode === null) process.kill(-shell.pid, "SIGKILL");
  }
}

/** The output ends with the program's exit status. */
function resultOf(stdout: string, stderr: string): ToolResult {
  const at = stdout.lastIndexOf(STATUS);
  const out = stdout.slice(0, at);
  const status = stdout.slice(at + 1, -1);
  if (status === "0") return { out, failure: null };
  const failure = stderr.slice(0, -1).trim().slice(0, FAILURE_MAX) || `exit status ${status}`;
  return { out, failure };
}
