import type { WorkProgress } from "../../contract/api/data-types.ts";
import { matcherOf, ROUTES, type RouteKey } from "../../contract/routes/table.ts";

const findRoute = matcherOf(ROUTES);

/** The route of a request that the page may send; `path` is without its query, and still escaped. */
export function pageRoute(method: string, path: string): RouteKey | undefined {
  const key = /\/(?:\.|%2e){1,2}(?:\/|$)/i.test(path) ? undefined : findRoute(method, path);
  return key && ROUTES[key].traits.includes("dashboard") ? key : undefined;
}

/** Like `pageRoute`, but only for routes that stream, and whose answer may have no end. */
export function streamRoute(method: string, path: string): RouteKey | undefined {
  const key = pageRoute(method, path);
  return key && ROUTES[key].traits.includes("streams") ? key : undefined;
}

/** A line in the answer with the steps of an operation. The last one is `Done` or `Error`. */
export interface OperationLine {
  readonly Progress?: WorkProgress;
  readonly Warning?: string;
  readonly Error?: string;
  readonly Done?: true;
}
