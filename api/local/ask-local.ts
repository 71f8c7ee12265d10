import type { ApiRequest } from "../api-request.ts";
import { API_VERSION_MAX, formatVersion } from "../api-version.ts";
import { json, type Reply } from "../route.ts";
import { refusalOf } from "./local-engine.ts";
import { NO_ENGINE, noEngine, NoEngineError } from "./local-paths.ts";
import type { LocalCall, LocalReply } from "./passthrough.ts";

function targetOf({ query: own, version }: ApiRequest, path: string, query = own): string {
  const text = query.toString();
  return `/v${formatVersion(version ?? API_VERSION_MAX)}${path}${text && `?${text}`}`;
}

/**
 * Sends a call to the local engine on behalf of `request`, in the client's API version and with its query unless
 * another is given. Throws 503, or 404 for a single object, when no engine answers.
 */
export async function requireLocal(
  request: ApiRequest,
  { method, path, body }: LocalCall,
  query?: URLSearchParams,
): Promise<LocalReply> {
  const { passthrough } = request.modules;
  if (!passthrough) throw noEngine(path, NO_ENGINE);
  const target = targetOf(request, path, query);
  return passthrough.call({ method, path: target, body }, request.call.signal);
}

/** Like {@link requireLocal}, but returns undefined when no engine answers. */
export async function askLocal(
  ...args: Parameters<typeof requireLocal>
): Promise<LocalReply | undefined> {
  try {
    return await requireLocal(...args);
  } catch (error) {
    if (error instanceof NoEngineError) return undefined;
    throw error;
  }
}

/**
 * The local engine's list; empty when no engine answers, or when a proxy in front of it forbids the list. Throws
 * the engine's refusals.
 */
export async function listLocal(
  request: ApiRequest,
  path: string,
  query?: URLSearchParams,
): Promise<readonly unknown[]> {
  const reply = await askLocal(request, { method: "GET", path }, query);
  if (reply === undefined || reply.status === 403) return [];
  refuseLocal(reply);
  return Array.isArray(reply.body) ? reply.body : [];
}

/** Throws `reply` if it is a refusal. */
export function refuseLocal(reply: LocalReply): void {
  if (reply.status >= 400) throw refusalOf(reply);
}

/** A stream from the local engine for the same client; empty when no engine answers. */
export async function* streamLocal(
  request: ApiRequest,
  path: string,
  signal: AbortSignal,
  query?: URLSearchParams,
): AsyncGenerator<Buffer> {
  const { passthrough } = request.modules;
  const target = targetOf(request, path, query);
  try {
    if (passthrough) yield* passthrough.stream({ method: "GET", path: target }, signal);
  } catch (error) {
    if (!(error instanceof NoEngineError)) throw error;
  }
}

/** Returns `reply` to the client unchanged. */
export function passOn({ status, body }: LocalReply): Reply {
  return body === undefined ? { kind: "empty", status } : json(body, status);
}
