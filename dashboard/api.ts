import { send, type Call, type Requests, type Input } from "../client/api.ts";
import type { FollowModules } from "../client/follow/follow.ts";
import { refused } from "../client/transport/errors.ts";
import { isSwarmError, unavailable } from "../lib/errors.ts";
import { jsonWithoutBidi } from "./core/text.ts";
import { ERROR_HEADER, TEAM_HEADER } from "../contract/api/extensions.ts";
import type { RouteKey, ResponseOf } from "../contract/routes/table.ts";
import { anySignal } from "./any-signal.ts";
import { takeConnection, type Purpose } from "./connections.ts";
import { contactSignal } from "./contact.ts";
import { chosenTeam, sessionPath, UNAUTHENTICATED } from "./session.ts";
import { chunksOf, ENDED, openStream, searchOf } from "./socket.ts";

export { chunksOf, ENDED };

/** How many chunks of a response are buffered, so that a short one frees its connection even if nobody reads it. */
const BUFFERED_CHUNKS = 16;

/** What `followSwarm` reads after a change. */
const LISTS = ["/nodes", "/services", "/tasks"];

/** Sends a request to swarmd. Throws on an error response, and as soon as the server's heartbeat is missing. */
export async function fetchCall(
  call: Call,
  closing: AbortSignal,
  purpose: Purpose = "action",
): Promise<Response> {
  const { method, path, body } = call;
  const url = sessionPath(`api${path}?${searchOf(call)}`);
  const headers = { [TEAM_HEADER]: chosenTeam() };
  const signal = anySignal(closing, contactSignal());
  const release = await takeConnection(purpose, signal);
  try {
    const init = { method, signal, headers, body: JSON.stringify(body) ?? null };
    const response = await fetchOk(url, init);
    const { readable, writable } = new TransformStream({}, {}, { highWaterMark: BUFFERED_CHUNKS });
    // The reader of the answer gets the error.
    (response.body ?? new Blob().stream()).pipeTo(writable).then(release, release);
    return new Response(readable, { headers: response.headers });
  } catch (error) {
    release();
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
  const response = await fetchCall(call, signal, LISTS.includes(call.path) ? "list" : "read");
  return JSON.parse(jsonWithoutBidi(await response.text())) as T;
}

export function pageApi(signal: AbortSignal): FollowModules["api"] {
  return {
    request: (call) => readLocal(call, signal),
    stream: async (call) =>
      call.path === "/events" || call.query?.["follow"]
        ? openStream(call, anySignal(signal, contactSignal()))
        : chunksOf(await fetchCall(call, signal, "read")),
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

/** Has the browser save `content` under the file name `download`. */
export function save(content: Blob, download: string): void {
  const href = URL.createObjectURL(content);
  Object.assign(document.createElement("a"), { href, download }).click();
  URL.revokeObjectURL(href);
}
