/** Caddy's pool of keep-alive connections to a service's tasks (docs/decisions/0036-sites.md). */
import type { Route } from "../site-lookup.ts";
import { unpooledFileOf } from "../unpooled-sites.ts";
import { affinityOf } from "./affinity.ts";
import { tasksOf } from "./tasks.ts";
import { hasFile, KEEPS_STREAMS, reverseProxy, speaking, speaksH2c } from "./upstream.ts";

/**
 * The requests that may use the pool. If a pooled connection breaks, Go retries them at the same address, so they
 * survive a server that closes an idle connection. A POST would be lost, or be sent twice if it has `Idempotency-Key`.
 */
const REPEATABLE = { method: ["GET", "HEAD"], header: { "Content-Length": null } } as const;

/**
 * The idle timeout is below that of common servers and below `PROXY_LAG_MS` (how long a proxy may still use a task that
 * was taken out of rotation), so that no connection is left when a task is told to stop. The dial timeout is short, so
 * that few requests wait for a task whose node is down.
 */
const CONNECTIONS = { keep_alive: { idle_timeout: "500ms" }, dial_timeout: "500ms" } as const;

/**
 * For how long the pool avoids a task that has failed. By then, a task that is gone should no longer be in the node's
 * DNS answers.
 */
const AVOID = "10s";

/** Passes an error on to the error pages of Caddy's server (pages.ts). */
const FAILURE = {
  handler: "error",
  status_code: "{http.error.status_code}",
  error: "{http.error.message}",
} as const;

const failedWith = (pattern: string): object => ({
  vars_regexp: { "{http.error.message}": { pattern } },
});

/**
 * The handlers that send a repeatable request through the pool. They use a task's own address, since a retry through
 * the virtual address could reach another task. Other requests, and those for which no task is listed, go to the next
 * handler.
 */
export function poolOf(route: Route): readonly object[] {
  // No pool with affinity, where avoiding a failed task would move its visitors. None for h2c either: Caddy 2.8
  // ignores `keep_alive` there, and most such requests are gRPC POSTs.
  if (affinityOf(route) || speaksH2c(route)) return [];
  const kept = {
    handler: "reverse_proxy",
    dynamic_upstreams: tasksOf(route),
    ...speaking(route, CONNECTIONS),
    load_balancing: { selection_policy: { policy: "round_robin" } },
    health_checks: { passive: { fail_duration: AVOID } },
    ...KEEPS_STREAMS,
  };
  // After a dial error, retry only the same task. Go also redials after a request has crashed its task, and Caddy
  // reports only the refusal, so the request could crash other tasks too.
  const sameTask = {
    ...reverseProxy(route),
    upstreams: [{ dial: "{http.reverse_proxy.upstream.hostport}" }],
  };
  const errors = [
    { match: [failedWith("^dial ")], handle: [sameTask] },
    { match: [{ not: [failedWith("^no upstreams available$")] }], handle: [FAILURE] },
  ];
  // A subroute also catches the errors of the handlers after it, so other requests must not enter this one.
  const pool = { handler: "subroute", routes: [{ handle: [kept] }], errors: { routes: errors } };
  const match = [{ ...REPEATABLE, not: [hasFile(unpooledFileOf(route))] }];
  return [{ handler: "subroute", routes: [{ match, handle: [pool] }] }];
}
