/**
 * Session affinity: sends a visitor's requests to the same task. The overlay's load balancer sees only the proxy's
 * address, so Caddy must know the tasks and choose one.
 */
import { createHash } from "node:crypto";
import { ClientPolicySessionAffinity, HttpsAffinity } from "../../../proto/generated.ts";
import type { Route } from "../site-lookup.ts";
import { servingIdOf } from "./tasks.ts";

export interface Affinity {
  /** The handlers before `reverse_proxy`. */
  readonly before: readonly object[];
  /** The `selection_policy` of `reverse_proxy`. With it, every proxy chooses the same task. */
  readonly policy: object;
}

/**
 * A handler that adds `Secure` and `HttpOnly` to the affinity cookie. Caddy omits `HttpOnly`, and sets `Secure` only
 * in some cases.
 */
function securing(name: string): object {
  const replace = "$1; Path=/; Secure; HttpOnly; SameSite=None";
  const edit = { search_regexp: `^(${name}=[0-9a-f]+).*$`, replace };
  return { handler: "headers", response: { deferred: true, replace: { "Set-Cookie": [edit] } } };
}

/** The route's session affinity; undefined if any task may get a request. */
export function affinityOf(route: Route): Affinity | undefined {
  const { service, source, path } = route;
  const { https, clientPolicy } = source?.handover ?? service.spec ?? {};
  if (https?.affinity === HttpsAffinity.COOKIE) {
    // The cookie's name depends on the path, because each path of a host may lead to another service.
    const name = `skep-affinity-${createHash("sha256").update(path).digest("hex").slice(0, 8)}`;
    // The secret need not be confidential: it only hides the task's address, and no cookie can select a task of
    // another service.
    const policy = { policy: "cookie", name, secret: servingIdOf(route) };
    return { before: [securing(name)], policy };
  }
  return clientPolicy?.sessionAffinity === ClientPolicySessionAffinity.CLIENT_ADDRESS
    ? { before: [], policy: { policy: "client_ip_hash" } }
    : undefined;
}
