/** Runs commands on other machines with the system's `ssh`, so that the user's keys, agent and configuration apply. */
import { mkdirSync } from "node:fs";
import { homedir } from "node:os";
import { join } from "node:path";
import { isErrnoException } from "../../lib/errno.ts";
import { SYSTEM_SOCKET } from "../../contract/default-paths.ts";
import type { Endpoint, SshEndpoint, SshHost } from "./endpoint.ts";

/** Seconds until a host that does not answer is given up, and between two of ssh's keepalive messages. */
const ANSWER_SECONDS = 15;

/** ssh ends an open login after this many keepalive messages without an answer. */
const MISSED_KEEPALIVES_MAX = 3;

/**
 * The longest time that the search for a manager spends on machines that are down, if only the endpoint's last machine
 * answers. Each earlier one costs a connection timeout. One may still have a shared login, which ssh gives up only after
 * the missed keepalive messages.
 */
export function searchLimitMs(endpoint: Endpoint): number {
  const others = endpoint.kind === "ssh" ? (endpoint.swarm?.destinations.length ?? 0) : 0;
  return others === 0 ? 0 : (others + MISSED_KEEPALIVES_MAX) * ANSWER_SECONDS * 1_000;
}

/** Seconds for which an unused login is kept for the next command. */
const LOGIN_KEPT_SECONDS = 60;

/** The longest path of a unix socket, less the 40 characters of `%C` and the 17 that ssh appends. */
const CONTROL_PREFIX_MAX = 46;

/** The options that let all commands for a host share one login; none if there is no place for its socket. */
function sharedLogin(): readonly string[] {
  const directory = join(homedir(), ".ssh");
  const prefix = join(directory, "skep-");
  if (Buffer.byteLength(prefix) > CONTROL_PREFIX_MAX || prefix.includes("%")) return [];
  try {
    mkdirSync(directory, { mode: 0o700 });
  } catch (error) {
    if (!isErrnoException(error, "EEXIST")) return [];
  }
  const options = ["ControlMaster=auto", `ControlPersist=${LOGIN_KEPT_SECONDS}`];
  return ["-S", `${prefix}%C`, ...options.flatMap((option) => ["-o", option])];
}

/** Words without line breaks, quoted so that POSIX shells, csh and fish all read the same. */
function loginWords(words: readonly string[]): string {
  const quoted = (word: string): string =>
    /^[\w:,./-]+$/.test(word) ? word : `'${word.replaceAll(/['\\!]/g, "'\\$&'")}'`;
  return words.map(quoted).join(" ");
}

/** A line with which any login shell runs a POSIX script. csh cannot quote line breaks, so printf restores them. */
export function scriptLine(script: string): string {
  const escaped = script.replaceAll("\\", "\\\\").replaceAll("\n", "\\n");
  return loginWords(["sh", "-c", 'eval "$(printf %b "$0")"', escaped]);
}

/**
 * A line that replaces any login shell with `command`, so that the shell adds no output when the program has ended.
 * Restricted bash refuses `exec`, and then runs the command as a child.
 */
function programLine(command: readonly string[]): string {
  return `exec ${loginWords(command)} || ${loginWords(command)}`;
}

/** The command that gives `line` to the login shell on a host. */
export function sshCommand({ user, host, port }: SshHost, line: string): readonly string[] {
  const options = [
    `ConnectTimeout=${ANSWER_SECONDS}`,
    `ServerAliveInterval=${ANSWER_SECONDS}`,
    `ServerAliveCountMax=${MISSED_KEEPALIVES_MAX}`,
  ];
  return [
    "ssh",
    "-T",
    ...options.flatMap((option) => ["-o", option]),
    ...sharedLogin(),
    ...(user === undefined ? [] : ["-l", user]),
    ...(port === undefined ? [] : ["-p", `${port}`]),
    "--",
    host,
    line,
  ];
}

/** sudo may remove /usr/local from the path. */
const DIAL_SYSTEM_SOCKET = `PATH=$PATH:/usr/local/bin
set -- "$(command -v swarm || echo swarm)" -H unix://${SYSTEM_SOCKET} dial-stdio
if [ "$(id -u)" = 0 ] || [ -w ${SYSTEM_SOCKET} ]; then exec "$@"; fi
exec sudo -n "$@"`;

/** The command whose input and output are a connection to the swarmd at an endpoint. */
export function dialCommand({ machine, path, maySudo }: SshEndpoint): readonly string[] {
  if (maySudo) return sshCommand(machine, `exec ${scriptLine(DIAL_SYSTEM_SOCKET)}`);
  const socket = path === undefined ? [] : ["-H", `unix://${path}`];
  return sshCommand(machine, programLine(["swarm", ...socket, "dial-stdio"]));
}
