import { setImmediate } from "node:timers/promises";
import type { ApiRequest } from "./api-request.ts";
import { pageNotFound } from "./api-version.ts";

/** A value that is converted to JSON only once, when it is first sent. */
export class JsonText {
  #value: unknown;
  #text: string | undefined;

  constructor(value: unknown) {
    this.#value = value;
  }

  get text(): string {
    this.#text ??= JSON.stringify(this.#value);
    this.#value = undefined;
    return this.#text;
  }
}

/** The reply of a route. */
export type Reply =
  | { readonly kind: "json"; readonly status: number; readonly value: unknown }
  | {
      readonly kind: "text";
      readonly text: string | Uint8Array;
      readonly headers: Readonly<Record<string, string>>;
    }
  | { readonly kind: "empty"; readonly status: number }
  /** A JSON array, written slice by slice; its elements may be {@link JsonText}. */
  | { readonly kind: "list"; readonly slices: AsyncIterable<readonly unknown[]> }
  /** Chunks that are sent as they arrive; the headers are sent immediately. */
  | {
      readonly kind: "stream";
      readonly headers: Readonly<Record<string, string>>;
      readonly chunks: AsyncIterable<Uint8Array | string>;
    }
  /** The request is passed to the local engine unchanged. */
  | { readonly kind: "local" };

/** A JSON reply. */
export function json(value: unknown, status = 200): Reply {
  return { kind: "json", status, value };
}

/** A reply without a body. */
export function empty(status = 200): Reply {
  return { kind: "empty", status };
}

/** Number of objects translated in one go, which takes a few milliseconds at most. */
const SLICE_OBJECTS = 100;

/**
 * Translates `items` in slices and yields to the event loop between them, so that a list of 100,000 tasks does not
 * delay heartbeats.
 */
async function* translateSlices<T>(
  items: readonly T[],
  translate: (slice: readonly T[]) => readonly unknown[] | Promise<readonly unknown[]>,
): AsyncGenerator<readonly unknown[]> {
  for (let start = 0; start < items.length; start += SLICE_OBJECTS) {
    if (start > 0) await setImmediate();
    yield await translate(items.slice(start, start + SLICE_OBJECTS));
  }
}

/** A JSON array of `items`, translated slice by slice while it is sent. */
export function list<T>(
  items: readonly T[],
  translate: (slice: readonly T[]) => readonly unknown[] | Promise<readonly unknown[]>,
): Reply {
  return { kind: "list", slices: translateSlices(items, translate) };
}

/** One path and method. */
export interface Route {
  readonly method: "GET" | "HEAD" | "POST" | "PUT" | "DELETE";
  /** In find-my-way's syntax, without the version. */
  readonly path: string;
  /** Streams have no time limit. */
  readonly streams?: boolean;
  /**
   * The handler limits its own time: a container engine does, and so does a node that finishes what it has started.
   */
  readonly untimed?: boolean;
  /** The body is not read, whatever it is. */
  readonly ignoresBody?: boolean;
  /** Text of the 503 when the time limit expires while the work continues. */
  readonly late?: string;
  readonly handle: (request: ApiRequest) => Promise<Reply> | Reply;
}

/** The value of a path parameter. Throws 404 when it is empty, since an empty prefix would match any object. */
export function param(request: ApiRequest, name: string): string {
  const value = request.params[name];
  if (!value) throw pageNotFound();
  return value;
}
