import {
  isSwarmError,
  messageOf,
  SwarmError,
  unavailable,
  type ErrorCode,
  type ErrorDetails,
  type ErrorReason,
} from "../../lib/errors.ts";
import { sshHostText, type Endpoint } from "./endpoint.ts";

/** HTTP status → error code, for the cases that commands distinguish. */
const CODE_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  400: "invalid",
  401: "unauthenticated",
  403: "denied",
  404: "not-found",
  409: "exists",
  413: "invalid",
  429: "exhausted",
  501: "unimplemented",
  503: "unavailable",
  504: "deadline",
};

/** Codes that the status does not tell: Docker answers them with 500. */
const CODES_OF_500: readonly ErrorCode[] = ["out-of-sequence", "no-leader", "deadline"];

/**
 * What the messages of Docker mean, which sends no `Skep-Error` header. Named groups become details.
 * Each pattern is anchored, because a message may quote a user's path or value.
 */
const DETAILS_BY_TEXT: readonly (readonly [RegExp, ErrorDetails])[] = [
  [/(?:^|: |= )update out of sequence(?:$|: it was changed)/, { code: "out-of-sequence" }],
  [/(?:^|: |= )The swarm does not have a leader/, { code: "no-leader" }],
  [/(?:^|: |= )context deadline exceeded$/, { code: "deadline" }],
  [/^This node is already part of a swarm/, { reason: "already-member" }],
  [/A valid join token is necessary to join this cluster$/m, { reason: "bad-join-token" }],
  [/invalid key provided$/, { reason: "bad-unlock-key" }],
  [/^Timeout was reached .* continue in the background/, { reason: "work-continues" }],
  [/^Swarm is encrypted and needs to be unlocked/, { reason: "locked" }],
  [/(?<kind>service|secret|config|network) \S+ already exists$/, { reason: "name-taken" }],
  [/could not (?:choose an IP address|find the system's IP)/, { reason: "no-advertise-address" }],
  [/does not have a previous spec$/, { reason: "no-previous-spec" }],
  [/^page not found/, { reason: "unknown-request" }],
  [/^(?<kind>join token|\w+) (?<name>.+) not found$/, { reason: "no-such-object" }],
  [/must be demoted to worker before removal$/, { reason: "node-is-manager" }],
  [/is not down and can't be removed$/, { reason: "node-not-down" }],
];

function detailsInText(message: string): ErrorDetails {
  const [pattern, details] = DETAILS_BY_TEXT.find(([one]) => one.test(message)) ?? [];
  return { ...pattern?.exec(message)?.groups, ...details };
}

const TOO_OLD =
  "this swarmd does not know the request, and has not carried it out. It is probably older than this client. Next: swarm upgrade";

/** Explains why a socket does not answer, by errno. */
const REASON_BY_ERRNO: Readonly<Record<string, string>> = {
  ENOENT: "the socket does not exist",
  ENOTDIR: "the socket does not exist",
  ECONNREFUSED: "nothing listens on it",
  EACCES: "permission denied",
  EPERM: "permission denied",
  ENOTFOUND: "the host name is unknown",
  EHOSTUNREACH: "the host can't be reached",
  ETIMEDOUT: "it does not answer",
  ECONNRESET: "the connection was closed",
};

/**
 * The error for an unsuccessful response. Its message names the cause and the next step. `body` is the raw response
 * body, `header` its `Skep-Error` header.
 */
export function refused(status: number, body: string, header = ""): SwarmError {
  const text = translated(messageIn(body) || `HTTP status ${status}`);
  const sent: ErrorDetails = Object.fromEntries(new URLSearchParams(header));
  const { code, ...details } = sent.reason ? sent : { ...detailsInText(text), ...sent };
  const known = CODES_OF_500.find((one) => one === code) ?? CODE_BY_STATUS[status] ?? "internal";
  // Only swarmd sends a reason in the header. From Docker, "page not found" need not mean that it is too old: perhaps
  // no release of it has the route.
  const isTooOld = status === 404 && sent.reason === "unknown-request";
  return new SwarmError(known, isTooOld ? TOO_OLD : withNextStep(text, details), { details });
}

/** Engines answer `{"message": …}`; a proxy in between may answer in plain text. */
function messageIn(body: string): string {
  try {
    const { message } = JSON.parse(body) as { readonly message?: unknown };
    if (typeof message === "string") return message;
  } catch {
    // Not JSON.
  }
  return body.trim();
}

/**
 * The server's messages have a gRPC prefix that means nothing to users, and name docker's commands because docker's
 * clients print them unchanged.
 */
function translated(text: string): string {
  return text
    .trim()
    .replace(/^rpc error: code = \w+ desc = /, "")
    .replace(/["`]docker swarm ([a-z-]+)/g, (quoted, verb) => `${quoted[0]}swarm ${verb}`)
    .replace('Use the "docker info" command', 'Use the "swarm info" command')
    .replace(
      /update out of sequence$/,
      "update out of sequence: it was changed by someone else meanwhile. Try again",
    );
}

const LISTED_KINDS = ["config", "join token", "network", "node", "secret", "service", "task"];

export function notFound(kind: string, name: string, cause?: unknown): SwarmError {
  return new SwarmError("not-found", notFoundText(kind, name), { cause });
}

function notFoundText(kind: string, name: string): string {
  return `no such ${kind}: ${name}. "swarm ${kind.replace(" ", "-")} ls" lists them`;
}

/** Next steps for refusals whose message does not name one. */
const NEXT_STEPS: Readonly<Partial<Record<ErrorReason, string>>> = {
  "bad-join-token":
    " - it may have been rotated, ask a manager for the current one: swarm join-token worker",
  "bad-unlock-key":
    ". If it was rotated while this manager was off, use the key that was valid when the manager last ran",
  "name-taken": ": choose another name, or remove it first",
  "no-advertise-address": " - specify one with --advertise-addr",
  "no-previous-spec": ": it was never updated, there is nothing to go back to",
  "node-is-manager": ': "swarm node demote" does that',
  "node-not-down": ": stop it first, or use --force",
};

function withNextStep(text: string, details: ErrorDetails): string {
  const { reason, kind = "", name } = details;
  if (reason === "no-such-object" && name && LISTED_KINDS.includes(kind))
    return notFoundText(kind, name);
  if (reason === "name-taken" && kind === "service")
    return `${text}: choose another name, or change it with "swarm service update"`;
  return `${text}${(reason && NEXT_STEPS[reason]) ?? ""}`;
}

/** The error for a request that got no response: the reason and what to do about it. */
export function unreachable(endpoint: Endpoint, cause: unknown): SwarmError {
  const errno = (cause as NodeJS.ErrnoException).code ?? "";
  const reason = REASON_BY_ERRNO[errno] ?? messageOf(cause);
  const details = { errno, endpoint: endpoint.url };
  if (isSwarmError(cause) && cause.details["missing"] !== undefined)
    return unavailable(`cannot reach ${endpoint.url}: ${reason}`, { cause, details });
  if (endpoint.kind === "unix" && errno === "EINVAL")
    return new SwarmError(
      "invalid",
      `the socket path ${endpoint.path} is longer than the 107 bytes that Linux allows. Choose a shorter one with --state-dir or -H`,
      { cause, details },
    );
  if (endpoint.kind === "ssh")
    return unavailable(
      `cannot reach ${endpoint.url}: ${reason}\nTo try it by hand: ssh ssh://${sshHostText(endpoint.machine)} swarm version\nIf that machine is down, name another manager with -H`,
      { cause, details },
    );
  const denied = errno === "EACCES" || errno === "EPERM";
  const ifInstalled =
    !denied && endpoint.url.startsWith("unix:///run/swarm/")
      ? ". If it is installed, it may still be starting; or see why it has stopped: systemctl status swarmd; swarmd --validate"
      : "";
  const next = denied
    ? "Run the command as the user that started swarmd, or as root"
    : 'Start it with "swarmd" (a new node: "swarm init" or "swarm join"), or name another with ' +
      "-H or SWARM_HOST";
  return unavailable(`cannot reach swarmd at ${endpoint.url}: ${reason}. ${next}${ifInstalled}`, {
    cause,
    details,
  });
}
