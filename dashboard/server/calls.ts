import type { Call } from "../../client/api.ts";
import type { WorkProgress } from "../../lib/docker-api/data-types.ts";

const MOVE = /^\/skep\/v1\/services\/[^/]+\/move$/;
const BACKUP = /^\/skep\/v1\/volumes\/[^/]+\/backup$/;

/** Requests that the page may send to the engine: no more than its screens need, whatever its user may do. */
const CALLS: Readonly<Record<Call["method"], readonly RegExp[]>> = {
  GET: [
    /^\/(?:configs|events|info|networks|nodes|secrets|services|tasks)$/,
    /^\/(?:nodes|services)\/[^/]+$/,
    /^\/(?:services|tasks)\/[^/]+\/logs$/,
    /^\/distribution\/.+\/json$/,
    /^\/skep\/v1\/(?:changes|health|images|join-tokens|managers|usage|volumes|whoami)$/,
    /^\/skep\/v1\/nodes\/(?:load|what-if)$/,
    /^\/skep\/v1\/(?:images\/kept|networks\/usage)$/,
    /^\/skep\/v1\/nodes\/[^/]+\/(?:networks|usage)$/,
    /^\/skep\/v1\/services\/[^/]+\/(?:history|usage)$/,
    /^\/skep\/v1\/stacks\/[^/]+\/files$/,
    /^\/skep\/v1\/tasks\/[^/]+\/why$/,
  ],
  POST: [
    /^\/(?:configs|networks|secrets)\/create$/,
    /^\/(?:nodes|services)\/[^/]+\/update$/,
    /^\/skep\/v1\/join-tokens$/,
    /^\/skep\/v1\/services\/[^/]+\/(?:continue|pause|abort)$/,
    /^\/skep\/v1\/stacks\/[^/]+(?:\/plan)?$/,
    MOVE,
    BACKUP,
  ],
  DELETE: [
    /^\/(?:configs|nodes|secrets|services)\/[^/]+$/,
    /^\/skep\/v1\/(?:join-tokens|stacks|volumes)\/[^/]+$/,
  ],
};

/** Whether the page may send this request; `path` is without its query, and still escaped. */
export function isOfPage(method: string, path: string): method is Call["method"] {
  const known = Object.hasOwn(CALLS, method) ? CALLS[method as Call["method"]] : [];
  return known.some((pattern) => pattern.test(path)) && !/\/(?:\.|%2e){1,2}(?:\/|$)/i.test(path);
}

/** What the page gets of a request that takes over its connection; undefined for other requests. */
export function operationOf(path: string): "steps" | "bytes" | undefined {
  if (MOVE.test(path)) return "steps";
  return BACKUP.test(path) ? "bytes" : undefined;
}

/** A line in the answer with the steps of an operation. The last one is `Done` or `Error`. */
export interface OperationLine {
  readonly Progress?: WorkProgress;
  readonly Warning?: string;
  readonly Error?: string;
  readonly Done?: true;
}
