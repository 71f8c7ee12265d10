import type { Duplex } from "node:stream";
import type { OwnRouteKey, ResponseOf, RouteKey } from "../contract/routes/table.ts";
import { turnQueue } from "../lib/clock.ts";
import type { ApiRequest } from "./api-request.ts";
import { pageNotFound } from "./api-version.ts";
import type { JsonText } from "./json-texts.ts";
import type { RouteInput } from "./route-input.ts";

/** What the elements of a list of type `T` may be. */
type Slice<T> = readonly (T extends readonly (infer Item)[] ? Item | JsonText<Item> : unknown)[];

/** The reply of a route whose JSON has the type `T`. The status comes from the route table, unless the engine has set it. */
export type Reply<T = unknown> =
  | { readonly kind: "json"; readonly status?: number; readonly value: T }
  | {
      readonly kind: "text";
      readonly text: string | Uint8Array;
      readonly headers: Readonly<Record<string, string>>;
    }
  | { readonly kind: "empty"; readonly status?: number }
  /** A JSON array, written slice by slice. */
  | { readonly kind: "list"; readonly slices: AsyncIterable<Slice<T>> }
  /** Chunks that are sent as they arrive; the headers are sent immediately. */
  | {
      readonly kind: "stream";
      readonly headers: Readonly<Record<string, string>>;
      readonly chunks: AsyncIterable<Uint8Array | string>;
    }
  /** The request is passed to the local engine unchanged. */
  | { readonly kind: "local" };

/** A reply that swarmd writes itself. */
export type OwnReply = Exclude<Reply, { kind: "local" }>;

export type ReplyTo<K extends RouteKey> = Reply<ResponseOf<K>>;

/** A JSON reply. Its type comes from the route, so the compiler refuses unknown fields. */
export function json<T>(value: NoInfer<T>): { readonly kind: "json"; readonly value: T } {
  return { kind: "json", value };
}

export function empty(): Reply<void> {
  return { kind: "empty" };
}

/**
 * Resolves at the caller's turn. Reads, and the slices of their lists, take turns in the event loop, so that hundreds
 * of them never add up to one long delay. The queue is separate from that of `Clock.turn`: otherwise controllers and
 * health checks would wait behind all those reads for each of their own slices.
 */
export const readTurn: () => Promise<void> = turnQueue();

/** Number of objects translated in one go, which takes a few milliseconds at most. */
const SLICE_OBJECTS = 100;

/**
 * Translates `items` in slices and yields to the event loop between them, so that a list of 100,000 tasks does not
 * delay heartbeats.
 */
async function* translateSlices<T, S>(
  items: readonly T[],
  translate: (slice: readonly T[]) => S | Promise<S>,
): AsyncGenerator<S> {
  for (let start = 0; start < items.length; start += SLICE_OBJECTS) {
    if (start > 0) await readTurn();
    yield await translate(items.slice(start, start + SLICE_OBJECTS));
  }
}

/** A JSON array of `items`, translated slice by slice while it is sent. */
export function list<T, S>(
  items: readonly T[],
  translate: (slice: readonly T[]) => S | Promise<S>,
): { readonly kind: "list"; readonly slices: AsyncIterable<S> } {
  return { kind: "list", slices: translateSlices(items, translate) };
}

/** Uses the connection after the client has been told that it was upgraded. */
export interface Takeover {
  /** Content type of the data that follows, for the header. */
  readonly contentType: string;
  /** Uses the connection until it ends; the caller closes it. */
  run(socket: Duplex, signal: AbortSignal): Promise<void>;
}

/** Answers requests to the route `K`. One that upgrades does everything that may fail with an HTTP status before it returns. */
export type Handler<K extends OwnRouteKey> = (
  request: ApiRequest,
  input: RouteInput<K>,
) => Promise<ReplyTo<K> | Takeover> | ReplyTo<K>;

export type Handlers = { readonly [K in OwnRouteKey]?: Handler<K> };

/** The value of a path parameter. Throws 404 when it is empty, since an empty prefix would match any object. */
export function param(request: ApiRequest, name: string): string {
  const value = request.params[name];
  if (!value) throw pageNotFound();
  return value;
}
