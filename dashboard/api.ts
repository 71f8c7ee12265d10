import { send, type Call, type Requests, type Input } from "../client/api.ts";
import type { FollowModules } from "../client/follow/follow.ts";
import { refused } from "../client/transport/errors.ts";
import { isSwarmError, unavailable } from "../lib/errors.ts";
import { jsonWithoutBidi } from "./core/text.ts";
import { ERROR_HEADER, TEAM_HEADER } from "../contract/api/extensions.ts";
import type { RouteKey, ResponseOf } from "../contract/routes/table.ts";
import { chosenTeam, sessionPath, UNAUTHENTICATED } from "./session.ts";

/** The message shown when the server does not respond. */
export const ENDED =
  "The program that serves this page has stopped, or cannot be reached. The page reconnects by itself, unless you opened it with swarm dashboard and that has ended.";

/** Sends a request to swarmd. Throws on an error response. */
export async function fetchCall(call: Call, signal: AbortSignal): Promise<Response> {
  const { method, path, query = {}, body } = call;
  const pairs = Object.entries(query).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)]],
  );
  const url = sessionPath(`api${path}?${new URLSearchParams(pairs).toString()}`);
  const headers = { [TEAM_HEADER]: chosenTeam() };
  try {
    return await fetchOk(url, { method, signal, headers, body: JSON.stringify(body) ?? null });
  } catch (error) {
    if (isSwarmError(error, "unauthenticated")) dispatchEvent(new Event(UNAUTHENTICATED));
    throw error;
  }
}

/** Sends a request to the page's server. Throws on an error response. */
export async function fetchOk(url: string, init: RequestInit): Promise<Response> {
  let response: Response;
  try {
    response = await fetch(url, init);
  } catch (error) {
    if (init.signal?.aborted) throw error;
    throw unavailable(ENDED);
  }
  if (response.ok) return response;
  const header = response.headers.get(ERROR_HEADER) ?? "";
  throw refused(response.status, jsonWithoutBidi(await response.text()), header);
}

/**
 * Reads JSON that is to be shown. Unless `query` has another `consistency`, the queried manager answers from its local
 * state, without contacting other managers.
 */
export function read<K extends RouteKey>(
  route: K,
  input: Input<K>,
  signal: AbortSignal,
): Promise<ResponseOf<K>> {
  return send(pageApi(signal), route, input);
}

async function readLocal<T>(asked: Call, signal: AbortSignal): Promise<T> {
  const call = { ...asked, query: { consistency: "local", ...asked.query } };
  return JSON.parse(jsonWithoutBidi(await (await fetchCall(call, signal)).text())) as T;
}

export function pageApi(signal: AbortSignal): FollowModules["api"] {
  return {
    request: (call) => readLocal(call, signal),
    stream: async (call) => chunksOf(await fetchCall(call, signal)),
  };
}

/** The API for changes. What it reads is current and unaltered, so it can be written back. */
export function changeApi(signal: AbortSignal): Requests {
  return {
    async request<T>(call: Call): Promise<T> {
      const text = await (await fetchCall(call, signal)).text();
      return (text === "" ? undefined : JSON.parse(text)) as T;
    },
  };
}

/** The chunks of an answer, as they arrive. */
export async function* chunksOf({ body }: Response): AsyncGenerator<Uint8Array> {
  const reader = body?.getReader();
  try {
    for (;;) {
      const part = await reader?.read();
      if (!part || part.done) return;
      yield part.value;
    }
  } finally {
    // The stream may be broken already.
    await reader?.cancel().catch(() => {});
  }
}

/** Has the browser save `content` under the file name `download`. */
export function save(content: Blob, download: string): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement("a"), { href, download }).click();
  URL.revokeObjectURL(href);
}
