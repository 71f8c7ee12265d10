import type { Duplex, Readable } from "node:stream";
import { CLIENT_HEADER } from "../contract/api/extensions.ts";
import { invalid, onCode } from "../lib/errors.ts";
import { splitKey } from "../contract/routes/route.ts";
import type { BodyOf, ParamsOf, QueryOf, ResponseOf, RouteKey } from "../contract/routes/table.ts";
import type { Endpoint } from "./transport/endpoint.ts";

/** Query parameters. Undefined ones are omitted, and lists are separated by commas. */
export type Query = Readonly<Record<string, QueryValue | undefined>>;
type QueryValue = string | number | boolean | readonly string[];

export interface Call {
  readonly method: "GET" | "POST" | "DELETE";
  /** Path without version prefix. Its segments are already escaped (see {@link segment}). */
  readonly path: string;
  readonly query?: Query;
  readonly body?: unknown;
  readonly headers?: Readonly<Record<string, string>>;
}

/** The server's HTTP API. Its errors are {@link SwarmError}s whose messages can be shown to users. */
export interface Api {
  readonly endpoint: Endpoint;
  /** The address that the last request went to, if other managers may answer in place of `endpoint`. */
  readonly usedUrl?: () => string;
  /** Returns the JSON of the response; undefined when it has no body. */
  request<T>(call: Call): Promise<T>;
  ping(): Promise<void>;
  stream(call: Call): Promise<Readable>;
  /** A request whose connection becomes a bidirectional stream. Each direction ends separately. */
  upgrade(call: Call): Promise<Duplex>;
}

/** The part of {@link Api} that a browser has too. */
export type Requests = Pick<Api, "request">;

/** The calls of {@link Api} that leave the answer unread. */
export type ApiStreams = Pick<Api, "stream" | "upgrade">;

/** Escapes a name or ID for use in a path. Image names keep their `:` and `@`. Throws when it is empty. */
function segment(name: string): string {
  // An empty segment would address the whole collection.
  if (name.trim() === "") throw invalid("a name is empty: give a name or an id");
  return encodeURIComponent(name).replaceAll("%3A", ":").replaceAll("%40", "@");
}

/**
 * The headers of a request to join a swarm. By default, swarmd replies after 20 s without the result of the join, and a
 * busy machine needs longer.
 */
export const JOIN_HEADERS: Call["headers"] = { Prefer: "wait=180" };

/** Docker's filters of a list, such as `{ label: ["team=shop"] }`. */
export type Filters = Readonly<Record<string, readonly string[]>>;

/** A query as callers write it: `filters` need not be encoded, and 1 means true. */
type Written<Q> = {
  readonly [P in keyof Q]: Q[P] | (P extends "filters" ? Filters : true extends Q[P] ? 1 : never);
};

/** What a request to the route `K` consists of: the parameter of its path, and the rest. */
export type Input<K extends RouteKey> = ParamsOf<K> & {
  readonly query?: Written<QueryOf<K>> & {
    readonly consistency?: "local" | "recent" | "linearizable";
  };
  readonly body?: BodyOf<K>;
  readonly headers?: Call["headers"];
};

/** The input is optional unless the path has a parameter. */
export type Inputs<K extends RouteKey> =
  | [Input<K>]
  | (K extends `${string}:${string}` ? never : []);

export function callTo<K extends RouteKey>(key: K, ...[input]: Inputs<K>): Call {
  const { query, body, headers, ...params } = (input ?? {}) as Record<string, unknown>;
  const { method, path: pattern } = splitKey(key);
  const path = pattern.replace(/:(\w+)/, (_, name: string) => {
    const value = String(params[name]);
    return name === "image" ? value.split("/").map(segment).join("/") : segment(value);
  });
  const { filters } = (query ?? {}) as { filters?: Filters | string };
  const encoded =
    typeof filters === "object" ? { ...query!, filters: filtersQuery(filters) } : query;
  return { method, path, query: encoded, body, headers } as Call;
}

/** Sends a request to a route of the table, and returns the JSON of the response. */
export async function send<K extends RouteKey>(
  api: Requests,
  key: K,
  ...input: Inputs<K>
): Promise<ResponseOf<K>> {
  return api.request(callTo(key, ...input));
}

/** The `filters` parameter in the form that Go clients send; undefined when there are no filters. */
function filtersQuery(filters: Filters): string | undefined {
  const present = Object.entries(filters).filter(([, values]) => values.length > 0);
  if (present.length === 0) return undefined;
  return JSON.stringify(
    Object.fromEntries(
      present.map(([key, values]) => [key, Object.fromEntries(values.map((v) => [v, true]))]),
    ),
  );
}

/** A client whose failed requests end in `onError`. Streams and upgrades are not affected. */
export function catching(api: Api, onError: (error: unknown) => never): Api {
  return { ...api, request: <T>(call: Call) => api.request<T>(call).catch(onError) };
}

/** A client whose requests say who sends them, for the record of changes. Managers ignore that where they know the user. */
export function namedClient(api: Api, name: string): Api {
  const headers = { [CLIENT_HEADER]: encodeURI(name) };
  const named = (call: Call): Call => ({ ...call, headers: { ...call.headers, ...headers } });
  return {
    ...api,
    request: <T>(call: Call) => api.request<T>(named(call)),
    stream: (call) => api.stream(named(call)),
    upgrade: (call) => api.upgrade(named(call)),
  };
}

/** The result of `request`; undefined if the object or the route does not exist. */
export async function ifFound<T>(request: Promise<T>): Promise<T | undefined> {
  return request.catch(onCode(undefined, "not-found"));
}
