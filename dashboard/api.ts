import type { Call, Query } from "../client/api.ts";
import type { FollowModules } from "../client/follow/follow.ts";
import { refused } from "../client/transport/errors.ts";
import type { Service } from "../lib/docker-api/service-types.ts";
import { isSwarmError, SwarmError } from "../lib/errors.ts";

/** What the page says when nobody answers it. */
export const ENDED =
  "The program that serves this page has stopped, or cannot be reached. For a new link: swarm dashboard";

async function send(
  method: Call["method"],
  path: string,
  query: Query,
  signal: AbortSignal,
): Promise<Response> {
  const pairs = Object.entries(query).flatMap(([key, value]) =>
    value === undefined ? [] : [[key, String(value)]],
  );
  let response: Response;
  try {
    const url = `api${path}?${new URLSearchParams(pairs).toString()}`;
    response = await fetch(url, { method, signal });
  } catch (error) {
    if (signal.aborted) throw error;
    throw new SwarmError("unavailable", ENDED);
  }
  if (response.ok) return response;
  throw refused(response.status, await response.text());
}

/**
 * Reads JSON from swarmd. Unless `query` has another `consistency`, it is what the manager that was asked knows:
 * no other manager is disturbed.
 */
export async function read<T>(path: string, query: Query, signal: AbortSignal): Promise<T> {
  const response = await send("GET", path, { consistency: "local", ...query }, signal);
  return (await response.json()) as T;
}

/** Reads an answer with one JSON value per line. */
export async function readLines<T>(
  path: string,
  query: Query,
  signal: AbortSignal,
): Promise<readonly T[]> {
  const text = await (await send("GET", path, query, signal)).text();
  return text.split("\n").flatMap((line) => (line === "" ? [] : [JSON.parse(line) as T]));
}

/** Asks swarmd for a change. */
export async function change(path: string, query: Query, signal: AbortSignal): Promise<void> {
  await (await send("POST", path, query, signal)).text();
}

/** Attempts to change a service that others, such as a rollout, change at the same time. */
const ATTEMPTS = 5;

/** Updates a service as `query` says, whatever has been written since the page read it. */
async function update(id: string, query: Query, signal: AbortSignal): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const { Version } = await read<Service>(`/services/${id}`, { consistency: "recent" }, signal);
    try {
      return await change(`/services/${id}/update`, { version: Version.Index, ...query }, signal);
    } catch (error) {
      if (!isSwarmError(error, "out-of-sequence") || attempt === ATTEMPTS) throw error;
    }
  }
}

/** Restores a revision of a service. */
export function rollBack(id: string, revision: number, signal: AbortSignal): Promise<void> {
  return update(id, { rollback: revision }, signal);
}

/** Replaces the tasks of a service, or starts a run of a job. */
export function restart(id: string, signal: AbortSignal): Promise<void> {
  return update(id, { restart: "true" }, signal);
}

/** The API for the client library. */
export function pageApi(signal: AbortSignal): FollowModules["api"] {
  return {
    request: ({ path, query = {} }) => read(path, query, signal),
    stream: async ({ path, query = {} }) => chunksOf(await send("GET", path, query, signal)),
  };
}

/** The chunks of an endless answer. */
export async function* chunks(
  path: string,
  query: Query,
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  yield* chunksOf(await send("GET", path, query, signal));
}

async function* chunksOf({ body }: Response): AsyncGenerator<Uint8Array> {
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
