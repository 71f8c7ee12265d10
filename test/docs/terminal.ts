import assert from "node:assert/strict";
import { spawn, type ChildProcessWithoutNullStreams } from "node:child_process";
import { once } from "node:events";
import { stripVTControlCharacters } from "node:util";
import { eventually } from "../fakes/eventually.ts";
import type { Machine } from "../lab/machine.ts";

const CTRL_C = "\x03";
/** Wide enough that no line is wrapped or cut. */
const SIZE = "rows 50 cols 250";

/** A command in a terminal of a machine, for those that ask questions or run until Ctrl-C. */
export class Terminal {
  readonly #command: string;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  #output = "";

  /** Starts the command. */
  constructor(machine: Machine, command: string) {
    this.#command = command;
    const script = [
      "script",
      "--quiet",
      "--return",
      "--command",
      `stty ${SIZE}; ${command}`,
      "/dev/null",
    ];
    const [program = "", ...args] = machine.command("SHELL=/bin/bash", "TERM=xterm", ...script);
    this.#child = spawn(program, args);
    this.#closed = once(this.#child, "close");
    // The command may end before it has read what was typed.
    this.#child.stdin.on("error", () => {});
    for (const stream of [this.#child.stdout, this.#child.stderr])
      stream.setEncoding("utf8").on("data", (text: string) => (this.#output += text));
  }

  /** What it has printed so far. */
  get text(): string {
    return stripVTControlCharacters(this.#output).replaceAll("\r", "");
  }

  /** Waits until the output matches. */
  async shows(pattern: RegExp): Promise<RegExpExecArray> {
    let isClosed = false;
    void this.#closed.then(() => (isClosed = true));
    await eventually("it is printed", () => isClosed || pattern.test(this.text)).catch(() => {});
    const match = pattern.exec(this.text);
    assert.ok(match, `${this.#command}\ndid not print ${pattern}:\n${this.text}`);
    return match;
  }

  /** Types a line. */
  type(line: string): void {
    this.#child.stdin.write(`${line}\r`);
  }

  /** Waits until the command has ended with status 0; resolves to its output. */
  async succeeds(): Promise<string> {
    await this.#closed;
    assert.equal(this.#child.exitCode, 0, `${this.#command}\n${this.text}`);
    return this.text;
  }

  /** Presses Ctrl-C, and waits until the command has ended. */
  async interrupt(): Promise<void> {
    this.#child.stdin.write(CTRL_C);
    await this.#closed;
  }
}

/** Gives a suite a function that starts a command in a terminal. What still runs after a test is interrupted. */
export function useTerminals(): (machine: Machine, command: string) => Terminal {
  const open: Terminal[] = [];
  afterEach(async () => {
    await Promise.all(open.splice(0).map((terminal) => terminal.interrupt()));
  });
  return (machine, command) => {
    const terminal = new Terminal(machine, command);
    open.push(terminal);
    return terminal;
  };
}
