import type { ChildProcessWithoutNullStreams } from "node:child_process";
import type { Cancel, Clock } from "../../../../lib/clock.ts";
import { unavailable } from "../../../../lib/errors.ts";
import { spawn } from "../../../../lib/spawn.ts";
import { afterAwake } from "../../../../lib/stalls.ts";
import { TOOL_ENV, type Tools } from "../tools.ts";

/** Longest line for the interactive `nft`, characters; it parses long lines slowly. */
const LINE_MAX = 16_384;
/** Maximum lines per `nft` process, which keeps each in its history: about 0.5 kB per rule change. */
const LINES_MAX = 1_000;
const ANSWER_MS = 10_000;
/** A harmless command; its output shows that the commands before it are done. */
const MARKER = "describe tcp dport";
const MARKER_ANSWER = /^payload expression, datatype inet_service.*\n/m;
/** The prompt of an `nft` built with readline, which echoes each line after it. */
const PROMPTS = /^(?:nft> )+/gm;
/** The error message of an `nft` built without an interactive mode. */
const NOT_INTERACTIVE = "interactive CLI not supported";

/**
 * Without a home directory nft writes no history file. The other variables make readline echo a line verbatim, without
 * line breaks or control characters.
 */
const ENV: NodeJS.ProcessEnv = {
  ...TOOL_ENV,
  HOME: "/dev/null",
  INPUTRC: "/dev/null",
  TERM: "dumb",
  COLUMNS: `${LINE_MAX + 100}`,
};

/**
 * Changes the nft table, one transaction at a time. Small transactions go to a long-running interactive `nft`,
 * because a new process first reads all tables. It runs in the namespaces of the tools.
 */
export class NftShell {
  readonly #tools: Tools;
  readonly #clock: Clock;
  readonly #program: string;
  #child: ChildProcessWithoutNullStreams | undefined;
  #lines = 0;
  #output = "";
  #onOutput: () => void = () => {};
  #isIdle = true;
  #canInteract = true;

  constructor(tools: Tools, clock: Clock, program: string = "nft") {
    this.#tools = tools;
    this.#clock = clock;
    this.#program = program;
  }

  /**
   * Applies all commands in one transaction, or none. One call at a time. Throws `unavailable` if `nft` refuses them,
   * ends or does not answer in time; the next call starts another one if necessary.
   */
  async run(commands: readonly string[]): Promise<void> {
    if (commands.length === 0) return;
    const line = commands.join("; ");
    const answer = this.#canInteract && line.length <= LINE_MAX ? await this.#ask(line) : null;
    if (answer === null)
      await this.#tools.run(this.#program, ["-f", "-"], `${commands.join("\n")}\n`);
    else if (answer !== "") throw unavailable(`nft refused: ${answer}`);
  }

  /** Ends the `nft` process if it was not used since the last call. */
  rest(): void {
    if (this.#isIdle) this.close();
    this.#isIdle = true;
  }

  close(): void {
    this.#child?.stdin.end();
    this.#child = undefined;
  }

  /** Returns the output of `nft` for the line; null if it has no interactive mode, and so has done nothing. */
  async #ask(line: string): Promise<string | null> {
    if (this.#lines >= LINES_MAX) this.close();
    const child = this.#child ?? this.#start();
    this.#isIdle = false;
    this.#lines++;
    this.#output = "";
    child.stdin.write(`${line}\n${MARKER}\n`);
    let cancel: Cancel = () => {};
    try {
      return await new Promise((resolve, reject) => {
        const fail = (reason: string): void => {
          if (this.#child === child) this.#child = undefined;
          child.kill("SIGKILL");
          reject(unavailable(reason));
        };
        cancel = afterAwake(this.#clock, ANSWER_MS, () =>
          fail(`nft did not answer within ${ANSWER_MS / 1000} s`),
        );
        this.#onOutput = () => {
          const answer = answerIn(this.#output, line);
          if (answer !== undefined) return resolve(answer);
          if (this.#child === child) return;
          this.#canInteract = !this.#output.includes(NOT_INTERACTIVE);
          const how = child.signalCode ?? `exit code ${child.exitCode}`;
          if (this.#canInteract) fail(`nft ended: ${withoutEcho(this.#output, line) || how}`);
          else resolve(null);
        };
        this.#onOutput();
      });
    } finally {
      cancel();
      this.#onOutput = () => {};
    }
  }

  #start(): ChildProcessWithoutNullStreams {
    const command = [...this.#tools.enter, this.#program, "-i"];
    // Both streams are merged, so that errors precede the marker's output.
    const child = spawn("/bin/sh", ["-c", 'exec "$@" 2>&1', "sh", ...command], { env: ENV });
    this.#child = child;
    this.#lines = 0;
    child.stdout.setEncoding("utf8").on("data", (text: string) => {
      if (this.#child !== child) return;
      this.#output += text;
      this.#onOutput();
    });
    const ended = (): void => {
      if (this.#child !== child) return;
      this.#child = undefined;
      this.#onOutput();
    };
    // Unlike "exit" and a failed write, "close" follows the last output.
    child.on("close", ended).on("error", ({ message }) => {
      if (this.#child === child) this.#output += message;
      ended();
    });
    child.stdin.on("error", () => {});
    return child;
  }
}

/** The output of `nft` for `line`; undefined until it has answered the marker. */
function answerIn(output: string, line: string): string | undefined {
  const text = output.replace(PROMPTS, "");
  const end = MARKER_ANSWER.exec(text);
  return end ? withoutEcho(text.slice(0, end.index), line) : undefined;
}

function withoutEcho(output: string, line: string): string {
  const lines = output.replace(PROMPTS, "").split("\n");
  // An error message quotes the line too, but not at its beginning.
  const isEcho = (text: string, at: number): boolean =>
    text === MARKER || (at === 0 && text === line);
  return lines
    .filter((text, at) => !isEcho(text, at))
    .join("\n")
    .trim();
}
