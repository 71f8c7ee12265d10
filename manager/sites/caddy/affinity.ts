/** Keeps a visitor with one task. The overlay sees only the proxy's address, so Caddy has to know the tasks, and choose one. */
import { createHash } from "node:crypto";
import { ClientPolicySessionAffinity, HttpsAffinity } from "../../../proto/generated.ts";
import type { Route } from "../site-lookup.ts";
import { servingIdOf } from "./tasks.ts";

export interface Affinity {
  /** The handlers before `reverse_proxy`. */
  readonly before: readonly object[];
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
export function affinityOf(route: Route): Affinity | undefined {
  const { service, source, path } = route;
  const { https, clientPolicy } = source?.handover ?? service.spec ?? {};
  if (https?.affinity === HttpsAffinity.COOKIE) {
    // Each path of a name may lead to another service.
    const name = `skep-affinity-${createHash("sha256").update(path).digest("hex").slice(0, 8)}`;
    // The secret only veils the task's address. Whatever the cookie says, Caddy chooses among these tasks.
    const policy = { policy: "cookie", name, secret: servingIdOf(route) };
    return { before: [securing(name)], policy };
  }
  return clientPolicy?.sessionAffinity === ClientPolicySessionAffinity.CLIENT_ADDRESS
    ? { before: [], policy: { policy: "client_ip_hash" } }
    : undefined;
}
