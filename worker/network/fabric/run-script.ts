import { execFile } from "node:child_process";
import { SwarmError } from "../../../lib/errors.ts";
import { TOOL_ENV } from "../kernel/tools.ts";

/** Time after which a script is killed, milliseconds. The engine gives its driver 30 s. */
const SCRIPT_MAX_MS = 20_000;
/** Most output of a script, bytes: a table of 100,000 sockets. */
const OUTPUT_BYTES_MAX = 16 << 20;

/**
 * Runs a shell script that ends at the first failure, and returns its output. Throws `unavailable` with its error output.
 * @param enter the words before a command that is to run in the wanted namespaces
 */
export function runScript(enter: readonly string[], script: string): Promise<string> {
  const [program, ...args] = [...enter, "/bin/sh", "-ec", script];
  const options = { env: TOOL_ENV, timeout: SCRIPT_MAX_MS, maxBuffer: OUTPUT_BYTES_MAX };
  return new Promise((resolve, reject) => {
    execFile(program, args, options, (error, out, complaint) => {
      const reason = complaint.trim().replaceAll("\n", ", ") || `${error?.signal ?? error?.code}`;
      if (error) reject(new SwarmError("unavailable", reason, { cause: error }));
      else resolve(out);
    });
  });
}

/**
 * The words before a command that is to run in the network namespace that `file` stands for.
 * @param userNamespace a process in the user namespace that owns it; 0 = this process's own
 */
export function enterNetwork(file: string, userNamespace: number = 0): readonly string[] {
  const user = [`--user=/proc/${userNamespace}/ns/user`, "--preserve-credentials"];
  return ["nsenter", ...(userNamespace === 0 ? [] : user), `--net=${file}`, "--"];
}

/** A shell command that gives `lines` to a program as its input. */
export function withInput(program: string, lines: readonly string[]): string {
  return `${program} <<'END'\n${lines.join("\n")}\nEND`;
}
