/** How Caddy passes a request to a service. */
import { CERTIFICATES_DIR } from "../../../model/sites.ts";
import { holdFileOf } from "../held-requests.ts";
import type { Route } from "../site-lookup.ts";

/** A matcher that no request meets, because the empty one matches all. */
const NO_REQUEST = { not: [{}] } as const;

/** How long a request waits for a replica that accepts its connection. */
const WAIT = "10s";

/** The same during the gap of an update, in which a program uses its grace period, and another starts. */
const HOLD = "60s";

export function upstreamOf({ address, port }: Route): readonly object[] {
  const proxy = (duration: string): object => ({
    handler: "reverse_proxy",
    upstreams: [{ dial: `${address}:${port}` }],
    // The swarm balances connections. One that was reused would miss a canary, and break when its task stops.
    transport: { protocol: "http", keep_alive: { enabled: false } },
    // A refused connection is tried again, which bridges the gap between a stopped task and its successor.
    // By default Caddy also repeats a GET that was delivered, so one that crashes its server would stop every replica.
    load_balancing: { try_duration: duration, try_interval: "250ms", retry_match: [NO_REQUEST] },
    // Otherwise a new site would close the WebSockets of all others.
    stream_close_delay: "720h",
  });
  const file = { root: CERTIFICATES_DIR, try_files: [`/${holdFileOf(address)}`] };
  const routes = [{ match: [{ file }], handle: [proxy(HOLD)] }, { handle: [proxy(WAIT)] }];
  return [{ handler: "subroute", routes }];
}
