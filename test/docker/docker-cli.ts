import { execFile } from "node:child_process";
import { join } from "node:path";
import { promisify } from "node:util";
import { imageRoot } from "../lab/image.ts";

const run = promisify(execFile);
const COMMAND_TIME_MS = 60_000;

export interface CliOptions {
  /** Further environment variables. */
  readonly env?: Readonly<Record<string, string>>;
  /** Standard input, which is closed afterwards. */
  readonly input?: string;
}

/**
 * Runs the `docker` command of Docker 28, whichever engine is tested, against `host` and without the user's
 * configuration. Resolves to its trimmed output; a failure has the `code` and `stderr` of the command.
 */
export async function runDocker(
  host: string,
  args: readonly string[],
  options: CliOptions = {},
): Promise<string> {
  const env = { ...process.env, DOCKER_CONFIG: "/nonexistent", ...options.env };
  const program = join(imageRoot("28"), "usr/bin/docker");
  const running = run(program, [`--host=${host}`, ...args], { env, timeout: COMMAND_TIME_MS });
  running.child.stdin?.end(options.input);
  return (await running).stdout.trim();
}
