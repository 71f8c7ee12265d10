import { isSwarmError, messageOf, SwarmError, type ErrorCode } from "../../lib/errors.ts";
import { sshHostText, type Endpoint } from "./endpoint.ts";

/** HTTP status → error code, for the cases that commands distinguish. */
const CODE_BY_STATUS: Readonly<Record<number, ErrorCode>> = {
  400: "invalid",
  401: "unauthenticated",
  403: "denied",
  404: "not-found",
  409: "exists",
  413: "invalid",
  501: "unimplemented",
  503: "unavailable",
  504: "deadline",
};

/** Docker answers these with status 500, so only the text identifies them. */
const CODES_BY_TEXT: readonly (readonly [RegExp, ErrorCode])[] = [
  [/update out of sequence/, "out-of-sequence"],
  [/does not have a leader/, "no-leader"],
  [/context deadline exceeded/, "deadline"],
];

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
 * body.
 */
export function refused(status: number, body: string): SwarmError {
  const text = messageIn(body) || `HTTP status ${status}`;
  const known = CODES_BY_TEXT.find(([pattern]) => pattern.test(text))?.[1];
  const code = known ?? CODE_BY_STATUS[status] ?? "internal";
  return new SwarmError(code, withNextStep(translated(text)));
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
 * The engine's messages have a gRPC prefix that means nothing to users, and name docker's commands because docker's
 * clients print them unchanged.
 */
function translated(text: string): string {
  return text
    .trim()
    .replace(/^rpc error: code = \w+ desc = /, "")
    .replace(/["`]docker swarm ([a-z-]+)/g, (quoted, verb) => `${quoted[0]}swarm ${verb}`)
    .replace(
      /update out of sequence$/,
      "update out of sequence: it was changed by someone else meanwhile. Try again",
    );
}

/** Object kinds → the words of their commands. */
const NOT_FOUND = /^(config|join token|network|node|secret|service|task) (.+) not found$/;

/** The "not found" error that every command reports. */
export function notFound(kind: string, name: string, cause?: unknown): SwarmError {
  return new SwarmError("not-found", notFoundText(kind, name), { cause });
}

function notFoundText(kind: string, name: string): string {
  return `no such ${kind}: ${name}. "swarm ${kind.replace(" ", "-")} ls" lists them`;
}

/** Next steps for refusals whose message does not name one. */
const NEXT_STEPS: readonly (readonly [RegExp, string])[] = [
  [/must be demoted to worker before removal$/, ': "swarm node demote" does that'],
  [/is not down and can't be removed$/, ": stop it first, or use --force"],
  [
    /service \S+ already exists$/,
    ': choose another name, or change it with "swarm service update"',
  ],
  [/(?:secret|config|network) \S+ already exists$/, ": choose another name, or remove it first"],
  [
    /invalid key provided$/,
    ". If it was rotated while this manager was off, use the key that was valid when the manager last ran",
  ],
  [/does not have a previous spec$/, ": it was never updated, there is nothing to go back to"],
];

function withNextStep(message: string): string {
  const [, kind, name] = NOT_FOUND.exec(message) ?? [];
  if (kind && name) return notFoundText(kind, name);
  const step = NEXT_STEPS.find(([pattern]) => pattern.test(message));
  return step ? `${message}${step[1]}` : message;
}

/** The error for a request that got no response: the reason and what to do about it. */
export function unreachable(endpoint: Endpoint, cause: unknown): SwarmError {
  const errno = (cause as NodeJS.ErrnoException).code ?? "";
  const reason = REASON_BY_ERRNO[errno] ?? messageOf(cause);
  const details = { errno, endpoint: endpoint.url };
  if (isSwarmError(cause) && cause.details["missing"] !== undefined)
    return new SwarmError("unavailable", `cannot reach ${endpoint.url}: ${reason}`, {
      cause,
      details,
    });
  if (endpoint.kind === "ssh")
    return new SwarmError(
      "unavailable",
      `cannot reach ${endpoint.url}: ${reason}\nTo try it by hand: ssh ssh://${sshHostText(endpoint.machine)} swarm version`,
      { cause, details },
    );
  const denied = errno === "EACCES" || errno === "EPERM";
  const next = denied
    ? "Run the command as the user that started swarmd, or as root"
    : 'Start it with "swarmd" (a new node: "swarm init" or "swarm join"), or name another with ' +
      "-H or SWARM_HOST";
  return new SwarmError(
    "unavailable",
    `cannot reach swarmd at ${endpoint.url}: ${reason}. ${next}`,
    { cause, details },
  );
}
