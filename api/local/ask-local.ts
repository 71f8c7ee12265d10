import type { ApiRequest } from "../api-request.ts";
import { API_VERSION_MAX, formatVersion } from "../api-version.ts";
import type { Reply } from "../route.ts";
import type { Json } from "../translate/common.ts";
import { SilentEngineError } from "./engine-watch.ts";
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

/** Reads from the local engine with a short timeout. See `Passthrough.glance`. */
export async function glanceLocal(
  request: ApiRequest,
  path: string,
  query?: URLSearchParams,
): Promise<LocalReply | "silent" | "none"> {
  const target = targetOf(request, path, query);
  return (await request.modules.passthrough?.glance(target, request.call.signal)) ?? "none";
}

/** The body of a successful {@link glanceLocal}; otherwise undefined. */
export function bodyOf(glance: LocalReply | "silent" | "none"): Json | undefined {
  return typeof glance !== "string" && glance.status === 200 ? (glance.body as Json) : undefined;
}

/**
 * Like {@link glanceLocal}, for a reply that would be wrong without the engine's part: throws 503 with `effect` if the
 * engine is silent. Undefined when the node has no engine.
 */
export async function glanceOrRefuse(
  request: ApiRequest,
  path: string,
  effect: string,
): Promise<LocalReply | undefined> {
  const reply = await glanceLocal(request, path);
  if (reply === "silent") throw new SilentEngineError(effect);
  return reply === "none" ? undefined : reply;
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
  return listOf(await askLocal(request, { method: "GET", path }, query));
}

/** The list in a reply, as {@link listLocal} returns it. */
export function listOf(reply: LocalReply | undefined): readonly unknown[] {
  if (reply === undefined || reply.status === 403) return [];
  refuseLocal(reply);
  return Array.isArray(reply.body) ? reply.body : [];
}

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

export function passOn({ status, body }: LocalReply): Reply<never> {
  // The engine's JSON is trusted to be what Docker documents.
  return body === undefined
    ? { kind: "empty", status }
    : { kind: "json", status, value: body as never };
}
