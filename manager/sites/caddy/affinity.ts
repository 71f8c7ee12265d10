/** Keeps a visitor with one task. The overlay sees only the proxy's address, so Caddy has to know the tasks, and choose one. */
import { createHash } from "node:crypto";
import { ClientPolicySessionAffinity, HttpsAffinity } from "../../../proto/generated.ts";
import type { Route } from "../site-lookup.ts";

/** Where a task reaches its node's name server. */
export const NAME_SERVER = "127.0.0.11:53";

/** How long Caddy uses a list of tasks. It must be less than `PROXY_LAG_MS`. */
const REFRESH = "250ms";

export interface Affinity {
  /** The handlers before `reverse_proxy`. */
  readonly before: readonly object[];
  /** Its `dynamic_upstreams`. If no task serves, or no name server answers, Caddy takes the virtual address. */
  readonly tasks: object;
  /** Its `selection_policy`, with which every proxy makes the same choice. */
  readonly policy: object;
}

/** Caddy's cookie lacks HttpOnly, and is Secure only in some cases. */
function securing(name: string): object {
  const replace = "$1; Path=/; Secure; HttpOnly; SameSite=None";
  const edit = { search_regexp: `^(${name}=[0-9a-f]+).*$`, replace };
  return { handler: "headers", response: { deferred: true, replace: { "Set-Cookie": [edit] } } };
}

/** Undefined if any task may get a request. */
export function affinityOf({ service, giver, path, port }: Route): Affinity | undefined {
  const serviceId = giver?.handover.id ?? service.id;
  const { https, clientPolicy } = giver?.handover ?? service.spec ?? {};
  const tasks = {
    source: "a",
    name: `tasks.${serviceId}.`,
    port: `${port}`,
    refresh: REFRESH,
    resolver: { addresses: [NAME_SERVER] },
    versions: { ipv4: true, ipv6: false },
  };
  if (https?.affinity === HttpsAffinity.COOKIE) {
    // Each path of a name may lead to another service.
    const name = `skep-affinity-${createHash("sha256").update(path).digest("hex").slice(0, 8)}`;
    // The secret only veils the task's address. Whatever the cookie says, Caddy chooses among these tasks.
    const policy = { policy: "cookie", name, secret: serviceId };
    return { before: [securing(name)], tasks, policy };
  }
  return clientPolicy?.sessionAffinity === ClientPolicySessionAffinity.CLIENT_ADDRESS
    ? { before: [], tasks, policy: { policy: "client_ip_hash" } }
    : undefined;
}
