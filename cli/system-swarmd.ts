import { isSwarmError, type SwarmError } from "../lib/errors.ts";
import { defaultHost } from "./connection.ts";
import type { Context } from "./context.ts";

/** Whether a request failed because nothing listens on the socket. */
export function isAbsent(error: unknown): error is SwarmError {
  return (
    isSwarmError(error, "unavailable") &&
    ["ENOENT", "ENOTDIR", "ECONNREFUSED"].includes(error.details["errno"] ?? "")
  );
}

/** Advice for a user who has no swarmd of their own on a machine where root runs one. */
export async function systemSwarmdAdvice(
  error: unknown,
  context: Context,
): Promise<string | undefined> {
  const own = defaultHost(context);
  if (!isAbsent(error) || error.details["endpoint"] !== own) return undefined;
  const socket = await context.systemSocket();
  if (socket === undefined) return undefined;
  return (
    `you have no swarmd of your own at ${own}, but this machine has one at unix://${socket}, which belongs to ` +
    "root. Use it with sudo; or, if you are in the socket's group, with SWARM_HOST=unix://" +
    `${socket} ("ls -l ${socket}" shows the group)`
  );
}
