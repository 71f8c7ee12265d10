/** The connections that Caddy keeps to a service's tasks (docs/decisions/0036-sites.md). */
import type { Route } from "../site-lookup.ts";
import { unpooledFileOf } from "../unpooled-sites.ts";
import { affinityOf } from "./affinity.ts";
import { tasksOf } from "./tasks.ts";
import { hasFile, KEEPS_STREAMS, reverseProxy, speaking, speaksH2c } from "./upstream.ts";

/**
 * If a kept connection breaks, Go repeats these requests at the same address, so they outlast a server that closes one just then.
 * A POST would be lost, or with the header `Idempotency-Key` be repeated.
 */
const REPEATABLE = { method: ["GET", "HEAD"], header: { "Content-Length": null } } as const;

/**
 * Caddy closes an idle connection before common servers do, and within `PROXY_LAG_MS`, so that none is left when a task is told to
 * stop. It soon counts a silent task as failed, so that few requests are bound to one whose node is down.
 */
const CONNECTIONS = { keep_alive: { idle_timeout: "500ms" }, dial_timeout: "500ms" } as const;

/** For how long the pool avoids a task that has failed. The name server should have dropped one that is gone by then. */
const AVOID = "10s";

/** Passes an error on to the server's pages. */
const FAILURE = {
  handler: "error",
  status_code: "{http.error.status_code}",
  error: "{http.error.message}",
} as const;

const failedWith = (pattern: string): object => ({
  vars_regexp: { "{http.error.message}": { pattern } },
});

/**
 * Sends a repeatable request to a task's own address: through the virtual one, Go would repeat it at another task. Other requests go
 * on to the next handler, and so do those for which there is no task to choose.
 */
export function poolOf(route: Route): readonly object[] {
  // With affinity, avoiding a task would move its visitors. Caddy 2.8 ignores `keep_alive` for h2c, which is mostly gRPC's POSTs.
  if (affinityOf(route) || speaksH2c(route)) return [];
  const kept = {
    handler: "reverse_proxy",
    dynamic_upstreams: tasksOf(route),
    ...speaking(route, CONNECTIONS),
    load_balancing: { selection_policy: { policy: "round_robin" } },
    health_checks: { passive: { fail_duration: AVOID } },
    ...KEEPS_STREAMS,
  };
  // Go also connects again after a request has crashed its task, and Caddy then reports only the refusal. So no other task may get it.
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
