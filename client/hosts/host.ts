import type { Readable } from "node:stream";
import type { Api } from "../api.ts";
import { dialing, missingSsh, STDERR_KEPT, stderrText } from "../transport/dial.ts";
import { parseSshHost, type SshHost } from "../transport/endpoint.ts";
import { apiOver } from "../transport/open-api.ts";
import { scriptLine, sshCommand } from "../transport/ssh.ts";
import { DOCKER_SOCKET, ENGINE_SOCKET, SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import { failedPrecondition, messageOf } from "../../lib/errors.ts";
import { startProgram, tryProgram } from "../../lib/run-program.ts";
import { shellWord } from "../../lib/words.ts";

/** The destination that stands for this machine, which needs no ssh. */
export const THIS_HOST = "localhost";

/** Limit for the output of a script. The largest is a batch of secrets. */
const OUTPUT_CHARS_MAX = 64 * 1024 * 1024;

/** Output without a line break is passed on when it has this length. */
const LINE_CHARS_MAX = 64 * 1024;

/** Markers around a script's output. A login shell may print before and after it. */
const BEGIN = "skep-output-begins:";
const END = ":skep-output-ends";

/** Runs the script in `$0` as root. */
const AS_ROOT =
  '[ "$(id -u)" != 0 ] || exec sh -ec "$0"; command -v sudo >/dev/null && exec sudo -n sh -ec "$0"; ' +
  'echo "the user is not root, and sudo is not installed" >&2; exit 1';

/**
 * Prelude of every script: `swarm` and `docker` talk to this machine's swarmd and engine, whatever root's contexts are.
 * sudo may have removed /usr/local from the path, and an interrupted installation may not have put `swarm` there yet.
 */
const PRELUDE = [
  "PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/local/lib/skep/bin:/snap/bin",
  `engine=${DOCKER_SOCKET}; [ ! -S ${ENGINE_SOCKET} ] || engine=${ENGINE_SOCKET}`,
  "unset DOCKER_CONTEXT SWARM_CONTEXT",
  `export PATH LC_ALL=C DOCKER_HOST=unix://$engine SWARM_HOST=unix://${SYSTEM_SOCKET}`,
].join("; ");

/** A machine on which commands run as root. */
export interface Host {
  /** `[user@]host[:port]`, or {@link THIS_HOST}. */
  readonly destination: string;
  /** The host's real Docker Engine, even if Skep has taken over Docker's socket. */
  readonly engine: Api;
  readonly swarmd: Api;
  /** Runs a shell script and returns its output. Throws `failed-precondition` with its standard error. */
  run(script: string, input?: Readable): Promise<string>;
  /** Like {@link run}, but passes on each line of the output as it comes, also those of the login shell. */
  follow(script: string, onLine: (line: string) => void): Promise<void>;
}

/** Gives the host at a destination, without connecting to it. Throws `invalid`. */
export type OpenHost = (destination: string) => Host;

/** The {@link OpenHost} for real machines. `signal` aborts everything on the host. */
export function openHost(destination: string, signal: AbortSignal): Host {
  const machine: SshHost = parseSshHost(destination);
  const asRoot = (script: string): string =>
    ["sh", "-c", AS_ROOT, `${PRELUDE}; ${script}`].map(shellWord).join(" ");
  const commandFor = (script: string): readonly string[] =>
    destination === THIS_HOST ? ["sh", "-c", script] : sshCommand(machine, scriptLine(script));
  const apiAt = (path: string, script: string): Api => {
    const endpoint = { kind: "ssh", machine, path, url: `ssh://${destination}${path}` } as const;
    return apiOver(
      { endpoint, certificates: undefined, ...dialing(() => commandFor(`exec ${asRoot(script)}`)) },
      signal,
    );
  };
  return {
    destination,
    engine: apiAt(DOCKER_SOCKET, "exec docker system dial-stdio"),
    swarmd: apiAt(SYSTEM_SOCKET, `exec swarm -H $SWARM_HOST dial-stdio`),
    run: (script, input) =>
      runCommand(commandFor(`printf ${BEGIN}; ${asRoot(script)} && printf ${END}`), input, signal),
    follow: (script, onLine) => followCommand(commandFor(asRoot(script)), onLine, signal),
  };
}

async function followCommand(
  command: readonly string[],
  onLine: (line: string) => void,
  signal: AbortSignal,
): Promise<void> {
  let rest = "";
  const { child, messages, exit } = startProgram(
    command,
    { signal, killSignal: "SIGTERM" },
    (text) => {
      // Progress bars end their lines with CR.
      const lines = (rest + text).split(/[\r\n]/);
      rest = lines.pop() ?? "";
      if (rest.length > LINE_CHARS_MAX) {
        lines.push(rest);
        rest = "";
      }
      for (const line of lines) if (line !== "") onLine(line);
    },
  );
  child.stdin?.end();
  const code = await exit;
  if (rest !== "") onLine(rest);
  if (code === 0) return;
  const ending = `${command[0]} ended with exit code ${code}`;
  throw failedPrecondition(stderrText(messages()) || ending);
}

async function runCommand(
  command: readonly string[],
  input: Readable | undefined,
  signal: AbortSignal,
): Promise<string> {
  const [file = ""] = command;
  try {
    // With SIGTERM, ssh restores the terminal if it is asking for a password.
    const limits = { signal, killSignal: "SIGTERM", outputCharsMax: OUTPUT_CHARS_MAX } as const;
    const { code, out, messages } = await tryProgram(command, { ...limits, input });
    const begin = out.indexOf(BEGIN);
    const end = out.lastIndexOf(END);
    if (code === 0 && begin >= 0 && end > begin) return out.slice(begin + BEGIN.length, end);
    // Quote standard output only if the script has not begun, because what the script prints may be secret.
    const printed = begin < 0 ? stderrText(out.slice(-STDERR_KEPT)) : "";
    const ending =
      code === 0
        ? "the login shell has not run the command"
        : `${file} ended with exit code ${code}`;
    throw new Error(stderrText(messages) || printed || ending);
  } catch (cause) {
    signal.throwIfAborted();
    throw missingSsh(file, cause) ?? failedPrecondition(messageOf(cause), { cause });
  }
}
