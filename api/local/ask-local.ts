import type { ApiRequest } from "../api-request.ts";
import { API_VERSION_MAX, formatVersion } from "../api-version.ts";
import type { Reply } from "../route.ts";
import type { Json } from "../translate/common.ts";
import { refusalOf } from "./local-engine.ts";
import { NO_ENGINE, noEngine, NoEngineError } from "./local-paths.ts";
import type { LocalCall, LocalReply } from "./passthrough.ts";

/** For a call that must not inherit the query of the client's request. */
export const NO_QUERY: URLSearchParams = new URLSearchParams();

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

/** The JSON at `path`. Throws like {@link requireLocal}, and the engine's refusals. */
export async function readLocal<T>(
  request: ApiRequest,
  path: string,
  query: Readonly<Record<string, string>>,
): Promise<T> {
  const reply = await requireLocal(request, { method: "GET", path }, new URLSearchParams(query));
  refuseLocal(reply);
  return reply.body as T;
}

/** The local engine's details of a container; undefined unless it sends them. */
export async function inspectLocal<T>(request: ApiRequest, ref: string): Promise<T | undefined> {
  const path = `/containers/${encodeURIComponent(ref)}/json`;
  const reply = await askLocal(request, { method: "GET", path }, NO_QUERY);
  return reply?.status === 200 ? (reply.body as T) : undefined;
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

export function passOn({ status, body }: LocalReply): Exclude<Reply<never>, { kind: "local" }> {
  // The engine's JSON is trusted to be what Docker documents.
  return body === undefined
    ? { kind: "empty", status }
    : { kind: "json", status, value: body as never };
}
